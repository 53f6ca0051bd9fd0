#!/usr/bin/env bash
# Makes the .deb and the archive of the server and the simulator, which must run on this machine,
# and prints their paths. Needs dpkg-dev, binutils and xz.
# If BINARY-static is there, as after `make dist`, it also makes the tarballs for npm, which needs npm and git.
# The licence notices are those of this checkout, so the binary must be built from it. They need cargo and python3.
# With SOURCE_DATE_EPOCH set, the same binary gives the same bytes.
set -euo pipefail
[ $# = 2 ] || [ $# = 3 ] || { echo "usage: $0 BINARY OUTPUT-FOLDER [SIMULATOR]" >&2; exit 2; }
binary=$(realpath -e "$1")
mkdir -p "$2"
out=$(realpath "$2")
deploy=$(dirname "$(realpath "$0")")
version=$("$binary" --version)
[[ $version =~ ^vivarium\ ([0-9][0-9A-Za-z.+-]*)(\ \(test\ build.*\))?$ ]] || { echo "$binary is not Vivarium's binary" >&2; exit 2; }
version=${BASH_REMATCH[1]}
[ -z "${BASH_REMATCH[2]}" ] || echo "warning: $binary is a test build: do not distribute its packages" >&2
simulator=${3:+$(realpath -e "$3")}
if [ -z "$simulator" ]; then
    echo "warning: no simulator was given, so \`vivarium sim\` will not work in these packages" >&2
elif [ "$("$simulator" --version)" != "vivarium-sim $version" ]; then
    echo "$simulator is not the simulator of Vivarium $version: build it with \`cargo sim --version\`" >&2
    exit 2
fi
export SOURCE_DATE_EPOCH="${SOURCE_DATE_EPOCH:-$(date +%s)}"
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The files below a prefix: /usr in the package, /usr/local for the archive.
name="vivarium-$version-$(uname -m)-linux"
prefix="$work/$name"
mkdir -p "$prefix"/{bin,share/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}}
strip -o "$prefix/bin/vivarium" "$binary"
[ -z "$simulator" ] || strip -o "$prefix/bin/vivarium-sim" "$simulator"
chmod 755 "$prefix"/bin/*
"$binary" man --out "$prefix/share/man/man1"
gzip -9n "$prefix"/share/man/man1/*.1
"$binary" completion bash > "$prefix/share/bash-completion/completions/vivarium"
"$binary" completion zsh > "$prefix/share/zsh/site-functions/_vivarium"
"$binary" completion fish > "$prefix/share/fish/vendor_completions.d/vivarium.fish"
install -Dm644 "$deploy/systemd/vivarium.service" "$prefix/lib/systemd/system/vivarium.service"
install -Dm644 "$deploy/systemd/vivarium.default" "$prefix/share/doc/vivarium/vivarium.default"
install -m644 "$deploy"/systemd/vivarium-backup.{service,timer} "$prefix/lib/systemd/system"
install -m644 "$deploy/systemd/vivarium-backup.default" "$prefix/share/doc/vivarium"
install -m644 "$deploy/../LICENSE" "$prefix/share/doc/vivarium/copyright"
"$deploy/notices.py" "$work/notices"
install -m644 "$work"/notices/* "$prefix/share/doc/vivarium"
tar --create --xz --file "$out/$name.tar.xz" --directory "$work" \
    --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" "$name"

root="$work/root"
mkdir -p "$root"/{DEBIAN,etc/default} "$work/debian"
mv "$prefix" "$root/usr"
mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
mv "$root/usr/share/doc/vivarium/vivarium.default" "$root/etc/default/vivarium"
mv "$root/usr/share/doc/vivarium/vivarium-backup.default" "$root/etc/default/vivarium-backup"
install -Dm644 "$deploy/systemd/needrestart.conf" "$root/etc/needrestart/conf.d/vivarium.conf"
printf '%s\n' /etc/default/vivarium{,-backup} /etc/needrestart/conf.d/vivarium.conf > "$root/DEBIAN/conffiles"
install -m755 "$deploy"/debian/{postinst,prerm} "$root/DEBIAN"
(cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum > DEBIAN/md5sums)
# dpkg-shlibdeps insists on a source package.
touch "$work/debian/control"
depends=$(cd "$work" && dpkg-shlibdeps -O root/usr/bin/*)
architecture=$(dpkg --print-architecture)
# A pre-release sorts before its release only with a tilde.
version=${version/-/\~}
cat > "$root/DEBIAN/control" << END
Package: vivarium
Version: $version
Architecture: $architecture
Maintainer: The Vivarium project
Installed-Size: $(du --summarize --apparent-size --block-size=1K "$root/usr" | cut -f1)
Depends: ${depends#shlibs:Depends=}
Recommends: ca-certificates, postgresql-client
Section: database
Priority: optional
Description: GraphQL-first, distributed database
 Vivarium serves a typed GraphQL API over collections that are declared in SDL,
 with one strictly serializable transaction per operation.
END
package="$out/vivarium_${version}_$architecture.deb"
dpkg-deb --root-owner-group -Zxz --build "$root" "$package" > /dev/null
printf '%s\n' "$out/$name.tar.xz" "$package"

if [ -e "$binary-static" ] && [ -n "$simulator" ]; then
    "$deploy/npm/pack.py" "$binary-static" "$simulator" "$work/notices" "$out"
elif [ -n "$simulator" ]; then
    echo "warning: no tarballs for npm were made. They need $binary-static: see deploy/npm/link-static.sh" >&2
fi
