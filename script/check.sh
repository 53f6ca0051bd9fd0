#!/usr/bin/env bash
# Checks the types of the JavaScript that runs in every engine, and lints it and its tests, with the playground's tools.
set -euo pipefail
cd "$(dirname "$0")"
PATH="$PWD/../playground/node_modules/.bin:$PATH"

tsc -p .
biome lint --error-on-warnings .
cd ../server/tests/packages
biome lint --error-on-warnings .
