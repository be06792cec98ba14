"""The addresses that the service gateway connects to: `ssrf_guard`, and the node's own ports (decision 0187).

The gateway gets IP addresses, never names, so a name that later resolves to a forbidden address gains nothing.
"""

import asyncio
import ipaddress
import time
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field
from typing import Literal

from iarnet.errors import IarnetError, InvalidUrl
from iarnet.models.service_registry import Origin
from iarnet.runtime.ssrf_guard import (
    FORBIDDEN_HINT,
    IpAddress,
    classify_address,
    describe_forbidden,
    list_own_addresses,
    look_up_host,
    parse_ip,
)

Reach = Literal["public", "private", "machine", "application"]
"""The widest kind of address that an endpoint may have. `public` includes the allowed networks."""

RESOLVE_INTERVAL_S = 10.0
RESOLVE_TIMEOUT_S = 5.0
_CONCURRENT_LOOKUPS = 4
_MAX_ADDRESSES = 8
_FORGET_AFTER_S = 600.0
_ADMINISTRATOR_HINT = "Ask an administrator of the node to register it"


@dataclass(frozen=True)
class AddressRules:
    """The networks and ports that a node allows or refuses as endpoints.

    Attributes:
        allowed_networks: Private networks, in CIDR notation, that every project may use.
        app_networks: The networks of applications, in CIDR notation.
        own_servers: The host and port of each server that the node depends on, such as Temporal.
        list_own_ports: Returns the TCP ports of the node's processes. It may block.
    """

    allowed_networks: tuple[str, ...] = ()
    app_networks: tuple[str, ...] = ()
    own_servers: tuple[tuple[str, int], ...] = ()
    list_own_ports: Callable[[], Collection[int]] = frozenset


@dataclass
class _Lookup:
    addresses: tuple[str, ...] = ()
    started_at: float = 0.0
    is_first: bool = True
    task: asyncio.Task[None] | None = field(default=None, repr=False)


class AddressPolicy:
    """Resolves the hosts of endpoints in the background, and checks their addresses."""

    def __init__(self, rules: AddressRules) -> None:
        self._rules = rules
        self._allowed = [*map(ipaddress.ip_network, rules.allowed_networks)]
        self._app_networks = [*map(ipaddress.ip_network, rules.app_networks)]
        self._lookups: dict[str, _Lookup] = {}
        self._slots = asyncio.Semaphore(_CONCURRENT_LOOKUPS)
        self._own_ports: Collection[int] = ()
        self._own_addresses: frozenset[IpAddress] = frozenset()
        self._inspected_at: float | None = None

    async def refresh(self, origins: Iterable[Origin], within_s: float = RESOLVE_TIMEOUT_S) -> None:
        """Look up the hosts whose addresses are outdated. Wait at most `within_s`, and only for new hosts."""
        now = time.monotonic()
        if self._inspected_at is None or now - self._inspected_at > RESOLVE_INTERVAL_S:
            await self.inspect_machine()
            self._lookups = {host: x for host, x in self._lookups.items() if now - x.started_at < _FORGET_AFTER_S}
        hosts = {origin.host for origin in origins} | {host for host, _ in self._rules.own_servers}
        lookups = [self._start_lookup(host, now) for host in hosts]
        if pending := [each.task for each in lookups if each.is_first and each.task]:
            await asyncio.wait(pending, timeout=within_s)

    async def inspect_machine(self) -> None:
        """Read the machine's addresses and the node's ports now. `refresh` does so only at intervals."""
        self._own_ports, self._own_addresses = await asyncio.to_thread(self._read_machine)
        self._inspected_at = time.monotonic()

    def get_addresses(self, origin: Origin, reach: Reach) -> tuple[str, ...]:
        """Return the IP addresses to connect to, as of the last `refresh`.

        Raises:
            InvalidUrl: The host has no address, or one that is not allowed.
        """
        addresses = self._get_resolved(origin.host)
        if not addresses:
            hint = "Check the URL and the node's DNS configuration."
            raise InvalidUrl(f"Cannot resolve host {origin.host}.", where=str(origin), hint=hint)
        for address in addresses:
            if refusal := self._find_refusal(parse_ip(address), origin.port, reach):
                raise InvalidUrl(f"{origin} {refusal[0]}.", where=str(origin), hint=refusal[1])
        return addresses[:_MAX_ADDRESSES]

    def _find_refusal(self, address: IpAddress, port: int, reach: Reach) -> tuple[str, str] | None:
        """Return why an address is refused, and the next step."""
        if kind := describe_forbidden(address):
            return f"is {kind}", FORBIDDEN_HINT
        if any(address in network for network in self._app_networks):
            hint = "Components are registered automatically, as APP.COMPONENT."
            return None if reach == "application" else ("is in the network of an application", hint)
        if reach == "application":
            return None
        scope = classify_address(address, self._own_addresses)
        is_local = scope == "machine"
        if is_local and reach != "machine":
            return "is on the node's own machine", f"{_ADMINISTRATOR_HINT}."
        if (is_local and port in self._own_ports) or self._is_own_server(address, port):
            return "is a port of the node itself, of Temporal or of the node's database", FORBIDDEN_HINT
        if reach == "public" and not (scope == "public" or any(address in x for x in self._allowed)):
            return "is in a private network", f"{_ADMINISTRATOR_HINT}, or to set service_gateway.allowed_networks."
        return None

    def _is_own_server(self, address: IpAddress, port: int) -> bool:
        hosts = (host for host, own_port in self._rules.own_servers if own_port == port)
        found = (parse_ip(each) for host in hosts for each in self._get_resolved(host))
        return any(each == address or (self._is_local(each) and self._is_local(address)) for each in found)

    def _is_local(self, address: IpAddress) -> bool:
        return classify_address(address, self._own_addresses) == "machine"

    def _get_resolved(self, host: str) -> tuple[str, ...]:
        return self._lookups[host].addresses if host in self._lookups else ()

    def _read_machine(self) -> tuple[Collection[int], frozenset[IpAddress]]:
        return self._rules.list_own_ports(), list_own_addresses()

    def _start_lookup(self, host: str, now: float) -> _Lookup:
        lookup = self._lookups.setdefault(host, _Lookup())
        if lookup.task is None or (lookup.task.done() and now - lookup.started_at > RESOLVE_INTERVAL_S):
            lookup.started_at, lookup.task = now, asyncio.create_task(self._resolve(host, lookup))
        return lookup

    async def _resolve(self, host: str, lookup: _Lookup) -> None:
        try:
            # Lookups share the event loop's threads with the rest of the node.
            async with self._slots:
                found = await look_up_host(host, 0, RESOLVE_TIMEOUT_S)
            lookup.addresses = tuple(sorted(found))
        except IarnetError:
            pass  # an outage of DNS must not take working endpoints away, so the previous addresses stay
        finally:
            lookup.is_first = False
