#!/bin/sh
# The server's side of `iarnet node install`, `upgrade` and `uninstall`, and of a pool's new machine. Every step can be
# repeated.
#
# Input: the files beside this script, and the sudo password on standard input.
# Output: lines of the form `@NAME VALUE`, and after a failure, the end of the log on standard error.
set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l

if [ "$(id -u)" != 0 ]; then
    IFS= read -r password
    if sudo -n true 2>/dev/null; then exec sudo -n sh "$0"; fi
    if ! command -v sudo >/dev/null; then echo "@sudo missing"; exit 1; fi
    echo "@sudo refused"
    [ -n "$password" ]
    printf '%s\n' "$password" | sudo -S -p '' sh "$0"
    exit
fi
echo "@sudo granted"
exec </dev/null 3>&1 4>&2
umask 022
cd /

inputs=$(dirname "$0")
releases=/opt/iarnet/releases
switch=/opt/iarnet/release_switch.py
program=/usr/local/bin/iarnet
service=iarnet@iarnet.service
unit=/etc/systemd/system/$service
log=/var/log/iarnet-install.log
home=$(getent passwd iarnet | cut -d: -f6)
home=${home:-/var/lib/iarnet}
data=$home/.local/share/iarnet
snapshot=$home/upgrade-snapshot
required='bubblewrap ca-certificates git iproute2 iptables python3-venv restic'

report() { printf '@%s %s\n' "$1" "$2" >&3; }
report_output() { name=$1; shift; report "$name" "$("$@" 2>/dev/null | base64 | tr -d '\n')"; }
as_node() { runuser -u iarnet -- env -i HOME="$home" PATH="$PATH" LC_ALL="$LC_ALL" "$@"; }
run_switch() { /usr/bin/python3 -I $switch "$@"; }
find_release() { readlink $program | sed -n "s|^\($releases/[^/]*\)/bin/iarnet$|\1|p"; }
has_docker() { command -v dockerd >/dev/null; }

list_missing_packages() {
    has_docker || printf 'docker.io apparmor '
    for package in $required; do
        [ "$(dpkg-query -Wf '${db:Status-Status}' $package 2>/dev/null)" = installed ] || printf '%s ' $package
    done
}

inspect() {
    report system "$(if [ -e /etc/os-release ]; then . /etc/os-release; fi; echo "${ID:-$(uname -s)} ${VERSION_ID:-}")"
    report machine "$(uname -m)"
    report hostname "$(uname -n)"
    report systemd "$([ ! -d /run/systemd/system ] || echo yes)"
    report snap "$(has_docker || [ ! -e /snap/bin/docker ] || echo yes)"
    report packages "$(list_missing_packages)"
    report program "$([ ! -e $program ] || readlink -f $program)"
    report installed "$([ ! -e $releases ] || echo yes)"
    report data "$data"
    # This only reads the routing table.
    report address "$(ip -4 route get 192.0.2.1 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p')"
    # The listening ports of other users, in hexadecimal; see proc_net(5).
    report ports "$(cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | awk -v own="$(id -u iarnet 2>/dev/null)" \
        '$4 == "0A" && $8 != own { sub(/.*:/, "", $2); printf "%s ", $2 }')"
    report_output config cat "$data/config.yaml"
}

inspect_node() {
    inspect
    installed=$(find_release)
    [ -n "$installed" ] || return 0
    report schema "$(sed -n 's/^HEAD_REVISION = "\(.*\)"$/\1/p' "$installed"/lib/*/*/iarnet/store/schema_upgrade.py)"
    if is_node_up; then
        report_output network read_node network show
        report_output peers read_node network peers ls
    fi
}

# A node locks its address for as long as it serves its API.
is_node_up() { [ -s "$data/address" ] && ! flock --shared --nonblock 0 <"$data/address"; }
read_node() { as_node $program "$@" --json; }

list_live_members() {
    read_node network peers ls | /usr/bin/python3 -I -c 'import json, sys
for peer in json.load(sys.stdin)["peers"]:
    if peer["verified"] and peer["status"] == "alive": print(peer["info"]["name"])'
}

# Programs write only to the log, so a lost connection lets the current step finish. The next run waits for it.
begin_changes() {
    exec 9>/run/iarnet-install.lock
    flock -n 9 || { report step wait; flock 9; }
    (umask 077; : >$log)
    exec >>$log 2>&1
    trap '[ $? = 0 ] || tail -n 15 $log >&4' EXIT
}

