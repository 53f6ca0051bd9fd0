#!/usr/bin/env bash
# Packs a build of the server, publishes the tarballs in a registry on loopback, and starts from an empty folder as a user
# does. Needs Node 20, npm, git, python3, binutils and Chromium (on PATH, or named by CHROMIUM).
# SCREENSHOTS names a folder for a picture of the page.
set -euo pipefail
[ $# = 1 ] || { echo "usage: $0 BINARY" >&2; exit 2; }
VIVARIUM_BINARY=$(realpath -e "$1")
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
node_modules/.bin/tsc
node_modules/.bin/biome check --error-on-warnings .
node --test --test-reporter spec test/*.test.js
