"""Decides whether the local gateway needs relays, and relays for members whose gateways can't be dialed.

A node asks a few members that it can dial to connect to its tunnel listener. Those that fail become its relays. No
node therefore has to know that it is behind NAT, and a firewall that blocks the tunnel port is handled alike.
"""

import asyncio
import ssl
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

import structlog
from pydantic import Field, ValidationError

from iarnet.errors import IarnetError
from iarnet.models.base import Value
from iarnet.models.tunnels import TunnelAddress, TunnelGateway
from iarnet.network.compatibility import (
    encode_request,
    parse_request,
)
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import PROBE_GRANT, server_name
from iarnet.traffic.gateway.tunnels.identity import hash_certificate_key
from iarnet.traffic.gateway.tunnels.relay_envoy import RelayEnvoy

_WANTED_RELAYS = 2
_MAX_RELAYS = 4
"""Includes relays that no longer answer calls. They are kept, because their Envoy outlives their node."""

_MAX_ASKED = 3
_MAX_CANDIDATES = 8
_PROBE_TIMEOUT_S = 1.5
_RENEWAL_INTERVAL_S = 20.0
_CLIENT_EXPIRY_S = 24 * 3600.0

log = structlog.get_logger()


class RelayRequest(Value):
    """Asks a member to relay for `gateway` unless it can dial it. Without a gateway, the member stops relaying."""

    gateway: TunnelGateway | None = None


class RelayOffer(Value):
    """The port and key of a member's relay."""

    port: int = Field(ge=1, le=65535)
    key_hash: str = Field(pattern=r"^[0-9a-f]{64}$")


class RelayResponse(Value):
    """The answer to a `RelayRequest`. It has no offer if no relay is needed."""

    offer: RelayOffer | None = None


@dataclass(frozen=True)
class RelayNetwork:
    """The network, as far as relays need it.

    Attributes:
        list_members: Returns the peer addresses of live members that may relay, by node ID, best first.
        call: Sends a request to a member's `Relays.answer`, and returns the response. Raises `IarnetError`.
        is_excluded: Returns whether this node must no longer exchange traffic with a node.
    """

    list_members: Callable[[], Awaitable[Mapping[str, TunnelAddress]]]
    call: Callable[[str, bytes], Awaitable[bytes]]
    is_excluded: Callable[[str], bool]


