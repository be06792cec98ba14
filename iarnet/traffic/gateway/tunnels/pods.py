"""The gateway pods of the apps in a Kubernetes cluster: Envoy, configured by files (decisions 0122 and 0306)."""

import asyncio
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial, reduce
from typing import NamedTuple, Protocol
from weakref import WeakValueDictionary

import httpx

from iarnet.errors import GatewayRefused, GatewayUnavailable, IarnetError
from iarnet.models.gateway_pod import CONFIG_DIRECTORY, PodTraffic, needs_gateway_pod
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import MAX_TUNNEL_ADDRESSES, TunnelGateway
from iarnet.planning.route_resolution import RouteResolver
from iarnet.traffic.gateway.combined_stats import combine_breakers, combine_traffic
from iarnet.traffic.gateway.envoy.config.gateway_pod import (
    POD_PATHS,
    PodConfig,
    build_pod_command,
    build_pod_updates,
)
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing
from iarnet.traffic.gateway.envoy.config.xds_files import build_xds_files
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient, add_loads
from iarnet.traffic.gateway.envoy.stats.circuit_breakers import breaker_stats_regex, parse_circuit_breakers
from iarnet.traffic.gateway.envoy.stats.sampler import TrafficSampler
from iarnet.traffic.gateway.tunnels.addresses import resolve_tunnel_addresses
from iarnet.traffic.gateway.tunnels.identity import KEY_FILE, TunnelIdentity, generate_identity_pem, parse_identity
from iarnet.traffic.gateway.tunnels.sync import exclude_revoked, list_reachable_providers

_MAX_FILES_BYTES = 1 << 20  # the limit of a Secret
_APPLY_TIMEOUT_S = 60.0
_POLL_INTERVAL_S = 0.2
_RELOAD_INTERVAL_S = 1.0
_UNUSED_TIMEOUT_S = 60.0
_PROXY_REPLICAS = 2
_POD_HINT = "Check the pod with `kubectl describe pods --all-namespaces -l iarnet.gateway`."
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
        """Create the pod, and wait until it is ready."""

    async def is_started(self, app: str) -> bool:
        """Return whether all objects that the pod needs exist, without a request."""

    async def scale(self, app: str, replicas: int) -> None:
        """Set the number of pods, without waiting for them."""

    async def publish(self, app: str) -> None:
        """Create the Service of the tunnel port, and wait until it has an address."""

    async def unpublish(self, app: str) -> None:
        """Delete the Service of the tunnel port."""

    async def list_hosts(self, app: str) -> list[tuple[str, int]]:
        """Return the hosts and ports that lead to the pod, without a request; none if it is not published."""

    async def connect(self, app: str, traffic: PodTraffic) -> dict[str, str]:
        """Admit the pod's clients, and return an IP address for each local instance that outlives its pods."""

    async def disconnect(self, app: str, *, keep: Collection[str]) -> None:
        """Release the addresses of all instances except those in `keep`."""

    async def list_ready(self, app: str) -> list[str]:
        """Return the names of the ready pods, without a request."""

    async def request(self, app: str, pod: str, socket: str, target: str) -> bytes:
        """Send `GET target` to a Unix socket in a pod, and return the body of a successful response."""

    async def read_log_tail(self, app: str) -> tuple[str, ...]:
        """Return the last lines of the pod's log."""

    async def stop(self, app: str) -> bool:
        """Let the pods finish their requests and terminate, and return whether they are gone."""

    async def remove(self, app: str) -> None:
        """Delete all of the app's gateway objects."""


class _Subscriptions(NamedTuple):
    """The versions of the clusters and listeners that Envoy has accepted, and how many updates it has refused."""

    versions: set[str]
    rejections: int


