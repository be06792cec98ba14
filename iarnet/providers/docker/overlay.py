"""The overlay network of a gang that spans machines (decision 0324).

A container has no network namespace before its program starts. So, as in a Kubernetes pod, a second container holds
the namespace, and the member joins it once it is complete. That sandbox is created after the member's container and
removed before it, so whatever removes an instance also removes its sandbox.
"""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from iarnet.errors import Conflict, NotFound, ProviderError, ProviderUnavailable
from iarnet.models.gang import OVERLAY_INTERFACE, OVERLAY_PORT, GangNetwork
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.resources import MIB
from iarnet.providers.docker import vxlan
from iarnet.providers.docker.bandwidth import BandwidthLimiter
from iarnet.providers.docker.container_spec import NAME_LABEL, OWNER_LABEL, build_network_options, instance_labels
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient
from iarnet.providers.docker.network import read_mtu
from iarnet.providers.docker.traffic_control import build_token_bucket
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found

_SCRIPT = Path(__file__).with_name("overlay_probe.pl").read_text()
_REPORT_PREFIX = "unreached"
_SANDBOX_MEMORY_BYTES = 32 * MIB
_START_POLL_S, _MAX_START_POLLS = 0.1, 100
_PURPOSE = "connect the members of a gang"
_HINT = (
    f"The engine must allow containers with host networking and NET_ADMIN, its kernel needs the module vxlan, and no "
    f"program may use UDP port {OVERLAY_PORT}. Or keep the gang on one machine with `--provider`."
)


class GangOverlays:
    """Connects the members of gangs on one engine to those on others."""

    def __init__(
        self, engine: DockerEngineClient, netlink: NetlinkClient, bandwidth: BandwidthLimiter, names: DockerNames
    ) -> None:
        self._engine = engine
        self._netlink = netlink
        self._bandwidth = bandwidth
        self._names = names
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def connect(self, spec: InstanceSpec, network: GangNetwork, gateway_addresses: Mapping[int, str]) -> None:
        """Give a member that has not started a new sandbox.

        Raises:
            ImageUnavailable: The image of the sandbox cannot be pulled.
            ProviderError: The engine or the kernel refused.
        """
        await self.remove(spec.name)
        image = await self._netlink.ensure_image(_PURPOSE)
        body = self._build_sandbox(spec, network, gateway_addresses) | {"Image": image}
        name, helper = self._names.sandbox_container(spec.name), self._names.overlay_container(spec.name)
        await self._engine.call(lambda c: c.create_container_from_config(body, name=name))  # type: ignore[no-untyped-call]
        await self._engine.call(lambda c: c.start(name))
        bridge = await self._engine.query(lambda c: c.inspect_network(self._names.network(spec.app, spec.project)))
        interface = vxlan.build_interface(network, read_mtu(bridge) - vxlan.OVERHEAD_BYTES)
        limit = build_token_bucket(rate) if (rate := spec.container.bandwidth_bps) else []
        routes = NetlinkChange(_PURPOSE, OVERLAY_INTERFACE, [*limit, *vxlan.build_routes(network)])
        try:
            await self._wait_for_report(spec.name)
            await self._netlink.create_in_container(helper, _PURPOSE, interface, name)
            await self._netlink.apply_in_container(helper, routes, name)
        except ProviderError as error:
            error.hint = error.hint if isinstance(error, ProviderUnavailable) else _HINT
            raise
        if rate and (sandbox := await self._engine.inspect_container(name)):
            await self._bandwidth.apply(sandbox | {"Config": {"Labels": instance_labels(spec)}})

    async def observe(self, container: dict[str, Any], instance: Instance) -> Instance:
        """Return an instance with the members that it has not reached. The sandbox of one that has exited goes."""
        if not _has_sandbox(container):
            return instance
        if instance.state == "exited":
            await self.remove(instance.name)
            return instance
        return instance.model_copy(update={"unreached_ranks": await self._read_report(instance.name) or ()})

    async def forget(self, container: dict[str, Any]) -> None:
        """Clean up for a container that is being removed, given as its `docker inspect` data."""
        if _has_sandbox(container):
            name = container["Config"]["Labels"][NAME_LABEL]
            await self._netlink.remove_helper(self._names.overlay_container(name))
            await self.remove(name)

    async def remove(self, instance: str) -> None:
        """Remove an instance's sandbox, if it has one. The kernel removes the interface with it."""
        name = self._names.sandbox_container(instance)
        async with self._locks.setdefault(instance, asyncio.Lock()):
            with suppress(Conflict):  # another process is removing it
                await none_if_not_found(self._engine.call(lambda c: c.remove_container(name, v=True, force=True)))

    async def _wait_for_report(self, instance: str) -> None:
        for _ in range(_MAX_START_POLLS):
            if await self._read_report(instance) is not None:
                return
            await asyncio.sleep(_START_POLL_S)
        message = f"Cannot {_PURPOSE}: its sandbox did not start. {await self._read_last_line(instance)}"
        raise ProviderError(message.strip(), where=self._engine.connection.url)

    async def _read_report(self, instance: str) -> tuple[int, ...] | None:
        prefix, _, ranks = (await self._read_last_line(instance)).partition(" ")
        return tuple(map(int, ranks.split())) if prefix == _REPORT_PREFIX else None

    async def _read_last_line(self, instance: str) -> str:
        name = self._names.sandbox_container(instance)
        with suppress(NotFound, Conflict):
            output: bytes = await self._engine.query(lambda c: c.logs(name, tail=1))
            return output.decode(errors="replace").strip()
        return ""

    def _build_sandbox(
        self, spec: InstanceSpec, network: GangNetwork, gateway_addresses: Mapping[int, str]
    ) -> dict[str, Any]:
        addresses = [*map(str, vxlan.list_member_addresses(network))]
        options = build_network_options(spec, self._names, gateway_addresses)
        members = [f"{host}:{address}" for host, address in zip(network.hosts, addresses, strict=True)]
        return {
            "Entrypoint": ["perl", "-e", _SCRIPT, network.host, str(network.rank), *addresses],
            "Cmd": [],
            "User": "0",
            "Hostname": spec.container.hostname or network.host,
            "Labels": {OWNER_LABEL: self._names.owner},
            "HostConfig": options
            | {
                "ExtraHosts": [*members, *options.get("ExtraHosts", ())],
                "CapDrop": ["ALL"],
                "SecurityOpt": ["no-new-privileges"],
                "Memory": _SANDBOX_MEMORY_BYTES,
                "LogConfig": {"Type": "json-file"},
            },
        }


def _has_sandbox(container: dict[str, Any]) -> bool:
    return bool(container["HostConfig"]["NetworkMode"].startswith("container:"))
