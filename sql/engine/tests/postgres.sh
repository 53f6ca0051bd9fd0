#!/bin/sh
# Starts a PostgreSQL 15 of its own and runs the tests that need one.
#   postgres.sh compare   checks the recorded answers, and compares drawn queries (SEED and QUERIES choose them)
#   postgres.sh record    writes PostgreSQL's answers into corpus/, below each line that begins with "> "
# POSTGRES_BIN is the folder of its programs.
set -eu
case "${1:-}" in
    compare | record) tests="postgres::$1" ;;
    *) echo "usage: $0 compare|record" >&2 && exit 2 ;;
esac
exec python3 -B "$(dirname "$0")/../../../tools/with_postgres.py" \
    cargo test --workspace --locked --test engine -- --ignored "$tests"
