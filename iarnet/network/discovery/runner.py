"""Runs the configured discovery sources and registrations, each independently of the others."""

import asyncio
import random
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing

import structlog

from iarnet.config.sections import is_loopback, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import IarnetError, InvalidConfig, InvalidInput
from iarnet.network.addresses import MAX_ADDRESSES, filter_peer_addresses, parse_peer_address
from iarnet.network.discovery.base import MAX_CANDIDATES, DescribeNode, DiscoverySource, Registration
from iarnet.network.discovery.static import StaticSource
from iarnet.runtime.local_health import sleep_real_time

log = structlog.get_logger()

_FIRST_RETRY_S = 0.5
_MAX_RETRY_INTERVALS = 3
_MIN_UPDATE_INTERVAL_S = 0.1
_DEREGISTER_TIMEOUT_S = 2.0


async def run_discovery(
    settings: Settings, describe_node: DescribeNode, on_addresses: Callable[[Sequence[str]], None]
) -> None:
    """Run all configured sources until cancelled, then deregister this node.

    `on_addresses` receives up to `MAX_ADDRESSES` valid but untrusted `host:port` addresses of one source, when they
    change and again every `discovery.interval_s`. They may include this node's own. A source that fails is logged and
    retried, so this function raises nothing.
    """
    discovery = settings.discovery
    static = _list_static_sources(settings)
    if discovery.enabled:
        sources, registrations = _create_dynamic_sources(settings, describe_node)
        async with asyncio.TaskGroup() as tasks:
            for source in (*static, *sources):
                feed = _AddressFeed(source, on_addresses, discovery.interval_s)
                tasks.create_task(feed.follow_source())
                tasks.create_task(feed.repeat_addresses())
            for registration in registrations:
                tasks.create_task(_keep_registered(registration, describe_node, discovery.interval_s))
    elif unused := [*(source.name for source in static), *discovery.method]:
        log.warning("discovery is disabled", ignored=unused, hint="Set discovery.enabled to true to use them.")
    await asyncio.Event().wait()


def check_static_addresses(settings: Settings) -> None:
    """Raise `InvalidConfig` if `initial_peers` or `discovery.servers` has an address that is refused."""
    for source in _list_static_sources(settings):
        for address in source.addresses:
            try:
                parse_peer_address(address)
            except InvalidInput as error:
                raise InvalidConfig(error.message, where=source.name, hint=error.hint) from error


def _list_static_sources(settings: Settings) -> list[StaticSource]:
    lists = {"initial_peers": settings.initial_peers, "discovery.servers": settings.discovery.servers}
    return [StaticSource(key, addresses) for key, addresses in lists.items() if addresses]


def _create_dynamic_sources(
    settings: Settings, describe_node: DescribeNode
) -> tuple[list[DiscoverySource], list[Registration]]:
    discovery = settings.discovery
    sources: list[DiscoverySource] = []
    registrations: list[Registration] = []
    if "dns" in discovery.method:
        from iarnet.network.discovery.dns_records import DnsSource

        sources += [DnsSource(name, discovery.dns.servers, discovery.interval_s) for name in discovery.dns.names]
    if "consul" in discovery.method:
        from iarnet.network.discovery.consul import ConsulRegistration, ConsulSource

        sources.append(_RegistrySource(ConsulSource(discovery.consul), describe_node))
        registrations.append(ConsulRegistration(discovery.consul, discovery.interval_s))
    if "etcd" in discovery.method:
        from iarnet.network.discovery.etcd import EtcdRegistration, EtcdSource

        sources.append(_RegistrySource(EtcdSource(discovery.etcd), describe_node))
        registrations.append(EtcdRegistration(discovery.etcd, discovery.interval_s))
    if "broadcast" in discovery.method:
        from iarnet.network.discovery.broadcast import BroadcastSource

        listen = None if settings.peer_listen_addr == "none" else parse_address(settings.peer_listen_addr)
        sources.append(BroadcastSource(discovery.broadcast, listen, describe_node, discovery.interval_s))
    return sources, registrations


class _RegistrySource:
    """Drops a registry's loopback addresses if this node has a routable one: they are likely on other machines."""

    def __init__(self, source: DiscoverySource, describe_node: DescribeNode) -> None:
        self.name = source.name
        self._source = source
        self._describe_node = describe_node

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        own = (await self._describe_node()).address
        allow_loopback = not own or is_loopback(parse_address(own).host)
        async with aclosing(self._source.watch_addresses()) as updates:
            async for found in updates:
                yield filter_peer_addresses(found, limit=MAX_CANDIDATES, allow_loopback=allow_loopback)


