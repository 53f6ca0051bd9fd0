#!/usr/bin/env bash
# Lints, packages and tests the client libraries against real servers. Needs Node 20, npm, git, and Python 3.11 with venv.
# Builds the server unless VIVARIUM_BINARY names one. The optional argument is `typescript` or `python`.
# VIVARIUM_LAW_CASES sets the number of cases of each law, and VIVARIUM_LAW_SEED its first seed.
set -euo pipefail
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
    SERVER_BINARY="$binary" npm test --silent
)

check_python() (
    cd python
    python3 -m venv .venv
    PATH="$PWD/.venv/bin:$PATH"
    pip() { python -m pip --quiet --disable-pip-version-check "$@"; }
    pip install --no-compile --requirement requirements-dev.txt
    ruff format --check --quiet
    ruff check --quiet
    python generate_sync.py --check
    mypy

    pip install --force-reinstall --no-deps --no-build-isolation \
        "git+file://$(git rev-parse --show-toplevel)@$(git rev-parse HEAD)#subdirectory=clients/python"
    python -c 'import vivarium_db'
    # The wheel is built from the sdist, and the tests import the installed wheel.
    rm -rf dist
    python -m build --no-isolation > /dev/null
    pip install --force-reinstall --no-deps dist/*.whl
    VIVARIUM_BINARY="$binary" pytest --quiet
)

for language in ${1:-typescript python}; do
    "check_$language"
done
