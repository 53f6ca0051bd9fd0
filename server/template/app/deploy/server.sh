# The steps that run on the host, as root. host.js sends this file, followed by the call of one function.
#
# Every step can be repeated, and one runs at a time. A step prints its results to standard output, and its messages to
# standard error. A file gets its name only when it is complete.
# shellcheck shell=bash
set -euo pipefail
shopt -s inherit_errexit nullglob
export LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive
umask 022
cd /

# If this folder exists, the database on the host is the app's.
STATE=/var/lib/vivarium-deploy
# The unit has DynamicUser, so /var/lib/vivarium is only a link to this folder.
DATA=/var/lib/private/vivarium
PAGES=/srv/vivarium-pages
SECRETS=/etc/vivarium/secrets
ADMIN_KEY=/var/lib/vivarium-keys/admin-key
BACKUP_KEY=/etc/vivarium/backup-key
SETTINGS=(/etc/vivarium/config.toml /etc/systemd/system/vivarium.service.d/deploy.conf)
SITES=/etc/caddy/vivarium.caddy
# A page that stays open for longer than this after a deploy may miss a script, and must be reloaded.
EARLIER_ASSETS_DAYS=30

# A step of an interrupted run may still be at work.
exec 9> /run/vivarium-deploy.lock
flock --nonblock 9 || { echo "Waiting for a step of another run to end..." >&2 && flock 9; }
work=$(mktemp -d /var/tmp/vivarium-deploy.XXXXXX)
trap 'rm -rf "$work"' EXIT

fail() {
    printf '%s\n' "$1" >&2
    exit 1
}

quietly() { # quietly COMMAND...: shows its output only if it fails. So a lost connection cannot stop it halfway.
    "$@" < /dev/null > "$work/log" 2>&1 || fail "$(cat "$work/log")"
}

save() { # save MODE PATH: stores standard input
    install -D -m "$1" /dev/stdin "$2.partial"
    sync "$2.partial"
    mv -T "$2.partial" "$2"
}

admin() { VIVARIUM_KEY_FILE=$ADMIN_KEY vivarium "$@"; }
is_active() { systemctl is-active --quiet "$1"; }
is_installed() { [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$1" 2> /dev/null)" = installed ]; }

# Inspecting

checksum_of() { # checksum_of PATH: fails unless the file is as a deploy has written it
    local checksum
    checksum=$(tail -n +2 "$1" | sha256sum | cut -d ' ' -f 1)
    [[ $(head -n 1 "$1") == *" $checksum" ]] ||
        fail "A deploy did not write $1, or it was edited since. Move it away, and put its settings into deploy.json."
    echo "$checksum"
}

inspect() { # inspect PATH...: prints facts, and changes nothing. Standard input has the start of the package, or nothing.
    local path
    cat > "$work/head.deb"
    if [ ! -e /etc/debian_version ] || [ ! -d /run/systemd/system ]; then
        fail "The host must run Debian or Ubuntu, with systemd."
    fi
    for path in $DATA/FORMAT $PAGES $SECRETS $BACKUP_KEY $ADMIN_KEY; do
        [ -d $STATE ] || [ ! -e "$path" ] || fail "The host has $path, of a Vivarium that no deploy has set up."
    done
    for path; do
        if [ -e "$path" ]; then printf 'file:%s ' "$path" && checksum_of "$path"; fi
    done
    if [ -s "$work/head.deb" ]; then inspect_package "$work/head.deb"; fi

    echo "time $(date +%s)"
    echo "addresses $(hostname -I)"
    for path in "$SECRETS"/*; do echo "secret:${path##*/}"; done
    if is_installed vivarium; then dpkg-query --show --showformat 'installed ${Version}\n' vivarium; fi
    if is_installed caddy; then echo caddy; fi
    if [ -e $DATA/FORMAT ] && command -v vivarium > /dev/null; then echo data; fi
    if is_active vivarium; then echo running; fi
}

