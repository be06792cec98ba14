"""Programs for tests and builds from conda-forge, installed with micromamba."""

import shutil
from contextlib import suppress
from pathlib import Path
from types import MappingProxyType

from paths import Stopwatch, cache_directory, exclusive_lock, print_progress, run_logged

VERSIONS = MappingProxyType(
    {
        "actionlint": "1.7.12",
        "buf": "1.66.0",
        "consul": "1.7.3",
        "coredns": "1.8.4",
        "docker-compose": "5.5.1",
        "etcd": "3.4.16",
        "kubernetes-client": "1.34.3",
        "kubernetes-helm": "4.2.0",
        # From 1.35 on, the kubelet refuses to run on control groups version 1.
        "kubernetes-server": "1.34.3",
        "nodejs": "22.22.3",
        "nomad": "1.6.3",
        "pytorch-cpu": "2.10.0",
        "seaweedfs": "4.18",
        "syft": "1.44.0",
        "traefik": "3.7.1",
    }
)
"""Package name -> pinned version."""

# Intel's MKL, the default, is several times the size of everything else.
_CONSTRAINTS = MappingProxyType({"pytorch-cpu": ("python=3.11", "nomkl", "libblas=*=*openblas")})

KUBERNETES_PROGRAMS = MappingProxyType(
    {
        "kubernetes-server": ("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"),
        "kubernetes-client": ("kubectl",),
        "kubernetes-helm": ("helm",),
        "etcd": ("etcd",),
        "coredns": ("coredns",),
        "traefik": ("traefik",),
    }
)
"""Package name -> the programs that the test cluster takes from it."""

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
            packages = (f"{name}={VERSIONS[name]}", *_CONSTRAINTS.get(name, ()))
            run_logged(name, (*create, *packages), timeout=INSTALL_SECONDS)
            marker.touch()
    print_progress(f"conda   {name} ({watch})")
    return prefix / "bin"


def ensure_kubernetes() -> Path | None:
    """Return a directory with links to the test cluster's programs; None if micromamba is missing."""
    directory = (
        cache_directory() / "conda" / "-".join(["kubernetes", *map(VERSIONS.__getitem__, KUBERNETES_PROGRAMS)])
    )
    for package, programs in KUBERNETES_PROGRAMS.items():
        if not (source := ensure_package(package)):
            return None
        directory.mkdir(exist_ok=True)
        for program in programs:
            with suppress(FileExistsError):
                (directory / program).symlink_to(source / program)
    return directory
