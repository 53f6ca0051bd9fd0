#!/usr/bin/env bash
# Deploys the app of `vivarium init` to emulated servers with real systemd, sshd and Caddy. The arguments are the server
# binary, and optionally its .deb. Needs root, npm, Chromium, qemu, and what image.sh and deploy/package.sh need.
set -euo pipefail
VIVARIUM_BINARY=$(realpath -e "${1:?usage: $0 BINARY [PACKAGE]}")
package=${2:+$(realpath -e "$2")}
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
cd "$(dirname "$0")"
root=$(realpath ../../../..)
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
export CHROMIUM VIVARIUM_BINARY WORK

if [ -z "$package" ]; then
    # A debug binary would take minutes at the usual level of compression.
    package=$(XZ_OPT="-0 -T0" DPKG_DEB_COMPRESSOR_LEVEL=0 "$root/deploy/package.sh" "$VIVARIUM_BINARY" "$WORK" | grep '\.deb$')
fi
dpkg-deb --raw-extract "$package" "$WORK/package"

# The sandbox has no network.
npm ci --prefix .. --silent --no-audit --no-fund --ignore-scripts
"$VIVARIUM_BINARY" init "$WORK/my app" 2> /dev/null
cp "$root/examples/chat/package-lock.json" "$WORK/my app"
(cd "$WORK/my app" && npm install --silent --prefer-offline --no-audit --no-fund)
./sandbox.sh node --test-reporter spec lifecycle.test.js
