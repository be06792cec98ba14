"""Measurement of an engine's disk, and of the blocks that its containers occupy there."""

import asyncio
import os
from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any

from iarnet.providers.docker.disk_usage import measure_layer
from iarnet.providers.docker.usage import engine_disk_usage, is_on_this_machine
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found
from iarnet.providers.docker_engine.host_helper import HostHelper
from iarnet.providers.host.directories import MEASURE_COMMAND, measure_directories, parse_directory_sizes


class EngineStorage:
    """Reads the engine's data directory, itself if it may, and otherwise through a container of `image`.

    `docker system df` would also walk all that belongs to others, and reports neither logs nor free space.
    """

    def __init__(self, engine: DockerEngineClient, image: str) -> None:
        self._engine = engine
        self._image = image
        self._info: dict[str, Any] = {}
        self._is_local = False

    async def is_local(self) -> bool:
        """Return whether this process sees the engine's disk."""
        if self._engine.connection.local:
            await self._load_info()
        return self._is_local

    async def read_free_bytes(self) -> int:
        """Return the free space of the engine's disk."""
        if await self.is_local() and (disk := await asyncio.to_thread(engine_disk_usage, self._info)):
            return disk.free
        helper = await self._create_helper()
        blocks, size = (await helper.run("stat", "-f", "-c", "%a %S", helper.target)).split()
        return int(blocks) * int(size)

    async def measure(self, containers: Mapping[str, dict[str, Any]]) -> dict[str, dict[str, int]]:
        """Return the bytes of the layer, the log and each writable volume, given `docker inspect` data by name."""
        directories = {name: _list_directories(each) for name, each in containers.items()}
        sizes = await self._measure_directories(sorted({path for each in directories.values() for path in each}))
        found = {name: {path: sizes[path] for path in each if path in sizes} for name, each in directories.items()}
        for name, container in containers.items():
            if not _find_layer(container):
                found[name][container["Id"]] = await self._measure_layer(container["Id"])
        return found

    async def _measure_directories(self, paths: list[str]) -> dict[str, int]:
        if not paths:
            return {}
        if os.geteuid() == 0 and await self.is_local():
            return await asyncio.to_thread(measure_directories, paths)
        helper = await self._create_helper()
        return parse_directory_sizes(await helper.run(*MEASURE_COMMAND, *paths, check=False))

    async def _measure_layer(self, id: str) -> int:
        return max(await none_if_not_found(self._engine.query(lambda c: measure_layer(c, id))) or 0, 0)

    async def _create_helper(self) -> HostHelper:
        await self._load_info()
        return HostHelper(self._engine, self._image, self._info["DockerRootDir"], self._info["DockerRootDir"])

    async def _load_info(self) -> None:
        if not self._info:
            self._info = info = await self._engine.query(lambda c: c.info())
            self._is_local = bool(
                self._engine.connection.local and is_on_this_machine(info) and engine_disk_usage(info)
            )


def _list_directories(container: dict[str, Any]) -> list[str]:
    volumes = [each["Source"] for each in container["Mounts"] or () if each["Type"] == "volume" and each["RW"]]
    log = container["LogPath"] and str(PurePosixPath(container["LogPath"]).parent)
    return [path for path in (_find_layer(container), log, *volumes) if path]


def _find_layer(container: dict[str, Any]) -> str:
    """Return the directory of the writable layer, which only the overlay2 driver reports, or ""."""
    return str(((container.get("GraphDriver") or {}).get("Data") or {}).get("UpperDir", ""))
