#!/usr/bin/env bash
# Takes simulation.png anew: the page of the first example's failure. Needs Chromium.
# VIVARIUM_SIM names a simulator that is already built.
set -euo pipefail
cd "$(dirname "$0")/../.."
root=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp examples/sim/stock/*.graphql "$work"
cd "$work"
(exec -a "vivarium sim" "${VIVARIUM_SIM:-$root/simtests/sim}" run schema.graphql workload.graphql) || [ $? = 1 ]
pages=(sim-failures/*.html)
"${CHROMIUM:-chromium-headless-shell}" --no-sandbox --hide-scrollbars --window-size=1280,720 --force-device-scale-factor=1.5 \
    --virtual-time-budget=1000 --screenshot="$root/docs/pictures/simulation.png" "file://$work/${pages[0]}"
