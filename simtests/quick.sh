#!/usr/bin/env bash
# quick.sh [STAGE [FIRST-SEED]]: the simulation's quick set; without a stage, all stages.
# `make mutants` runs `marks`, and `make check-sim` the others.
# VIVARIUM_SIM names a simulator that is already built. A run that fails leaves its plan and a page in sim-failures/.
set -euo pipefail
cd "$(dirname "$0")/.."
# Above the seeds of `marks`, so that no plan runs twice.
readonly FIRST_SEED=1001
readonly STAGES="plans determinism strace swarm profiles marks"
stages=${1:-$STAGES} from=${2:-$FIRST_SEED}
[[ " $STAGES " == *" $stages "* ]] || { echo "usage: $0 [${STAGES// / | } [FIRST-SEED]]" >&2; exit 2; }
[ -n "${VIVARIUM_SIM:-}" ] || simtests/sim --help > /dev/null
sim=${VIVARIUM_SIM:-${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim}

stage_plans() {
  "$sim" regress simtests/regress
}

stage_determinism() {
  "$sim" determinism --from "$from" --seeds 3 --time 10s --images 2
  for profile in mix shards backups functions search; do
    "$sim" determinism --from "$from" --seeds 1 --time 10s --images 0 --profile $profile
  done
  "$sim" determinism --from "$from" --seeds 1 --time 10s --images 0 --workload live
}

stage_strace() {
  "$sim" strace --profile crash --time 3s
  "$sim" strace --profile cluster-crash --time 3s
}

stage_swarm() {
  "$sim" run --reports --from "$from" --seeds 12 --images 10
}

stage_profiles() {
  short_runs 8 --profile mix
  for profile in cluster-calm cluster-crash cluster-disk rot machine partition membership recover cluster found shards \
    procedures databases backups upgrades encryption erasure functions clocks lag outage; do
    short_runs 2 --profile $profile
  done
  for profile in search migrations generated learners drills; do short_runs 1 --profile $profile; done
  for workloads in append,bank,register set,index,pagination unique,relation,counter schema,import access live,stream \
    past,expiry,kv interactive,ledger; do
    short_runs 2 --workload $workloads
  done
}

# Always from seed 1, so that no mark is missed by chance.
stage_marks() {
  marks 24 --profile shards
  marks 4 --profile learners
  marks 60 --profile found
  marks 12 --workload access
  for workload in live stream past expiry kv interactive; do marks 6 --workload $workload; done
}

short_runs() { # short_runs SEEDS OPTIONS...
  echo "${*:2}"
  "$sim" run --reports --from "$from" --seeds "$1" --time 10s --images 10 "${@:2}"
}

marks() { # marks SEEDS OPTIONS...
  "$sim" marks --reports --from 1 --seeds "$1" --time 10s --images 0 "${@:2}"
}

for stage in $stages; do "stage_$stage"; done
