#!/usr/bin/env bash
# `make dist`: builds the profile dist with counters, runs a load on it, and builds it again for the code that was hot.
# The arguments select among the stages `instrument`, `train`, `optimise` and `static`.
set -euo pipefail
cd "$(dirname "$0")/.."
source .ci/packages.sh

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
work=$target/pgo
# It must read the format of the compiler's own LLVM.
llvm=$(rustc -vV | sed -nE 's/^LLVM version: ([0-9]+).*/\1/p')
profdata=${LLVM_PROFDATA:-llvm-profdata-$llvm}

# Only our crates get the flag, so that both builds share the dependencies. Cargo does not see it change.
build() { # build FLAG
    cargo clean --quiet --profile dist --workspace
    rm -f "$target/dist/vivarium-static"
    PGO_FLAG=$1 RUSTC_WORKSPACE_WRAPPER=$PWD/deploy/dist-rustc.sh cargo build --locked --profile dist
}

instrument() {
    build "-Cprofile-generate=$work/raw"
    mv "$target/dist/vivarium" "$work/instrumented"
}

train() {
    rm -rf "$work/raw"
    PYTHONPATH=server/benches python3 -B -m suite.training "$work/instrumented"
    # Sparse, or else a function that has not run would be optimised for size.
    "$profdata" merge --sparse --output="$work/merged" "$work/raw"
}

optimise() {
    build "-Cprofile-use=$work/merged"
}

# For npm. With the same wrapper, it reuses the optimised crates.
static() {
    PGO_FLAG="-Cprofile-use=$work/merged" RUSTC_WORKSPACE_WRAPPER=$PWD/deploy/dist-rustc.sh \
        deploy/npm/link-static.sh "$target/dist/vivarium-static" --profile dist
}

need "$profdata" "llvm-$llvm"
need python3 python3
need wrk wrk
need "${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/pgbench" postgresql-15
mkdir -p "$work"
[ $# -gt 0 ] || set -- instrument train optimise static
for stage; do
    case $stage in
        instrument) instrument ;;
        train) train ;;
        optimise) optimise ;;
        static) static ;;
        *) echo "usage: $0 [instrument] [train] [optimise] [static]" >&2 && exit 2 ;;
    esac
done
