"""Synchronization of a gateway's tunnel listener and key with the participants of its apps."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import product
from pathlib import Path

import structlog

from iarnet.errors import GatewayRefused, IarnetError
from iarnet.models.tunnels import AppTunnels, TunnelAddress, TunnelGateway
from iarnet.runtime.controllers import Controller, run_controllers
from iarnet.traffic.gateway.envoy.config.inbound_tunnels import build_tunnel_resources
from iarnet.traffic.gateway.envoy.config.outbound_tunnels import gateway_cluster_name
from iarnet.traffic.gateway.envoy.config.resources import LISTENER_TYPE, SECRET_TYPE, XdsResources
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import (
    ALLOWED,
    DENIED,
    IDENTITY_SECRET,
    TUNNEL_APP,
    TunnelGrant,
)
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.tunnels.identity import KEY_FILE, TunnelIdentity, load_identity
from iarnet.traffic.gateway.tunnels.ports import list_candidate_ports

_PORT_FILE = "tunnel-port"
_TIMEOUT_S = 10.0
_CHECK_INTERVAL_S = 1.0
_UNUSED_TIMEOUT_S = 60.0

log = structlog.get_logger()


@dataclass(frozen=True)
class TunnelHost:
    """The surroundings of one gateway.

    Attributes:
        directory: Where the gateway's key and chosen port are kept.
        list_addresses: Returns the addresses that lead to the listener, given the gateway's key hash and the port.
        is_revoked: Returns whether a node's membership was revoked.
        on_close: Called when the listener closes.
        listen_ip: The address to listen on.
        port: The port to listen on, or 0 for the first free one.
        save_key: Makes the key and the port available to the node's next leader, before anyone learns of them.
    """

    directory: Path
    list_addresses: Callable[[str, int], Awaitable[Sequence[TunnelAddress]]]
    is_revoked: Callable[[str], bool] = lambda _: False
    on_close: Callable[[], None] = lambda: None
    listen_ip: str = "0.0.0.0"
    port: int = 0
    save_key: Callable[[], Awaitable[None]] | None = None


class TunnelSync:
    """Keeps one gateway's tunnel listener in sync with the participants of its apps.

    Nothing is created or opened before the first `describe` or the first app with tunnels. The listener closes when
    the last such app is gone, or a minute after a `describe` that no app followed.
    """

    def __init__(self, provider_id: str, ads: AdsServer, admin: EnvoyAdminClient, host: TunnelHost) -> None:
        self._provider_id = provider_id
        self._ads = ads
        self._admin = admin
        self._host = host
        self._apps: dict[str, AppTunnels] = {}
        self._identity: TunnelIdentity | None = None
        self._port = 0
        self._desired: XdsResources = {}
        self._open_grants: set[TunnelGrant] = set()
        self._allowed_grants: set[TunnelGrant] = set()
        self._described_at = 0.0
        self._lock = asyncio.Lock()

    def preload_app(self, app: str, tunnels: AppTunnels | None) -> None:
        """Register an app's participants before `start`."""
        if tunnels and tunnels.find(self._provider_id) and len(tunnels.participants) > 1:
            self._apps[app] = tunnels
        else:
            self._apps.pop(app, None)

    async def start(self) -> None:
        """Register the listener of the preloaded apps, before the xDS server starts. Raises `InvalidConfig`."""
        if self._apps:
            await self._load()
            self._open_grants = self._list_grants()
            self._put(self._build(self._open_grants))

    async def describe(self) -> TunnelGateway:
        """Open the tunnel listener, and return how other gateways reach and recognize this one.

        The key file is read again, so a replaced or deleted key takes effect here, without a restart.

        Raises:
            GatewayRefused: No port can be opened.
            GatewayUnavailable: Envoy did not respond in time.
            InvalidConfig: The key file is unusable.
            StoreUnavailable: A new key or port could not be saved.
        """
        async with self._lock:
            key_hash = (await self._load()).key_hash
            await self._open_free_port()
            port, self._described_at = self._port, time.monotonic()
        if self._host.save_key:
            await self._host.save_key()
        return TunnelGateway(key_hash=key_hash, addresses=tuple(await self._host.list_addresses(key_hash, port)))

    async def apply_app(self, app: str, tunnels: AppTunnels | None, within_s: float = _TIMEOUT_S) -> None:
        """Replace an app's participants, and close the connections of removed ones.

        Call it before the app's own resources are applied. It is cheap if nothing changed.

        Raises:
            GatewayRefused: Another app has the same tunnel ID.
            GatewayUnavailable: Envoy did not respond in time.
            InvalidConfig: The key file is unusable.
        """
        if tunnels is None and app not in self._apps and not self._open_grants:
            return
        async with self._lock:
            if tunnels and any(tunnels.id == other.id for name, other in self._apps.items() if name != app):
                raise GatewayRefused(
                    f"Another application on this gateway already uses the tunnels of {tunnels.id}.",
                    where=app,
                    hint="Delete one of the two applications.",
                )
            self.preload_app(app, tunnels)
            if self._apps and self._identity is None:
                await self._load()
            await self._apply(within_s, keep_open=bool(self._desired) and not self._open_grants)

    def exclude_revoked(self, tunnels: AppTunnels | None) -> AppTunnels | None:
        """Return the tunnels without the participants whose node was revoked, for `build_xds_resources`."""
        return exclude_revoked(tunnels, self._provider_id, self._host.is_revoked)

    async def list_reachable(self, app: str) -> dict[str, set[str]]:
        """Return the transports whose tunnels work for an app, by provider ID. Raises `GatewayUnavailable`."""
        return await list_reachable_providers(self._admin, app, self._apps.get(app))

    def bind_error(self) -> str:
        """Return why the tunnel listener can't be opened, or "". Binding is retried until it succeeds."""
        rejected = self._ads.rejected_resources(TUNNEL_APP)
        return next((f"cannot open tunnel port {self._port}: {reason}" for reason in rejected.values()), "")

    async def run(self, rebuild_app: Callable[[str], Awaitable[object]]) -> None:
        """Cut off revoked members until cancelled, without waiting for any controller.

        `rebuild_app` applies an app's resources again, so that they no longer include those members' endpoints.
        """
        outdated: set[str] = set()

        async def check() -> None:
            nonlocal outdated
            try:
                async with self._lock:
                    grants = self._list_grants()
                    # A rotation of the CA can also undo a revocation.
                    outdated |= {grant.app for grant in self._open_grants ^ grants}
                    if grants != self._open_grants or grants != self._allowed_grants:
                        await self._apply(_TIMEOUT_S, keep_open=True)
                    if self._desired and not self._apps and time.monotonic() > self._described_at + _UNUSED_TIMEOUT_S:
                        await self._apply(_TIMEOUT_S, keep_open=False)
                for app in sorted(outdated):
                    with suppress(GatewayRefused):  # already logged, and a retry would be rejected again
                        await rebuild_app(app)
                    outdated.discard(app)
            except IarnetError as error:
                log.debug("updating the tunnel listener failed; retrying", problem=error.message)

        await run_controllers(Controller("tunnel-grants", check, interval_s=_CHECK_INTERVAL_S))

    async def _load(self) -> TunnelIdentity:
        self._identity = await asyncio.to_thread(load_identity, self._host.directory / KEY_FILE)
        self._port = self._port or self._list_ports()[0]
        return self._identity

    def _list_ports(self) -> list[int]:
        previous = 0
        with suppress(OSError, ValueError):
            previous = int((self._host.directory / _PORT_FILE).read_text())
        return list_candidate_ports(self._host.port, previous)

    async def _open_free_port(self) -> None:
        """Let Envoy try the ports, because only it can tell which are free on a remote host."""
        first = self._port
        for port in dict.fromkeys([first, *self._list_ports()]):
            self._port = port
            await self._apply(_TIMEOUT_S, keep_open=True)
            if not (problem := self.bind_error()):
                with suppress(OSError):  # controllers also learn of a port that has changed
                    (self._host.directory / _PORT_FILE).write_text(str(port))
                return
            if "cannot bind" not in problem:
                break
        self._port = first
        await self._apply(_TIMEOUT_S, keep_open=False)
        raise GatewayRefused(
            f"The gateway of {self._provider_id} {problem}",
            where="gateway.tunnel_port",
            hint="Free the port, or set gateway.tunnel_port to another port.",
        )

    async def _apply(self, within_s: float, *, keep_open: bool) -> None:
        """Apply the current grants; the caller holds the lock. With `keep_open`, listen even without an app."""
        grants = self._list_grants()
        values = {grant.runtime_key: DENIED for grant in self._open_grants - grants}
        values |= {grant.runtime_key: ALLOWED for grant in grants - self._allowed_grants}
        if values:
            await self._admin.set_runtime(values)
        self._open_grants = self._allowed_grants = grants
        self._put(self._build(grants) if self._apps or keep_open else {})
        await self._ads.wait_until_applied(TUNNEL_APP, within_s)

    def _list_grants(self) -> set[TunnelGrant]:
        # Built in reverse, so that the first of two apps with one ID wins. Envoy would reject the whole listener.
        by_id = {tunnels.id: app for app, tunnels in sorted(self._apps.items(), reverse=True)}
        return {
            TunnelGrant(app, tunnels.id, participant.gateway.key_hash)
            for app in by_id.values()
            if (tunnels := self.exclude_revoked(self._apps[app]))
            for participant in tunnels.participants
            if participant.provider_id != self._provider_id
        }

    def _build(self, grants: set[TunnelGrant]) -> XdsResources:
        assert self._identity
        listeners, secret = build_tunnel_resources(self._host.listen_ip, self._port, self._identity, grants)
        return {LISTENER_TYPE: {each.name: each for each in listeners}, SECRET_TYPE: {IDENTITY_SECRET: secret}}

    def _put(self, resources: XdsResources) -> None:
        if resources != self._desired:
            self._desired = resources
            self._ads.put(TUNNEL_APP, resources, skip_rejected=True)
            if not resources:
                self._host.on_close()


