#!/usr/bin/env bash
# `make dist`: builds the profile dist with counters, runs a load on it, and builds it again for the code that was hot.
# The arguments select among the stages `instrument`, `train`, `optimise` and `static`.
# Without rustup's component llvm-tools, it builds once, without a profile.
set -euo pipefail
cd "$(dirname "$0")/.."
source .ci/packages.sh

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
work=$target/pgo
# No other version reads the profiles of the compiler's own LLVM, and distributions lag behind it.
profdata=$(dirname "$(rustc --print target-libdir)")/bin/llvm-profdata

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
    [ -f "$work/merged" ] || { echo "$work/merged is missing: run the stages instrument and train first" >&2 && exit 1; }
    build "-Cprofile-use=$work/merged"
}

# For npm. With the same wrapper, it reuses the optimised crates.
static() {
    PGO_FLAG="-Cprofile-use=$work/merged" RUSTC_WORKSPACE_WRAPPER=$PWD/deploy/dist-rustc.sh \
        deploy/npm/link-static.sh "$target/dist/vivarium-static" --profile dist
}

if has "$profdata"; then
    need python3 python3
    need wrk wrk
    need "${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/pgbench" postgresql-15
else
    echo "warning: llvm-profdata is missing, so the server is built without a profile, and is slower." \
        "To build with one, run: rustup component add llvm-tools" >&2
    instrument() { :; }
    train() { :; }
    optimise() { rm -f "$target/dist/vivarium-static" && cargo build --locked --profile dist; }
    static() { deploy/npm/link-static.sh "$target/dist/vivarium-static" --profile dist; }
fi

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
