# Timed steps and their budgets, for check and budgets. The budgets are for two quiet cores and a clean clone.
# shellcheck shell=bash

declare -A BUDGET_S=(
    ["first command"]=300
    ["edit and test a library"]=20
    ["edit and test the binary"]=60
    ["make quick"]=180
    ["make check"]=2700
)
summary="" failed=""

record() { # record NAME SECONDS: prints a time, and keeps it for the summary
    local line budget=${BUDGET_S[$1]:-}
    line=$(printf '%-34s %5d s' "$1" "$2")
    [ -z "$budget" ] || line+=" of $budget"
    [ -z "$budget" ] || [ "$2" -le "$budget" ] || line+="   WARNING: over budget"
    printf '<== %s\n' "$line"
    summary+="$line"$'\n'
}

step() { # step NAME COMMAND...: a failure is kept for `finish`, so that one run shows all failures
    local name=$1 began=$SECONDS
    shift
    printf '\n==> %s\n' "$name"
    if ! "$@"; then
        echo "FAILED: $name"
        failed+="FAILED: $name"$'\n'
    fi
    record "$name" $((SECONDS - began))
}

finish() { # Prints all times. Exits with 1 if a step has failed.
    printf '\n%s%s' "$summary" "$failed"
    [ -z "$failed" ] || exit 1
}

first_command() ( # Runs the README's first command until the demo answers a query.
    work=$(mktemp -d)
    mkfifo "$work/stdout"
    # A plain build must ignore the variable: with this bug, the query below would find nothing.
    PLANTED_BUG=filter-applied-after-page-limit \
        cargo run --locked -- demo --data "$work/data" --listen 127.0.0.1:0 > "$work/stdout" &
    server=$!
    trap 'kill "$server"; wait "$server" || true; rm -rf "$work"' EXIT
    exec 3< "$work/stdout"
    read -r line <&3
    curl --silent --fail "${line##* }/graphql" \
        --json '{"query":"{ products(first: 1, where: {stock: {eq: 0}}) { nodes { stock } } }"}' | grep '"stock":0'
)

text_size() { # text_size BINARY
    size -A "$1" | awk -v binary="$1" '$1 == ".text" { printf ".text of %s: %.1f MB\n", binary, $2 / 1e6 }'
}