def exclude_revoked(tunnels: AppTunnels | None, own_id: str, is_revoked: Callable[[str], bool]) -> AppTunnels | None:
    """Return the tunnels without the participants whose node was revoked, except for the provider `own_id`."""
    if tunnels is None:
        return None
    kept = (
        each
        for each in tunnels.participants
        if each.provider_id == own_id or not (each.node_id and is_revoked(each.node_id))
    )
    return tunnels.model_copy(update={"participants": tuple(kept)})


async def list_reachable_providers(
    admin: EnvoyAdminClient, app: str, tunnels: AppTunnels | None
) -> dict[str, set[str]]:
    """Return the transports (`tcp`, `udp`) whose tunnels pass one Envoy's health check, by provider ID.

    Only gateways with an endpoint of the app are checked, and those without a working tunnel are omitted. Raises
    `GatewayUnavailable`.
    """
    pattern = rf"^cluster\.{re.escape(app)}/@gateway/.*\.health_check\.healthy$"
    passing = [line for line in (await admin.stats(pattern)).splitlines() if not line.endswith(": 0")]
    reachable: dict[str, set[str]] = {}
    for each, transport in product(tunnels.participants if tunnels else (), ("tcp", "udp")):
        if any(gateway_cluster_name(app, each.gateway.key_hash, transport) in line for line in passing):
            reachable.setdefault(each.provider_id, set()).add(transport)
    return reachable
