#!/usr/bin/env bash
# Cargo's wrapper for the compiler in dist.sh.
set -euo pipefail
case "$PGO_FLAG $*" in
    # The counters of the libraries are in place by now, so the slow optimisation at link time would add nothing.
    -Cprofile-generate*"--crate-name vivarium "*) exec "$@" "$PGO_FLAG" -Copt-level=0 ;;
    *"--crate-name vivarium_"*) exec "$@" "$PGO_FLAG" ;;
    *) exec "$@" ;;
esac
