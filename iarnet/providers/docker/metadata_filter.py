"""The filters that keep containers and build steps from metadata addresses (decision 0269)."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any
from zlib import crc32

import structlog

from iarnet.errors import IarnetError, ImageUnavailable, ProviderError, ProviderUnavailable
from iarnet.models.egress import UNBLOCK_HINT, EgressSettings
from iarnet.providers.docker.egress_filter import build_metadata_program
from iarnet.providers.docker.images import ImageFetcher
from iarnet.providers.docker.names import bridge_name
from iarnet.providers.docker.netlink import NetlinkChange, NetlinkClient, NetlinkRequest
from iarnet.providers.docker.traffic_control import FilterSlot, build_ingress_filter, build_ingress_filter_removal
from iarnet.providers.docker_engine.client import (
    DockerEngineClient,
    EngineAddress,
    connect_docker_engine,
    none_if_not_found,
)

_SLOT = FilterSlot(2)
_PURPOSE = "block metadata addresses"
_DEFAULT_NETWORK = "bridge"
_BRIDGE_OPTION = "com.docker.network.bridge.name"
_REVIEW_INTERVAL_S = 1.0
_STEP_EXIT_TIMEOUT_S = 5.0
_STEP_POLL_S = 0.1

_log = structlog.get_logger(__name__)


class MetadataFilters:
    """Attaches the filter to the networks of one owner, once per network and start of the engine."""

    def __init__(self, engine: DockerEngineClient, netlink: NetlinkClient, settings: EgressSettings) -> None:
        self._engine = engine
        self._netlink = netlink
        self._settings = settings
        self._settled: dict[str, tuple[str, str]] = {}

    async def ensure(self, network: str, helper: str, lock: asyncio.Lock, *, is_required: bool) -> None:
        """Filter a network, if it exists, before a container starts in it. `lock` guards the name `helper`.

        Raises:
            ImageUnavailable: It `is_required` and needs a helper container, whose image can't be pulled.
            ProviderError: It `is_required`, and the kernel refused.
        """
        # One request, which unlike an inspection does not read the endpoints. It also finds longer names.
        listed = await self._engine.query(lambda c: c.networks(names=[network, _DEFAULT_NETWORK]))
        by_name = {each["Name"]: each for each in listed}
        own, default = by_name.get(network), by_name.get(_DEFAULT_NETWORK)
        if own is None:
            return
        # A restart of the host removes the filter. The engine then creates its default network again, with a new ID.
        state = own["Id"], default["Id"] if default else ""
        if self._settled.get(network) == state:
            return
        async with lock:
            if self._settled.get(network) != state:
                is_settled = await self._apply(bridge_name(own["Id"]), helper, is_required=is_required)
                if is_settled and default:
                    self._settled[network] = state

    def forget(self, network: str) -> None:
        """Drop the record of a network that was removed."""
        self._settled.pop(network, None)

    async def _apply(self, bridge: str, helper: str, *, is_required: bool) -> bool:
        """Return whether there is no reason to try again."""
        if is_wanted := self._settings.block_metadata:
            requests = build_ingress_filter(_SLOT, build_metadata_program(self._settings))
        else:
            requests, is_required = build_ingress_filter_removal(_SLOT), False
        try:
            await self._netlink.apply_on_host(helper, NetlinkChange(_PURPOSE, bridge, requests), may_pull=is_required)
        except ProviderUnavailable:
            raise
        except ProviderError as error:
            if is_required:
                error.hint = f"{error.hint} {UNBLOCK_HINT}"
                raise
            _log.info("metadata filter not changed", bridge=bridge, problem=error.message)
            return not is_wanted
        return True


@dataclass(frozen=True)
class BuildFilters:
    """Filters an engine's default bridge while a build runs, because BuildKit accepts no other network.

    Each build has a filter of its own, from which the containers on that bridge are exempt: they are not IARNet's.
    `image` is that of the helper container.
    """

    settings: EgressSettings
    image: str

    @asynccontextmanager
    async def protect(
        self, address: EngineAddress, owner: str, tag: str, warn: Callable[[str], None]
    ) -> AsyncIterator[None]:
        """Keep the filter attached during the block, or call `warn` if the engine cannot have one.

        The next build of the same `tag` removes a filter that a crash has left.

        Raises:
            ProviderError: The kernel refused.
        """
        async with connect_docker_engine(address) as engine:
            network = await _inspect(engine, _DEFAULT_NETWORK) if self.settings.block_metadata else None
            if network is None:
                yield
                return
            netlink = NetlinkClient(engine, ImageFetcher(engine), owner, self.image)
            handle = crc32(f"{owner} {tag}".encode()) >> 1 or 1
            attached = _BuildFilter(engine, netlink, self.settings, network["Options"][_BRIDGE_OPTION], handle)
            if problem := await attached.attach():
                warn(f"Build steps can reach cloud metadata addresses. {problem}")
                yield
                return
            async with attached.maintain():
                yield


@dataclass
class _BuildFilter:
    engine: DockerEngineClient
    netlink: NetlinkClient
    settings: EgressSettings
    bridge: str
    handle: int
    exempt_macs: list[str] | None = None

    async def attach(self) -> str:
        """Return why the engine cannot have the filter, or ""."""
        try:
            await self._update()
        except ImageUnavailable as error:
            return f"{error.message} {error.hint}"
        except ProviderUnavailable:
            raise
        except ProviderError as error:
            if not is_engine_confined(await self.engine.query(lambda c: c.info())):
                error.hint = f"{error.hint} {UNBLOCK_HINT}"
                raise
            return error.message
        return ""

    @asynccontextmanager
    async def maintain(self) -> AsyncIterator[None]:
        """Follow the containers on the bridge during the block, and then remove the filter."""
        has_ended, is_canceled = asyncio.Event(), False
        follower = asyncio.create_task(self._follow_containers(has_ended))
        try:
            yield
        except (asyncio.CancelledError, ProviderUnavailable):
            is_canceled = True
            raise
        finally:
            try:
                if is_canceled:
                    with suppress(IarnetError, TimeoutError):
                        await asyncio.wait_for(self._await_steps(), _STEP_EXIT_TIMEOUT_S)
            finally:
                has_ended.set()
                await follower

    async def _follow_containers(self, has_ended: asyncio.Event) -> None:
        while not has_ended.is_set():
            try:
                await asyncio.wait_for(has_ended.wait(), _REVIEW_INTERVAL_S)
            except TimeoutError:
                with suppress(IarnetError):  # the next review tries again
                    await self._update()
        try:
            await self._send(build_ingress_filter_removal(_SLOT._replace(handle=self.handle)))
        except IarnetError as error:
            _log.warning("filter of a build not removed", bridge=self.bridge, problem=error.message)

    async def _await_steps(self) -> None:
        """Wait for the steps that are running now, because those of a canceled build outlive its request."""
        steps = await self._list_endpoints() - (await self._list_containers()).keys()
        while steps and steps & await self._list_endpoints():  # noqa: ASYNC110 - the engine has no event for it
            await asyncio.sleep(_STEP_POLL_S)

    async def _update(self) -> None:
        if (macs := sorted(filter(None, (await self._list_containers()).values()))) != self.exempt_macs:
            program = build_metadata_program(self.settings, macs)
            await self._send(build_ingress_filter(_SLOT._replace(handle=self.handle), program))
            self.exempt_macs = macs

    async def _list_endpoints(self) -> set[str]:
        return set((await _inspect(self.engine, _DEFAULT_NETWORK) or {}).get("Containers") or ())

    async def _list_containers(self) -> dict[str, str]:
        """Return the MAC addresses on the bridge by container ID. A build step is no container."""
        listed = await self.engine.query(lambda c: c.containers(filters={"network": _DEFAULT_NETWORK}))
        networks = {each["Id"]: each["NetworkSettings"]["Networks"].get(_DEFAULT_NETWORK) or {} for each in listed}
        return {id: network.get("MacAddress", "") for id, network in networks.items()}

    async def _send(self, requests: Sequence[NetlinkRequest]) -> None:
        # A remote engine gets the image with its gateway.
        change, may_pull = NetlinkChange(_PURPOSE, self.bridge, requests), self.engine.connection.local
        await self.netlink.apply_on_host(f"iarnet-build-filter.{self.handle:x}", change, may_pull=may_pull)


def is_engine_confined(info: dict[str, Any]) -> bool:
    """Return whether `docker info` data is that of a rootless engine or Docker Desktop, which may refuse filters."""
    return "name=rootless" in (info.get("SecurityOptions") or ()) or info.get("OperatingSystem") == "Docker Desktop"


async def _inspect(engine: DockerEngineClient, network: str) -> dict[str, Any] | None:
    return await none_if_not_found(engine.query(lambda c: c.inspect_network(network)))
