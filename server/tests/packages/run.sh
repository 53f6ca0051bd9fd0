#!/usr/bin/env bash
# Packages of npm, the web's globals and Intl in functions of the real server, compared with Node. Needs Node 26 and npm.
# The argument is the server binary. LONG_TESTS=1 draws thirty times as many inputs.
set -euo pipefail
binary="$(realpath "$1")"
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
TZ=UTC LC_ALL=en_US.UTF-8 VIVARIUM_BINARY="$binary" node compare.test.js
VIVARIUM_BINARY="$binary" node providers.test.js
