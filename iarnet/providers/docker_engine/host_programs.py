"""Runs a program of this machine in a container without a network. No image is pulled."""

import os
import socket
import tarfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from iarnet.errors import Conflict, IarnetError, NotFound
from iarnet.providers.docker_engine.client import connect_docker_engine

_EMPTY_IMAGE = "iarnet-empty"
_REMOVAL_TIMEOUT_S = 30
_SYSTEM_PATHS = ("/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache")


async def find_host_engine(urls: Sequence[str]) -> str:
    """Return the first URL whose engine runs on this very machine, as Docker Desktop's does not, or else ""."""
    for url in (each for each in urls if each.startswith("unix:")):
        with suppress(IarnetError):
            async with connect_docker_engine(url) as engine:
                info = await engine.query(lambda c: c.info())
            if (info.get("Name"), info.get("KernelVersion")) == (socket.gethostname(), os.uname().release):
                return url
    return ""


async def start_host_program(
    url: str, argv: Sequence[str], *, name: str, directory: Path, read_only_paths: Sequence[str]
) -> int:
    """Start a program as this user, and return its PID, or 0 if it has exited. Its container ends with it.

    The program sees the system's libraries and `read_only_paths`, and can write only to `directory`. A container
    with the same name is replaced.

    Raises:
        IarnetError: The engine is unreachable, or the container did not start.
    """
    paths = dict.fromkeys(filter(os.path.exists, (*_SYSTEM_PATHS, *read_only_paths)), True) | {str(directory): False}
    async with connect_docker_engine(url) as engine:
        if not await engine.has_image(_EMPTY_IMAGE):
            await engine.call(lambda c: c.import_image_from_data(bytes(tarfile.RECORDSIZE), repository=_EMPTY_IMAGE))
        is_rootless = "name=rootless" in ((await engine.query(lambda c: c.info())).get("SecurityOptions") or ())
        body: dict[str, Any] = {
            "Image": _EMPTY_IMAGE,
            "Cmd": list(argv),
            "User": "0:0" if is_rootless else f"{os.geteuid()}:{os.getegid()}",
            "Env": ["USER=iarnet", f"HOME={directory}", f"TMPDIR={directory}"],
            "HostConfig": {
                "NetworkMode": "none",
                "UsernsMode": "host",
                "AutoRemove": True,
                "ReadonlyRootfs": True,
                "CapDrop": ["ALL"],
                # SELinux would deny access to the mounts, and the system's directories must not be relabeled.
                "SecurityOpt": ["no-new-privileges", "label=disable"],
                "Mounts": [{"Type": "bind", "Source": p, "Target": p, "ReadOnly": only} for p, only in paths.items()],
            },
        }
        with suppress(NotFound):
            with suppress(Conflict):  # it is already being removed
                await engine.call(lambda c: c.remove_container(name, force=True))
            await engine.query(lambda c: c.wait(name, timeout=_REMOVAL_TIMEOUT_S, condition="removed"))
        await engine.call(lambda c: c.create_container_from_config(body, name=name))  # type: ignore[no-untyped-call]
        await engine.call(lambda c: c.start(name))
        container = await engine.inspect_container(name)
    return int(container["State"]["Pid"]) if container else 0
