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

# If this folder exists, a deploy has set up the host. Its file `app` has the domain of the app.
STATE=/var/lib/vivarium-deploy
# The unit has DynamicUser, so /var/lib/vivarium is only a link to this folder.
DATA=/var/lib/private/vivarium
PAGES=/srv/vivarium-pages
SECRETS=/etc/vivarium/secrets
# The service finds its secrets here, but only while it runs.
CREDENTIALS=/run/credentials/vivarium.service
ADMIN_KEY=/var/lib/vivarium-keys/admin-key
BACKUP_KEY=/etc/vivarium/backup-key
CONFIG=/etc/vivarium/config.toml
SETTINGS=("$CONFIG" /etc/systemd/system/vivarium.service.d/deploy.conf)
SITES=/etc/caddy/vivarium.caddy
NIGHTLY=/var/lib/vivarium-backups
NIGHTLY_SCRIPT=/etc/vivarium/nightly-backup.sh
# The package that a restore goes back to, and its binary, until the data is replaced.
HELD=$STATE/held-package
# A page that stays open for longer than this after a deploy has replaced it may miss a script, and must be reloaded.
OPEN_PAGE_MINUTES=$((30 * 24 * 60))
# The operations of the pages that were replaced. Those of the served pages lie beside their folder. Caddy serves neither.
REPLACED=$PAGES/replaced-operations
# Exit codes of vivarium: the command line is invalid, `backup --data` has found damage, and `--erasures-from` does not
# continue the backup.
EXIT_USAGE=2
EXIT_DAMAGED=9
EXIT_UNRELATED=10

# A lost connection must not stop a step halfway. This `tee` goes on reading the messages when nobody receives them.
trap '' HUP
exec 2> >(tee -p /dev/null >&2)

# A step of an interrupted run may still be at work.
exec 9> /run/vivarium-deploy.lock
flock --nonblock 9 || { echo "Waiting for a step of another run to finish..." >&2 && flock 9; }
# A killed step may have left copies of all data.
rm -rf /var/tmp/vivarium-deploy.??????
work=$(mktemp -d /var/tmp/vivarium-deploy.XXXXXX)
must_start=
trap clean_up EXIT

clean_up() {
    rm -rf "$work"
    # Without its folder, the service would begin an empty database.
    if [ -n "$must_start" ] && [ -e $DATA/FORMAT ]; then systemctl start --no-block vivarium; fi
}

fail() {
    printf '%s\n' "$1" >&2
    exit 1
}

quietly() { # quietly COMMAND...: shows its output only if it fails
    "$@" < /dev/null > "$work/log" 2>&1 || fail "$(cat "$work/log")"
}

save() { # save MODE PATH: stores standard input
    mkdir -p "$(dirname "$2")"
    (umask 077 && cat > "$2.partial")
    chmod "$1" "$2.partial"
    sync "$2.partial"
    mv -T "$2.partial" "$2"
}

admin() { VIVARIUM_KEY_FILE=$ADMIN_KEY vivarium "$@"; }
is_active() { systemctl is-active --quiet "$1"; }
is_installed() { [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$1" 2> /dev/null)" = installed ]; }

