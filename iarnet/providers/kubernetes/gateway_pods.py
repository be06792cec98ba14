"""The lifecycle of gateway pods, which are the tunnels and the proxy of a cluster's applications (decision 0122)."""

import asyncio
from base64 import b64decode
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress

import structlog

from iarnet.errors import IarnetError, NotFound, ProviderError, ProviderRefused
from iarnet.models.gateway_pod import TUNNEL_PORT, PodTraffic, assign_listener_ports
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.admission import adapt_pod, read_limits
from iarnet.providers.kubernetes.api_errors import PermissionMissing
from iarnet.providers.kubernetes.cluster import Cluster, format_describe_command, get_condition, is_terminating
from iarnet.providers.kubernetes.exec import open_exec_session
from iarnet.providers.kubernetes.gateway_manifests import UPSTREAM_LABELS, GatewayManifests
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.names import GATEWAY_LABEL
from iarnet.providers.kubernetes.namespaces import ensure_namespace
from iarnet.providers.kubernetes.pod_network import get_load_balancer_host

_START_TIMEOUT_S = 300.0
_SETTLE_S = 5.0  # the scheduler and quotas act on caches, so a refusal may be outdated
_REQUEST_TIMEOUT_S = 10.0
_LOG_TAIL_LINES = 10
_RELOAD_ANNOTATION = "iarnet.reloaded-after"
_REQUIRED_KINDS = (kinds.DEPLOYMENT, kinds.NETWORK_POLICY, kinds.SECRET)
_KINDS = (kinds.SERVICE, kinds.POD_DISRUPTION_BUDGET, *_REQUIRED_KINDS)
_STARTING_REASONS = (None, "ContainerCreating", "PodInitializing")
_HTTP_CLIENT = r"""
use IO::Socket::UNIX;
my $socket = IO::Socket::UNIX->new(Peer => $ARGV[0]) or die "$ARGV[0]: $!\n";
print $socket "GET $ARGV[1] HTTP/1.1\r\nHost: envoy\r\nConnection: close\r\n\r\n";
my $head = do { local $/ = "\r\n\r\n"; <$socket> };
$head =~ m{^HTTP/1.1 200} or die $head;
if ($head !~ /^transfer-encoding: chunked/mi) { print <$socket>; exit }
while (my $size = hex(<$socket> =~ s/\s+$//r)) { read $socket, my $chunk, $size; print $chunk; <$socket> }
"""

log = structlog.get_logger(__name__)


