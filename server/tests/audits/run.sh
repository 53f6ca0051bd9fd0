#!/usr/bin/env bash
# The published GraphQL-over-HTTP audits against the real server: all must pass. Then graphql-js has to accept the schemas
# that are generated and the one that the server answers introspection with. Needs Node 26 and npm.
# The optional argument is the server binary; by default it is built.
set -euo pipefail
binary="${1:+$(realpath "$1")}"
cd "$(dirname "$0")"

npm ci --silent --no-audit --no-fund
if [ -z "$binary" ]; then
    cargo build --quiet --locked --package vivarium-server
    binary="${CARGO_TARGET_DIR:-../../../target}/debug/vivarium"
fi

folder="$(mktemp -d)"
mkfifo "$folder/said"
golden=../../../schema/tests/golden
"$binary" serve --data "$folder/data" --listen 127.0.0.1:0 --schema "$golden/everything.graphql" > "$folder/said" &
server=$!
trap 'kill "$server" 2> /dev/null || true; wait "$server" 2> /dev/null || true; rm -rf "$folder"' EXIT

read -r line < "$folder/said" || { echo "the server did not start" >&2; exit 1; }
node audit.mjs "${line##* }/graphql"
node schemas.mjs "${line##* }/graphql" "$golden/everything.api.graphql" ../../../playground/test/unit/shop.api.graphql
