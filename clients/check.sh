#!/usr/bin/env bash
# check.sh [--properties | --mutants | --races] [typescript | python]: lints, packages and tests the client libraries against real servers.
# --properties runs only the property tests, and --mutants only their mutants, which are otherwise left out.
# --races runs only the long tests of `race` in TypeScript.
# Needs Node 26 and npm, or Python 3.11 with venv. Builds the server unless VIVARIUM_BINARY names one.
# VIVARIUM_LAW_CASES sets the number of cases of each property test, and VIVARIUM_LAW_SEED its first seed.
set -euo pipefail
tests=all
case ${1:-} in --properties | --mutants | --races) tests=${1#--} && shift ;; esac
case ${1:-} in "" | typescript | python) ;; *) echo "usage: $0 [--properties | --mutants | --races] [typescript | python]" >&2 && exit 2 ;; esac
binary="${VIVARIUM_BINARY:+$(realpath "$VIVARIUM_BINARY")}"
cd "$(dirname "$0")"

if [ -z "$binary" ]; then
    cargo build --quiet --locked --package vivarium-server
    binary="$(realpath "${CARGO_TARGET_DIR:-../target}/debug/vivarium")"
fi
# The tests must not reach a developer's own server, or take its settings.
for name in "${!VIVARIUM_@}"; do
    case "$name" in
        VIVARIUM_LAW_CASES | VIVARIUM_LAW_SEED) ;;
        *) unset "$name" ;;
    esac
done

check_typescript() (
    cd typescript
    npm ci --silent --no-audit --no-fund --ignore-scripts
    npm run --silent check
    export SERVER_BINARY=$binary
    run() { node --enable-source-maps --test --test-reporter spec "build/clients/typescript/test/$1"; }
    case $tests in
        all) npm test --silent ;;
        properties) run properties.test.js ;;
        mutants) run mutants.js ;;
        races) LONG_TESTS=1 run race.test.js && run races/reports.js ;;
    esac
)

check_python() (
    cd python
    [ -x .venv/bin/python ] || python3 -m venv .venv
    PATH="$PWD/.venv/bin:$PATH"
    pip() { python -m pip --quiet --disable-pip-version-check "$@"; }
    pip install --no-compile --requirement requirements-dev.txt
    # As a user installs it from a checkout.
    pip install --force-reinstall --no-deps --no-build-isolation .
    python -c 'import vivarium_db'
    if [ "$tests" = all ]; then
        ruff format --check --quiet
        ruff check --quiet
        python generate_sync.py --check
        mypy
        # The wheel is built from the sdist, and the tests import the installed wheel.
        rm -rf dist
        python -m build --no-isolation > /dev/null
        pip install --force-reinstall --no-deps dist/*.whl
    fi
    # Otherwise the order of a set of strings differs between runs, and with it what a seed draws.
    export PYTHONHASHSEED=0 VIVARIUM_BINARY=$binary
    case $tests in
        all) pytest --quiet -k 'not planted_bug' ;;
        properties) pytest --quiet -k 'not planted_bug' tests/test_property_*.py ;;
        mutants) pytest --quiet -k planted_bug ;;
    esac
)

for language in ${1:-typescript python}; do
    "check_$language"
done
