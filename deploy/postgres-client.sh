#!/usr/bin/env bash
# Copies the programs of PostgreSQL that `vivarium import` runs into a root for the image, with the libraries that its
# base lacks, their licences, and their packages' records for scanners. Needs Debian, of the base's release.
set -euo pipefail
[ $# = 2 ] || { echo "usage: $0 POSTGRES-BIN-FOLDER ROOT" >&2; exit 2; }
root=$2
programs=("$1"/{psql,pg_dump,pg_restore})
install -D --target-directory "$root/usr/bin" "${programs[@]}"

files=("${programs[@]}")
linked=$(ldd "${programs[@]}")
while read -r library; do
    package=$(dpkg --search "*/${library##*/}" | cut -d: -f1 | head -n 1)
    case $package in libc6 | libgcc-s1 | libstdc++6) continue ;; esac
    install -D --mode=644 "$library" "$root$(realpath "${library%/*}")/${library##*/}"
    files+=("*/${library##*/}")
done < <(awk '$2 == "=>" { print $3 }' <<< "$linked" | sort -u)

mkdir -p "$root/var/lib/dpkg/status.d"
for package in $(dpkg --search "${files[@]}" | cut -d: -f1 | sort -u); do
    install -D --mode=644 "/usr/share/doc/$package/copyright" "$root/usr/share/doc/$package/copyright"
    dpkg --status "$package" > "$root/var/lib/dpkg/status.d/$package"
done
