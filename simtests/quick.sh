#!/usr/bin/env bash
# quick.sh [SCALE]: the simulation's quick set, which CI runs. The commit decides the seeds of short runs of each profile
# and workload, and which quarter of the planted bugs is planted. SCALE multiplies those seeds and the quarters, default 1.
# VIVARIUM_SIM names a simulator that is already built. A run that fails leaves its plan and a page in sim-failures/.
set -euo pipefail
cd "$(dirname "$0")/.."
[ -n "${VIVARIUM_SIM:-}" ] || simtests/sim --help > /dev/null
export VIVARIUM_SIM=${VIVARIUM_SIM:-${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim}
sim=$VIVARIUM_SIM
commit=$((16#$(git rev-parse --short=7 HEAD 2> /dev/null || echo 1)))
scale=${1:-1}

fresh() { # fresh SEEDS OPTIONS...
  echo "${*:2}"
  "$sim" run --reports --from $commit --seeds $(($1 * scale)) --time 10s --images 10 "${@:2}"
}

# The same seeds at each commit, so that no mark is missed by chance.
marks() { # marks SEEDS OPTIONS...
  "$sim" marks --reports --seeds "$1" --time 10s --images 0 "${@:2}"
}

"$sim" regress simtests/regress
"$sim" determinism --from $commit --seeds $((3 * scale)) --time 10s --images 2
for profile in mix shards backups functions search; do
  "$sim" determinism --from $commit --seeds "$scale" --time 10s --images 0 --profile $profile
done
"$sim" determinism --from $commit --seeds "$scale" --time 10s --images 0 --workload live
"$sim" strace --profile crash --time 3s
"$sim" strace --profile cluster-crash --time 3s

"$sim" run --reports --from $commit --seeds $((12 * scale)) --images 10
fresh 8 --profile mix
for profile in cluster-calm cluster-crash cluster-disk rot machine partition membership recover cluster found shards \
  procedures databases backups upgrades encryption erasure functions; do
  fresh 2 --profile $profile
done
fresh 1 --profile search
for workloads in append,bank,register set,index,pagination unique,relation,counter schema,import access live,stream \
  past,expiry,kv interactive,ledger; do
  fresh 2 --workload $workloads
done

marks 24 --profile shards
marks 60 --profile found
marks 12 --workload access
for workload in live stream past expiry kv interactive; do marks 6 --workload $workload; done

mapfile -t planted < <(sed -n 's/^id = "\(.*\)"$/--only=\1/p' simtests/mutants.toml | sort -u |
  awk -v first=$((commit % 4)) -v quarters="$scale" '(NR + first) % 4 < quarters')
"$sim" mutants --max-seeds 100 "${planted[@]}"
simtests/examples.sh "$scale"
