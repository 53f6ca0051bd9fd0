#!/usr/bin/env bash
# Runs the app of `vivarium init` with each package manager, and adds Vivarium to new apps of Next.js, Nuxt and SvelteKit.
# The arguments are the server binary, and optionally the test files. Needs Node 26, npm, git, Chromium (on PATH, or named by
# CHROMIUM), and `mailpit` for mail.test.js. SCREENSHOTS names a folder for pictures of the pages.
set -euo pipefail
VIVARIUM_BINARY=$(realpath -e "${1:?usage: $0 BINARY [TEST...]}")
CHROMIUM=$(command -v "${CHROMIUM:-chromium}") || { echo "Chromium is missing: install it, or name it in CHROMIUM" >&2; exit 1; }
export CHROMIUM VIVARIUM_BINARY
shift
cd "$(dirname "$0")"
[ $# != 0 ] || set -- ./*.test.js

for folder in .. .; do npm ci --prefix $folder --silent --no-audit --no-fund --ignore-scripts; done
node --test --test-concurrency 1 --test-reporter spec "$@"
