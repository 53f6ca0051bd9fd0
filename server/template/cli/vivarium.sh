#!/bin/sh
# The app's command `vivarium`, for a machine without Node. It runs the binary that `vivarium init` has linked beside
# this file. Git ignores that link, so a clone of the app runs the binary on the PATH.
binary=$(dirname "$(readlink -f "$0")")/binary
if [ ! -x "$binary" ]; then
    # pnpm copies this file without the link, so look in the app that contains the working directory.
    folder=$PWD
    while [ -n "$folder" ] && [ ! -d "$folder/vivarium/cli" ]; do folder=${folder%/*}; done
    binary=$folder/vivarium/cli/binary
fi
rest=$PATH:
while [ ! -x "$binary" ] && [ -n "$rest" ]; do
    # A package manager puts this script on the PATH.
    case ${rest%%:*} in
        *node_modules/.bin) ;;
        *) [ ! -f "${rest%%:*}/vivarium" ] || binary=${rest%%:*}/vivarium ;;
    esac
    rest=${rest#*:}
done
if [ ! -x "$binary" ]; then
    echo "error: Vivarium's binary is missing. Put it on the PATH, or run \`/path/to/vivarium init .\` in the app's root." >&2
    exit 127
fi
exec "$binary" "$@"
