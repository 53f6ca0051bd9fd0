#!/usr/bin/env bash
# long.sh STAGE: one stage of the simulation's long set, on fixed seeds; `--stages` lists them. A long stage is cut into
# numbered shares of under half an hour on two cores. `marks` requires that `swarm` and `profiles` together reach every mark.
# VIVARIUM_SIM names a simulator that is already built.
set -euo pipefail
cd "$(dirname "$0")/.."
readonly FIRST_SEED=100001 SWARM_SEEDS=1000 PROFILE_SEEDS=200 MEND_SEEDS=1000
declare -rA SHARES=([swarm]=2 [profiles]=4 [fixes]=4 [rates]=3 [kills]=4)

shares() { for name; do seq --format "$name-%g" "${SHARES[$name]}"; done; }
stages() { shares swarm profiles && echo marks && shares fixes rates kills; }

if [ "${1:-}" = --stages ]; then stages && exit; fi
grep -qxF -- "${1:-}" <<< "$(stages)" || { echo "usage: $0 --stages | $(stages | xargs | sed 's/ / | /g')" >&2; exit 2; }
stage=$1 kind=${1%-*} share=${1#*-}
[ -n "${VIVARIUM_SIM:-}" ] || simtests/sim --help > /dev/null
sim=${VIVARIUM_SIM:-${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim}

# Sets `from` and `seeds` to this share of that many seeds.
choose_seeds() {
  from=$((FIRST_SEED + $1 * (share - 1) / SHARES[$kind]))
  seeds=$((FIRST_SEED + $1 * share / SHARES[$kind] - from))
}

# Sets `planted` to the options that select this share of the planted bugs.
choose_bugs() {
  mapfile -t planted < <(sed -n 's/^id = "\(.*\)"$/--only=\1/p' simtests/mutants.toml | LC_ALL=C sort -u |
    sed -n "$share~${SHARES[$kind]}p")
}

# Shares may run on different days. Their reports count only for the simulator that wrote them, and only if they passed.
reports_of() { # reports_of STAGE
  echo "${SIM_TARGET_DIR:-target-sim}/long/$(cksum < "$sim" | tr ' ' -)/$1.jsonl"
}

run() { # run OPTIONS...
  echo "$*"
  "$sim" run --reports --json "$unfinished" --from "$from" --seeds "$seeds" "$@"
}

run_profiles() {
  [ "$share" != 1 ] || "$sim" replay simtests/48-nodes.toml
  for profile in shards procedures databases backups upgrades encryption erasure functions search migrations generated found recover rot machine clocks \
    regions learners drills; do
    run --time 20s --images 2 --profile $profile
  done
  for workloads in access live,stream past,expiry,kv interactive,ledger; do
    run --time 20s --images 2 --workload $workloads
  done
}

keep_reports() { # keep_reports COMMAND...
  if [ -n "${LIST:-}" ]; then unfinished=REPORTS && "$@" && return; fi
  local reports
  reports=$(reports_of "$stage")
  unfinished=$reports.unfinished
  mkdir -p "${reports%/*}"
  rm -f "$reports" "$unfinished"
  "$@"
  mv "$unfinished" "$reports"
}

require_marks() {
  if [ -n "${LIST:-}" ]; then "$sim" reached REPORTS && return; fi
  local name all=() absent=""
  for name in $(shares swarm profiles); do
    all+=("$(reports_of "$name")")
    [ -f "${all[-1]}" ] || absent+=" $name"
  done
  [ -z "$absent" ] || { echo "These stages have not passed with this simulator:$absent" >&2; exit 1; }
  cat "${all[@]}" > "$(reports_of all)"
  "$sim" reached "$(reports_of all)"
}

case $kind in
  swarm) choose_seeds $SWARM_SEEDS; keep_reports run --images 10 ;;
  profiles) choose_seeds $PROFILE_SEEDS; keep_reports run_profiles ;;
  marks) require_marks ;;
  fixes) choose_seeds $MEND_SEEDS; ${LIST:+echo} simtests/examples.sh fixes "$from" "$seeds" ;;
  rates) choose_bugs; "$sim" mutants --rates "${planted[@]}" ;;
  kills) choose_bugs; "$sim" mutants --swarm --max-seeds 50 --images 10 "${planted[@]}" ;;
esac
