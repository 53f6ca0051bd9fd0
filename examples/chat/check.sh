#!/usr/bin/env bash
# Lints the chat, checks its types, and runs it in a browser against real servers. Needs Node 26, npm and Chromium (on
# PATH, or named by CHROMIUM). Builds the server unless VIVARIUM_BINARY names one by its absolute path.
# LONG_TESTS=1 adds every way to sign in, a minute offline, planted bugs in the rules, Next.js and graphql-codegen.
set -euo pipefail
cd "$(dirname "$0")"

install() { npm ci --prefix "$1" --silent --no-audit --no-fund --ignore-scripts; }

# The chat installs a packed copy of the client.
[ -d ../../clients/typescript/node_modules ] || install ../../clients/typescript
npm run --prefix ../../clients/typescript --silent prepare
install .
install test
npm run --silent check
npm run --prefix test --silent lint

if [ -z "${VIVARIUM_BINARY:-}" ]; then
    cargo build --quiet --locked --package vivarium-server
    VIVARIUM_BINARY="${CARGO_TARGET_DIR:-$PWD/../../target}/debug/vivarium"
fi
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
tests=(test/*.test.mjs)
if [ -n "${LONG_TESTS:-}" ]; then
    install test/long
    tests+=(test/long/*.test.mjs)
fi
node --test --test-reporter spec "${tests[@]}"
