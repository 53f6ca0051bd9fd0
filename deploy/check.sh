#!/usr/bin/env bash
# Checks everything in deploy/ without a container engine, and installs the missing tools. Needs root, for namespaces.
# The optional arguments are the server and the simulator; by default those that `make test` and `make build-sim` have built.
# A third is a folder into which package.sh has packed these two: then only its .deb and its archive are checked.
set -euo pipefail
binary="${1:+$(realpath "$1")}"
simulator="${2:+$(realpath "$2")}"
made="${3:+$(realpath -e "$3")}"
cd "$(dirname "$0")/.."
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
binary="${binary:-$target/debug/vivarium}"
simulator="${simulator:-$(realpath -m "${SIM_TARGET_DIR:-target-sim}")/sim/vivarium-sim}"
tools="$target/tools/deploy"
export PATH="$tools/python/bin:$PATH:$tools/conda/bin"

fail() { echo "deploy/check.sh: $1" >&2; exit 1; }
[ -x "$binary" ] || fail "$binary is missing: run make test"
[ -x "$simulator" ] || fail "$simulator is missing: run make build-sim"
export POSTGRES_BIN="${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}"
unshare --mount --net true 2> /dev/null || fail "it needs root, to create namespaces"

missing() { # missing COMMAND:PACKAGE...: prints the packages whose commands are not there
    for pair in "$@"; do command -v "${pair%:*}" > /dev/null || echo "${pair#*:}"; done
}
mapfile -t packages < <(missing ip:iproute2 systemd-analyze:systemd dpkg-shlibdeps:dpkg-dev strip:binutils xz:xz-utils \
    pgrep:procps python3:python3-venv "$POSTGRES_BIN/initdb:postgresql-15")
if [ ${#packages[@]} != 0 ]; then
    apt-get update -qq
    apt-get install -y -qq --no-install-recommends "${packages[@]}" > /dev/null
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# PostgreSQL runs as another user, in a folder below it.
chmod 711 "$work"
run_tests() { # run_tests FILE-PATTERN: their mounts, networks and processes end with these namespaces
    VIVARIUM_BINARY="$binary" VIVARIUM_SIMULATOR="$simulator" VIVARIUM_PACKAGES="$made" TMPDIR="$work" \
        unshare --mount --net --pid --fork --kill-child --mount-proc \
        python3 -B -m unittest discover --verbose --start-directory deploy/tests --pattern "$1"
}
if [ -n "$made" ]; then
    run_tests test_packages.py
    exit
fi

mapfile -t packages < <(missing kubectl:kubernetes-client docker-compose:docker-compose)
if [ ${#packages[@]} != 0 ]; then
    command -v micromamba > /dev/null || fail "install kubectl and docker-compose 2 or later, or micromamba to fetch them"
    micromamba create --yes --quiet --prefix "$tools/conda" --channel conda-forge kubernetes-client docker-compose
fi
if ! cmp -s deploy/tests/requirements.txt "$tools/python/requirements.txt"; then
    python3 -m venv "$tools/python"
    "$tools/python/bin/pip" install --quiet --disable-pip-version-check --requirement deploy/tests/requirements.txt
    cp deploy/tests/requirements.txt "$tools/python"
fi

hadolint deploy/Dockerfile
kubectl kustomize deploy/kubernetes > "$work/manifests.yaml"
# The oldest version that the manual names.
kubernetes-validate --strict --kubernetes-version 1.32 "$work/manifests.yaml"

run_tests 'test_*.py'
python3 -B deploy/tests/crates.py "$work"