class PodTunnels:
    """Runs gateway pods for each app in a cluster that spans providers or uses a feature of the proxy.

    Args:
        provider_id: The cluster's provider.
        pods: Manages the pods.
        access_log: The sample rate of the access log, from 0 to 1.
        tracing: Where the pods send the spans of HTTP requests.
        is_revoked: Returns whether a node's membership was revoked.
    """

    def __init__(
        self,
        provider_id: str,
        pods: GatewayPods,
        *,
        access_log: float = 0,
        tracing: RequestTracing | None = None,
        is_revoked: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._provider_id = provider_id
        self._pods = pods
        self._command = build_pod_command(access_log)
        self._tracing = tracing
        self._is_revoked = is_revoked
        self._keys: dict[str, bytes] = {}
        self._requested: dict[str, PodTraffic] = {}
        self._desired: dict[str, PodTraffic] = {}
        self._applied: dict[str, PodTraffic] = {}
        self._loaded: dict[str, PodConfig] = {}  # unlike the applied ones, kept during an update
        self._samplers: dict[str, dict[str, TrafficSampler]] = {}
        self._described_at: dict[str, float] = {}
        self._stopping: set[str] = set()
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def describe(self, app: str) -> TunnelGateway:
        """Start an app's pod, and return how other gateways reach and recognize it. Repeating it costs no request.

        Raises:
            ProviderError: The pod can't start, or its port can't be published.
            GatewayRefused: The stored key is damaged.
        """
        async with self._lock(app):
            identity = await self._start(app)
            await self._pods.publish(app)
            if desired := self._desired.get(app):  # restores a Secret that was deleted
                await self._apply(app, identity, desired)
            if not (desired and desired.spans_providers):
                self._described_at[app] = time.monotonic()
            hosts = (await self._pods.list_hosts(app))[:MAX_TUNNEL_ADDRESSES]
        addresses = [address for host in hosts for address in await resolve_tunnel_addresses(*host)]
        return TunnelGateway(key_hash=identity.key_hash, addresses=tuple(addresses[:MAX_TUNNEL_ADDRESSES]))

    async def apply(self, app: str, traffic: PodTraffic) -> None:
        """Make an app's pods use a configuration, or remove them if the app does not need them.

        Raises:
            GatewayRefused: The configuration is too large or unsafe, or Envoy rejects it.
            GatewayUnavailable: A pod did not confirm it in time.
            ProviderError: The cluster can't be changed.
        """
        async with self._lock(app):
            if traffic.spans_providers or not traffic.services or app in self._list_unused():
                self._described_at.pop(app, None)
            if not needs_gateway_pod(traffic):
                await self._remove_unused(app, is_served=bool(traffic.services))
                return
            self._check_routes(traffic)
            self._requested[app], self._desired[app] = traffic, self._exclude_revoked(traffic)
            try:
                identity = await self._start(app)
                if traffic.spans_providers:
                    await self._pods.publish(app)
                elif app not in self._described_at:
                    await self._pods.unpublish(app)
                await self._apply(app, identity, self._desired[app])
            except GatewayRefused:
                del self._desired[app]
                raise

    def list_apps(self) -> set[str]:
        """Return the apps whose pods this object has started or adopted."""
        return {*self._keys, *self._desired}

    def list_proxied_apps(self) -> list[str]:
        """Return the apps whose pods are configured as a proxy."""
        return sorted(app for app, traffic in self._desired.items() if traffic.proxied and app in self._loaded)

    def list_ready_components(self, app: str) -> set[str]:
        """Return the components that an app's pods have confirmed to serve."""
        return {service.component for service in self._loaded[app].traffic.services} if app in self._loaded else set()

    async def list_outdated(self) -> set[str]:
        """Return the apps that need `apply` with an unchanged store.

        Their pods are unused, are stopping or were deleted, or revocations have changed.
        """
        revoked = {app for app, each in self._desired.items() if each != self._exclude_revoked(self._requested[app])}
        deleted = {app for app in [*self._desired] if not await self._pods.is_started(app)}
        return self._list_unused() | self._stopping | revoked | deleted

    async def list_loads(self, app: str, component: str, traffic: PodTraffic) -> list[EndpointLoad]:
        """Return the pods' load on the instances that they balance over; an empty `component` selects all.

        An instance on another provider is unhealthy without a working tunnel.

        Raises:
            GatewayUnavailable: A pod does not respond, or none is ready.
        """
        local = (endpoint for endpoint in traffic.endpoints if endpoint.component in traffic.balanced)
        endpoints = [e for e in (*local, *traffic.imported) if component in ("", e.component)]
        if not (endpoints and needs_gateway_pod(traffic)):
            return []

        async def read(admin: EnvoyAdminClient) -> dict[str, EndpointLoad]:
            loads = await (admin.endpoint_loads(app, component) if component else admin.endpoint_loads())
            if imported := [endpoint for endpoint in traffic.imported if endpoint.instance in loads]:
                reachable = await list_reachable_providers(admin, app, traffic.tunnels)
                for name in (e.instance for e in imported if not traffic.can_reach(e, reachable)):
                    loads[name] = loads[name].model_copy(update={"healthy": False})
            return loads

        by_pod = await asyncio.gather(*map(read, (await self._create_admins(app)).values()))
        groups = ([loads[e.instance] for loads in by_pod if e.instance in loads] for e in endpoints)
        return [reduce(add_loads, group) for group in groups if group]

    async def read_traffic_stats(self, app: str) -> list[ServiceTraffic]:
        """Return the sum of the statistics of an app's pods. Raises `GatewayUnavailable`.

        Recent rates need a reading about every `SAMPLE_INTERVAL_S`, which the node's usage recorder takes.
        """
        admins, known = await self._create_admins(app), self._samplers.get(app, {})
        # Each pod has its own window, so that the replacement of one does not look like a burst of requests.
        samplers = self._samplers[app] = {
            pod: known.get(pod) or TrafficSampler(admin, partial(self._list_services, app))
            for pod, admin in admins.items()
        }
        by_pod = await asyncio.gather(*(sampler.sample_traffic_stats() for sampler in samplers.values()))
        return combine_traffic(each for stats in by_pod for each in stats)

    async def read_circuit_breakers(self, app: str) -> list[CircuitBreakerStatus]:
        """Return the states of an app's services that have limits. Raises `GatewayUnavailable`."""
        if not (limited := [service for service in await self._list_services(app) if service.limits]):
            return []
        admins = (await self._create_admins(app)).values()
        by_pod = await asyncio.gather(*(admin.stats(breaker_stats_regex(app)) for admin in admins))
        return combine_breakers(each for text in by_pod for each in parse_circuit_breakers(text, limited))

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    async def _create_admins(self, app: str) -> dict[str, EnvoyAdminClient]:
        """Return a client for each ready pod, by name. Raises `GatewayUnavailable` if there is none."""
        if not (pods := await self._pods.list_ready(app)):
            raise GatewayUnavailable(f"{app} has no ready gateway pod.", where=self._provider_id, hint=_POD_HINT)
        return {pod: EnvoyAdminClient(_AdminTransport(self._pods, app, pod)) for pod in pods}

    async def _list_services(self, app: str) -> Sequence[Service]:
        return self._loaded[app].traffic.services if app in self._loaded else ()

    def _list_unused(self) -> set[str]:
        return {app for app, at in self._described_at.items() if time.monotonic() >= at + _UNUSED_TIMEOUT_S}

    def _exclude_revoked(self, traffic: PodTraffic) -> PodTraffic:
        tunnels = exclude_revoked(traffic.tunnels, self._provider_id, self._is_revoked)
        return traffic.model_copy(update={"tunnels": tunnels})

    def _check_routes(self, traffic: PodTraffic) -> None:
        """Refuse a route around a source restriction. A NetworkPolicy enforces these, and it sees only ports."""
        for resolved in map(RouteResolver(traffic.services).resolve, traffic.routes):
            if not ((entry := resolved.service) and traffic.is_exposed(entry)):
                continue
            for target in (*(service for service, _ in resolved.backends), *filter(None, [resolved.mirror])):
                if target.allowed_sources and target.allowed_sources != entry.allowed_sources:
                    raise GatewayRefused(
                        f"The route {resolved.route.id} would let the clients of {entry.component} reach "
                        f"{target.component}, whose sources are restricted.",
                        where=self._provider_id,
                        hint="Restrict both components to the same sources, or remove the route.",
                    )

    async def _remove_unused(self, app: str, *, is_served: bool) -> None:
        """Remove an app's pods, unless they were just described and its participants are about to be stored."""
        for configured in (self._requested, self._desired, self._applied, self._loaded, self._samplers):
            configured.pop(app, None)
        if app in self._described_at:
            return
        if await self._pods.exists(app):
            # Their last requests need the other objects.
            if is_served and not await self._pods.stop(app):
                self._stopping.add(app)
                return
            await self._pods.remove(app)
        self._stopping.discard(app)
        self._keys.pop(app, None)

    async def _start(self, app: str) -> TunnelIdentity:
        """Create whatever is missing of an app's pod, keeping its key and configuration."""
        self._stopping.discard(app)
        if app in self._keys and await self._pods.is_started(app):
            return parse_identity(self._keys[app])
        self._applied.pop(app, None)
        self._loaded.pop(app, None)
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
            await self._write(app, build_pod_updates(identity, PodTraffic(), {})[0], pem)
        await self._pods.start(app, self._command)
        self._keys[app] = pem
        return identity

    async def _apply(self, app: str, identity: TunnelIdentity, traffic: PodTraffic) -> None:
        if self._applied.get(app) == traffic:
            return
        self._applied.pop(app, None)
        state, upstreams = await asyncio.gather(self._read_subscriptions(app), self._pods.connect(app, traffic))
        for update in await asyncio.to_thread(
            build_pod_updates, identity, traffic, upstreams, before=self._loaded.get(app), tracing=self._tracing
        ):
            state = await self._wait_until_loaded(app, await self._write(app, update, self._keys[app]), state)
            self._loaded[app] = update
        # Only now, because another app's Service may get an address that is released.
        await self._pods.disconnect(app, keep=upstreams.keys())
        # Only now, because a pod is ready as soon as it has loaded any configuration.
        await self._pods.scale(app, _PROXY_REPLICAS if traffic.proxied else 1)
        self._applied[app] = traffic

    async def _write(self, app: str, config: PodConfig, key: bytes) -> str:
        """Store the files of a configuration, and return its version."""
        built = await asyncio.to_thread(build_xds_files, config.resources, CONFIG_DIRECTORY)
        files = built.files | {KEY_FILE: key}
        if (size := sum(map(len, files.values()))) > _MAX_FILES_BYTES:
            raise GatewayRefused(
                f"The gateway pod of {app} needs {size:,} bytes of configuration, and a Secret holds 1 MiB.",
                where=self._provider_id,
                hint="Use fewer replicas, ports or routes.",
            )
        await self._pods.write_files(app, files)
        return built.version

    async def _wait_until_loaded(self, app: str, version: str, before: _Subscriptions | None) -> _Subscriptions:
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
                return current
        raise GatewayUnavailable(
            f"The gateway pod of {app} did not load its configuration within {_APPLY_TIMEOUT_S:g} s.",
            where=self._provider_id,
            hint=_POD_HINT,
        )

    async def _read_subscriptions(self, app: str) -> _Subscriptions | None:
        """Return the combined state of the ready pods, or None if one does not respond."""
        try:
            admins = (await self._create_admins(app)).values()
            texts = await asyncio.gather(*(admin.stats(_SUBSCRIPTION_STATS) for admin in admins))
        except GatewayUnavailable:
            return None
        by_pod = [{k: v.strip('"') for k, _, v in (line.partition(": ") for line in t.splitlines())} for t in texts]
        prefixes = ("cluster_manager.cds", "listener_manager.lds")
        return _Subscriptions(
            {stats.get(f"{prefix}.version_text", "") for stats in by_pod for prefix in prefixes},
            sum(int(value) for stats in by_pod for name, value in stats.items() if ".update_" in name),
        )


class _AdminTransport(httpx.AsyncBaseTransport):
    """Sends requests to a pod's admin socket through the Kubernetes API. It keeps no connection."""

    def __init__(self, pods: GatewayPods, app: str, pod: str) -> None:
        self._pods = pods
        self._pod = pod
        self._app = app

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        try:
            body = await self._pods.request(self._app, self._pod, str(POD_PATHS.admin), request.url.raw_path.decode())
        except IarnetError as error:
            raise httpx.TransportError(error.message) from error
        return httpx.Response(httpx.codes.OK, content=body)
