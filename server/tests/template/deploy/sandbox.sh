#!/usr/bin/env bash
# Runs a command where the emulated server of machine.js is the only other machine: in namespaces without a network.
# There `ssh server` reaches it, app.local and db.app.local point to it, and Node trusts its Caddy. Needs root.
set -euo pipefail
[ $# != 0 ] || { echo "usage: $0 COMMAND..." >&2; exit 2; }

if [ -z "${MACHINE_FOLDER:-}" ]; then
    here=$(dirname "$(realpath "$0")")
    MACHINE_IMAGE=$(realpath -m "${MACHINE_IMAGE:-$here/../../../../target/tools/machine}")
    "$here/image.sh" "$MACHINE_IMAGE"
    MACHINE_FOLDER=$(mktemp -d)
    trap 'rm -rf "$MACHINE_FOLDER"' EXIT
    export MACHINE_IMAGE MACHINE_FOLDER
    unshare --mount --net --pid --fork --kill-child --mount-proc "$0" "$@"
    exit
fi

ip link set lo up
# Chromium takes a machine that has only loopback for offline.
ip link add first up type veth peer name second
ip link set second up
ip address add 192.0.2.1/32 dev first

printf '%s\n' '127.0.0.1 localhost server app.local db.app.local' '127.0.0.2 elsewhere.local' > "$MACHINE_FOLDER/hosts"
mount --bind "$MACHINE_FOLDER/hosts" /etc/hosts
cat > "$MACHINE_FOLDER/ssh_config" << END
User admin
IdentityFile $MACHINE_IMAGE/key
IdentitiesOnly yes
UserKnownHostsFile $MACHINE_FOLDER/known_hosts
StrictHostKeyChecking accept-new
BatchMode yes
LogLevel error
END
mount --bind "$MACHINE_FOLDER/ssh_config" /etc/ssh/ssh_config

# Node reads its authorities when it starts, so the root of Caddy's local authority must exist before Caddy does.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj '/CN=Test root' \
    -addext keyUsage=critical,keyCertSign -keyout "$MACHINE_FOLDER/root.key" -out "$MACHINE_FOLDER/root.crt" 2> /dev/null
NODE_EXTRA_CA_CERTS=$MACHINE_FOLDER/root.crt "$@"