install_packages() {
    [ -z "$(dpkg --audit)" ] || dpkg --configure -a
    packages=$(list_missing_packages)
    if [ -n "$packages" ]; then
        report step packages
        # A broken third-party source must not matter.
        apt-get update || true
        # Debian 13 has split the `docker` command from the engine.
        if ! has_docker && apt-cache depends docker.io | grep -q 'Recommends: docker-cli'; then
            packages="$packages docker-cli"
        fi
        apt-get -o DPkg::Lock::Timeout=600 install --yes --no-remove --no-install-recommends $packages 9>&-
    fi
}

install_release() {
    [ ! -e "$release/complete" ] || return 0
    report step release
    rm -rf "$release"
    set -- "$release/bin/python" -m pip install --quiet --no-cache-dir --no-compile --no-deps --only-binary=:all:
    donor=$(find_same_dependencies)
    if [ -n "$donor" ]; then
        link_release
    else
        /usr/bin/python3 -m venv "$release"
        for requirements in "$inputs"/requirements-*.txt; do
            cp "$requirements" "$release"
            "$@" --require-hashes -r "$requirements"
        done
    fi
    "$@" --force-reinstall "$inputs"/*.whl
    # The service cannot write bytecode. A file that does not compile is one that nothing imports.
    "$release/bin/python" -m compileall -qq -j0 "$release/lib" || true
    sync -f "$release"
    touch "$release/complete"
}

find_same_dependencies() {
    for other in "$releases"/*; do
        # An upgrade of the system's Python leaves a release without its packages.
        [ -e "$other/complete" ] && "$other/bin/python" -c 'import pip' || continue
        if [ "$(cat "$other"/requirements-*.txt)" = "$(cat "$inputs"/requirements-*.txt)" ]; then
            echo "$other"
            break
        fi
    done
}

# Releases can share files, because pip, Python and sed replace a file instead of writing to it.
link_release() {
    mkdir "$release"
    for entry in "$donor"/*; do
        [ "${entry##*/}" = complete ] || cp --archive --link "$entry" "$release"
    done
    grep -rlIF "#!$donor/" "$release/bin" | xargs -r sed -i "1s|^#!$donor/|#!$release/|"
}

configure() {
    report step configuration
    systemctl enable --now docker.service
    getent passwd iarnet || useradd --system --user-group --create-home --home-dir "$home" --shell /usr/sbin/nologin iarnet
    usermod --append --groups docker iarnet
    as_node mkdir -p -m 700 "$data"
    replaced=
    if [ -e "$inputs/config.yaml" ]; then
        if [ -e "$data/config.yaml" ]; then cp -p "$data/config.yaml" "$data/config.yaml.previous"; replaced=yes; fi
        install -o iarnet -m 600 "$inputs/config.yaml" "$data/config.yaml.new"
        mv "$data/config.yaml.new" "$data/config.yaml"
    fi
}

start_service() {
    report step service
    install -m 644 "$release/share/iarnet/iarnet@.service" $unit
    systemctl daemon-reload
    systemctl enable $service
    [ -n "$installed" ] || ln -sfn "$release/bin/iarnet" $program
    if ! restart_node; then
        read_journal
        if [ -n "$replaced" ]; then
            mv "$data/config.yaml.previous" "$data/config.yaml"
            restart_node
            echo "The previous configuration was restored."
        fi
        return 1
    fi
}

restart_node() {
    systemctl stop $service
    systemctl reset-failed $service 2>/dev/null || true
    restarted_at=$(date +%s.%6N)
    systemctl start $service
    wait_for_node
}

wait_for_node() {
    pid=$(systemctl show --property MainPID --value $service)
    for _ in $(seq 1500); do
        ! is_node_up || return 0
        [ -e "/proc/$pid" ] || return 1
        sleep 0.2
    done
    return 1
}

read_journal() {
    journalctl --sync
    journalctl --unit $service --identifier iarnet --output cat --lines 14 ${restarted_at:+--since=@$restarted_at}
}

# The service settles an upgrade before its node starts. That may be killed, and then begins again.
wait_for_switch() {
    for _ in 1 2 3 4 5; do
        ! systemctl start $service || return 0
        sleep 2
    done
    return 1
}

