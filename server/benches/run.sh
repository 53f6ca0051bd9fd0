#!/usr/bin/env bash
# `make bench` after the build: installs the peers and the load generator if they are missing, and runs the suite.
set -euo pipefail
benches=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=.ci/packages.sh
source "$benches/../../.ci/packages.sh"

need python3 python3
need "${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/initdb" postgresql-15
need etcd etcd-server
need wrk wrk
need ss iproute2
need valgrind valgrind
has_node || { echo "the benchmark needs $NODE_WANTED" >&2; exit 1; }
for folder in postgraphile ../tests/packages; do (
    cd "$benches/$folder"
    [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --loglevel=error --no-audit --no-fund --ignore-scripts
) done
PYTHONPATH=$benches exec python3 -B -m suite "$@"
