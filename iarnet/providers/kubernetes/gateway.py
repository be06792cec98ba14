"""The Services and Ingresses that carry the traffic in a cluster (decision 0121)."""

import asyncio
from base64 import b64decode
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import (
    GatewayError,
    GatewayRefused,
    IarnetError,
    InvalidCertificate,
    NotFound,
    translate_gateway_errors,
)
from iarnet.models.app_traffic import restrict_services
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule, select_rules
from iarnet.models.gateway_pod import (
    GATEWAY_POD_HINT,
    PodTraffic,
    assign_listener_ports,
    needs_gateway_pod,
    select_proxied_components,
)
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.model_binding import MODELS_APP
from iarnet.models.traffic import (
    PENDING_ADDRESS,
    CircuitBreakerStatus,
    Endpoint,
    EndpointLoad,
    Service,
    ServiceTraffic,
)
from iarnet.models.tunnels import TunnelGateway
from iarnet.providers.base import SecretReader
from iarnet.providers.egress_rules import BoundServers, is_preview
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster, format_describe_command, is_load_balancer
from iarnet.providers.kubernetes.egress_rules import build_preview_egress
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.namespaces import ensure_namespace
from iarnet.providers.kubernetes.pod_network import get_load_balancer_host
from iarnet.providers.kubernetes.services import find_node_address
from iarnet.providers.kubernetes.traffic_admission import admit_pods, wait_until_routed
from iarnet.providers.kubernetes.traffic_manifests import (
    Backend,
    TrafficManifests,
    find_domain_service,
    name_tls_secret,
)
from iarnet.providers.kubernetes.traffic_objects import TrafficObjects, watch_traffic_objects
from iarnet.runtime.controllers import Controller, run_controllers
from iarnet.store.base import Store

LOAD_BALANCER_TIMEOUT_S = 100.0
"""Less than the timeout of the activity that waits."""

_RETRY_DELAY_S = 2.0
_RECHECK_INTERVAL_S = 60.0

SelectBackends = Callable[[str], Awaitable[Mapping[str, Backend]]]
"""Returns the components of an application whose traffic goes to other pods than their own, by name."""

StoreCertificate = Callable[[str, str, str], Awaitable[None]]
"""Stores a host's PEM chain and key. Raises `InvalidCertificate`."""

log = structlog.get_logger(__name__)


class _AppLock(asyncio.Lock):
    """Serializes the changes of an app's objects, and numbers the passes that apply them."""

    started = 0
    succeeded = 0


