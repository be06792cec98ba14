"""Test-only programs from conda-forge, installed with micromamba."""

import shutil
from pathlib import Path
from types import MappingProxyType

from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

VERSIONS = MappingProxyType(
    {"consul": "1.7.3", "coredns": "1.8.4", "docker-compose": "5.5.1", "etcd": "3.4.16", "nomad": "1.6.3"}
)
"""Package name -> pinned version."""

INSTALL_SECONDS = 900


def ensure_package(name: str) -> Path | None:
    """Return the directory with a package's programs, installing it on first use; None if micromamba is missing."""
    prefix = cache_directory() / "conda" / f"{name}-{VERSIONS[name]}"
    # A conda prefix cannot be renamed, so a marker shows that the installation was not interrupted.
    marker = prefix / "installed"
    if marker.exists():
        return prefix / "bin"
    if not shutil.which("micromamba"):
        return None
    watch = Stopwatch()
    with exclusive_lock(name):
        if not marker.exists():
            shutil.rmtree(prefix, ignore_errors=True)
            create = ("micromamba", "create", "--yes", "--prefix", str(prefix), "--channel", "conda-forge")
            run_logged(name, (*create, f"{name}={VERSIONS[name]}"), timeout=INSTALL_SECONDS)
            marker.touch()
    print_progress(f"conda   {name} ({watch})")
    return prefix / "bin"