class ClusterGatewayPods:
    """Implements `GatewayPods` with a Secret, a Deployment, a NetworkPolicy and Services for each application.

    Args:
        cluster: The cluster.
        ensure_image: Returns the pod's image, given the application in whose namespace it is pulled.
    """

    def __init__(self, cluster: Cluster, ensure_image: Callable[[str], Awaitable[PodImage]]) -> None:
        self._cluster = cluster
        self._ensure_image = ensure_image
        self._can_list_nodes = True

    async def exists(self, app: str) -> bool:
        """Return whether the application has any of these objects, from the cache."""
        return bool(await self._list_objects(app))

    async def find_problem(self, app: str) -> str:
        """Return why the application has no ready gateway pod, with a next step, or "". This reads the cache."""
        pods, deployment = await self._list_pods(app), await self._get(kinds.DEPLOYMENT, app)
        if any(map(_is_ready, pods)):
            return ""
        problem = f"The gateway pod of {app} on {self._cluster.provider_id} is not ready"
        if deployment is None:
            return f"{problem}: its Deployment is missing. Run `iarnet apps restart {app}` to create it again."
        found = pods[-1] if pods else deployment
        reason = _find_failure(found).rstrip(".: ") or (
            "it fails its probe or is starting" if pods else "none exists"
        )
        return f"{problem}: {reason}. Check `{format_describe_command(found)}`."

    async def read_files(self, app: str) -> dict[str, bytes]:
        """Return the files in the application's Secret."""
        manifests = self._describe(app)
        secret = await self._cluster.get_owned(kinds.SECRET, manifests.namespace, manifests.name) or {}
        return {name: b64decode(content) for name, content in secret.get("data", {}).items()}

    async def write_files(self, app: str, files: Mapping[str, bytes]) -> None:
        """Replace the files in the application's Secret."""
        await ensure_namespace(self._cluster, app)
        await self._cluster.apply_owned(self._describe(app).build_secret(files))

    async def reload_files(self, app: str) -> None:
        """Change an annotation of the pod. The kubelet otherwise updates a volume only about once a minute."""
        for pod in await self._list_pods(app):
            metadata = pod["metadata"]
            changes = {"metadata": {"annotations": {_RELOAD_ANNOTATION: metadata["resourceVersion"]}}}
            with suppress(NotFound):
                await self._cluster.client.patch(kinds.POD, metadata["namespace"], metadata["name"], changes)

    async def start(self, app: str, command: Sequence[str]) -> None:
        """Apply the objects, and wait until a pod is ready.

        Raises:
            ProviderRefused: The pod can't be created, scheduled or started.
            ProviderError: It was not ready in time.
        """
        cluster, manifests = self._cluster, self._describe(app)
        try:
            image = await self._ensure_image(app)
        except IarnetError as error:
            # An outage of the registry must not keep a running pod from getting its configuration.
            if not (any(map(_is_ready, await self._list_pods(app))) and await self.is_started(app)):
                raise
            log.warning("gateway image unavailable; keeping the running pod", app=app, problem=error.message)
            return
        if await self._get(kinds.NETWORK_POLICY, app) is None:  # first, so that the pod is never unprotected
            await cluster.apply_owned(manifests.build_network_policy({}))
        if image.docker_config:
            await cluster.apply_owned(manifests.build_pull_secret(image))
        existing = await self._get(kinds.DEPLOYMENT, app)
        replicas = max(existing["spec"]["replicas"], 1) if existing else 1
        deployment = manifests.build_deployment(image, command, replicas)
        adapt_pod(deployment["spec"]["template"]["spec"], cluster.options, await read_limits(cluster, app))
        await cluster.apply_owned(deployment)
        await self._wait_until_ready(app, image)

    async def is_started(self, app: str) -> bool:
        """Return whether the Deployment, the NetworkPolicy and the Secret exist, from the cache."""
        return all([await self._get(kind, app) for kind in _REQUIRED_KINDS])

    async def scale(self, app: str, replicas: int) -> None:
        """Set the Deployment's replicas, and give several of them a disruption budget."""
        cluster, manifests = self._cluster, self._describe(app)
        if replicas > 1 and await self._get(kinds.POD_DISRUPTION_BUDGET, app) is None:
            await cluster.apply_owned(manifests.build_disruption_budget())
        if (deployment := await self._get(kinds.DEPLOYMENT, app)) and deployment["spec"]["replicas"] != replicas:
            changes = {"spec": {"replicas": replicas}}
            await cluster.client.patch(kinds.DEPLOYMENT, manifests.namespace, manifests.name, changes)

    async def publish(self, app: str) -> None:
        """Create the tunnel port's Service if it is missing. Raises `ProviderRefused` if it gets no address."""
        manifests, services = self._describe(app), await self._cluster.watch(kinds.SERVICE)
        service = await self._get(kinds.SERVICE, app)
        if service is None or service["spec"]["type"] != self._cluster.options.service_type:
            service = await self._cluster.apply_owned(manifests.build_tunnel_service())

        def has_address() -> bool:
            found = services.get(manifests.namespace, manifests.name)
            return bool(found and (found["spec"]["type"] != "LoadBalancer" or get_load_balancer_host(found)))

        try:
            await services.wait_for(has_address, timeout_s=_START_TIMEOUT_S)
        except TimeoutError:
            raise self._start_error(
                app, service, f"its Service got no address within {_START_TIMEOUT_S:g} s."
            ) from None

    async def unpublish(self, app: str) -> None:
        """Delete the tunnel port's Service if it exists."""
        if (service := await self._get(kinds.SERVICE, app)) and not is_terminating(service):
            await self._cluster.delete(service)

    async def is_selected(self, app: str, component: str) -> bool:
        """Return whether a component's Service leads to the gateway pods, from the cache."""
        manifests, name = self._describe(app), self._cluster.names.service(app, component)
        service = (await self._cluster.watch(kinds.SERVICE)).get(manifests.namespace, name)
        return service is not None and service["spec"].get("selector") == manifests.selector

    async def list_hosts(self, app: str) -> list[tuple[str, int]]:
        """Return the hosts and ports that lead to the tunnel port, from the cache; none without a Service."""
        if (service := await self._get(kinds.SERVICE, app)) is None:
            return []
        if service["spec"]["type"] == "LoadBalancer":
            return [(host, TUNNEL_PORT)] if (host := get_load_balancer_host(service)) else []
        return [(host, service["spec"]["ports"][0]["nodePort"]) for host in await self._list_node_hosts(app)]

    async def connect(self, app: str, traffic: PodTraffic) -> dict[str, str]:
        """Apply the NetworkPolicy and the upstream Services, and return their cluster IPs by instance name."""
        manifests, ports = self._describe(app), assign_listener_ports(traffic.services)
        published = {ports[s.name]: s for s in traffic.services if traffic.is_exposed(s)}
        upstreams = {
            endpoint.instance: manifests.build_upstream(endpoint.instance, services)
            for endpoint in traffic.endpoints
            if endpoint.revision is not None  # an external server has its own address
            and (services := [s for s in traffic.services if s.component == endpoint.component])
        }
        await self._cluster.apply_owned(manifests.build_network_policy(published))
        applied = await asyncio.gather(*map(self._ensure_upstream, upstreams.values()))
        return {name: service["spec"]["clusterIP"] for name, service in zip(upstreams, applied, strict=True)}

    async def disconnect(self, app: str, *, keep: Collection[str]) -> None:
        """Delete the upstream Services of all instances except those in `keep`."""
        manifests = self._describe(app)
        kept = {manifests.name_upstream(instance) for instance in keep}
        labels = self._cluster.names.selector(app) | UPSTREAM_LABELS
        upstreams = (await self._cluster.watch(kinds.SERVICE)).list(manifests.namespace, labels=labels)
        await asyncio.gather(*(self._cluster.delete(s) for s in upstreams if s["metadata"]["name"] not in kept))

    async def list_ready(self, app: str) -> list[str]:
        """Return the names of the ready pods that are not terminating, from the cache."""
        return [pod["metadata"]["name"] for pod in await self._list_pods(app) if _is_ready(pod)]

    async def request(self, app: str, pod: str, socket: str, target: str) -> bytes:
        """Send `GET target` to a Unix socket in a pod. Raises `ProviderError` or `NotFound`."""
        found = (await self._cluster.watch(kinds.POD)).get(self._describe(app).namespace, pod)
        with suppress(TimeoutError):
            async with asyncio.timeout(_REQUEST_TIMEOUT_S):
                if found:
                    return await self._run(found, ["perl", "-e", _HTTP_CLIENT, socket, target])
        raise ProviderError(f"The gateway pod of {app} does not respond.", where=self._where)

    async def read_log_tail(self, app: str) -> tuple[str, ...]:
        """Return the last lines of the newest pod's log; none if it is unavailable."""
        with suppress(IarnetError):
            for pod in (await self._list_pods(app))[-1:]:
                async with self._cluster.client.stream(
                    kinds.POD.build_path(pod["metadata"]["namespace"], pod["metadata"]["name"], "log"),
                    action="read the log of a gateway pod",
                    query=[("tailLines", str(_LOG_TAIL_LINES))],
                    timeout_s=_REQUEST_TIMEOUT_S,
                ) as lines:
                    return tuple([line.decode(errors="replace") async for line in lines])
        return ()

    async def stop(self, app: str) -> bool:
        """Delete the Deployment, and return whether its pods are gone."""
        manifests = self._describe(app)
        if (deployment := await self._get(kinds.DEPLOYMENT, app)) and not is_terminating(deployment):
            await self._cluster.delete(deployment)
        return not (await self._cluster.watch(kinds.POD)).list(manifests.namespace, labels=manifests.selector)

    async def remove(self, app: str) -> None:
        """Delete the application's gateway objects. The pod terminates in the background."""
        for found in await self._list_objects(app):
            await self._cluster.delete(found)

    @property
    def _where(self) -> str:
        return f"provider {self._cluster.provider_id}"

    def _describe(self, app: str) -> GatewayManifests:
        return GatewayManifests(app, self._cluster.names, self._cluster.options)

    async def _get(self, kind: Kind, app: str) -> Object | None:
        manifests = self._describe(app)
        return (await self._cluster.watch(kind)).get(manifests.namespace, manifests.name)

    async def _list_objects(self, app: str) -> list[Object]:
        labels, watches = self._cluster.names.selector(app), [await self._cluster.watch(kind) for kind in _KINDS]
        found = (each for watch in watches for each in watch.list(labels=labels))
        return [each for each in found if GATEWAY_LABEL in each["metadata"]["labels"] and not is_terminating(each)]

    async def _run(self, pod: Object, command: Sequence[str]) -> bytes:
        output = {"stdout": b"", "stderr": b""}
        with closing(await open_exec_session(self._cluster.client, pod, command)) as session:
            while (chunk := await session.read()).data:
                output[chunk.stream] += chunk.data
            if await session.exit_code():
                reason = output["stderr"].decode(errors="replace").strip()
                raise ProviderError(
                    f"Envoy in pod {pod['metadata']['name']} did not respond: {reason}", where=self._where
                )
        return output["stdout"]

    async def _list_pods(self, app: str) -> list[Object]:
        """Return the pods that are not terminating, oldest first."""
        manifests = self._describe(app)
        pods = (await self._cluster.watch(kinds.POD)).list(manifests.namespace, labels=manifests.selector)
        return sorted((p for p in pods if not is_terminating(p)), key=lambda p: p["metadata"]["creationTimestamp"])

    async def _list_node_hosts(self, app: str) -> list[str]:
        """Return an address of each cluster node. Without the permission to list them, use the nodes of the pods."""
        if configured := self._cluster.options.node_address:
            return [configured]
        if self._can_list_nodes:
            try:
                nodes = (await self._cluster.cache.watch(kinds.NODE)).list()
            except PermissionMissing:
                self._can_list_nodes = False
            else:
                return [host for node in sorted(nodes, key=_rank_node) for host in _list_addresses(node)]
        pods = (await self._cluster.watch(kinds.POD)).list(labels=self._cluster.names.selector(app))
        return sorted({host for pod in pods if "." in (host := pod.get("status", {}).get("hostIP", ""))})

    async def _ensure_upstream(self, manifest: Object) -> Object:
        def list_ports(service: Object) -> set[tuple[int, str]]:
            return {(port["port"], port["protocol"]) for port in service["spec"]["ports"]}

        metadata = manifest["metadata"]
        found = (await self._cluster.watch(kinds.SERVICE)).get(metadata["namespace"], metadata["name"])
        if found and list_ports(found) == list_ports(manifest):
            return found
        return await self._cluster.apply_owned(manifest)

    async def _wait_until_ready(self, app: str, image: PodImage) -> None:
        cluster, manifests = self._cluster, self._describe(app)
        pods, deployments = [await cluster.watch(kind) for kind in (kinds.POD, kinds.DEPLOYMENT)]

        def list_pending() -> list[Object]:
            """Return the objects that are not ready, the most specific first."""
            if (deployment := deployments.get(manifests.namespace, manifests.name)) is None:
                raise ProviderError(f"The gateway pod of {app} was deleted while it started.", where=self._where)
            current = [
                pod
                for pod in pods.list(manifests.namespace, labels=manifests.selector)
                if not is_terminating(pod) and pod["spec"]["containers"][0]["image"] == image.reference
            ]
            return [] if any(map(_is_ready, current)) else [*current, deployment]

        def find_failed() -> Object | None:
            return next(filter(_find_failure, list_pending()), None)

        with suppress(TimeoutError):
            async with asyncio.timeout(_START_TIMEOUT_S):
                while list_pending():
                    await pods.wait_for(lambda: find_failed() or not list_pending(), timeout_s=_START_TIMEOUT_S)
                    await pods.wait_for(lambda: not find_failed(), timeout_s=_SETTLE_S)
        if failed := find_failed():
            raise self._start_error(app, failed, _find_failure(failed))
        for found in list_pending():
            raise self._start_error(app, found, f"its {found['kind']} was not ready within {_START_TIMEOUT_S:g} s.")

    def _start_error(self, app: str, found: Object, reason: str) -> ProviderRefused:
        return ProviderRefused(
            f"The gateway pod of {app} cannot start: {reason}",
            where=self._where,
            hint=f"Check `{format_describe_command(found)}` and the setting gateway.image.",
        )


def _is_ready(pod: Object) -> bool:
    return get_condition(pod, "Ready").get("status") == "True"


def _find_failure(found: Object) -> str:
    """Return Kubernetes' reason why a Deployment or pod does not start, or "" if it may still do so."""
    failed = [get_condition(found, "ReplicaFailure")]
    failed += [c for c in [get_condition(found, "PodScheduled")] if c.get("reason") == "Unschedulable"]
    failed += [s.get("state", {}).get("waiting", {}) for s in found.get("status", {}).get("containerStatuses", ())]
    return next(
        (f"{f['reason']}: {f.get('message', '')}" for f in failed if f.get("reason") not in _STARTING_REASONS), ""
    )


def _rank_node(node: Object) -> tuple[bool, str]:
    """Sort the ready nodes first, because only the first few addresses are used."""
    return not _is_ready(node), node["metadata"]["name"]


def _list_addresses(node: Object) -> list[str]:
    addresses = [each for each in node.get("status", {}).get("addresses", ()) if ":" not in each["address"]]
    return [each["address"] for kind in ("ExternalIP", "InternalIP") for each in addresses if each["type"] == kind]
