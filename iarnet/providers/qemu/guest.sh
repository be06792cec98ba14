#!/bin/sh
# Functions that cloud-init runs in a guest. They need only a POSIX shell and the programs that BusyBox has.

# Print the device whose attribute in sysfs, one of the files that match $2, is $1. Its driver may still be loading.
find_device() {
    wanted=$1 pattern=$2 tries=0
    while [ $((tries += 1)) -le 100 ]; do
        for attribute in $pattern; do
            device=${attribute%/*}
            device=/dev/${device##*/}
            if [ "$(cat "$attribute" 2>/dev/null)" = "$wanted" ] && [ -e "$device" ]; then
                echo "$device"
                return
            fi
        done
        sleep 0.1
    done
    echo "iarnet: the guest has no driver for the device $wanted" >&2
    return 1
}

# Write one line to the status disk, where the host reads it.
report_status() {
    disk=$(find_device iarnet-status '/sys/block/*/serial') || return
    printf '%s\n' "$*" | dd of="$disk" bs=512 conv=sync,fsync 2>/dev/null
}

# Run a command, send its output and its exit code to the host, and power off.
run_command() {
    trap poweroff EXIT
    modprobe virtio_console 2>/dev/null
    stdout=$(find_device iarnet.stdout '/sys/class/virtio-ports/*/name') || return
    stderr=$(find_device iarnet.stderr '/sys/class/virtio-ports/*/name') || return

    # A port can be opened only once, but a command may open /dev/stdout again. A pipe allows that.
    pipes=/run/iarnet
    mkdir -p $pipes && mkfifo $pipes/stdout $pipes/stderr || return
    cat $pipes/stdout >"$stdout" &
    copy_stdout=$!
    cat $pipes/stderr >"$stderr" &
    copy_stderr=$!

    "$@" </dev/null >$pipes/stdout 2>$pipes/stderr
    code=$?

    # A process that the command has left behind may keep the pipes open.
    (sleep 3 && kill $copy_stdout $copy_stderr) >/dev/null 2>&1 &
    wait $copy_stdout $copy_stderr
    report_status exit $code
}
