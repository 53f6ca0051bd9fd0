#!/usr/bin/env bash
# Published GraphQL and OpenAPI clients, an OpenID provider, and curl, against real server processes.
# Needs Node 26, npm and curl.
# The optional argument is the server binary; by default it is built.
set -euo pipefail
binary="${1:+$(realpath "$1")}"
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
npx tsc -p .
if [ -z "$binary" ]; then
    cargo build --quiet --locked --package vivarium-server
    binary="$(realpath "${CARGO_TARGET_DIR:-../../../target}/debug/vivarium")"
fi
SERVER_BINARY="$binary" node --enable-source-maps --test --test-reporter spec build/server/tests/clients/src/*.test.js