class Relays:
    """Both roles of one node. `envoy` is the carrier; gateways see only the addresses that it provides."""

    def __init__(self, envoy: RelayEnvoy, network: RelayNetwork) -> None:
        self._envoy = envoy
        self._network = network
        self._gateway: TunnelGateway | None = None
        self._is_released = False
        self._renewed_at = 0.0
        self._started_at = time.monotonic()
        self._client_seen_at: dict[str, float] = {}
        # Two locks, because two nodes may ask each other at the same time.
        self._envoy_lock = asyncio.Lock()
        self._selection_lock = asyncio.Lock()

    async def list_addresses(self, gateway: TunnelGateway) -> list[TunnelAddress]:
        """Return the addresses of the local gateway's relays. `gateway` has its direct addresses, at least one.

        Only a call with a new description waits for members. Raises `IarnetError` if the relay Envoy fails.
        """
        self._is_released = False
        if gateway != self._gateway:
            async with self._selection_lock:
                if gateway != self._gateway:
                    await self._select(gateway)
        return [relay.addresses[0] for _, relay in sorted(self._envoy.state.relays.items())]

    def release(self) -> None:
        """Give up the local gateway's relays soon, because its tunnel listener has closed."""
        self._is_released = True

    async def answer(self, node_id: str, payload: bytes) -> bytes:
        """Handle a member's `RelayRequest`, and return a `RelayResponse`. Raises `IarnetError`."""
        gateway = parse_request(RelayRequest, payload, "The relay request").gateway
        # A relay in use stays, because dropping it would close connections.
        if gateway and self._envoy.state.clients.get(node_id) != gateway.key_hash and await _can_dial(gateway):
            gateway = None
        async with self._envoy_lock:
            clients = {id: key for id, key in self._envoy.state.clients.items() if id != node_id}
            await self._envoy.set_clients(clients | ({node_id: gateway.key_hash} if gateway else {}))
            self._client_seen_at[node_id] = time.monotonic()
            offer = RelayOffer(port=self._envoy.state.port, key_hash=self._envoy.key_hash) if gateway else None
        return RelayResponse(offer=offer).model_dump_json().encode()

    async def aclose(self) -> None:
        """Finish a pending `release`. The relay Envoy otherwise keeps running."""
        with suppress(IarnetError, OSError):
            await self._release_relays()

    async def maintain(self) -> None:
        """Keep the relay Envoy running, replace lost relays, and drop excluded members."""
        async with self._envoy_lock:
            state, oldest = self._envoy.state, time.monotonic() - _CLIENT_EXPIRY_S
            clients = {
                id: key
                for id, key in state.clients.items()
                if not self._network.is_excluded(id) and self._client_seen_at.get(id, self._started_at) > oldest
            }
            if clients != state.clients:
                await self._envoy.set_clients(clients)
            if clients or state.relays:
                await self._envoy.set_relays(state.gateway_port, self._list_admitted_relays())
        await self._release_relays()
        async with self._selection_lock:
            if self._gateway and time.monotonic() > self._renewed_at + _RENEWAL_INTERVAL_S:
                await self._select(self._gateway)

    def _list_admitted_relays(self) -> dict[str, TunnelGateway]:
        return {id: relay for id, relay in self._envoy.state.relays.items() if not self._network.is_excluded(id)}

    async def _release_relays(self) -> None:
        async with self._selection_lock:
            if not self._is_released:
                return
            self._gateway, relays = None, list(self._envoy.state.relays)
            async with self._envoy_lock:
                await self._envoy.set_relays(0, {})
            self._is_released = False
            await asyncio.gather(*(self._ask(id, None) for id in relays))

    async def _select(self, gateway: TunnelGateway) -> None:
        """Renew the current relays, and ask other members while too few answer. The caller holds the lock."""
        current, members = self._list_admitted_relays(), await self._network.list_members()
        found: dict[str, TunnelGateway] = {}

        async def ask(node_ids: Sequence[str]) -> None:
            responses = await asyncio.gather(*(self._ask(id, gateway) for id in node_ids))
            for id, response in zip(node_ids, responses, strict=True):
                if response and (offer := response.offer):
                    address = TunnelAddress(ip=members[id].ip, port=offer.port)
                    found[id] = TunnelGateway(key_hash=offer.key_hash, addresses=(address,))
                elif response:
                    current.pop(id, None)

        await ask([id for id in current if id in members])
        if len(found) < _WANTED_RELAYS:
            others = [id for id in members if id not in current][:_MAX_CANDIDATES]
            are_open = await asyncio.gather(*(_accepts_connections(members[id]) for id in others))
            await ask(
                [id for id, is_open in zip(others, are_open, strict=True) if is_open][: _MAX_ASKED - len(found)]
            )
        relays = dict([*found.items(), *(item for item in current.items() if item[0] not in found)][:_MAX_RELAYS])
        if relays.keys() != self._envoy.state.relays.keys():
            log.info("the gateway's relays have changed", relays=sorted(relays))
        async with self._envoy_lock:
            await self._envoy.set_relays(gateway.addresses[0].port, relays)
        self._gateway = gateway
        # Just after a start, gossip knows no member yet.
        self._renewed_at = time.monotonic() if members else 0.0

    async def _ask(self, node_id: str, gateway: TunnelGateway | None) -> RelayResponse | None:
        try:
            request = encode_request(RelayRequest(gateway=gateway))
            return RelayResponse.model_validate_json(await self._network.call(node_id, request), extra="ignore")
        except (IarnetError, ValidationError) as error:
            log.debug("a member did not answer a relay request", node=node_id, problem=str(error))
            return None


async def _accepts_connections(address: TunnelAddress) -> bool:
    try:
        async with asyncio.timeout(_PROBE_TIMEOUT_S):
            _, writer = await asyncio.open_connection(address.ip, address.port)
    except OSError:
        return False
    writer.transport.abort()
    return True


async def _can_dial(gateway: TunnelGateway) -> bool:
    return any(await asyncio.gather(*(_has_key(address, gateway.key_hash) for address in gateway.addresses)))


async def _has_key(address: TunnelAddress, key_hash: str) -> bool:
    """Return whether the gateway with this key answers. A private address may well lead to another one."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # the key is compared below
    name = server_name(PROBE_GRANT.app_id, client=PROBE_GRANT.key_hash, server=key_hash)
    try:
        async with asyncio.timeout(_PROBE_TIMEOUT_S):
            _, writer = await asyncio.open_connection(address.ip, address.port, ssl=context, server_hostname=name)
    except OSError:
        return False
    try:
        return hash_certificate_key(writer.get_extra_info("ssl_object").getpeercert(binary_form=True)) == key_hash
    except (AttributeError, ValueError):
        return False
    finally:
        writer.transport.abort()
