#!/usr/bin/env bash
# quick.sh [SCALE]: the simulation's quick set, which CI runs. Short runs of each profile and workload, the swarm at full
# length from a seed that the commit decides, and a quarter of the planted bugs, which the commit decides too. SCALE
# multiplies the seeds and the quarters, default 1. A run that fails leaves its plan and a page in sim-failures/.
set -euo pipefail
cd "$(dirname "$0")/.."
simtests/sim --help > /dev/null
sim="${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim"
commit=$(git rev-parse --short=7 HEAD 2>/dev/null || echo 1)
scale=${1:-1}

run() { # run SEEDS OPTIONS...
  "$sim" run --reports --seeds $(($1 * scale)) "${@:2}"
}

"$sim" regress simtests/regress
"$sim" determinism --seeds $((3 * scale)) --time 20s
"$sim" determinism --seeds $((2 * scale)) --profile mix
"$sim" determinism --seeds "$scale" --profile shards --time 10s --images 0
"$sim" determinism --seeds "$scale" --workload live --time 10s --images 0
"$sim" strace --profile crash --time 3s
"$sim" strace --profile cluster-crash --time 3s
run 12 --from $((16#$commit)) --images 20
run 8 --from $((16#$commit)) --profile mix --time 10s --images 50
for profile in cluster-calm cluster-crash cluster-disk rot machine partition membership recover cluster; do
  run 4 --profile "$profile" --time 10s --images 20
done
for workload in append bank register set index pagination unique relation counter schema import; do
  run 2 --profile mix --time 10s --workload "$workload" --images 20
done
"$sim" marks --reports --profile shards --seeds 24 --time 10s --images 20
"$sim" marks --reports --profile found --seeds 60
"$sim" marks --reports --workload access --seeds 12 --time 10s --images 10
for workload in live stream past expiry kv interactive; do
  "$sim" marks --reports --workload "$workload" --seeds 6 --time 10s --images 10
done
mapfile -t planted < <(sed -n 's/^id = "\(.*\)"$/--only=\1/p' simtests/mutants.toml | sort -u |
  awk -v first=$((16#$commit % 4)) -v quarters="$scale" '(NR + first) % 4 < quarters')
"$sim" mutants --max-seeds 100 "${planted[@]}"