class KubernetesGateway:
    """A `Gateway` that derives a cluster's traffic objects from the stored services, instances and domains.

    Kubernetes adds an admitted pod to its Services while it is ready and not terminating.

    Args:
        has_proxy: Returns whether the cluster can run gateway pods.
        traces_requests: Whether these pods trace HTTP requests.
        select_backends: If set, it is asked whenever an application is applied.
        store_certificate: Receives the certificates that cert-manager writes.
    """

    def __init__(
        self,
        cluster: Cluster,
        store: Store,
        secrets: SecretReader,
        *,
        load_balancer_timeout_s: float = LOAD_BALANCER_TIMEOUT_S,
        has_proxy: Callable[[], bool] = bool,
        traces_requests: bool = False,
        select_backends: SelectBackends | None = None,
        store_certificate: StoreCertificate | None = None,
    ) -> None:
        self.select_backends = select_backends
        self._store_certificate = store_certificate
        self._cluster = cluster
        self._has_proxy = has_proxy
        self._traces_requests = traces_requests
        self._store = store
        self._bound_servers = BoundServers(store)
        self._secrets = secrets
        self._load_balancer_timeout_s = load_balancer_timeout_s
        self._provider_id = cluster.provider_id
        self._locks: WeakValueDictionary[str, _AppLock] = WeakValueDictionary()
        self._leaving: dict[str, set[str]] = {}
        self._errors: dict[str, dict[str, str]] = {}
        self._domain_errors: dict[str, dict[str, str]] = {}
        self._can_read_nodes = True
        self._version: int | None = None
        self._is_used = asyncio.Event()

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Store and apply the app's services, and wait for their load balancers.

        The cluster assigns the services' addresses. A refusal restores the previous services.
        """
        if provider_id != self._provider_id:
            return
        self._can_read_nodes = True
        async with self._lock(app):
            before = await self._list_services(app)
            endpoints = await self._store.traffic.list_endpoints(app, provider_id)
            known = {service.component: service.address for service in before}
            wanted = [_with_address(service, known.get(service.component, PENDING_ADDRESS)) for service in services]
            await self._store.traffic.set_services(app, provider_id, wanted)
            try:
                await self._apply(app, await_load_balancers=True)
            except GatewayRefused:
                await self._store.traffic.set_services(app, provider_id, before)
                for endpoint in endpoints:
                    await self._store.traffic.put_endpoint(endpoint)
                with suppress(GatewayError):
                    await self._apply(app)
                raise

    async def admit_endpoint(self, instance: Instance) -> None:
        """Admit and record a ready instance, and apply its disruption budget and headless Services.

        For a component's only instance, also wait until its node ports accept connections.
        """
        if instance.provider_id != self._provider_id:
            return
        with self._translate_errors():
            await admit_pods(self._cluster, instance.name)
        async with self._lock(instance.app):
            self._leaving.get(instance.app, set()).discard(instance.name)
            if any(service.component == instance.component for service in await self._list_services(instance.app)):
                fields = instance.model_dump(include={"app", "component", "provider_id", "revision"})
                address = instance.address or PENDING_ADDRESS
                for known in await self._store.traffic.list_endpoints(instance.app, self._provider_id):
                    fields |= {"weight": known.weight} if known.instance == instance.name else {}
                await self._store.traffic.put_endpoint(Endpoint(**fields, instance=instance.name, address=address))
            await self._apply(instance.app)
            node_ports = await self._list_new_node_ports(instance)
        await wait_until_routed(node_ports)

    async def suspend_endpoint(self, instance: str) -> None:
        """Do nothing: a pod that fails its readiness probe has already left its Services."""

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Delete the instance's endpoint. Its pod drains when it is deleted, and Services cannot hold requests."""
        await self._store.traffic.delete_endpoint(instance, self._provider_id)
        for row in await self._store.instances.list(provider_id=self._provider_id, names=[instance]):
            self._leaving.setdefault(row.app, set()).add(instance)
            with suppress(GatewayRefused):  # a refused object must not prevent a removal
                await self.apply(row.app)

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Raise `GatewayRefused`: Services have no tunnels."""
        raise GatewayRefused(
            "The Services of a cluster cannot exchange traffic with other providers.",
            where=self._provider_id,
            hint="Run all components on one provider.",
        )

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return no loads: Services count nothing."""
        return []

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return why services are not applied as stored, by service name."""
        return {
            name: text for each, found in self._errors.items() if app in ("", each) for name, text in found.items()
        }

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return no errors: the HTTP and HTTPS ports belong to the cluster's Ingress controller."""
        return {}

    async def domain_errors(self) -> dict[str, str]:
        """Return why each affected domain has no Ingress, or "" if it only waits for its certificate."""
        return {host: text for found in self._domain_errors.values() for host, text in found.items()}

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return no circuit breakers: Services have none."""
        return []

    async def health_check_results(self) -> dict[str, bool]:
        """Return no results: the kubelet runs the probes."""
        return {}

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return no statistics: Services count nothing."""
        return []

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply an app's stored configuration, or that of all apps if anything was stored since the last time.

        Raises:
            GatewayRefused: The app has a new domain that an Ingress cannot serve, or needs a proxy that the cluster
                cannot run.
        """
        with self._translate_errors():
            async with asyncio.timeout(within_s):
                await (self._refresh_app(app) if app else self._refresh_all())

    async def apply(self, app: str) -> None:
        """Make an app's objects match the store and `select_backends`. This costs no request if they already do."""
        await self._catch_up(app)

    async def read_pod_traffic(self, app: str) -> PodTraffic:
        """Read an app's configuration from the store, with the components that need its gateway pods as a proxy."""
        traffic = await self._store.traffic.get_app_traffic(app, self._provider_id)
        counted = [
            a.component for a in await self._store.autoscalers.list_autoscalers(app) if a.policy.requests_per_s
        ]
        is_traced = self._traces_requests and self._has_proxy()
        if not (proxied := select_proxied_components(traffic, counted=counted, is_traced=is_traced)):
            return PodTraffic(**dict(traffic))
        domains = await self._list_domains(app, traffic.services)
        routed = frozenset(s.name for domain, s in domains.items() if not self._check_domain(domain, s))
        return PodTraffic(**dict(traffic), proxied=proxied, ingress_services=routed)

    async def run(self) -> None:
        """Restore the objects that others change or delete, until canceled. An unused cluster is not watched."""
        applied: dict[str, object] = {}

        async def restore() -> float:
            nonlocal applied
            try:
                # The store has no record of the load balancers of stopped apps.
                if not (stored := await self._list_apps()) and self._cluster.options.service_type == "NodePort":
                    await self._is_used.wait()
                objects = await watch_traffic_objects(self._cluster)
                versions = objects.list_versions()
                apps = sorted({*stored, *versions, *applied})
                await self._apply_all([app for app in apps if applied.get(app, ()) != versions.get(app)])
                applied = {app: versions.get(app) for app in {*stored, *versions}}
                if not await self._await_change(objects, versions):
                    applied = {}  # the node behind the published address may be gone
            except IarnetError as error:
                log.debug("traffic objects not checked", provider=self._provider_id, problem=error.message)
                return _RETRY_DELAY_S if error.retryable else _RECHECK_INTERVAL_S
            return 0

        name = f"traffic-objects/{self._provider_id}"
        await run_controllers(Controller(name, restore, interval_s=_RETRY_DELAY_S, starts_at_once=True))

    async def _await_change(self, objects: TrafficObjects, versions: object) -> bool:
        try:
            await self._cluster.cache.wait_for(
                lambda: objects.list_versions() != versions, timeout_s=_RECHECK_INTERVAL_S
            )
        except TimeoutError:
            return False
        return True

    async def _refresh_app(self, app: str) -> None:
        if not self._has_proxy() and (proxied := (await self.read_pod_traffic(app)).proxied):
            raise GatewayRefused(
                f"{app}/{min(proxied)} needs a proxy for this, and {self._provider_id} cannot run a gateway pod.",
                where=self._provider_id,
                hint=GATEWAY_POD_HINT,
            )
        for refusal in await self._catch_up(app):
            raise refusal

    async def _catch_up(self, app: str) -> list[GatewayRefused]:
        """Apply an app, and return the new refusals of its domains.

        Each replica of a change asks for this, so a pass that has begun after the call serves all who wait.
        """
        lock = self._lock(app)
        started = lock.started
        async with lock:
            if lock.succeeded > started:
                return []
            known = self._domain_errors.get(app, {})
            return [refusal for host, refusal in (await self._apply(app)).items() if not known.get(host)]

    def _lock(self, app: str) -> _AppLock:
        return self._locks.setdefault(app, _AppLock())

    async def _refresh_all(self) -> None:
        if (version := await self._store.traffic.get_version()) != self._version:
            await self._apply_all(sorted(await self._list_apps()))
            self._version = version

    async def _apply_all(self, apps: Sequence[str]) -> None:
        for app in apps:
            with suppress(GatewayRefused):  # reported by `service_bind_errors`
                await self.apply(app)

    async def _apply(self, app: str, *, await_load_balancers: bool = False) -> dict[str, GatewayRefused]:
        """Apply an app while its lock is held, and return the refusals that affect only a domain, by host."""
        self._is_used.set()
        lock = self._lock(app)
        lock.started += 1
        services = await self._list_services(app)
        try:
            with self._translate_errors():
                objects = await watch_traffic_objects(self._cluster)
                refusals = await self._apply_objects(app, services, objects)
                if await_load_balancers and services:
                    await self._await_load_balancers(app, objects)
                await self._record_addresses(app, services, objects)
        except GatewayRefused as error:
            self._errors[app] = {service.name: f"{error.message} {error.hint}" for service in services[:1]}
            raise
        self._errors.pop(app, None)
        lock.succeeded = lock.started
        return refusals

    async def _apply_objects(
        self, app: str, services: Sequence[Service], objects: TrafficObjects
    ) -> dict[str, GatewayRefused]:
        builder, specs = self._create_builder(app), await self._list_specs(app)
        states = await self._store.firewall.list_states(MODELS_APP, self._provider_id)
        model_rules = [rule for state in states for rule in state.applied]
        rules = model_rules if app == MODELS_APP else await self._store.firewall.list_rules(app)
        services = restrict_services(services, rules)
        staying = [spec for spec in specs if spec.name not in self._leaving.get(app, ())]
        backends = await self.select_backends(app) if self.select_backends else {}
        domains = await self._list_domains(app, services)
        refusals = {d.host: refusal for d, s in domains.items() if (refusal := self._check_domain(d, s))}
        routed = {d: s for d, s in domains.items() if d.host not in refusals}
        unusable = {d.host: problem for d in routed if (problem := await self._import_certificate(d, objects))}
        ingresses: dict[str, list[Object]] = {}
        for domain, service in routed.items():
            with self._collect_refusal(domain.host, refusals):
                ingresses[domain.host] = await self._build_domain(builder, domain, service)

        manifests = builder.build_services(services, backends)
        manifests += builder.build_headless_services(staying, {each["metadata"]["name"] for each in manifests})
        manifests += builder.build_disruption_budgets(staying)
        if services or specs or await self._has_job_runs(app):
            await ensure_namespace(self._cluster, app)
            manifests += builder.build_network_policies(s for s in services if s.host_port or s in routed.values())
            grants = await self._store.firewall.list_rules(source_app=app)
            grants += (rule for rule in model_rules if rule.source_app == app)
            manifests += builder.build_firewall_policies(
                rules, grants, await self._map_gateway_ports(*rules, *grants), await self._build_default_egress(app)
            )
        kept = [] if services or specs else await self._list_parked_load_balancers(app, objects)
        await objects.delete_obsolete(
            app, [*manifests, *kept, *(each for pair in ingresses.values() for each in pair)]
        )
        await objects.apply(manifests)
        for host, pair in ingresses.items():
            with self._collect_refusal(host, refusals):
                await objects.apply(pair)
        waiting = {host: "" for host, pair in ingresses.items() if not pair}
        if errors := waiting | unusable | {host: f"{e.message} {e.hint}" for host, e in refusals.items()}:
            self._domain_errors[app] = errors
        else:
            self._domain_errors.pop(app, None)
        return refusals

    async def _has_job_runs(self, app: str) -> bool:
        """Return whether a job is starting or running here. Its pod needs the policies even without any instance."""
        attempts = (run.active_attempt for run in await self._store.jobs.list_runs(app, is_unfinished=True))
        return any(attempt and attempt.provider_id == self._provider_id for attempt in attempts)

    async def _build_default_egress(self, app: str) -> list[Object]:
        if self._cluster.options.network_policies and await is_preview(self._store, app):
            return build_preview_egress(self._cluster.egress, await self._bound_servers.resolve(app))
        return self._cluster.default_egress

    async def _list_new_node_ports(self, instance: Instance) -> list[tuple[str, int]]:
        """Return the hosts and TCP node ports of an instance's component, unless another instance serves them."""
        endpoints = await self._store.traffic.list_endpoints(instance.app, self._provider_id)
        serving = [endpoint.instance for endpoint in endpoints if endpoint.component == instance.component]
        if serving != [instance.name] or self._cluster.options.service_type != "NodePort":
            return []
        own = (s for s in await self._list_services(instance.app) if s.component == instance.component)
        return [(s.public_host, s.host_port) for s in own if s.public_host and s.host_port and s.transport == "tcp"]

    async def _list_parked_load_balancers(self, app: str, objects: TrafficObjects) -> list[Object]:
        """Return the load balancers of a stopped app. New ones would have other addresses."""
        try:
            stored = await self._store.apps.get(app)
        except NotFound:
            return []
        if stored.status == "deleting" or not stored.revision or await self._store.instances.list(app):
            return []
        return [found for found in objects.list_all(app) if is_load_balancer(found)]

    async def _list_domains(self, app: str, services: Sequence[Service]) -> dict[Domain, Service]:
        """Return the domains that an Ingress serves. The node's own gateway serves those of a split application."""
        if any(s.provider_id != self._provider_id for s in await self._store.traffic.list_services(app)):
            return {}
        domains = await self._store.domains.list(app)
        return {domain: service for domain in domains if (service := find_domain_service(domain, services))}

    def _check_domain(self, domain: Domain, service: Service) -> GatewayRefused | None:
        if service.allowed_sources:
            problem, hint = "restrict sources", "Remove the firewall rule, or use the published port."
        elif domain.redirect_to:
            problem, hint = "redirect to another domain", "Add the domain without a redirect."
        elif domain.certificate == "acme" and not self._cluster.options.cert_manager_issuer:
            problem = "answer this node's ACME challenges"
            hint = "Set the provider's `cert_manager_issuer`, upload a certificate, or use the kind `internal`."
        else:
            return None
        message = f"{domain.host} is served by an Ingress on {self._provider_id}, which cannot {problem}."
        return GatewayRefused(message, where=domain.host, hint=hint)

    async def _import_certificate(self, domain: Domain, objects: TrafficObjects) -> str:
        """Store the certificate that cert-manager has written for a domain. Return why it is unusable, or ""."""
        if domain.certificate != "acme" or self._store_certificate is None:
            return ""
        secret = objects.get(kinds.SECRET, domain.app, name_tls_secret(self._cluster.names, domain)) or {}
        data = secret.get("data") or {}
        chain, key = (b64decode(data.get(name) or "").decode(errors="replace") for name in ("tls.crt", "tls.key"))
        stored = await self._store.domains.get_certificate(domain.host)
        if not chain or (stored and stored.from_acme and stored.chain == chain):
            return ""
        try:
            await self._store_certificate(domain.host, chain, key)
        except InvalidCertificate as error:
            return f"Its TLS Secret is unusable. {error.message} Check `{format_describe_command(secret)}`."
        return ""

    async def _build_domain(self, builder: TrafficManifests, domain: Domain, service: Service) -> list[Object]:
        """Return a domain's manifests, or none while its certificate is being issued."""
        if domain.certificate == "none":
            return [builder.build_ingress(domain, service)]
        certificate = await self._store.domains.get_certificate(domain.host)
        if domain.certificate == "acme" and not (certificate and certificate.from_acme):
            return [builder.build_tls_secret(domain, "", ""), builder.build_ingress(domain, service)]
        if certificate is None:
            return []
        secret = builder.build_tls_secret(domain, certificate.chain, await self._secrets.get(certificate.key))
        return [secret, builder.build_ingress(domain, service)]

    async def _await_load_balancers(self, app: str, objects: TrafficObjects) -> None:
        def list_pending() -> list[Object]:
            return [s for s in objects.list_all(app) if is_load_balancer(s) and not get_load_balancer_host(s)]

        with suppress(TimeoutError):
            await self._cluster.cache.wait_for(lambda: not list_pending(), timeout_s=self._load_balancer_timeout_s)
        for service in list_pending():
            metadata = service["metadata"]
            events = await self._cluster.client.list(
                kinds.EVENT, metadata["namespace"], fields=f"involvedObject.uid={metadata['uid']}"
            )
            reason = events[-1].get("message") if events else "no controller has reported on it"
            raise GatewayRefused(
                f"The load balancer of Service {metadata['name']} got no address within "
                f"{self._load_balancer_timeout_s:g} s: {reason}.",
                where=self._provider_id,
                hint="Check that the cluster can provision load balancers, or set the provider's `service_type` to "
                f"NodePort. During the next attempt, run `{format_describe_command(service)}`.",
            )

    async def _record_addresses(self, app: str, services: Sequence[Service], objects: TrafficObjects) -> None:
        """Store the cluster IPs and the public hosts that the cluster has assigned."""
        builder, updated = self._create_builder(app), []
        for service in services:
            internal = objects.get(kinds.SERVICE, app, self._cluster.names.service(app, service.component))
            public = objects.get(kinds.SERVICE, app, builder.name_public_service(service.component))
            host = await self._find_public_host(public, service.public_host) if public and service.host_port else ""
            address = internal["spec"]["clusterIP"] if internal else service.address
            updated.append(_with_address(service, address).model_copy(update={"public_host": host}))
        if updated != services:
            await self._store.traffic.set_services(app, self._provider_id, updated)

    async def _find_public_host(self, public: Object, known: str) -> str:
        if public["spec"]["type"] == "LoadBalancer":
            return get_load_balancer_host(public) or known
        # Asking again after a denial would cost a request whenever the app is checked.
        address = await find_node_address(self._cluster) if self._can_read_nodes else ""
        self._can_read_nodes = bool(address)
        return address

    async def _map_gateway_ports(self, *rules: FirewallRule) -> dict[FirewallRule, list[tuple[int, str]]]:
        """Return the ports and transports at which the gateway pod of each `allow-app` rule serves its subject."""
        found: dict[FirewallRule, list[tuple[int, str]]] = {}
        for rule in select_rules(rules, "allow-app"):
            if needs_gateway_pod(traffic := await self.read_pod_traffic(rule.app)):
                ports = assign_listener_ports(traffic.services)
                # A policy without ports would open all of them.
                if covered := [s for s in traffic.services if rule.covers(s.component, s.port)]:
                    found[rule] = [(ports[service.name], service.transport) for service in covered]
        return found

    async def _list_services(self, app: str) -> list[Service]:
        return await self._store.traffic.list_services(app, self._provider_id)

    async def _list_specs(self, app: str) -> Sequence[InstanceSpec]:
        """Return the specs of the app's instances, and forget the leaving instances that are gone."""
        specs = await self._store.instances.list_specs(app, self._provider_id)
        if leaving := self._leaving.pop(app, set()).intersection(spec.name for spec in specs):
            self._leaving[app] = leaving
        return specs

    async def _list_apps(self) -> set[str]:
        services = await self._store.traffic.list_services(provider_id=self._provider_id)
        rows = await self._store.instances.list(provider_id=self._provider_id)
        return {service.app for service in services} | {row.app for row in rows}

    def _create_builder(self, app: str) -> TrafficManifests:
        return TrafficManifests(app, self._provider_id, self._cluster.names, self._cluster.options)

    @contextmanager
    def _collect_refusal(self, host: str, refusals: dict[str, GatewayRefused]) -> Iterator[None]:
        """Keep the failure of one domain from failing its app."""
        try:
            with self._translate_errors():
                yield
        except GatewayRefused as error:
            refusals[host] = error

    def _translate_errors(self) -> AbstractContextManager[None]:
        return translate_gateway_errors(
            timeout_message=f"The Services on {self._provider_id} were not updated in time.",
            where=self._provider_id,
            timeout_hint=f"Check the cluster with `iarnet providers test {self._provider_id}`.",
        )


def _with_address(service: Service, address: str) -> Service:
    return service.model_copy(update={"address": address, "subnet": f"{address}/{128 if ':' in address else 32}"})
