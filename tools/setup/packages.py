"""Install missing system programs with apt, or tell the user what to install."""

import os
import shutil
from collections.abc import Mapping

from paths import Stopwatch, print_progress, run_logged

# Wait for the lock if another apt is running.
APT = ("apt-get", "-o", "DPkg::Lock::Timeout=300", "-o", "Acquire::Retries=3")
APT_ENV = {"DEBIAN_FRONTEND": "noninteractive"}
APT_SECONDS = 900


FOR_CLUSTER = {"ip": "iproute2", "iptables": "iptables", "sysctl": "procps", "dockerd": "docker.io"}
FOR_KUBERNETES = {
    "ip": "iproute2",
    "iptables": "iptables",
    "sysctl": "procps",
    "busybox": "busybox-static",
    "containerd": "containerd",
    "runc": "runc",
    "host-local": "containernetworking-plugins",
    "docker-registry": "docker-registry",
}
FOR_BACKUPS = {"restic": "restic"}
FOR_BROWSER = {"chromium": "chromium"}
FOR_FONTS = {"/usr/share/fonts/opentype/noto/NotoSansCJK-Regular.ttc": "fonts-noto-cjk"}
FOR_SYSTEM_TESTS = {
    **FOR_BACKUPS,
    **FOR_BROWSER,
    **FOR_CLUSTER,
    "busybox": "busybox-static",
    "bwrap": "bubblewrap",
    "docker-registry": "docker-registry",
    "initdb": "postgresql-15",
    "sshd": "openssh-server",
}
# The programs of a user who installs servers from a laptop.
FOR_LAPTOP = {
    **FOR_BROWSER,
    "curl": "curl",
    "certutil": "libnss3-tools",
    "ssh": "openssh-client",
}
FOR_VIRTUAL_MACHINES = {
    "qemu-system-x86_64": "qemu-system-x86",
    "qemu-img": "qemu-utils",
    "busybox": "busybox-static",
    "syslinux": "syslinux",
    "mcopy": "mtools",
}
# Debian installs these programs outside PATH.
EXTRA_PATH = "/usr/sbin:/usr/lib/cni:/usr/lib/postgresql/15/bin"


def require_programs(packages: Mapping[str, str], extra_path: str = "") -> None:
    """Make programs available from their Debian packages, or exit and name the packages to install.

    `extra_path` lists further directories to search, in the format of PATH. A key that is an absolute path names a
    file that is not a program.
    """
    path = f"{os.environ.get('PATH', os.defpath)}:{extra_path}"
    missing = [
        program
        for program in packages
        if not shutil.which(program, os.F_OK if os.path.isabs(program) else os.X_OK, path)
    ]
    if not missing:
        return
    names = sorted({packages[program] for program in missing})
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        advice = f"on Debian, as root: apt-get install {' '.join(names)}"
        raise SystemExit(f"missing: {', '.join(missing)}. Install them ({advice}), then try again.")
    watch = Stopwatch()
    run_logged("apt", [*APT, "update"], timeout=APT_SECONDS, env=APT_ENV)
    install = [*APT, "install", "--yes", "--no-install-recommends", *names]
    run_logged("apt", install, timeout=APT_SECONDS, env=APT_ENV)
    print_progress(f"apt     {' '.join(names)} ({watch})")


def offer_programs(packages: Mapping[str, str]) -> None:
    """Install programs that a node can start without, or print what is missing."""
    try:
        require_programs(packages)
    except SystemExit as error:
        print_progress(f"optional {error}")
