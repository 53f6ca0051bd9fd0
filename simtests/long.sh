#!/usr/bin/env bash
# long.sh [SEEDS]: the swarm at full length, default 1,000 seeds, and a fifth as many short runs of each profile and
# workload that has marks of its own. The commit decides the seeds. Together they must reach every mark.
# VIVARIUM_SIM names a simulator that is already built. The reports stay in sim-failures/long.jsonl.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${VIVARIUM_SIM:-}" ] || simtests/sim --help > /dev/null
sim=${VIVARIUM_SIM:-${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim}
commit=$(git rev-parse --short=7 HEAD)
seeds=${1:-1000}
reports="sim-failures/long.jsonl"
mkdir -p sim-failures && rm -f $reports

run() { # run SEEDS OPTIONS...
  echo "$commit: ${*:2}"
  "$sim" run --reports --json $reports --from $((16#$commit)) --seeds "$@"
}

run "$seeds" --images 10
for profile in shards procedures databases backups upgrades encryption erasure functions search found recover rot machine; do
  run $((seeds / 5)) --time 20s --images 2 --profile $profile
done
for workloads in access live,stream past,expiry,kv interactive,ledger; do
  run $((seeds / 5)) --time 20s --images 2 --workload $workloads
done
"$sim" reached $reports
