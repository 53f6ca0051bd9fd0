#!/usr/bin/env bash
# Links the server with a static C library, so that it runs on any Linux. Only its last crate is compiled anew, and the
# usual binary stays as it is.
set -euo pipefail
[ $# -ge 1 ] || { echo "usage: $0 OUTPUT [CARGO-OPTION...]" >&2; exit 2; }
out=$(realpath -m "$1")
shift
cd "$(dirname "$0")/../.."
rm -f "$out"
cargo rustc --locked --package vivarium-server --bin vivarium "$@" -- \
    -Ctarget-feature=+crt-static "-Clink-arg=$PWD/deploy/npm/name-lookup.c" "--emit=link=$out"
[ -x "$out" ]
