"""Sampling of an engine's capacity and of its containers' usage."""

import asyncio
import json
from typing import Any

import docker
import psutil

from iarnet.errors import Conflict, NotFound
from iarnet.models.provider import UsageSample
from iarnet.models.resources import Capacity, Resources
from iarnet.providers.docker.container_spec import NAME_LABEL, OWNER_LABEL
from iarnet.providers.docker.usage import (
    ContainerCpuMeter,
    HostCpuMeter,
    engine_disk_usage,
    is_on_this_machine,
    to_capacity,
    to_usage_sample,
    total_resources,
    used_memory_bytes,
)
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.raw_requests import send_engine_request

_ContainerStats = tuple[dict[str, Any], dict[str, Any]]


class UsageSampler:
    """Samples one engine, and keeps the previous counters to compute CPU rates."""

    def __init__(self, engine: DockerEngineClient) -> None:
        self._engine = engine
        self._cpu = ContainerCpuMeter()
        self._all_cpu = ContainerCpuMeter()
        self._host = HostCpuMeter()

    async def capacity(self) -> Capacity:
        """Measure this machine for a local engine. Otherwise sum up all containers and omit storage."""
        info = await self._engine.query(lambda c: c.info())
        if self._engine.connection.local and is_on_this_machine(info):
            return await asyncio.to_thread(self._local_capacity, info)
        measured = await self._measure({})
        used = Resources(
            cpu_millis=sum(self._all_cpu.read(s["Id"], s["Created"], stats) for s, stats in measured),
            memory_bytes=sum(used_memory_bytes(stats) for _, stats in measured),
        )
        self._all_cpu.retain_only(s["Id"] for s, _ in measured)
        return to_capacity(total_resources(info, None), used)

    async def usage(self, owner: str) -> list[UsageSample]:
        """Return a usage sample for each of the owner's running containers."""
        measured = await self._measure({"label": [NAME_LABEL, f"{OWNER_LABEL}={owner}"]})
        samples = [to_usage_sample(s, stats, self._cpu.read(s["Id"], s["Created"], stats)) for s, stats in measured]
        self._cpu.retain_only(s["Id"] for s, _ in measured)
        return [each for each in samples if each is not None]

    def _local_capacity(self, info: dict[str, Any]) -> Capacity:
        storage = engine_disk_usage(info)
        ram = psutil.virtual_memory()
        used = Resources(
            cpu_millis=self._host.used_cpu_millis(),
            memory_bytes=ram.total - ram.available,
            storage_bytes=storage.used if storage else 0,
        )
        return to_capacity(total_resources(info, storage), used)

    async def _measure(self, filters: dict[str, list[str]]) -> list[_ContainerStats]:
        """Return the list entry and the stats of each running container that matches the filters."""
        listed = await self._engine.query(lambda c: c.containers(filters=filters))
        stats = await asyncio.gather(*(self._stats(each["Id"]) for each in listed))
        return [(each, found) for each, found in zip(listed, stats, strict=True) if found is not None]

    async def _stats(self, id: str) -> dict[str, Any] | None:
        try:
            return await self._engine.query(lambda c: _fetch_stats(c, id))
        except (NotFound, Conflict):
            return None


def _fetch_stats(client: docker.APIClient, id: str) -> dict[str, Any] | None:
    response = send_engine_request(client, "GET", f"/containers/{id}/stats", params={"stream": 0, "one-shot": 1})
    # For a container that is being removed, the engine returns status 200 with an empty body.
    return json.loads(response.content) if response.content else None
