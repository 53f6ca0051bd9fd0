#!/usr/bin/env bash
# Builds the disk of a newly rented server into a folder, unless this version of the script has already built it there.
# The server runs Debian 12 with systemd and sshd. Its user `admin` has sudo, and accepts the key FOLDER/key.
# It will have no network, so Caddy waits in a repository on its disk. Needs root, mmdebstrap, dpkg-dev and e2fsprogs.
set -euo pipefail
mkdir -p "${1:?usage: $0 FOLDER}"
folder=$(realpath "$1")
if cmp -s "$0" "$folder/image.sh"; then exit; fi
root="$folder/root"
rm -rf --one-file-system "$root" "$folder"/{disk.raw,image.sh,key,key.pub}

# shellcheck disable=SC2016 # mmdebstrap sets $1 for its hooks.
mmdebstrap --quiet --variant=apt --architectures=amd64 --skip=cleanup/apt/cache \
    --include=linux-image-cloud-amd64,systemd-sysv,udev,dbus,openssh-server,sudo,ca-certificates \
    --customize-hook='chroot "$1" sh -c "apt-get clean && apt-get install -qq --download-only caddy"' \
    bookworm "$root"

mkdir -p "$root/opt/packages"
mv "$root"/var/cache/apt/archives/*.deb "$root/opt/packages"
(cd "$root/opt/packages" && dpkg-scanpackages . > Packages)
rm -f "$root"/etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/opt/packages ./' > "$root/etc/apt/sources.list"

ssh-keygen -q -t ed25519 -N '' -C test -f "$folder/key"
chroot "$root" useradd --create-home --shell /bin/bash --password '*' admin
install -D -m644 "$folder/key.pub" "$root/home/admin/.ssh/authorized_keys"
echo 'admin ALL=(ALL) NOPASSWD: ALL' > "$root/etc/sudoers.d/admin"

echo server > "$root/etc/hostname"
echo '127.0.0.1 localhost server' > "$root/etc/hosts"
: > "$root/etc/resolv.conf"
# The address that qemu's user network forwards ports to.
printf '%s\n' '[Match]' 'Type=ether' '[Network]' 'Address=10.0.2.15/24' 'LinkLocalAddressing=no' 'IPv6AcceptRA=no' \
    > "$root/etc/systemd/network/emulated.network"
chroot "$root" systemctl --quiet enable systemd-networkd
chroot "$root" systemctl --quiet mask apt-daily.timer apt-daily-upgrade.timer

cp "$root"/boot/vmlinuz-* "$folder/kernel"
cp "$root"/boot/initrd.img-* "$folder/initrd"
mke2fs -q -t ext4 -d "$root" "$folder/disk.raw" 6G
rm -rf --one-file-system "$root"
cp "$0" "$folder/image.sh"
