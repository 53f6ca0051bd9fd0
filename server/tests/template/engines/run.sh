#!/usr/bin/env bash
# Runs the offline client, the app of `vivarium init` and the playground in Firefox and WebKit. The arguments are the server
# binary, and optionally the test files. Needs Node 26, npm, and Debian's firefox-esr, webkit2gtk-driver, xvfb and xauth.
set -euo pipefail
VIVARIUM_BINARY=$(realpath -e "${1:?usage: $0 BINARY [TEST...]}")
export VIVARIUM_BINARY
shift
cd "$(dirname "$0")"
[ $# != 0 ] || set -- ./*.test.js

node --test --test-concurrency 1 --test-reporter spec "$@"
