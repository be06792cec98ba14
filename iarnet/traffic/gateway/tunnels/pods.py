"""The tunnels of the apps in a Kubernetes cluster: one Envoy pod per app, configured by files (decision 0122)."""

import asyncio
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple, Protocol

import httpx

from iarnet.errors import GatewayRefused, GatewayUnavailable, IarnetError
from iarnet.models.app_traffic import AppTraffic
from iarnet.models.gateway_pod import needs_gateway_pod
from iarnet.models.traffic import EndpointLoad
from iarnet.models.tunnels import MAX_TUNNEL_ADDRESSES, TunnelGateway
from iarnet.traffic.gateway.envoy.config.gateway_pod import POD_PATHS, build_pod_command, build_pod_files
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.tunnels.addresses import resolve_tunnel_addresses
from iarnet.traffic.gateway.tunnels.identity import KEY_FILE, TunnelIdentity, generate_identity_pem, parse_identity
from iarnet.traffic.gateway.tunnels.sync import exclude_revoked, list_reachable_providers

_MAX_FILES_BYTES = 1 << 20  # the limit of a Secret
_APPLY_TIMEOUT_S = 60.0
_POLL_INTERVAL_S = 0.2
_RELOAD_INTERVAL_S = 1.0
_UNUSED_TIMEOUT_S = 60.0
_SUBSCRIPTION_STATS = r"^(cluster_manager\.cds|listener_manager\.lds)\.(version_text|update_rejected|update_failure)$"


class GatewayPods(Protocol):
    """The Kubernetes objects of the apps' gateway pods. Every method is idempotent and raises `ProviderError`."""

    async def exists(self, app: str) -> bool:
        """Return whether the app has any of these objects, without a request to the cluster."""

    async def read_files(self, app: str) -> dict[str, bytes]:
        """Return the files of the pod's configuration directory by name; none if the app has no pod."""

    async def write_files(self, app: str, files: Mapping[str, bytes]) -> None:
        """Replace the files of the configuration directory. A running pod receives them after `reload_files`."""

    async def reload_files(self, app: str) -> None:
        """Have the kubelet update the pod's files now."""

    async def start(self, app: str, command: Sequence[str]) -> None:
        """Create the pod and the Service of its tunnel port, and wait until both are ready."""

    async def list_hosts(self, app: str) -> list[tuple[str, int]]:
        """Return the hosts and ports that lead to the pod, without a request; none if an object is missing."""

    async def connect(self, app: str, traffic: AppTraffic) -> dict[str, str]:
        """Admit the pod's clients, and return an IP address for each local endpoint that outlives its pods."""

    async def disconnect(self, app: str, *, keep: Collection[str]) -> None:
        """Release the addresses of all instances except those in `keep`."""

    async def request(self, app: str, socket: str, target: str) -> bytes:
        """Send `GET target` to a Unix socket in the pod, and return the body of a successful response."""

    async def read_log_tail(self, app: str) -> tuple[str, ...]:
        """Return the last lines of the pod's log."""

    async def remove(self, app: str) -> None:
        """Delete all of the app's gateway objects."""


class _Subscriptions(NamedTuple):
    """The versions of the clusters and listeners that Envoy has accepted, and how many updates it has refused."""

    versions: set[str]
    rejections: int