class _Retries:
    """Exponential backoff with jitter that logs one warning per outage."""

    def __init__(self, activity: str, source: str, interval_s: float) -> None:
        self._activity = activity
        self._source = source
        self._max_delay_s = _MAX_RETRY_INTERVALS * interval_s
        self._delay_s = 0.0
        self._random = random.Random()

    def record_success(self) -> None:
        if self._delay_s:
            log.info(f"{self._activity} recovered", source=self._source)
        self._delay_s = 0.0

    async def wait_after(self, error: Exception) -> None:
        report = log.debug if self._delay_s else log.warning
        if isinstance(error, IarnetError):
            report(f"{self._activity} failed; retrying", source=self._source, problem=error.message, hint=error.hint)
        else:
            report(f"{self._activity} failed; retrying", source=self._source, problem=repr(error), exc_info=error)
        self._delay_s = min(max(2 * self._delay_s, _FIRST_RETRY_S), self._max_delay_s)
        await asyncio.sleep(self._delay_s * self._random.uniform(0.5, 1))


class _AddressFeed:
    """Passes on the addresses of one source. The last known ones stay in use while the source fails."""

    def __init__(
        self, source: DiscoverySource, on_addresses: Callable[[Sequence[str]], None], interval_s: float
    ) -> None:
        self._source = source
        self._on_addresses = on_addresses
        self._interval_s = interval_s
        self._addresses: list[str] = []
        self._has_changed = asyncio.Event()
        self._random = random.Random()

    async def follow_source(self) -> None:
        retries = _Retries("peer discovery", self._source.name, self._interval_s)
        while True:
            try:
                async with aclosing(self._source.watch_addresses()) as updates:
                    async for found in updates:
                        retries.record_success()
                        self._update_addresses(found)
                        await asyncio.sleep(_MIN_UPDATE_INTERVAL_S)
                return
            except Exception as error:
                await retries.wait_after(error)

    async def repeat_addresses(self) -> None:
        retries = _Retries("use of discovered addresses", self._source.name, self._interval_s)
        while True:
            self._has_changed.clear()
            try:
                if self._addresses:
                    self._on_addresses(self._sample_addresses())
                retries.record_success()
            except Exception as error:
                await retries.wait_after(error)
                continue
            try:
                async with asyncio.timeout(self._interval_s):
                    await self._has_changed.wait()
            except TimeoutError:
                continue

    def _update_addresses(self, found: Sequence[str]) -> None:
        addresses = filter_peer_addresses(found, limit=MAX_CANDIDATES)
        if set(addresses) != set(self._addresses):
            log.debug("discovered addresses changed", source=self._source.name, count=len(addresses))
            self._addresses = addresses
            self._has_changed.set()

    def _sample_addresses(self) -> list[str]:
        # A new sample each time spreads the load, and keeps dead entries from hiding the live ones forever.
        if len(self._addresses) > MAX_ADDRESSES:
            return self._random.sample(self._addresses, MAX_ADDRESSES)
        return list(self._addresses)


async def _keep_registered(registration: Registration, describe_node: DescribeNode, interval_s: float) -> None:
    retries = _Retries("registration for discovery", registration.name, interval_s)
    registered = ""
    try:
        while True:
            try:
                node = await describe_node()
                await (registration.renew(node) if node.address else registration.remove())
                if node.address and node.address != registered:
                    _log_registration(registration.name, node.address)
                registered = node.address
            except Exception as error:
                await retries.wait_after(error)
            else:
                retries.record_success()
                await sleep_real_time(interval_s)
    finally:
        await _deregister(registration)


def _log_registration(source: str, address: str) -> None:
    if is_loopback(parse_address(address).host):
        hint = "Join a network, or set peer_listen_addr to an address that other machines can reach."
        log.warning("registered a loopback address for discovery", source=source, address=address, hint=hint)
    else:
        log.info("registered for discovery", source=source, address=address)


async def _deregister(registration: Registration) -> None:
    try:
        # Before Python 3.11.3, `asyncio.timeout` raises no `TimeoutError` in a task that is being cancelled.
        await asyncio.wait_for(registration.remove(), _DEREGISTER_TIMEOUT_S)
    except (IarnetError, TimeoutError) as error:
        problem = str(error) or "The request timed out."
        log.warning("deregistration failed; the entry will expire", source=registration.name, problem=problem)
