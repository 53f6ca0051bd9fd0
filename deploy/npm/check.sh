#!/usr/bin/env bash
# Packs the server and the simulator, publishes the tarballs in a registry on loopback, and starts from an empty folder as
# a user does. Needs Node 26, npm, git, python3, binutils and Chromium (on PATH, or named by CHROMIUM).
# PACKAGES is a folder into which these two have been packed: then its tarballs are published.
# SCREENSHOTS names a folder for a picture of the page.
set -euo pipefail
[ $# = 2 ] || [ $# = 3 ] || { echo "usage: $0 BINARY SIMULATOR [PACKAGES]" >&2; exit 2; }
VIVARIUM_BINARY=$(realpath -e "$1")
VIVARIUM_SIMULATOR=$(realpath -e "$2")
VIVARIUM_PACKAGES=${3:+$(realpath -e "$3")}
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY VIVARIUM_SIMULATOR VIVARIUM_PACKAGES
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
node_modules/.bin/tsc
node_modules/.bin/biome check --error-on-warnings .
node --test --test-reporter spec test/*.test.js
