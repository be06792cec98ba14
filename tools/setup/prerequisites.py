"""What each tier of tests and each group of journeys needs on a machine, and its installation.

Programs that only a few tests use, such as Consul or the test servers' system, are installed by those tests.
"""

import platform
import shutil
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from types import MappingProxyType

import alertmanager
import conda_programs
import engine
import go_programs
import guests
import images
import packages
import prometheus
from base_images import CORE_FOLDERS, IMAGES
from paths import print_progress


@dataclass(frozen=True)
class Prerequisites:
    """The parts to install besides a Docker engine."""

    debian_packages: Mapping[str, str] = field(default_factory=dict)
    """Program -> its package."""
    image_folders: tuple[str, ...] = CORE_FOLDERS
    go_programs: tuple[str, ...] = ()
    conda_packages: tuple[str, ...] = ()
    kubernetes: bool = False
    monitoring_servers: bool = False
    virtual_machines: bool = False


_FOR_HOSTS = packages.FOR_BACKUPS | packages.FOR_CLUSTER
_EVERYTHING = Prerequisites(
    debian_packages={
        **packages.FOR_SYSTEM_TESTS,
        **packages.FOR_KUBERNETES,
        **packages.FOR_LAPTOP,
        **packages.FOR_FONTS,
        "mkfs.ext4": "e2fsprogs",
    },
    image_folders=tuple(image.folder for image in IMAGES),
    go_programs=tuple(go_programs.PROGRAMS),
    conda_packages=("seaweedfs",),
    kubernetes=True,
    monitoring_servers=True,
    virtual_machines=True,
)

PREREQUISITES = MappingProxyType(
    {
        # The tiers
        "test": Prerequisites(image_folders=("busybox",)),
        "system": Prerequisites(packages.FOR_SYSTEM_TESTS),
        "slow": _EVERYTHING,
        "release": _EVERYTHING,
        # The groups of journeys
        "core": Prerequisites(packages.FOR_BACKUPS | packages.FOR_BROWSER | {"curl": "curl"}),
        "applications": Prerequisites(_FOR_HOSTS | packages.FOR_BROWSER, conda_packages=("seaweedfs",)),
        "compute": Prerequisites(
            debian_packages=_FOR_HOSTS | {"mkfs.ext4": "e2fsprogs"},
            image_folders=("debian", "busybox", "python", "conda", "conda-ollama"),
        ),
        "failover": Prerequisites(
            debian_packages=_FOR_HOSTS,
            image_folders=("debian", "busybox", "postgres", "patroni"),
        ),
        "providers": Prerequisites(
            debian_packages=_FOR_HOSTS | packages.FOR_KUBERNETES,
            image_folders=("debian", "busybox", "postgres", "python"),
            kubernetes=True,
        ),
        "servers": Prerequisites(
            debian_packages=packages.FOR_CLUSTER | packages.FOR_LAPTOP,
            image_folders=("debian", "busybox"),
            go_programs=("pebble",),
        ),
    }
)


def install_prerequisites(name: str) -> None:
    """Provide an engine, and install what a tier or a group needs. Exit with a message if that is not possible."""
    wanted = PREREQUISITES[name]
    _require_installers(name, wanted)
    with ThreadPoolExecutor(1) as background:
        # Kubernetes has about 300 MB, which are downloaded while the images build.
        download = background.submit(conda_programs.ensure_kubernetes) if wanted.kubernetes else None
        host = engine.start_engine()
        print_progress(f"engine  {host}")
        packages.require_programs(wanted.debian_packages, packages.EXTRA_PATH)
        for program in wanted.go_programs:
            go_programs.ensure_programs(program)
        if wanted.monitoring_servers:
            alertmanager.ensure_alertmanager()
            prometheus.ensure_prometheus()
        if wanted.virtual_machines and platform.machine() == "x86_64":
            guests.ensure_guest("minimal")
        images.ensure_images(host, [image for image in IMAGES if image.folder in wanted.image_folders])
        if download:
            download.result()

    # These follow the download, because they use the same package cache.
    for package in wanted.conda_packages:
        conda_programs.ensure_package(package)


def _require_installers(name: str, wanted: Prerequisites) -> None:
    """Exit unless the programs are present that build or download the other prerequisites."""
    needs_conda = wanted.kubernetes or wanted.conda_packages or "conda" in wanted.image_folders
    if needs_conda and not shutil.which("micromamba"):
        raise SystemExit(f"The tests of {name!r} need micromamba. Install it, then try again.")
    if wanted.go_programs and not shutil.which("go"):
        raise SystemExit(f"The tests of {name!r} need Go 1.26. Install it, then try again.")
