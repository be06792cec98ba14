"""Process 1 of the cluster's PID and mount namespaces. All programs, pods, mounts and links end when it does."""

import json
import os
import shutil
import signal
import sys
import threading
from contextlib import ExitStack
from pathlib import Path

from tools.cluster.hosts import Internet, run_program
from tools.cluster.kubernetes.components import Components

# The kubelet sets these for the whole machine, unless they already have these values.
KUBELET_SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}
# The programs write to these directories regardless of their configuration.
_PRIVATE_DIRECTORIES = ("/run", "/var/log", "/var/lib/kubelet", "/var/lib/cni")


def main(data: Path, record: Path) -> None:
    """Start the cluster, write `record` and a kubeconfig beside it, and run until the end of standard input."""
    _isolate_files(data)
    with ExitStack() as stack:
        network = Internet(stack)
        machine_ip = network.connect_machine()
        components = Components([network.add_host(), network.add_host()], machine_ip, data=data, logs=record.parent)
        components.start()
        kubeconfig = shutil.copy(components.kubeconfig, record.with_name("kubeconfig"))
        details = {"kubeconfig": str(kubeconfig), "registry": components.registry, "data": str(data)}
        record.with_suffix(".tmp").write_text(json.dumps(details))
        record.with_suffix(".tmp").rename(record)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel then reaps orphaned processes
        threading.Thread(target=components.supervise_api_server, daemon=True).start()
        sys.stdin.read()


def _isolate_files(data: Path) -> None:
    # Pods receive mounts by propagation. The mounts are slaves of the machine's, so nothing propagates back.
    run_program("mount", "--make-rshared", "/")
    for directory in _PRIVATE_DIRECTORIES:
        os.makedirs(directory, exist_ok=True)
        run_program("mount", "-t", "tmpfs", "tmpfs", directory)
    # A write-ahead log in memory spares the API server the latency of a busy disk.
    (data / "etcd").mkdir()
    run_program("mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", str(data / "etcd"))
    for name, value in KUBELET_SYSCTLS.items():
        substitute = Path("/run") / name.replace("/", ".")
        substitute.write_text(f"{value}\n")
        run_program("mount", "--bind", str(substitute), f"/proc/sys/{name}")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