inspect_package() { # inspect_package FILE: fails unless it fits the host, and says whether it needs to be installed
    local architecture depends version installed
    [ "$(dpkg-deb --field "$1" Package)" = vivarium ] || fail "The file in deploy.json is not Vivarium's package."
    architecture=$(dpkg-deb --field "$1" Architecture)
    [ "$architecture" = "$(dpkg --print-architecture)" ] ||
        fail "The package is for $architecture, but the host is $(dpkg --print-architecture). Run \`make deb\` on the host."

    version=$(dpkg-deb --field "$1" Version)
    if is_installed vivarium; then
        installed=$(dpkg-query --show --showformat '${Version}' vivarium)
        dpkg --compare-versions "$version" ge "$installed" ||
            fail "The package has Vivarium $version, but the host has the newer $installed. Name that package in deploy.json."
        # Two builds of a checkout have the same version.
        if [ "$version" = "$installed" ] &&
            [ "$(dpkg-deb --info "$1" md5sums)" = "$(dpkg-query --control-show vivarium md5sums)" ]; then return; fi
    fi

    depends=$(dpkg-deb --field "$1" Depends)
    # After an interrupted installation apt answers nothing, until `install_packages` has completed that.
    [ -n "$(dpkg --audit)" ] || apt-get satisfy --simulate "$depends" > /dev/null 2>&1 ||
        fail "The package needs $depends, which the host cannot provide. Run \`make deb\` on the host."
    echo "install $version"
}

# Installing