settle_upgrade() {
    if [ -e $switch ] && ! run_switch is-settled; then report step wait; wait_for_switch; fi
}

install_node() {
    begin_changes
    settle_upgrade
    installed=$(find_release)
    release=${installed:-$releases/$(cat "$inputs/release")}
    install_packages
    install_release
    configure
    start_service
    report step check
    report_output doctor as_node $program doctor --json
    report_output token cat "$data/token"
    report_output certificate cat "$data/self-signed.crt"
    [ ! -e "$inputs/internal-ca" ] || report_output ca as_node $program domains ca
}

upgrade_node() {
    begin_changes
    settle_upgrade
    installed=$(find_release)
    release=$releases/$(cat "$inputs/release")
    members=$(! is_node_up || list_live_members || true)
    if [ "$release" != "$installed" ]; then
        prepare_upgrade
        run_switch request "$release" "$installed" $program $unit "$data" "$(cat "$inputs/store")" "$snapshot"
        # This is a single job of systemd, which does not end with this script.
        systemctl restart --no-block $service
        report step switch
        wait_for_switch
        report_output problem run_switch problem
    fi
    report program "$(readlink $program)"
    report step service
    if wait_for_node; then wait_for_members; else report_output journal read_journal; fi
}

prepare_upgrade() {
    for other in "$releases"/*; do
        case "$other" in "$installed" | "$release") ;; *) rm -f "$other/complete" && rm -rf "$other" ;; esac
    done
    needed=$(($(du -sm "$installed" | cut -f1) * 2))
    if [ ! -e "$release/complete" ] && [ "$(df -m --output=avail $releases | tail -n 1)" -lt $needed ]; then
        echo "The new release needs $needed MiB of free space in $releases."
        return 1
    fi
    install_packages
    install_release
    replace_file $switch <"$inputs/release_switch.py"
    mkdir -p $unit.d
    replace_file $unit.d/upgrade.conf <<END
# Carries out or settles an upgrade before the node starts, however often that is interrupted.
[Unit]
StartLimitIntervalSec=0

[Service]
ExecStartPre=+/usr/bin/python3 -I $switch
TimeoutStartSec=infinity
RestartSec=1
END
    systemctl daemon-reload
}

replace_file() {
    cat >"$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
    sync "${1%/*}" "${1%/*/*}"
}

wait_for_members() {
    [ -z "$members" ] || report step network
    missing=$members deadline=$(($(date +%s) + 120))
    while [ -n "$missing" ] && [ "$(date +%s)" -lt $deadline ]; do
        sleep 1
        missing=$(printf '%s\n' "$members" | grep -vxF -e "$(list_live_members)" || true)
    done
    report missing "$(printf '%s' "$missing" | tr '\n' ' ')"
}

# Prepare a machine that runs no node, but is the provider of another one.
install_engine() {
    begin_changes
    # The first boot may still be configuring apt.
    ! command -v cloud-init >/dev/null || cloud-init status --wait || true
    required='ca-certificates iptables'
    has_docker || install_packages
    [ -S /var/run/docker.sock ] || systemctl enable --now docker.service
}

uninstall_node() {
    begin_changes
    if [ -e $unit ]; then
        # Unlike a restart, this also ends the gateway and process tasks.
        systemctl disable --now $service
        systemctl kill --signal KILL $service || true
        # The data that stays must not be that of a trial.
        rm -f "${switch%/*}/upgrade-request.json"
        [ ! -e $switch ] || run_switch
        rm -f $unit.d/upgrade.conf $unit
        [ ! -e $unit.d ] || rmdir --ignore-fail-on-non-empty $unit.d
        systemctl daemon-reload
    fi
    case "$(readlink $program)" in "$releases"/*) rm $program ;; esac
    rm -rf $releases $switch "${switch%/*}/upgrade.json" "${switch%/*}/trial.log" "$snapshot"
    rmdir "${releases%/*}" || true
}

case "$(cat "$inputs/action")" in
    inspect) inspect ;;
    inspect-node) inspect_node ;;
    install) install_node ;;
    upgrade) upgrade_node ;;
    uninstall) uninstall_node ;;
    engine) install_engine ;;
esac
