"""Build the Debian system on which the tests run `iarnet node install`."""

import hashlib
import shutil
import tempfile
from pathlib import Path

from packages import EXTRA_PATH, require_programs
from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

_BUILD_SECONDS = 1800
_PACKAGES = (
    *("systemd-sysv", "dbus", "openssh-server", "sudo", "docker.io", "apparmor"),
    *("bubblewrap", "ca-certificates", "git", "iproute2", "iptables", "python3-venv", "restic"),
)


def ensure_server() -> Path:
    """Return the cached root directory. It keeps apt's downloads, so a removed package installs without a network."""
    require_programs({"mmdebstrap": "mmdebstrap", "systemd-nspawn": "systemd-container"}, EXTRA_PATH)
    root = cache_directory() / f"server-{hashlib.sha256(repr(_PACKAGES).encode()).hexdigest()[:12]}"
    with exclusive_lock("server"):
        if not root.exists():
            watch, partial = Stopwatch(), root.with_suffix(".partial")
            shutil.rmtree(partial, ignore_errors=True)
            partial.mkdir()
            options = ("--variant=minbase", "--dpkgopt=force-unsafe-io", "--skip=cleanup/apt,essential/unlink")
            with tempfile.NamedTemporaryFile(suffix=".tar") as archive:
                build = ["mmdebstrap", *options, f"--include={','.join(_PACKAGES)}", "bookworm", archive.name]
                run_logged("server", build, timeout=_BUILD_SECONDS)
                unpack = ["tar", "--numeric-owner", "-xf", archive.name, "-C", str(partial)]
                run_logged("server", unpack, timeout=_BUILD_SECONDS)
            partial.rename(root)
            print_progress(f"built   a test server ({watch})")
    return root