class PodTunnels:
    """Runs a gateway pod for each app that spans a cluster and another provider.

    Args:
        provider_id: The cluster's provider.
        pods: Manages the pods.
        access_log: The sample rate of the access log, from 0 to 1.
        is_revoked: Returns whether a node's membership was revoked.
    """

    def __init__(
        self,
        provider_id: str,
        pods: GatewayPods,
        *,
        access_log: float = 0,
        is_revoked: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._provider_id = provider_id
        self._pods = pods
        self._command = build_pod_command(access_log)
        self._is_revoked = is_revoked
        self._keys: dict[str, bytes] = {}
        self._requested: dict[str, AppTraffic] = {}
        self._desired: dict[str, AppTraffic] = {}
        self._applied: dict[str, AppTraffic] = {}
        self._described_at: dict[str, float] = {}
        self._locks: dict[str, asyncio.Lock] = {}

    async def describe(self, app: str) -> TunnelGateway:
        """Start an app's pod, and return how other gateways reach and recognize it. Repeating it costs no request.

        Raises:
            ProviderError: The pod can't start, or its port can't be published.
            GatewayRefused: The stored key is damaged.
        """
        async with self._lock(app):
            identity = await self._start(app)
            if app in self._desired:  # restores a Secret that was deleted
                await self._apply(app, identity, self._desired[app])
            else:
                self._described_at[app] = time.monotonic()
            hosts = (await self._pods.list_hosts(app))[:MAX_TUNNEL_ADDRESSES]
        addresses = [address for host in hosts for address in await resolve_tunnel_addresses(*host)]
        return TunnelGateway(key_hash=identity.key_hash, addresses=tuple(addresses[:MAX_TUNNEL_ADDRESSES]))

    async def apply(self, app: str, traffic: AppTraffic) -> None:
        """Make an app's pod use a configuration, or remove the pod if the app does not need it.

        Raises:
            GatewayRefused: The configuration is too large, or Envoy rejects it.
            GatewayUnavailable: The pod did not confirm it in time.
            ProviderError: The cluster can't be changed.
        """
        async with self._lock(app):
            if not needs_gateway_pod(traffic):
                await self._remove_unused(app, is_served=bool(traffic.services))
                return
            self._described_at.pop(app, None)
            self._requested[app], self._desired[app] = traffic, self._exclude_revoked(traffic)
            try:
                await self._apply(app, await self._start(app), self._desired[app])
            except GatewayRefused:
                del self._desired[app]
                raise

    def list_apps(self) -> set[str]:
        """Return the apps whose pods this object has started or adopted."""
        return {*self._keys}

    def list_outdated(self) -> set[str]:
        """Return the apps that need `apply` with an unchanged store: a pod is unused, or revocations changed."""
        unused = {app for app, at in self._described_at.items() if time.monotonic() >= at + _UNUSED_TIMEOUT_S}
        return unused | {
            app for app, traffic in self._desired.items() if traffic != self._exclude_revoked(self._requested[app])
        }

    async def list_imported_loads(self, app: str, component: str, traffic: AppTraffic) -> list[EndpointLoad]:
        """Return the pod's load on a component's instances elsewhere. One without a working tunnel is unhealthy.

        Raises:
            GatewayUnavailable: The pod does not respond.
        """
        imported = [endpoint for endpoint in traffic.imported if endpoint.component == component]
        if not (imported and needs_gateway_pod(traffic)):
            return []
        admin = self._create_admin(app)
        loads, reachable = await asyncio.gather(
            admin.endpoint_loads(app, component), list_reachable_providers(admin, app, traffic.tunnels)
        )
        return [
            load.model_copy(update={"healthy": load.healthy and traffic.can_reach(endpoint, reachable)})
            for endpoint in imported
            if (load := loads.get(endpoint.instance))
        ]

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    def _create_admin(self, app: str) -> EnvoyAdminClient:
        return EnvoyAdminClient(_AdminTransport(self._pods, app))

    def _exclude_revoked(self, traffic: AppTraffic) -> AppTraffic:
        tunnels = exclude_revoked(traffic.tunnels, self._provider_id, self._is_revoked)
        return traffic.model_copy(update={"tunnels": tunnels})

    async def _remove_unused(self, app: str, *, is_served: bool) -> None:
        """Remove an app's pod, unless it was just described and its participants are about to be stored."""
        if is_served and app in self._described_at and app not in self.list_outdated():
            return
        if await self._pods.exists(app):
            await self._pods.remove(app)
        for known in (self._keys, self._requested, self._desired, self._applied, self._described_at):
            known.pop(app, None)

    async def _start(self, app: str) -> TunnelIdentity:
        """Create whatever is missing of an app's pod, keeping its key and configuration."""
        if app in self._keys and await self._pods.list_hosts(app):
            return parse_identity(self._keys[app])
        self._applied.pop(app, None)
        stored = (await self._pods.read_files(app)).get(KEY_FILE)
        pem = stored or self._keys.get(app) or generate_identity_pem()
        try:
            identity = parse_identity(pem)
        except ValueError as error:
            raise GatewayRefused(
                f"The tunnel key of the gateway pod of {app} is unusable: {error}",
                where=self._provider_id,
                hint="Delete the Secret with the label iarnet.gateway. A new key is then created.",
            ) from error
        if not stored:
            await self._pods.write_files(app, build_pod_files(identity, AppTraffic(), {}).files | {KEY_FILE: pem})
        await self._pods.start(app, self._command)
        self._keys[app] = pem
        return identity

    async def _apply(self, app: str, identity: TunnelIdentity, traffic: AppTraffic) -> None:
        if self._applied.get(app) == traffic:
            return
        self._applied.pop(app, None)
        before, upstreams = await asyncio.gather(self._read_subscriptions(app), self._pods.connect(app, traffic))
        await self._wait_until_loaded(app, await self._write(app, identity, traffic, upstreams), before)
        # Only now, because another app's Service may get an address that is released.
        await self._pods.disconnect(app, keep=upstreams.keys())
        self._applied[app] = traffic

    async def _write(
        self, app: str, identity: TunnelIdentity, traffic: AppTraffic, upstreams: Mapping[str, str]
    ) -> str:
        """Store the files of a configuration, and return its version."""
        built = await asyncio.to_thread(build_pod_files, identity, traffic, upstreams)
        files = built.files | {KEY_FILE: self._keys[app]}
        if (size := sum(map(len, files.values()))) > _MAX_FILES_BYTES:
            raise GatewayRefused(
                f"The gateway pod of {app} needs {size:,} bytes of configuration, and a Secret holds 1 MiB.",
                where=self._provider_id,
                hint="Use fewer replicas, ports or routes, or place all components on one provider.",
            )
        await self._pods.write_files(app, files)
        return built.version

    async def _wait_until_loaded(self, app: str, version: str, before: _Subscriptions | None) -> None:
        reload_at, current = 0.0, before
        with suppress(TimeoutError):
            async with asyncio.timeout(_APPLY_TIMEOUT_S):
                while not (current and current.versions == {version}):
                    if current and current.rejections > (before.rejections if before else 0):
                        raise GatewayRefused(
                            f"Envoy rejected the configuration of the gateway pod of {app}.",
                            where=self._provider_id,
                            hint="Check the application's ports and routes, and the version of gateway.image.",
                            log=await self._pods.read_log_tail(app),
                        )
                    # Repeated, because the kubelet's cache may not have had the new files yet.
                    if time.monotonic() >= reload_at:
                        await self._pods.reload_files(app)
                        reload_at = time.monotonic() + _RELOAD_INTERVAL_S
                    await asyncio.sleep(_POLL_INTERVAL_S)
                    current = await self._read_subscriptions(app)
                return
        raise GatewayUnavailable(
            f"The gateway pod of {app} did not load its configuration within {_APPLY_TIMEOUT_S:g} s.",
            where=self._provider_id,
            hint="Check the pod with `kubectl describe pods --all-namespaces -l iarnet.gateway`.",
        )

    async def _read_subscriptions(self, app: str) -> _Subscriptions | None:
        """Return the state of the pod's Envoy, or None if it does not respond."""
        try:
            lines = (await self._create_admin(app).stats(_SUBSCRIPTION_STATS)).splitlines()
        except GatewayUnavailable:
            return None
        stats = {name: value.strip('"') for name, _, value in (line.partition(": ") for line in lines)}
        return _Subscriptions(
            {stats.get(f"{prefix}.version_text", "") for prefix in ("cluster_manager.cds", "listener_manager.lds")},
            sum(int(value) for name, value in stats.items() if ".update_" in name),
        )


class _AdminTransport(httpx.AsyncBaseTransport):
    """Sends requests to a pod's admin socket through the Kubernetes API. It keeps no connection."""

    def __init__(self, pods: GatewayPods, app: str) -> None:
        self._pods = pods
        self._app = app

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        try:
            body = await self._pods.request(self._app, str(POD_PATHS.admin), request.url.raw_path.decode())
        except IarnetError as error:
            raise httpx.TransportError(error.message) from error
        return httpx.Response(httpx.codes.OK, content=body)