install_packages() {
    local unfinished=(/var/lib/dpkg/updates/*)
    install -d -m 700 $STATE
    if [ ${#unfinished[@]} != 0 ]; then quietly dpkg --force-confold --configure --pending; fi
    # A new host often installs its updates at this moment.
    quietly apt-get install --yes --reinstall --no-install-recommends --no-remove \
        -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold "$@"
}

install_caddy() {
    quietly apt-get update
    install_packages caddy
    is_installed ca-certificates || install_packages ca-certificates
}

back_up_before_upgrade() {
    if is_active vivarium; then
        admin backup --out $STATE/before-upgrade --keep 3
    else
        systemctl stop vivarium
        vivarium backup --data $DATA --out $STATE/before-upgrade --keep 3
    fi
}

install_vivarium() { # Standard input has the package.
    cat > "$work/vivarium.deb"
    install_packages "$work/vivarium.deb"
}

store_secret() { # store_secret NAME: standard input has the secret
    local secret
    secret=$(cat)
    [ -n "$secret" ] || fail "The secret did not arrive."
    install -d -m 700 $STATE $SECRETS
    printf %s "$secret" | save 600 "$SECRETS/$1"
}

write_file() { # write_file PATH TEXT
    install -d -m 700 $STATE
    if [ -e "$1" ]; then checksum_of "$1" > /dev/null; fi
    printf %s "$2" | save 644 "$1"
}

# Starting. A service's file in $STATE has the fingerprint of what the service was last started with.

fingerprint() { cat "$@" | sha256sum; }
runs_with() { is_active "$1" && [ -e "$STATE/$1.started" ] && [ "$(cat "$STATE/$1.started")" = "$2" ]; }

control() { # control ACTION SERVICE: after a failure, shows the end of the service's log
    local began
    began=$(date +%s)
    systemctl daemon-reload
    if systemctl is-failed --quiet "$2"; then systemctl reset-failed "$2"; fi
    systemctl "$1" "$2" 2> /dev/null && return
    journalctl --sync
    journalctl --quiet --unit "$2" --since "@$began" --lines 20 --output cat >&2
    return 1
}

start_vivarium() {
    local wanted path
    wanted=$(fingerprint <(dpkg-query --show vivarium) /var/lib/dpkg/info/vivarium.md5sums "${SETTINGS[@]}" "$SECRETS"/*)
    if runs_with vivarium "$wanted"; then return; fi
    rm -f $STATE/vivarium.started
    systemctl enable --quiet vivarium
    if control restart vivarium; then
        for path in "${SETTINGS[@]}"; do save 644 "$STATE/working$path" < "$path"; done
        echo "$wanted" > $STATE/vivarium.started
        return
    fi

    [ -e "$STATE/working${SETTINGS[-1]}" ] || fail "Vivarium does not start."
    for path in "${SETTINGS[@]}"; do save 644 "$path" < "$STATE/working$path"; done
    control restart vivarium || fail "Vivarium does not start, not even with its earlier settings."
    fail "Vivarium does not start with the new settings. It runs again with the earlier ones."
}

start_caddy() {
    local wanted
    # The Caddyfile may have other sites, so it only gets one more line.
    if ! grep -qxF "import $SITES" /etc/caddy/Caddyfile; then
        printf 'import %s\n' /etc/caddy/Caddyfile $SITES > "$work/Caddyfile"
        quietly caddy adapt --config "$work/Caddyfile"
        printf '\nimport %s\n' $SITES >> /etc/caddy/Caddyfile
    fi

    # A reload closes the WebSockets of open pages.
    wanted=$(fingerprint /etc/caddy/Caddyfile $SITES)
    if runs_with caddy "$wanted"; then return; fi
    systemctl enable --quiet caddy
    if is_active caddy; then
        # If Caddy refuses its settings, `systemctl reload` hangs until its timeout.
        quietly caddy reload --config /etc/caddy/Caddyfile
    else
        control start caddy || fail "Caddy does not start with these settings."
    fi
    echo "$wanted" > $STATE/caddy.started
}

start() {
    start_vivarium
    start_caddy
}

print_admin_key() { cat $ADMIN_KEY; }

# Releasing

switch_pages() { # Standard input has the files, as `builtFiles` of deploy.js writes them.
    local release name size old
    mkdir -p $PAGES/earlier/assets
    release=$(mktemp -d $PAGES/release-XXXXXX)
    chmod 755 "$release"
    while true; do
        IFS= read -r -d '' name || fail "The pages did not arrive whole."
        [ -n "$name" ] || break
        read -r -d '' size
        mkdir -p "$(dirname "$release/$name")"
        head -c "$size" > "$release/$name"
    done

    # The copies get the time of this deploy, from which their days count.
    if [ -d $PAGES/current/assets ]; then cp -r $PAGES/current/assets $PAGES/earlier; fi
    sync --file-system "$release"
    ln -sfn "$release" $PAGES/next
    mv -T $PAGES/next $PAGES/current

    for old in "$PAGES"/release-*; do [ "$old" = "$release" ] || rm -r "$old"; done
    find $PAGES/earlier -type f -mtime +$EARLIER_ASSETS_DAYS -delete
}

check_background_work() {
    local key
    if [ ! -e $BACKUP_KEY ]; then
        # A restored database has this key, and so has one whose deploy was interrupted here.
        if [[ $(admin key list) == *$'\nnightly '* ]]; then quietly admin key revoke nightly; fi
        key=$(admin key create nightly --role @backup --expires never 2> "$work/log") || fail "$(cat "$work/log")"
        echo "$key" | save 600 $BACKUP_KEY
    fi
    if ! systemctl is-enabled --quiet vivarium-backup.timer; then
        control start vivarium-backup || fail "The first backup failed."
    fi
    systemctl enable --quiet --now vivarium-backup.timer
    warn_of_failed_backup
    [[ $(admin jobs --json) == *'"paused":null'* ]] || echo "Warning: $(admin jobs)" >&2
}

# Backups

warn_of_failed_backup() {
    if systemctl is-failed --quiet vivarium-backup; then
        echo "Warning: The last nightly backup failed. On the host, see: journalctl -u vivarium-backup" >&2
    fi
}

print_backup() {
    is_active vivarium || fail "Vivarium does not run on the host, so it cannot take a backup."
    warn_of_failed_backup
    admin backup --out -
}

list_backups() { printf '%s\n' /var/lib/vivarium-backups/*.backup "$STATE"/before-upgrade/*.backup; }
verify_backup() { vivarium backup verify --quiet "$1"; }

restore() { # restore PATH: a dash stands for standard input
    local kept
    kept=$DATA-replaced-$(date -u +%Y%m%dT%H%M%SZ)
    install -d -m 700 /var/lib/private
    rm -rf $DATA-restoring
    vivarium restore "$1" --data $DATA-restoring --quiet

    systemctl stop vivarium
    if [ -e $DATA ]; then mv -T $DATA "$kept"; fi
    mv -T $DATA-restoring $DATA
    # The backup may lack these keys, or know them as revoked. New ones replace them.
    rm -f $ADMIN_KEY $BACKUP_KEY
    start_vivarium

    # To the database, a backup that is older than a day looks like a jump of the clock, which also pauses the jobs.
    quietly admin jobs resume
    for _ in {1..60}; do
        [[ $(admin jobs --json) == *CLOCK_JUMP* ]] || break
        admin expiry confirm-clock
        sleep 1
    done
    if [ -e "$kept" ]; then echo "The replaced data stays in $kept until you delete it." >&2; fi
}
