"""Keeps the ports of the embedded Temporal server, which authenticates nobody, out of reach (decision 0250)."""

import asyncio
import os
import re
import shutil
import sys
from collections.abc import Sequence
from hashlib import sha256
from pathlib import Path
from subprocess import DEVNULL, PIPE
from typing import Literal

from iarnet.config.settings import Settings
from iarnet.errors import PrerequisiteMissing
from iarnet.providers.docker.factory import default_docker_sockets
from iarnet.providers.docker_engine.host_programs import find_host_engine, start_host_program
from workers.temporal import launcher

Isolation = Literal["namespace", "container", "loopback", "none"]
"""Where the server listens: in its own network namespace, in a container without a network, on the loopback
interface of the node's own container, or on a loopback interface that others share."""

EXPOSURE = (
    "every local user, process task, virtual machine and web page on this machine can read all workflows, "
    "run any workload and disable the node"
)
"""What the isolation `none` means."""

_PYTHON = os.path.realpath(sys.executable)
_LAUNCHER = (_PYTHON, "-I", "-S", launcher.__file__)
_CONTAINER_MARKERS = ("/.dockerenv", "/run/.containerenv", "/run/secrets/kubernetes.io")


async def choose_isolation(settings: Settings) -> Isolation:
    """Return the first isolation that works here, or `none` if `temporal.isolated` is false.

    Raises:
        PrerequisiteMissing: None works. The error's log has the reason for each.
    """
    if not settings.temporal.isolated:
        return "none"
    if not (namespace_problem := await _try_namespace()):
        return "namespace"
    if await _find_engine(settings):
        return "container"
    if not (loopback_problem := _find_loopback_problem(settings)):
        return "loopback"
    raise PrerequisiteMissing(
        "The embedded Temporal server cannot be isolated on this machine.",
        where="temporal.isolated",
        hint="Remove one of these obstacles, run the node from its container image, or set temporal.address. "
        f"If you set temporal.isolated to false instead, {EXPOSURE}.",
        log=(
            f"Network namespace: {namespace_problem}",
            "Container: no Docker engine that this user can reach runs directly on this machine",
            f"Private loopback interface: {loopback_problem}",
        ),
    )


async def launch_server(settings: Settings, isolation: Isolation, directory: Path, command: Sequence[str]) -> int:
    """Start the server's command behind sockets in `directory`, and return its PID, or 0 if it has exited."""
    argv = [*_LAUNCHER, isolation, str(directory), *command]
    if isolation == "container":
        return await start_host_program(
            await _find_engine(settings),
            argv,
            name=f"iarnet-temporal-{sha256(bytes(directory)).hexdigest()[:12]}",
            directory=directory,
            read_only_paths=(sys.base_prefix, str(Path(_PYTHON).parents[1]), launcher.__file__, command[0]),
        )
    # A separate session: Ctrl-C must reach only the node, which then stops the server.
    return (await asyncio.create_subprocess_exec(*argv, stdin=DEVNULL, start_new_session=True)).pid


def parse_isolation(argv: Sequence[str]) -> str:
    """Return the isolation in the command line of a relay, or "" for any other process."""
    # The interpreter is left out: some replace themselves with another path.
    return argv[len(_LAUNCHER)] if tuple(argv[1 : len(_LAUNCHER)]) == _LAUNCHER[1:] else ""


def find_host_interface(interfaces: Path = Path("/sys/class/net")) -> str:
    """Return an enabled network interface that a container with its own network would not have, or "".

    Container runtimes create only virtual interfaces with a few well-known names. A host has a device or a bridge.
    """
    for each in sorted(interfaces.iterdir()):
        is_up = each.is_dir() and int((each / "flags").read_text(), 16) & 1
        if is_up and ((each / "device").exists() or not re.fullmatch(r"lo|(eth|net|tap)\d+", each.name)):
            return each.name
    return ""


async def _try_namespace() -> str:
    if sys.platform != "linux":
        return "it requires Linux"
    probe = await asyncio.create_subprocess_exec(*_LAUNCHER, "namespace", stdin=DEVNULL, stderr=PIPE)
    _, output = await probe.communicate()
    return f"the system forbids it ({output.decode().strip() or probe.returncode})" if probe.returncode else ""


async def _find_engine(settings: Settings) -> str:
    # The engine mounts the paths of its host, which a node in a container does not see.
    if not settings.docker.host_network:
        return ""
    host = settings.docker.host
    return await find_host_engine((host,) if host else default_docker_sockets(Path.home(), os.getuid()))


def _find_loopback_problem(settings: Settings) -> str:
    if settings.docker.host_network and not any(map(os.path.exists, _CONTAINER_MARKERS)):
        return "the node does not run in a container"
    try:
        if interface := find_host_interface():
            return f"the node seems to use a host's network, because it has the interface {interface}"
    except OSError as error:
        return f"the network interfaces are unknown ({error})"
    process, vm = settings.tasks.process, settings.tasks.vm
    if process.enabled and process.network:
        return "process tasks would share it; set tasks.process.enabled to false"
    if vm.enabled and vm.network and shutil.which(vm.binary):
        return "virtual machines would share it; set tasks.vm.network to false"
    return ""
