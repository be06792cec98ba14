"""Bandwidth limits: a token bucket on each end of a container's virtual Ethernet pair (decision 0170)."""

import asyncio
import math
from typing import Any
from weakref import WeakValueDictionary

from iarnet.errors import IarnetError
from iarnet.models.container import MAX_BANDWIDTH_BPS, MIN_BANDWIDTH_BPS
from iarnet.providers.docker.container_spec import BANDWIDTH_LABEL, NAME_LABEL, OWNER_LABEL
from iarnet.providers.docker.names import DockerNames, bridge_name
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient
from iarnet.providers.docker.traffic_control import build_token_bucket
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.runtime.controllers import Controller, run_controllers

_INTERFACE = "eth0"
_RETRY_INTERVAL_S = 5.0


class BandwidthLimiter:
    """Throttles the containers that have a bandwidth label. Each start creates new interfaces, without a limit."""

    def __init__(self, engine: DockerEngineClient, netlink: NetlinkClient, names: DockerNames) -> None:
        self._engine = engine
        self._netlink = netlink
        self._names = names
        self._limited_starts: dict[str, str] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._is_outdated = asyncio.Event()

    async def ensure(self, container: dict[str, Any]) -> None:
        """Throttle a container, given as its `docker inspect` data, unless it has no limit or does not run.

        Raises:
            ImageUnavailable: The image of the helper container can't be pulled.
            ProviderError: The kernel refused.
        """
        if not (_read_limit(container["Config"]["Labels"]) and container["State"]["Running"]):
            return
        id, started_at = container["Id"], container["State"]["StartedAt"]
        async with self._locks.setdefault(id, asyncio.Lock()):
            if self._limited_starts.get(id) == started_at:
                return
            try:
                await self.apply(container)
            except IarnetError:
                if await self._is_still_running(id, started_at):
                    raise
            else:
                self._limited_starts[id] = started_at

    async def forget(self, container: dict[str, Any]) -> None:
        """Clean up for a container that is being removed."""
        if _read_limit(labels := container["Config"]["Labels"]):
            async with self._locks.setdefault(container["Id"], asyncio.Lock()):
                self._limited_starts.pop(container["Id"], None)
                await self._netlink.remove_helper(self._names.bandwidth_container(labels[NAME_LABEL]))

    def notify_started(self, labels: dict[str, str]) -> None:
        """Have `run` check the containers if one with a limit was started, possibly by someone else."""
        if _read_limit(labels):
            self._is_outdated.set()

    async def run(self) -> None:
        """Throttle the running containers now and after each `notify_started`, until canceled."""

        async def throttle() -> float:
            await self._ensure_all()
            return math.inf

        await run_controllers(
            Controller(
                "bandwidth-limits",
                throttle,
                interval_s=_RETRY_INTERVAL_S,
                wakeup=self._is_outdated,
                starts_at_once=True,
            )
        )

    async def _ensure_all(self) -> None:
        filters = {"label": [BANDWIDTH_LABEL, NAME_LABEL, f"{OWNER_LABEL}={self._names.owner}"]}
        for listed in await self._engine.query(lambda c: c.containers(filters=filters)):
            if container := await self._engine.inspect_container(listed["Id"]):
                await self.ensure(container)

    async def apply(self, container: dict[str, Any]) -> None:
        """Throttle a running container to the limit in its labels. Raises as `ensure` does."""
        labels = container["Config"]["Labels"]
        network = container["NetworkSettings"]["Networks"].get(container["HostConfig"]["NetworkMode"]) or {}
        if not network.get("IPAddress"):
            return
        helper, purpose = self._names.bandwidth_container(labels[NAME_LABEL]), f"throttle {labels[NAME_LABEL]}"
        requests = build_token_bucket(_read_limit(labels))
        # A token bucket shapes only what its interface sends, so the host's end limits what the container receives.
        outgoing = NetlinkChange(purpose, _INTERFACE, requests, result_file=f"/sys/class/net/{_INTERFACE}/iflink")
        host_index = int(await self._netlink.apply_in_container(helper, outgoing, container["Id"]))
        incoming = NetlinkChange(purpose, bridge_name(network["NetworkID"]), requests, target_index=host_index)
        await self._netlink.apply_on_host(helper, incoming)

    async def _is_still_running(self, id: str, started_at: str) -> bool:
        found = await self._engine.inspect_container(id)
        return bool(found and found["State"]["Running"] and found["State"]["StartedAt"] == started_at)


def _read_limit(labels: dict[str, str] | None) -> int:
    """Return the limit in bits per second, or 0. Without a limit, the label can come from the image."""
    text = (labels or {}).get(BANDWIDTH_LABEL, "")
    is_number = text.isdecimal() and len(text) <= len(str(MAX_BANDWIDTH_BPS))
    return int(text) if is_number and MIN_BANDWIDTH_BPS <= int(text) <= MAX_BANDWIDTH_BPS else 0
