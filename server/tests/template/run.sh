#!/usr/bin/env bash
# Follows a new app in a browser, from `vivarium init` outside the checkout to a page that works offline. The argument is the
# server binary. Needs Node 26, npm, Caddy and Chromium (on PATH, or named by CHROMIUM).
# SCREENSHOTS names a folder for pictures of the page. LONG_TESTS=1 adds the slow tests, and kills the browser 200 times.
set -euo pipefail
VIVARIUM_BINARY=$(realpath -e "${1:?usage: $0 BINARY}")
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
command -v caddy > /dev/null || { echo "Caddy is missing: install it" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund --ignore-scripts
node_modules/.bin/tsc
node_modules/.bin/biome check --error-on-warnings .
(cd ../../../tools/harness && ../../server/tests/template/node_modules/.bin/biome check --error-on-warnings .)
# The template has no configuration of its own, and its pages take the client's.
(cd ../../template/app && ../../tests/template/node_modules/.bin/biome check --error-on-warnings \
    --config-path ../../../clients/typescript/biome.json src/*.ts src/*.tsx test/*.ts)
# Biome skips a file that its configuration does not include, and fails for that only if it has no other file.
tools=$PWD
for file in ../../template/{cli/launcher/*.js,cli/deploy/*.js,app/vivarium/*.ts}; do
    (cd "${file%/*}" && "$tools/node_modules/.bin/biome" check --error-on-warnings --config-path "$tools" "${file##*/}")
done
(cd ../../template/app && "$tools/node_modules/.bin/biome" check --error-on-warnings --config-path "$tools" vite.config.ts)
node --test --test-concurrency 1 --test-reporter spec launcher.test.js deploy.test.js steps.test.js open-pages.test.js \
    app.test.js usage.test.js offline.test.js
