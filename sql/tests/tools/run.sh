#!/usr/bin/env bash
# Runs ORMs and migration tools, unchanged, each against a new server on loopback.
#   run.sh BINARY [TOOL...]       against Vivarium; without a TOOL, all of them
#   run.sh --postgres [TOOL...]   against PostgreSQL 15, which shows that the flows expect the right results
# A tool is a folder with flow.js and package-lock.json, or with flow.py and requirements.txt. Its flow runs in that folder, and gets
# DATABASE_URL, GRAPHQL_URL (empty with PostgreSQL), POSTGRES_BIN and an empty folder work/.
# LOG_FOLDER keeps the server's log of each tool. That of PostgreSQL has every statement.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 BINARY|--postgres [TOOL...]" >&2; exit 2; }
if [ "$1" = --postgres ]; then binary=; else binary="$(realpath "$1")"; fi
shift
cd "$(dirname "$0")"
[ $# -gt 0 ] || { mapfile -t flows < <(dirname ./*/flow.*); set -- "${flows[@]#./}"; }

export POSTGRES_BIN="${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}"
# The flows must not reach a developer's own servers, or take their settings.
unset "${!VIVARIUM_@}" "${!PG@}"
# The flows in Python share steps.py, and that of pg_dump starts further servers.
export PYTHONPATH="$PWD:$PWD/../clients" PYTHONDONTWRITEBYTECODE=1 SERVER_BINARY="$binary"
start_seconds_max=60
flow_seconds_max=900
server=
folder=

stop() {
    [ -z "$server" ] || { kill -INT "$server" && wait "$server"; } || true
    [ -z "$folder" ] || rm -rf "$folder"
    server=
    folder=
}
trap stop EXIT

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

# Prints a port from $1 on that nothing listens on, below those that the kernel gives to clients.
free_port() {
    local port=$1
    while (: < "/dev/tcp/127.0.0.1/$port") 2> /dev/null; do port=$((port + 1)); done
    echo "$port"
}

start() {
    local port http_port as_user=() deadline=$((SECONDS + start_seconds_max))
    folder="$(mktemp -d)"
    port="$(free_port $((10000 + $$ % 1000 * 10)))"
    export DATABASE_URL="postgresql://admin@127.0.0.1:$port/main" GRAPHQL_URL=
    if [ -n "$binary" ]; then
        http_port="$(free_port $((port + 1)))"
        GRAPHQL_URL="http://127.0.0.1:$http_port/graphql"
        "$binary" serve --data "$folder/data" --listen "127.0.0.1:$http_port" --sql-listen "127.0.0.1:$port" &> "$folder/log" &
    else
        # PostgreSQL refuses to run as root.
        [ "$(id -u)" != 0 ] || { chown nobody "$folder"; as_user=(setpriv --reuid nobody --regid nogroup --clear-groups); }
        as_user=(env --chdir "$folder" "${as_user[@]}")
        "${as_user[@]}" "$POSTGRES_BIN/initdb" --no-sync --auth=trust --username=admin -EUTF8 --locale=C data > /dev/null
        "${as_user[@]}" "$POSTGRES_BIN/postgres" --single -F -D data postgres <<< 'CREATE DATABASE main' > /dev/null 2>&1
        "${as_user[@]}" "$POSTGRES_BIN/postgres" -F -D data -h 127.0.0.1 -p "$port" -k '' --timezone=UTC \
            --log_statement=all --log_line_prefix= &> "$folder/log" &
    fi
    server=$!
    until "$POSTGRES_BIN/psql" --no-psqlrc "$DATABASE_URL" --command 'SELECT 1' &> /dev/null; do
        if ! kill -0 "$server" || [ $SECONDS -gt $deadline ]; then cat "$folder/log" >&2 && exit 1; fi
        sleep 0.1
    done
}

failed=()
for tool; do
    pushd "$tool" > /dev/null
    echo "$tool"
    install
    rm -rf work && mkdir work
    start
    if [ -e flow.js ]; then flow=(node flow.js); elif [ -e .venv ]; then flow=(.venv/bin/python -B flow.py); else flow=(python3 -B flow.py); fi
    timeout $flow_seconds_max "${flow[@]}" || failed+=("$tool")
    popd > /dev/null
    [ -z "${LOG_FOLDER:-}" ] || cp "$folder/log" "$LOG_FOLDER/$tool.log"
    stop
done
[ ${#failed[@]} = 0 ] || { echo "failed: ${failed[*]}" >&2; exit 1; }
