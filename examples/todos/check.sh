#!/usr/bin/env bash
# Checks types, builds the app and runs it in a browser against real servers. Needs Node 26, npm and Chromium (on PATH, or
# named by CHROMIUM). Builds the server unless VIVARIUM_BINARY names one by its absolute path.
set -euo pipefail
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
npm run --silent build
if [ -z "${VIVARIUM_BINARY:-}" ]; then
    cargo build --quiet --locked --package vivarium-server
    VIVARIUM_BINARY="${CARGO_TARGET_DIR:-$PWD/../../target}/debug/vivarium"
fi
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
npm test --silent
