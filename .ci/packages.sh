# Installs missing programs from Debian's packages, for the gate and the benchmark.
# shellcheck shell=bash

# Not `command -v`, which also finds the shell's own `kill`.
has() { if [[ $1 == /* ]]; then [ -e "$1" ]; else type -P "$1" > /dev/null; fi; }

# Nothing installs Node.
NODE_MAJOR_MIN=26
NODE_WANTED="Node $NODE_MAJOR_MIN or later with npm (from https://nodejs.org; Debian's is too old)"
has_node() { has npm && node --eval "process.exit(parseInt(process.versions.node) >= $NODE_MAJOR_MIN ? 0 : 1)" 2> /dev/null; }

obtain() { # obtain COMMAND-OR-PATH PACKAGE: as root, installs the Debian package of what is missing
    has "$1" && return
    if [ "$(id -u)" = 0 ] && has apt-get; then
        [ -n "${apt_updated:-}" ] || apt-get update -qq
        apt_updated=1
        apt-get install -y -qq "$2" > /dev/null
    fi
    has "$1"
}

need() { # need COMMAND-OR-PATH PACKAGE
    obtain "$@" || { echo "$1 is missing: install $2" >&2; exit 1; }
}

missing() { # missing COMMAND-OR-PATH:PACKAGE...: prints those that are not there
    local pair found=""
    for pair; do
        case $pair in
            node:*) has_node || found+=", $NODE_WANTED" ;;
            *) has "${pair%:*}" || found+=", ${pair%:*} (package ${pair##*:})" ;;
        esac
    done
    echo "${found#, }"
}
