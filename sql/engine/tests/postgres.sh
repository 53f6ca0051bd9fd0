#!/bin/sh
# Starts a PostgreSQL 15 of its own and runs the tests that need one.
#   postgres.sh compare   checks the recorded answers, and compares drawn queries (SEED and QUERIES choose them)
#   postgres.sh record    writes PostgreSQL's answers into corpus/, below each line that begins with "> "
# POSTGRES_BIN is the folder of initdb and pg_ctl.
set -eu
case "${1:-}" in
    compare | record) tests="postgres::$1" ;;
    *) echo "usage: $0 compare|record" >&2 && exit 2 ;;
esac
bin=${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}
folder=$(mktemp -d)
run() { (cd "$folder" && if [ "$(id -u)" = 0 ]; then runuser -u nobody -- "$@"; else "$@"; fi); }
[ "$(id -u)" != 0 ] || chown nobody "$folder"
trap 'run "$bin/pg_ctl" -D data -m immediate stop > /dev/null; rm -rf "$folder"' EXIT
run "$bin/initdb" -D data -U oracle -A trust -E UTF8 --lc-collate=C --lc-ctype=C.UTF-8 --no-sync > /dev/null
run "$bin/pg_ctl" -D data -l log -w -o "-c listen_addresses= -k $folder -p 5432 -c fsync=off -c jit=off" start > /dev/null
POSTGRES_SOCKET="$folder/.s.PGSQL.5432" cargo test --workspace --locked --test engine -- --ignored "$tests"
