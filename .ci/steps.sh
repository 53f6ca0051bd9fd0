# Timed steps, and the verdict of each part that they belong to; for run, long and budgets.
# The caller sets `parts`. A part has passed only if all its steps have run and passed.
# shellcheck shell=bash

# Seconds on two quiet cores at 2 GHz, from a clean clone.
declare -A BUDGET_S=(
    ["cargo test --workspace"]=1500
    ["edit and test a library"]=20
    ["edit and test the binary"]=60
    ["make quick"]=180
    ["make check"]=4320
    ["make check with a cache"]=3480
    ["a part of make long"]=2700
)
declare -A BUDGET_CPU_S=(
    ["first command"]=1100
)
parts=()
declare -A cannot_run=() running=()
scratch=$(mktemp -d)
# A line for each step, with tabs between: parts, verdict, name, start, wall and CPU seconds. Background jobs append too.
results=$scratch/results
: > "$results"
exec 8>&1

clean_up() {
    for job in "${running[@]}"; do kill -- "-$job" 2> /dev/null || true; done
    rm -rf "$scratch"
}
trap clean_up EXIT

is_listing() { [ -n "${LIST:-}" ]; }

runs() { # runs 'PART...': whether one of them was asked for, and can run
    local part
    for part in $1; do
        if [[ " ${parts[*]} " == *" $part "* && -z ${cannot_run[$part]:-} ]]; then return 0; fi
    done
    return 1
}

record() { # record 'PART...' VERDICT NAME START WALL CPU
    local IFS=$'\t'
    echo "$*" >> "$results"
}

not_run() { # not_run PART REASON
    echo "NOT RUN in $1: $2"
    record "$1" "NOT RUN" "$2" - - -
}

refuse() { # refuse PART REASON: none of its steps will run
    not_run "$1" "$2"
    cannot_run[$1]=1
}

require() { # require PART COMMAND-OR-PATH:PACKAGE...
    local absent
    if is_listing || ! runs "$1"; then return; fi
    absent=$(missing "${@:2}")
    [ -z "$absent" ] || refuse "$1" "it needs $absent"
}

step() { # step 'PART...' NAME COMMAND...: a failure is kept for `finish`, so that one run shows all failures
    runs "$1" || return 0
    if is_listing; then
        echo "[$1] $2: ${*:3}"
        describe "${@:3}" | sed 's/^/    /'
        return
    fi
    local began=$SECONDS verdict=passed times=$scratch/times.$BASHPID wall user system cpu
    printf '\n==> %s\n' "$2"
    # In a subshell, whose only children are those of this step: a job that ends meanwhile would count too.
    (
        TIMEFORMAT='%1R %1U %1S'
        { time "${@:3}" 2>&9 8>&- 9>&-; } 9>&2 2> "$times"
    ) || verdict=FAILED
    # In tenths, whatever the locale's decimal mark is.
    read -r wall user system < <(tail -n 1 "$times" | tr -cd '0-9 \n')
    wall=$(((10#$wall + 5) / 10)) cpu=$(((10#$user + 10#$system + 5) / 10))
    record "$1" $verdict "$2" $began $wall $cpu
    echo "<== $2: $verdict, $wall s, $cpu s of CPU" >&8
}

describe() { # describe COMMAND...: prints the filters, seeds and files behind it
    case $1 in
        nice) describe "${@:4}" ;;
        make) make --dry-run "${@:2}" ;;
        simtests/quick.sh | simtests/long.sh) VIVARIUM_SIM="echo" "$@" ;;
        simtests/examples.sh) [ $# != 1 ] || sed -n 's/^readonly //p' "$1" ;;
        playground/check.sh) node playground/test/e2e/all.mjs --list ;;
    esac
}

background() { # background FUNCTION: runs its steps in a process group that ends with this script
    if is_listing; then "$1" && return; fi
    set -m
    "$1" < /dev/null &> "$scratch/$1.log" &
    running[$1]=$!
    set +m
}

await() { # await FUNCTION: waits for it, and prints what its steps have printed
    local status=0
    if is_listing; then return; fi
    wait "${running[$1]}" || status=$?
    unset "running[$1]"
    cat "$scratch/$1.log"
    # Failed steps leave the status 0, so the job was killed, and has left steps out.
    [ $status = 0 ] || record "${parts[*]}" FAILED "the job $1 ended with $status" - - -
}

has_failed() { grep -q $'\tFAILED\t' "$results"; }

print_row() { # print_row PART NAME START WALL CPU NOTE [BUDGET-NAME]
    local note=$6 budget=${BUDGET_S[${7:-$2}]:-} spent=$4 unit=s
    if [ -n "${BUDGET_CPU_S[$2]:-}" ]; then budget=${BUDGET_CPU_S[$2]} spent=$5 unit="s of CPU"; fi
    [ -z "$budget" ] || note+="${note:+, }budget $budget $unit"
    [ -z "$budget" ] || [ "$spent" -le "$budget" ] || note+=", WARNING: over budget"
    printf '%-14s %-32s %6s %6s %6s  %s\n' "${@:1:5}" "$note"
}

finish() { # finish BUDGET-NAME LABEL: prints all times and the verdict of each part. Exits with 1 unless all have passed.
    local owners verdict name began wall cpu part cpu_sum=0 status=0
    local -A verdicts=()
    if is_listing; then return; fi
    echo
    print_row part step start wall CPU "in seconds"
    while IFS=$'\t' read -r owners verdict name began wall cpu; do
        for part in $owners; do
            [[ $verdict == passed || ${verdicts[$part]:-} == FAILED ]] || verdicts[$part]=$verdict
        done
        [[ $owners != *" "* ]] || owners=shared
        [ "$cpu" = - ] || cpu_sum=$((cpu_sum + cpu))
        print_row "$owners" "$name" "$began" "$wall" "$cpu" "${verdict#passed}"
    done < <(sort --stable --field-separator=$'\t' --key=4,4n "$results")
    print_row "" total "" $SECONDS $cpu_sum "" "$1"
    echo
    for part in "${parts[@]}"; do
        verdict=${verdicts[$part]:-passed}
        [ "$verdict" = passed ] || status=1
        [[ $verdict != "NOT RUN" || -n ${cannot_run[$part]:-} ]] || verdict="INCOMPLETE, a step has NOT RUN"
        echo "$2$part: $verdict"
    done
    [ $status = 0 ] || exit 1
}

text_size() { # text_size BINARY
    size -A "$1" | awk -v binary="$1" '$1 == ".text" { printf ".text of %s: %.1f MB\n", binary, $2 / 1e6 }'
}
