# Keeps CI's compiled dependencies between runs, in the folder that CHECK_CACHE names. Where CI is set, the folder
# has a default. CI takes no result and no crate of this repository from the folder.
# shellcheck shell=bash disable=SC2034
is_warm=""
cache_state="The checks ran without a cache."

open_cache() {
    local folder=${CHECK_CACHE-${CI:+${XDG_CACHE_HOME:-$HOME/.cache}/vivarium-gate}}
    [ -n "$folder" ] || return 0
    # A second run would delete the crates of the first. The lock ends with the run's processes.
    if ! { mkdir -p "$folder" && exec 7> "$folder/lock" && flock --nonblock 7; }; then
        cache_state="The checks ran without a cache: $folder is in use, or cannot be written."
        return
    fi
    CARGO_BUILD_BUILD_DIR=$(realpath "$folder")
    export CARGO_BUILD_BUILD_DIR
    # Cargo judges our crates by the times of their files, so it could take those of another checkout for these.
    cargo clean --quiet --workspace --profile dev
    cargo clean --quiet --workspace --profile sim
    if [ -d "$folder/debug/build/fjall" ] && [ -d "$folder/sim/build/fjall" ]; then
        is_warm=yes
        cache_state="The cache in $folder was warm."
    else
        cache_state="The cache in $folder was cold."
    fi
}
