"""Memory, CPU and process limits for all build steps of an engine together (decision 0270)."""

import asyncio
import math
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

from iarnet.config.settings import Settings
from iarnet.errors import IarnetError, ProviderRefused, ProviderUnavailable
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import GIB, MIB
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from iarnet.providers.docker_engine.client import (
    DockerEngineClient,
    EngineAddress,
    connect_docker_engine,
    none_if_not_found,
)
from iarnet.providers.docker_engine.host_helper import HostHelper, find_helper_image

SCRIPT = Path(__file__).with_name("limits.sh").read_text()

_MOUNT = "/cgroup"
_SMALL_HOST_BYTES = 2 * GIB
_REAPPLY_AFTER_S = 600.0


class BuildLimits(NamedTuple):
    """The limits on one engine. `processes` includes threads."""

    memory_bytes: int
    cpu_millis: int
    processes: int

    def __str__(self) -> str:
        memory, cores = format_size(self.memory_bytes), format_milli_units(self.cpu_millis)
        return f"{memory} of memory, {cores} CPU cores and {self.processes} processes"


def resolve_build_limits(settings: Settings, info: dict[str, Any]) -> BuildLimits:
    """Return the limits for the engine with this `docker info` data. Raises `ProviderRefused` if it can have none."""
    if "name=rootless" in (info.get("SecurityOptions") or ()):
        raise ProviderRefused("the engine is rootless", hint="Limit the engine's own systemd unit.")
    if not all(info.get(key) for key in ("MemoryLimit", "CpuCfsQuota", "PidsLimit")):
        hint = "Enable the memory, cpu and pids controllers in the kernel."
        raise ProviderRefused("the engine lacks a cgroup controller", hint=hint)
    if (info["CgroupDriver"], info.get("CgroupVersion")) == ("systemd", "1"):
        hint = "Boot with cgroup v2, or set the engine's cgroup driver to cgroupfs."
        raise ProviderRefused("the engine uses the systemd driver with cgroup v1", hint=hint)
    builds, reserve, memory, cpu = settings.builds, settings.system_reserve, info["MemTotal"], info["NCPU"] * 1000
    # Half of a small server is too little for an ordinary frontend build.
    default_memory = max(memory // 2, min(memory - reserve.memory_bytes, _SMALL_HOST_BYTES)) // MIB * MIB
    default_cpu = max(cpu // 2, cpu - reserve.cpu_millis)
    return BuildLimits(builds.memory_bytes or default_memory, builds.cpu_millis or default_cpu, builds.processes)


class BuildLimiter:
    """Limits the builds of one engine. BuildKit ignores a build's own limits, so this writes to its cgroups."""

    def __init__(self, address: EngineAddress, settings: Settings) -> None:
        self._address = address
        self._settings = settings
        self._image = settings.gateway.image or DEFAULT_BASE_IMAGE
        self._lock = asyncio.Lock()
        self._bridge_id = ""
        self._expires_at = 0.0

    async def check(self, info: dict[str, Any]) -> BuildLimits:
        """Return the limits that builds will have, without setting them. Raises `IarnetError` if they have none."""
        limits = resolve_build_limits(self._settings, info)
        async with connect_docker_engine(self._address) as engine:
            if not await find_helper_image(engine, self._image):
                hint = f"The first build pulls it. To check now, run `docker pull {self._image}`."
                raise ProviderRefused(f"the engine lacks the image {self._image}", hint=hint)
            await self._create_helper(engine).run(*self._build_command("check", limits))
        return limits

    @asynccontextmanager
    async def enforce(self, log: BuildLog) -> AsyncIterator[BuildLimits | None]:
        """Limit the steps that run during the block. Where that is impossible, log why and yield None."""
        async with connect_docker_engine(self._address) as engine, AsyncExitStack() as stack:
            try:
                limits = await self._apply(engine, stack)
            except ProviderUnavailable:
                raise
            except IarnetError as error:
                warning = f"warning: Cannot limit the memory, CPU and processes of this build: {error.message}"
                log.add_message({"status": warning})
                limits = None
            yield limits

    async def _apply(self, engine: DockerEngineClient, stack: AsyncExitStack) -> BuildLimits:
        info = await engine.query(lambda c: c.info())
        limits, helper = resolve_build_limits(self._settings, info), self._create_helper(engine)
        has_parent = info["CgroupDriver"] != "systemd"
        # A reboot resets the cgroups, and gives the default network a new ID.
        bridge = await none_if_not_found(engine.query(lambda c: c.inspect_network("bridge")))
        async with self._lock:
            if not bridge or bridge["Id"] != self._bridge_id or time.monotonic() > self._expires_at:
                await helper.run(*self._build_command("apply" if has_parent else "check", limits))
                self._bridge_id, self._expires_at = (
                    bridge["Id"] if bridge else "",
                    time.monotonic() + _REAPPLY_AFTER_S,
                )
        if not has_parent:
            await stack.enter_async_context(helper.start(*self._build_command("follow", limits)))
        return limits

    def _create_helper(self, engine: DockerEngineClient) -> HostHelper:
        return HostHelper(engine, self._image, "/sys/fs/cgroup", _MOUNT, is_writable=True)

    def _build_command(self, mode: str, limits: BuildLimits) -> list[str]:
        return [
            "sh",
            "-c",
            SCRIPT,
            "sh",
            mode,
            _MOUNT,
            *map(str, (*limits, math.ceil(self._settings.builds.timeout_s))),
        ]
