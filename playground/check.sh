#!/usr/bin/env bash
# The playground: types, lints, unit tests; that dist/ is what the sources build; and every flow in a real browser against
# the real server. Needs Node 26, npm and Chromium (on PATH, or named by CHROMIUM).
# Builds the server unless VIVARIUM_BINARY names one by its absolute path.
# While you work, `PLAYGROUND_DIST=dist npm run e2e` tries the page as it was built, without building the server.
set -euo pipefail
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
npm run --silent check
npm run --silent unit
# Not into dist/: new times on its files would make cargo rebuild the server.
built=$(mktemp -d)
trap 'rm -rf "$built"' EXIT
npx vite build --logLevel warn --outDir "$built" --emptyOutDir
node finish.mjs "$built"
diff --recursive --brief dist "$built" || { echo "dist/ is not what the sources build: run make playground" >&2; exit 1; }
if [ -z "${VIVARIUM_BINARY:-}" ]; then
    cargo build --quiet --locked --package vivarium-server
    VIVARIUM_BINARY="${CARGO_TARGET_DIR:-$PWD/../target}/debug/vivarium"
fi
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
# The long tests measure pages, and so run alone.
if [ -n "${LONG_TESTS:-}" ]; then
    HALF='' npm run --silent e2e
    exit
fi
# A test keeps less than one core busy.
HALF=2 npm run --silent e2e > "$built/half.log" 2>&1 &
second=$!
status=0
HALF=1 npm run --silent e2e || status=$?
wait "$second" || status=$?
cat "$built/half.log"
exit "$status"
