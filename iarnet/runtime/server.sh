#!/bin/sh
# The server's side of `iarnet node install` and `uninstall`, and of a pool's new machine. Every step can be repeated.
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
program=/usr/local/bin/iarnet
service=iarnet@iarnet.service
unit=/etc/systemd/system/$service
log=/var/log/iarnet-install.log
home=$(getent passwd iarnet | cut -d: -f6)
home=${home:-/var/lib/iarnet}
data=$home/.local/share/iarnet
required='bubblewrap ca-certificates git iproute2 iptables python3-venv restic'

report() { printf '@%s %s\n' "$1" "$2" >&3; }
report_output() { name=$1; shift; report "$name" "$("$@" 2>/dev/null | base64 | tr -d '\n')"; }
as_node() { runuser -u iarnet -- env -i HOME="$home" PATH="$PATH" LC_ALL="$LC_ALL" "$@"; }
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
    /usr/bin/python3 -m venv "$release"
    set -- "$release/bin/pip" install --quiet --no-cache-dir --no-compile --no-deps --only-binary=:all:
    "$@" "$inputs"/*.whl
    cp "$inputs"/requirements-*.txt "$release"
    for requirements in "$release"/requirements-*.txt; do "$@" --require-hashes -r "$requirements"; done
    # The service cannot write bytecode. A file that does not compile is one that nothing imports.
    "$release/bin/python" -m compileall -qq -j0 "$release/lib" || true
    sync -f "$release"
    touch "$release/complete"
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
    previous=$(readlink $program || true)
    install -m 644 "$release/share/iarnet/iarnet@.service" $unit
    systemctl daemon-reload
    systemctl enable $service
    systemctl stop $service
    ln -sfn "$release/bin/iarnet" $program
    if ! start_node; then
        journalctl --sync
        journalctl --unit $service --identifier iarnet --output cat --lines 14
        if [ -e "$previous" ]; then
            [ -z "$replaced" ] || mv "$data/config.yaml.previous" "$data/config.yaml"
            ln -sfn "$previous" $program
            start_node
            echo "The previous release and configuration were restored."
        fi
        return 1
    fi
    # The gateway and process tasks of the previous release may still run.
    for other in "$releases"/*; do
        case "$previous" in "$release"/* | "$other"/*) ;; *) [ "$other" = "$release" ] || rm -rf "$other" ;; esac
    done
}

start_node() {
    systemctl stop $service
    systemctl reset-failed $service 2>/dev/null || true
    rm -f "$data/address"
    systemctl start $service
    pid=$(systemctl show --property MainPID --value $service)
    for _ in $(seq 600); do
        [ ! -s "$data/address" ] || return 0
        [ -e "/proc/$pid" ] || return 1
        sleep 0.5
    done
    return 1
}

install_node() {
    begin_changes
    release=$releases/$(cat "$inputs/release")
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
        rm $unit
        systemctl daemon-reload
    fi
    case "$(readlink $program)" in "$releases"/*) rm $program ;; esac
    rm -rf $releases
    rmdir "${releases%/*}" || true
}

case "$(cat "$inputs/action")" in
    inspect) inspect ;;
    install) install_node ;;
    uninstall) uninstall_node ;;
    engine) install_engine ;;
esac
