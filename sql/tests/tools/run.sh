#!/usr/bin/env bash
# Runs ORMs, migration tools and their own test suites, unchanged, each against a new server on loopback.
#   run.sh BINARY [TOOL...]       against Vivarium; without a TOOL, all of them
#   run.sh --postgres [TOOL...]   against PostgreSQL 15, which shows that the flows expect the right results
#                                 For langchain and llamaindex, POSTGRES_BIN must name a PostgreSQL with pgvector.
# A tool is a folder with flow.js and package-lock.json, with flow.py and requirements.txt, or with flow.rb, which uses Debian's
# packages. Its flow runs in that folder, and gets DATABASE_URL, GRAPHQL_URL (empty with PostgreSQL), POSTGRES_BIN and an empty
# folder work/.
# RECORD=1 rewrites the expected-failures.txt of a test suite: see suites.py.
# LOG_FOLDER keeps the server's log of each tool. That of PostgreSQL has every statement.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 BINARY|--postgres [TOOL...]" >&2; exit 2; }
if [ "$1" = --postgres ]; then binary=; else binary="$(realpath "$1")"; fi
shift
[ -z "${LOG_FOLDER:-}" ] || LOG_FOLDER="$(realpath "$LOG_FOLDER")"
cd "$(dirname "$0")"
[ $# -gt 0 ] || { mapfile -t flows < <(dirname ./*/flow.*); set -- "${flows[@]#./}"; }

export POSTGRES_BIN="${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}"
# The flows must not reach a developer's own servers, or take their settings.
unset "${!VIVARIUM_@}" "${!PG@}"
# The flows in Python share steps.py, and servers.py starts the servers.
export PYTHONPATH="$PWD:$PWD/../clients" PYTHONDONTWRITEBYTECODE=1 SERVER_BINARY="$binary"
# Some tests of SQLAlchemy take an arbitrary member of a set of strings.
export PYTHONHASHSEED=0

# Installs the pinned packages, unless these very ones are installed.
install() {
    if [ -e package-lock.json ] && ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --silent --no-audit --no-fund --ignore-scripts
        cp package-lock.json node_modules/.installed
    elif [ -e requirements.txt ] && ! cmp -s requirements.txt .venv/installed; then
        python3 -m venv --clear .venv
        .venv/bin/python -m pip --quiet --disable-pip-version-check install --requirement requirements.txt
        cp requirements.txt .venv/installed
    fi
}

failed=()
for tool; do
    pushd "$tool" > /dev/null
    echo "$tool"
    install
    rm -rf work && mkdir work
    case $(echo flow.*) in
        flow.js) flow=(node flow.js) ;;
        flow.rb) flow=(ruby flow.rb) ;;
        *) flow=(.venv/bin/python -B flow.py) ;;
    esac
    python3 ../with_server.py timeout 900 "${flow[@]}" || failed+=("$tool")
    popd > /dev/null
done
[ ${#failed[@]} = 0 ] || { echo "failed: ${failed[*]}" >&2; exit 1; }