setting() { # setting NAME: prints its value, or nothing. files.js writes each setting on one line.
    local value
    value=$(sed -n "s/^$1 = //p" $CONFIG)
    value=${value#\"}
    value=${value%\"}
    # shellcheck disable=SC2059 # A format has the escapes of TOML.
    printf -- "${value//%/%%}"
}

stop_vivarium() { # If it ran or was starting, it starts again when the step ends, also after a failure.
    if [[ $(systemctl show --value --property ActiveState vivarium) == activ* ]]; then must_start=yes; fi
    systemctl stop vivarium
}

# Inspecting

checksum_of() { # checksum_of PATH: fails unless the file is as a deploy has written it
    local checksum
    checksum=$(tail -n +2 "$1" | sha256sum | cut -d ' ' -f 1)
    [[ $(head -n 1 "$1") == *" $checksum" ]] ||
        fail "A deploy did not write $1, or it was edited since. Move it away, and put its settings into deploy.json."
    echo "$checksum"
}

check_app() { # check_app DOMAIN
    [ ! -e $STATE/app ] || [ "$(cat $STATE/app)" = "$1" ] ||
        fail "The host serves $(cat $STATE/app), and each app needs its own host. To rename the app, delete $STATE/app on the host."
}

# inspect COMMAND DOMAIN PATH...: prints facts, and changes nothing. The command is `deploy` or `restore`.
# Standard input has the start of the package, or nothing.
inspect() {
    local command=$1 domain=$2 path name
    shift 2
    cat > "$work/head.deb"
    if [ ! -e /etc/debian_version ] || [ ! -d /run/systemd/system ]; then
        fail "The host must run Debian or Ubuntu, with systemd."
    fi
    for path in $DATA/FORMAT $PAGES $SECRETS $BACKUP_KEY $ADMIN_KEY; do
        [ -d $STATE ] || [ ! -e "$path" ] ||
            fail "The host has $path, of a Vivarium that no deploy has set up. Restore its backup onto a new host."
    done
    check_app "$domain"
    [ "$command" = restore ] || [ ! -e $STATE/restoring ] ||
        fail "A restore did not finish. Run it again. To abandon it, delete $STATE/restoring on the host."
    is_active caddy || [ -z "$(ss -Hltn 'sport = :80 or sport = :443' 2> /dev/null)" ] ||
        fail "Another program on the host listens on port 80 or 443, which Caddy needs."
    for path; do
        if [ -e "$path" ]; then printf 'file:%s ' "$path" && checksum_of "$path"; fi
    done
    if [ -s "$work/head.deb" ]; then inspect_package "$command" "$work/head.deb"; fi

    echo "time $(date +%s)"
    echo "addresses $(hostname -I)"
    if [ -e $STATE/app ]; then echo reserved; fi
    if [ -e $STATE/paused ]; then echo paused; fi
    for path in "$SECRETS"/*; do
        name=${path##*/}
        echo "secret:$name $(cat "$SECRETS/.$name.recipient" 2> /dev/null)"
    done
    if is_installed vivarium; then dpkg-query --show --showformat 'installed ${Version}\n' vivarium; fi
    if is_installed caddy; then echo caddy; fi
    if [ -e $DATA/FORMAT ] && command -v vivarium > /dev/null; then echo data; fi
    # After an interrupted upgrade the earlier release still runs, and may not understand the schema.
    if [ "/proc/$(systemctl show --value --property MainPID vivarium)/exe" -ef /usr/bin/vivarium ]; then echo running; fi
}

inspect_package() { # inspect_package COMMAND FILE: fails unless it fits the host, and says whether it needs to be installed
    local command=$1 architecture depends version installed
    shift
    [ "$(dpkg-deb --field "$1" Package)" = vivarium ] || fail "The file in deploy.json is not Vivarium's package."
    architecture=$(dpkg-deb --field "$1" Architecture)
    [ "$architecture" = "$(dpkg --print-architecture)" ] ||
        fail "The package is for $architecture, but the host is $(dpkg --print-architecture). Run \`make deb\` on the host."

    version=$(dpkg-deb --field "$1" Version)
    if is_installed vivarium; then
        installed=$(dpkg-query --show --showformat '${Version}' vivarium)
        # A restore replaces the data, so it may go back to an earlier release.
        [ "$command" = restore ] || dpkg --compare-versions "$version" ge "$installed" ||
            fail "The package has Vivarium $version, but the host has the newer $installed. Specify that package in deploy.json."
        # Two builds of a checkout have the same version.
        if [ "$version" = "$installed" ] &&
            [ "$(dpkg-deb --info "$1" md5sums)" = "$(dpkg-query --control-show vivarium md5sums)" ]; then return; fi
        if dpkg --compare-versions "$version" le "$installed"; then echo earlier; fi
    fi

    depends=$(dpkg-deb --field "$1" Depends)
    # After an interrupted installation apt answers nothing, until `install_packages` has completed that.
    [ -n "$(dpkg --audit)" ] || apt-get satisfy --simulate "$depends" > /dev/null 2>&1 ||
        fail "The package needs $depends, which the host cannot provide. Run \`make deb\` on the host."
    echo "install $version"
}

# Installing

reserve() { # reserve DOMAIN: the first change of a host
    install -d -m 700 $STATE
    echo "$1" | save 644 $STATE/app
}

install_packages() {
    local unfinished=(/var/lib/dpkg/updates/*)
    if [ ${#unfinished[@]} != 0 ]; then quietly dpkg --force-confold --configure --pending; fi
    # A new host often installs its updates at this moment.
    quietly apt-get install --yes --reinstall --no-install-recommends --no-remove --allow-downgrades \
        -o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold "$@"
}

install_caddy() {
    local attempts=0
    # A new host often updates its lists at this moment, and apt does not wait for their lock.
    until apt-get update < /dev/null &> "$work/log"; do
        if ((++attempts == 60)) || ! grep -qF /var/lib/apt/lists/lock "$work/log"; then fail "$(cat "$work/log")"; fi
        sleep 5
    done
    apt-cache show caddy &> /dev/null || fail "The host has no package caddy. It needs Debian 12 or Ubuntu 24.04, or later."
    install_packages caddy
    is_installed ca-certificates || install_packages ca-certificates
}

back_up_before_upgrade() {
    if is_active vivarium; then
        VIVARIUM_KEY_FILE=$ADMIN_KEY back_up_into $STATE/before-upgrade --keep 3
    else
        stop_vivarium
        back_up_into $STATE/before-upgrade --keep 3 --data $DATA
    fi
}

back_up_before_migration() { # back_up_before_migration NAME: the first migration that is pending
    local keep=3
    # Attempts to complete a failed migration must not push out the backup from before it.
    if [ "$(cat $STATE/migration 2> /dev/null)" = "$1" ]; then keep=100; fi
    VIVARIUM_KEY_FILE=$ADMIN_KEY back_up_into $STATE/before-migration --keep $keep
    echo "$1" | save 644 $STATE/migration
}

install_vivarium() { # Standard input has the package.
    cat > "$work/vivarium.deb"
    install_packages "$work/vivarium.deb"
}

hold_package() { # Standard input has the package. `restore` installs it, because only the installed release may read the data.
    save 600 $HELD/vivarium.deb
    dpkg-deb --fsys-tarfile $HELD/vivarium.deb | tar --extract --to-stdout ./usr/bin/vivarium | save 700 $HELD/vivarium
}

store_secret() { # store_secret NAME RECIPIENT: standard input has the secret
    local secret kept
    secret=$(cat)
    [ -n "$secret" ] || fail "The secret did not arrive."
    install -d -m 700 $SECRETS
    # It may be the only copy of a master key.
    if [ -e "$SECRETS/$1" ] && [ "$(cat "$SECRETS/$1")" != "$secret" ]; then
        kept=$STATE/replaced-secrets/$1-$(date -u +%Y%m%dT%H%M%SZ)
        save 600 "$kept" < "$SECRETS/$1"
        echo "The replaced secret stays in $kept until you delete it." >&2
    fi
    printf %s "$secret" | save 600 "$SECRETS/$1"
    printf %s "$2" | save 600 "$SECRETS/.$1.recipient"
}

write_file() { # write_file PATH TEXT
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

# The files with which a service last started are kept, so that it can go back to them.
keep_as_working() { mkdir -p $STATE/working && cp --archive --parents "$@" $STATE/working; }
put_back() {
    local path
    for path; do
        if [ -e "$STATE/working$path" ]; then cp --archive --no-target-directory "$STATE/working$path" "$path"; fi
    done
}

start_vivarium() {
    local wanted
    wanted=$(fingerprint <(dpkg-query --show vivarium) /var/lib/dpkg/info/vivarium.md5sums "${SETTINGS[@]}" "$SECRETS"/*)
    if runs_with vivarium "$wanted"; then return; fi
    rm -f $STATE/vivarium.started
    systemctl enable --quiet vivarium
    if control restart vivarium; then
        install -d -m 700 $SECRETS
        keep_as_working "${SETTINGS[@]}" $SECRETS
        echo "$wanted" > $STATE/vivarium.started
        return
    fi

    [ -e "$STATE/working${SETTINGS[-1]}" ] || fail "Vivarium does not start."
    put_back "${SETTINGS[@]}" $SECRETS
    control restart vivarium || fail "Vivarium does not start, not even with its earlier settings."
    fail "Vivarium does not start with the new settings and secrets. It runs again with the earlier ones."
}

refuse_sites() {
    # Otherwise Caddy would not start after a reboot, for any site.
    put_back $SITES
    fail "Caddy does not accept these settings."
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
        (quietly caddy reload --config /etc/caddy/Caddyfile) || refuse_sites
    else
        control start caddy || refuse_sites
    fi
    keep_as_working $SITES
    echo "$wanted" > $STATE/caddy.started
}

start() {
    start_vivarium
    start_caddy
}

print_admin_key() { cat $ADMIN_KEY; }

# Releasing

print_schema() { if is_active vivarium; then admin schema print; fi; }

served_release() { readlink $PAGES/current; }

# The name that the operations of the served pages get when those are replaced. It begins with the time of their deploy.
replaced_name() { echo "$(date -u -r "$(served_release)" +%FT%T.%N)-$(basename "$(served_release)").json"; }

print_deploy() { # print_deploy NAME FILE: an earlier version of these scripts has written no file
    echo "${1%%T*}"
    if [ -e "$2" ]; then cat "$2"; fi
    printf '\0'
}

print_operations() { # For each deploy whose pages can still be open, the newest first: its date, and its operations.
    local name
    [ -d $PAGES/current ] || return 0
    print_deploy "$(replaced_name)" "$(served_release).json"
    [ -d $REPLACED ] || return 0
    # An interrupted deploy may have counted the served pages as replaced.
    find $REPLACED -name '*.json' ! -name "$(replaced_name)" -mmin -$OPEN_PAGE_MINUTES -printf '%f\n' | sort -r |
        while read -r name; do print_deploy "$name" "$REPLACED/$name"; done
}

switch_pages() { # Standard input is as `builtFiles` of deploy.js writes it.
    local release name size old
    mkdir -p $PAGES/earlier/assets $REPLACED
    release=$(mktemp -d $PAGES/release-XXXXXX)
    chmod 755 "$release"
    read -r -d '' size
    head -c "$size" > "$release.json"
    while true; do
        IFS= read -r -d '' name || fail "The pages were not uploaded completely."
        [ -n "$name" ] || break
        read -r -d '' size
        mkdir -p "$(dirname "$release/$name")"
        head -c "$size" > "$release/$name"
    done

    # The copies get the time of this deploy, from which their days count.
    if [ -d $PAGES/current/assets ]; then cp -r $PAGES/current/assets $PAGES/earlier; fi
    if [ -d $PAGES/current ]; then
        old=$(served_release).json
        if [ -e "$old" ]; then cat "$old"; fi | save 644 "$REPLACED/$(replaced_name)"
    fi
    sync --file-system "$release"
    ln -sfn "$release" $PAGES/next
    mv -T $PAGES/next $PAGES/current

    for old in "$PAGES"/release-*; do [ "${old%.json}" = "$release" ] || rm -r "$old"; done
    find $PAGES/earlier $REPLACED -type f -mmin +$OPEN_PAGE_MINUTES -delete
}

check_background_work() {
    local key
    if [ ! -e $BACKUP_KEY ]; then
        # A restored database has this key, and so has one whose deploy was interrupted here.
        if [[ $(admin key list --json) == *'"name":"nightly"'* ]]; then quietly admin key revoke nightly; fi
        key=$(admin key create nightly --role @backup --expires never 2> "$work/log") || fail "$(cat "$work/log")"
        echo "$key" | save 600 $BACKUP_KEY
    fi
    install_nightly_backup
    if ! systemctl is-enabled --quiet vivarium-backup.timer; then
        control start vivarium-backup || fail "The first backup failed."
    fi
    systemctl enable --quiet --now vivarium-backup.timer
    warn_of_backups
    warn_of_reserve
    [[ $(admin jobs --json) == *'"paused":null'* ]] || echo "Warning: $(admin jobs)" >&2
    [[ $(admin expiry status --json) == *'"clockJump":null'* ]] || echo "Warning: $(admin expiry status)" >&2
}

check_email() { # check_email SENDER: sends no email
    local status=0
    admin mail test "--from=$1" > /dev/null 2> "$work/log" || status=$?
    if [ $status = $EXIT_USAGE ]; then
        echo "Warning: The host's release of Vivarium cannot check the email service." >&2
    elif [ $status != 0 ]; then
        fail "$(cat "$work/log")
The app is deployed, but users cannot sign in. Correct deploy.json, or run: npm run deploy -- --secret mail"
    fi
}

# Backups

on_same_disk() { [ "$(stat --dereference --format %d "$1")" = "$(stat --dereference --format %d "$2")" ]; }

# room_for_backups FOLDER [FREED]: prints the most bytes that a backup may take, and those of them that lie outside the
# margin for growth. FREED more bytes count as free. A deficit is negative.
room_for_backups() {
    local disk size free reserve growth small gib=$((1 << 30))
    disk=$(df --block-size 1 --output=size,avail "$1" | tail -n 1)
    read -r size free <<< "$disk"
    # Below its reserve, the database rejects writes. It must also be able to grow until the next backup.
    reserve=$(setting storage.reserve_bytes)
    reserve=${reserve:-$((size / 2 < gib ? size / 2 : gib))}
    growth=$((size / 10 < 10 * gib ? size / 10 : 10 * gib))
    free=$((free + ${2:-0} - reserve))
    # A backup of up to a hundredth of that margin may use it: all that are kept then take less than a fifth.
    small=$((free < growth / 100 ? free : growth / 100))
    echo $((free - growth > small ? free - growth : small)) $((free - growth))
}

backups_in() { # backups_in FOLDER: the newest first
    [ -d "$1" ] || return 0
    find "$1/" -maxdepth 1 -regextype posix-extended -regex '.*/vivarium-[0-9]{8}T[0-9]{6}Z\.backup(\.age)?' | sort -r
}

spare_backups_in() { # spare_backups_in FOLDER: those before the newest intact one, the oldest first
    local path
    backups_in "$1" | {
        while read -r path; do
            # The host has no key to read an encrypted one.
            if [[ $path == *.age ]] || vivarium backup verify --quiet "$path" &> /dev/null; then break; fi
        done
        tac
    }
}

spare_backups_near() { # spare_backups_near FOLDER: those of that folder, and then the nightly ones on its disk
    spare_backups_in "$1"
    if [ -d "$NIGHTLY" ] && [ ! "$1" -ef "$NIGHTLY" ] && on_same_disk "$1" "$NIGHTLY"; then spare_backups_in "$NIGHTLY"; fi
}

make_room() { # make_room FOLDER BYTES: deletes as few spare backups as it takes, and none if all would not be enough
    local spares spare chosen=() freed=0 room
    mapfile -t spares < <(spare_backups_near "$1")
    while read -r room _ < <(room_for_backups "$1" $freed) && [ "$room" -lt "$2" ]; do
        if [ ${#chosen[@]} = ${#spares[@]} ]; then
            touch "$1/short-of-room"
            fail "The disk does not have enough free space for a backup in addition to the database's reserve. Enlarge it, or delete files on it."
        fi
        chosen+=("${spares[${#chosen[@]}]}")
        freed=$((freed + $(stat --format %s "${chosen[-1]}")))
    done
    for spare in "${chosen[@]}"; do
        rm "$spare"
        echo "Warning: The disk is low on space, so $spare was deleted early." >&2
        touch "$1/short-of-room"
    done
}

back_up_into() { # back_up_into FOLDER --keep COUNT [OPTION...]: takes no room that the database needs
    local folder=$1 newest expected=0 room size printed
    shift
    # An object store takes no room here.
    if [[ $folder != /* ]]; then
        vivarium backup --out "$folder" "$@"
        return
    fi
    (umask 077 && mkdir -p "$folder")
    rm -f "$folder/short-of-room"
    newest=$(backups_in "$folder" | sed -n 1p)
    if [ -n "$newest" ]; then expected=$(stat --format %s "$newest"); fi

    while true; do
        room=$(room_for_backups "$folder")
        room=${room% *}
        size=0
        if [ "$room" -ge "$expected" ]; then
            # The size of a backup is known only at its end. At this limit the command fails, and deletes its file.
            if printed=$(trap '' XFSZ && ulimit -f $((room / 1024)) && vivarium backup --out "$folder" "$@" 2>&1); then break; fi
            [[ $printed == *'File too large'* ]] || fail "$printed"
            size=$room
        fi
        # Nothing is deleted on a guess. The limit counts whole KiB.
        printed=$({ vivarium backup --out - "${@:3}" | wc -c; } 2>&1) || fail "$printed"
        expected=${printed##*$'\n'}
        expected=$(((expected > size ? expected : size) + 1024))
        make_room "$folder" $expected
    done
    echo "$printed" >&2
    room=$(room_for_backups "$folder")
    if [ "${room#* }" -lt 0 ]; then
        echo "Warning: The disk is low on space, so the backup took some of what the database needs to grow." >&2
        touch "$folder/short-of-room"
    fi
}

install_nightly_backup() { # Makes the package's unit call `back_up_into`.
    {
        echo "# Written by \`npm run deploy\`. Do not edit."
        echo 'set -euo pipefail; shopt -s inherit_errexit; export LC_ALL=C.UTF-8'
        declare -p CONFIG NIGHTLY
        declare -f fail setting on_same_disk room_for_backups backups_in spare_backups_in spare_backups_near make_room back_up_into
        echo 'back_up_into "$@"'
    } | save 644 $NIGHTLY_SCRIPT
    save 644 /etc/systemd/system/vivarium-backup.service.d/deploy.conf << END
# Written by \`npm run deploy\`. Do not edit.
[Service]
ExecStart=
ExecStart=/bin/bash $NIGHTLY_SCRIPT \${VIVARIUM_BACKUP_DIR} --keep \${VIVARIUM_BACKUP_KEEP} \$VIVARIUM_BACKUP_OPTIONS
END
    systemctl daemon-reload
}

warn_of_backups() {
    if [ -e $NIGHTLY/short-of-room ]; then
        echo "Warning: The host's disk is low on space, so it may keep fewer nightly backups, or take none. Enlarge it." >&2
    fi
    if systemctl is-failed --quiet vivarium-backup; then
        echo "Warning: The last nightly backup failed. On the host, see: journalctl -u vivarium-backup" >&2
    fi
}

warn_of_reserve() { # A restore may use the reserve, and keeps the data that it has replaced.
    local room
    room=$(room_for_backups $DATA)
    [ "${room% *}" -ge 0 ] ||
        echo "Warning: The host's disk is below the database's reserve, so the database rejects writes.
$(advise_on_room $DATA)" >&2
}

print_backup() { # print_backup DOMAIN
    check_app "$1"
    is_active vivarium || fail "Vivarium is not running on the host, so it cannot take a backup."
    warn_of_backups
    admin backup --out -
}

list_backups() { printf '%s\n' "$NIGHTLY"/*.backup "$STATE"/before-{upgrade,migration}/*.backup; }
verify_backup() { vivarium backup verify --json "$1"; }

advise_on_room() { # advise_on_room FOLDER...: lists what could be deleted on the disks of these folders
    local path folder paths
    mapfile -t paths < <(spare_backups_in $NIGHTLY && spare_backups_in $STATE/before-upgrade && spare_backups_in $STATE/before-migration)
    echo "Enlarge the disk, or delete files on it. Old backups and replaced data that could go, unless you are restoring one:"
    for path in "${paths[@]}" "$DATA"-replaced-*; do
        for folder; do
            if on_same_disk "$path" "$folder"; then du --summarize --human-readable "$path" && break; fi
        done
    done | grep . || echo none
}

require_room() { # require_room FOLDER BYTES
    local free
    free=$(df --block-size 1 --output=avail "$1" | tail -n 1)
    # A restore deletes what a killed one has left.
    if [ -d $DATA-restoring ] && on_same_disk $DATA-restoring "$1"; then
        free=$((free + $(du --summarize --block-size 1 $DATA-restoring | cut -f 1)))
    fi
    [ "$free" -ge "$2" ] ||
        fail "The restore needs at least $((($2 >> 20) + 1)) MiB on the disk of $1, which has $((free >> 20)) MiB free. Nothing was changed.
$(advise_on_room "$1")"
}

has_erasure_after() { # has_erasure_after VERSION: a version is a time in microseconds
    local newest
    newest=$(admin audit --json --limit 1000 | tr '{' '\n' | sed -n '/"action":"record.erase"/s/.*"atMicros":"\([0-9]*\)".*/\1/p' | sed -n 1p)
    [ "${newest:-0}" -gt "$1" ]
}

# check_room_for_restore BYTES VERSION PATH [without-erasures]: the backup's size and version, and the arguments of `restore`.
# It counts only what is certain, so it refuses no restore that fits. Unpacked data is no smaller than its backup.
check_room_for_restore() {
    local bytes=$1 temporary=0 snapshot folder=${DATA%/*}
    [ -d "$folder" ] || folder=${folder%/*}
    if [ "$3" = - ]; then temporary=$bytes; fi
    if [ "${4:-}" != without-erasures ] && is_active vivarium && snapshot=$(admin backup --quiet --out - 2> /dev/null | wc -c); then
        temporary=$((temporary + snapshot))
        # Erasures are repeated in a further copy.
        if has_erasure_after "$2"; then temporary=$((temporary + bytes)); fi
    fi
    if on_same_disk "$work" "$folder"; then
        require_room "$folder" $((bytes + temporary))
    else
        require_room "$folder" "$bytes"
        require_room "${work%/*}" "$temporary"
    fi
}

# Until the restore has ended, a deploy could serve an empty database, and is refused.
begin_restore() {
    : | save 644 $STATE/restoring
    rm -rf $HELD
}

unpack() { # unpack FILE [OPTION...]
    local source value keys=()
    # Erasing an encrypted record needs the master key.
    for source in file command; do
        value=$(setting encryption.key_$source)
        if [ -n "$value" ]; then keys+=("--encryption-key-$source=${value//$CREDENTIALS/$SECRETS}"); fi
    done
    rm -rf $DATA-restoring
    CREDENTIALS_DIRECTORY=$SECRETS vivarium restore "$@" "${keys[@]}" --data $DATA-restoring --quiet
}

refuse_restore() { # refuse_restore ADVICE: for a cause in the log that has no advice of its own
    local advice=$1
    # These are the words of the operating system, whichever program has met the full disk.
    if grep -qE 'No space left on device|Disk quota exceeded' "$work/log"; then
        advice=$(advise_on_room "${DATA%/*}" "$work")
    fi
    fail "$(cat "$work/log")

The data was not replaced. $advice
To abandon the restore, delete $STATE/restoring on the host."
}

unpack_with_erasures() { # unpack_with_erasures FILE: leaves out what the present data has erased
    local status=0
    # A running server could acknowledge an erasure that this snapshot lacks.
    stop_vivarium
    vivarium backup --data $DATA --out - > "$work/replaced" 2> "$work/log" || status=$?
    if [ $status != 0 ]; then
        [ $status = $EXIT_DAMAGED ] ||
            refuse_restore "Its erasures cannot be read. Fix the cause, and run the restore again.
Or bring all erased records back: run \`npm run restore -- BACKUP --without-erasures\`."
        unpack "$1"
        echo "Warning: The replaced data is unreadable. Records that were erased since the backup are back." >&2
        return
    fi

    # The default folder may be in memory.
    TMPDIR=$work unpack "$1" --erasures-from "$work/replaced" 2> "$work/log" || status=$?
    if [ $status = 0 ]; then
        cat "$work/log" >&2
        return
    fi
    # Such data has no erasures for this backup. An example is the empty database of a new host.
    [ $status = $EXIT_UNRELATED ] || refuse_restore "Fix the cause, and run the restore again.
If an erasure cannot be repeated, choose a newer backup. Or bring all erased records back, and erase them again: note
their ids from \`vivarium audit\`, and run \`npm run restore -- BACKUP --without-erasures\`."
    unpack "$1"
    echo "Warning: The replaced data does not continue the backup. Records that were erased since the backup are back." >&2
}

restore() { # restore PATH [without-erasures]: a dash stands for standard input
    local backup=$1 kept
    kept=$DATA-replaced-$(date -u +%Y%m%dT%H%M%SZ)
    install -d -m 700 /var/lib/private
    if [ "$backup" = - ]; then
        backup=$work/backup
        cat > "$backup"
    fi

    if [ "${2:-}" = without-erasures ]; then
        unpack "$backup"
        echo "Warning: Records that were erased since the backup are back." >&2
    elif [ -e $DATA/FORMAT ]; then
        unpack_with_erasures "$backup"
    else
        unpack "$backup"
        echo "Warning: The replaced data is missing, or has no FORMAT file. Records that were erased since the backup are back." >&2
    fi
    if [ -e $HELD ] && ! $HELD/vivarium backup --data $DATA-restoring --out - > /dev/null 2> "$work/log"; then
        rm -r $DATA-restoring
        refuse_restore "The package's release cannot read this backup. Choose one from before the upgrade, or specify a newer package."
    fi

    # The backup's functions may be what destroyed the data. Its jobs stay paused until a run has applied the app's.
    : | save 644 $STATE/paused
    stop_vivarium
    if [ -e $DATA ]; then
        echo "The replaced data stays in $kept until you delete it." >&2
        mv -T $DATA "$kept"
    fi
    mv -T $DATA-restoring $DATA
    # The backup may lack these keys, or know them as revoked. New ones replace them.
    rm -f $ADMIN_KEY $BACKUP_KEY
    # Both releases read the restored data, so the host has a working pair wherever this step ends.
    if [ -e $HELD ]; then
        install_packages $HELD/vivarium.deb
        rm -r $HELD
    fi
    start_vivarium
    rm $STATE/restoring
}

resume_after_restore() {
    local status
    quietly admin jobs resume
    # To the database, a backup that is older than a day looks like a jump of the clock. `jobs` reports that only if
    # a job waits, and `expiry` only once the database has recorded it.
    for _ in {1..60}; do
        status=$(admin jobs --json && admin expiry status --json)
        [[ $status == *CLOCK_JUMP* || $status != *'"clockJump":null'* ]] || break
        admin expiry confirm-clock
        sleep 1
    done
    rm $STATE/paused
}
