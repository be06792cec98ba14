# Limit the cgroups of an engine's build steps (decision 0270). See cgroups(7).
# Arguments: check|apply|follow CGROUP_ROOT MEMORY_BYTES CPU_MILLIS PROCESSES SECONDS
set -eu
mode=$1 root=$2 memory=$3 quota=$(($4 * 100)) processes=$5 seconds=$6
# A small server may need swap for its builds. The other half is left to everything else.
swap=$(($(sed -n 's/^SwapTotal: *\([0-9]*\).*/\1/p' /proc/meminfo) * 512))

# Print the directory of this container's parent cgroup, for a controller of version 1 or "" for version 2.
find_parent() {
    own=$(sed -En "s/^[0-9]+:([^:]*,)?$1(,[^:]*)?://p" /proc/self/cgroup)
    if [ -z "$own" ] || [ ! -w "$root/$1$own/cgroup.procs" ]; then
        echo "the engine's cgroups are not writable" >&2
        exit 1
    fi
    echo "$root/$1${own%/*}"
}

limit_version_1() {
    mkdir -p "$1" "$2" "$3"
    # The limit that includes swap must never be the lower one.
    both=$1/memory.memsw.limit_in_bytes
    [ ! -e "$both" ] || echo -1 >"$both"
    echo 1 2>/dev/null >"$1/memory.use_hierarchy" || true
    echo "$memory" >"$1/memory.limit_in_bytes"
    [ ! -e "$both" ] || echo $((memory + swap)) >"$both"
    echo "$processes" >"$3/pids.max"
    echo "$quota" >"$2/cpu.cfs_quota_us"
}

# Arguments: DIRECTORY MEMORY_BYTES PROCESSES STEPS
limit_version_2() {
    echo "$2" >"$1/memory.max"
    [ ! -e "$1/memory.swap.max" ] || echo $((swap / $4)) >"$1/memory.swap.max"
    echo "$3" >"$1/pids.max"
    echo "$((quota / $4 > 1000 ? quota / $4 : 1000)) 100000" >"$1/cpu.max"
}

# Set `bytes` to the memory of a step that cannot be reclaimed, and `count` to the number of its processes.
read_usage() {
    bytes=0 count=0
    while read -r key value; do
        case $key in anon) bytes=$value ;; shmem) bytes=$((bytes + value)) && break ;; esac
    done <"$1/memory.stat"
    read -r count <"$1/pids.current"
}

# Steps without a common parent each get what the others leave, but at least an equal share.
limit_steps() {
    all_bytes=0 all_count=0
    for step; do
        read_usage "$step"
        all_bytes=$((all_bytes + bytes)) all_count=$((all_count + count))
    done
    for step; do
        read_usage "$step"
        bytes=$((memory - all_bytes + bytes)) count=$((processes - all_count + count))
        limit_version_2 "$step" $((bytes > memory / $# ? bytes : memory / $#)) \
            $((count > processes / $# ? count : processes / $#)) $#
    done
}

if [ "$mode" = follow ]; then
    ticks=$((seconds * 10))
    while [ $((ticks -= 1)) -ge 0 ]; do
        # A step can end at any moment.
        limit_steps "$root"/*.slice/*.slice:docker:* 2>/dev/null || true
        sleep 0.1
    done
elif [ -e "$root/cgroup.controllers" ]; then
    parent=$(find_parent "")
    [ "$mode" = apply ] || exit 0
    mkdir -p "$parent/buildkit"
    limit_version_2 "$parent/buildkit" "$memory" "$processes" 1
else
    memory_parent=$(find_parent memory)
    cpu_parent=$(find_parent cpu)
    pids_parent=$(find_parent pids)
    [ "$mode" = apply ] || exit 0
    limit_version_1 "$memory_parent/buildkit" "$cpu_parent/buildkit" "$pids_parent/buildkit"
fi
