"""Manifests of an application's Services, Ingresses, NetworkPolicies and PodDisruptionBudgets. No I/O."""

from base64 import b64encode
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.models.domains import Domain
from iarnet.models.firewall import FirewallRule, select_rules
from iarnet.models.instance import InstanceSpec
from iarnet.models.traffic import HTTP_PROTOCOLS, PENDING_ADDRESS, Service
from iarnet.providers.egress_rules import DNS_PORT
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.names import (
    ADDRESS_INDEX_LABEL,
    ADMITTED_LABEL,
    GATEWAY_LABEL,
    KIND_LABEL,
    SEED_ANNOTATION,
    TRAFFIC_LABEL,
    KubernetesNames,
    build_port_name,
)

# https://kubernetes.io/docs/concepts/services-networking/service/#application-protocol
_APP_PROTOCOLS = {"http": "http", "grpc": "kubernetes.io/h2c", "websocket": "kubernetes.io/ws"}
_NAMESPACE_NAME_LABEL = "kubernetes.io/metadata.name"
_CLUSTER_DNS = {"namespaceSelector": {"matchLabels": {_NAMESPACE_NAME_LABEL: "kube-system"}}}


@dataclass(frozen=True)
class Backend:
    """Pods that receive a component's traffic in place of its own: the application's gateway pods.

    Attributes:
        selector: The labels of these pods, which are in the application's namespace.
        target_ports: Their port for each of the component's services, by `Service.name`.
    """

    selector: Mapping[str, str]
    target_ports: Mapping[str, int]


class TrafficManifests:
    """Builds the objects that carry one application's traffic on the provider `provider_id`."""

    def __init__(self, app: str, provider_id: str, names: KubernetesNames, options: KubernetesOptions) -> None:
        self._app = app
        self._provider_id = provider_id
        self._names = names
        self._options = options

    def name_public_service(self, component: str) -> str:
        """Return the name of the Service that publishes a component's ports."""
        return self._names.app_object(self._app, component, "public")

    def build_services(self, services: Iterable[Service], backends: Mapping[str, Backend]) -> list[Object]:
        """Build a ClusterIP Service per component, and a second Service with only its published ports."""
        manifests = []
        for component, ports in _group_by_component(services).items():
            backend = backends.get(component)
            own_pods = self._names.selector(self._app, component) | {ADMITTED_LABEL: "true"}
            selector = dict(backend.selector) if backend else own_pods
            spec: Object = {"selector": selector, "ports": [_build_port(port, backend) for port in ports]}
            # Pods have this address in their hosts file, so a Service that was deleted must get it again.
            spec |= {} if ports[0].address == PENDING_ADDRESS else {"clusterIP": ports[0].address}
            internal = self._build(kinds.SERVICE, self._names.service(self._app, component), component, spec=spec)
            internal["metadata"]["labels"][ADDRESS_INDEX_LABEL] = str(ports[0].address_index)
            manifests.append(internal)
            if published := [self._build_public_port(port, backend) for port in ports if port.host_port]:
                spec = {"type": self._options.service_type, "selector": selector, "ports": published}
                spec |= _build_source_options([port for port in ports if port.host_port])
                manifests.append(
                    self._build(kinds.SERVICE, self.name_public_service(component), component, spec=spec)
                )
        return manifests

    def build_headless_services(self, specs: Iterable[InstanceSpec], taken: Collection[str]) -> list[Object]:
        """Build Services that resolve the names of components without ports to their pods, where cluster DNS can.

        Args:
            specs: The application's instances.
            taken: The names of its other Services.
        """
        hosts = {
            host: spec.component
            for spec in specs
            if spec.kind != "job" and not spec.ports
            for host in spec.aliases
            if self._names.service(self._app, host) == host and host not in taken
        }
        return [
            self._build(
                kinds.SERVICE,
                host,
                component,
                spec={
                    "clusterIP": "None",
                    "selector": self._names.selector(self._app, component) | {ADMITTED_LABEL: "true"},
                },
            )
            for host, component in sorted(hosts.items())
        ]

    def build_network_policies(self, exposed: Iterable[Service]) -> list[Object]:
        """Build a policy that admits only the application's pods, and one per component that opens `exposed` ports.

        The ports of a rule apply to all pods that its policy selects, so one policy could not tell two components
        with the same port number apart.
        """
        own_pods = {"podSelector": {"matchLabels": self._names.selector(self._app)}}
        policies = [self._build_policy(self._names.app_object(self._app), "", ingress=[{"from": [own_pods]}])]
        for component, services in _group_by_component(exposed).items():
            rules = [
                build_source_rule(
                    cidrs, [_build_policy_port(s.port, s.transport) for s in services if s.allowed_sources == cidrs]
                )
                for cidrs in sorted({service.allowed_sources for service in services})
            ]
            policies.append(self._build_policy(self.name_public_service(component), component, ingress=rules))
        return policies

    def build_firewall_policies(
        self,
        rules: Sequence[FirewallRule],
        grants: Sequence[FirewallRule],
        gateway_ports: Mapping[FirewallRule, Sequence[tuple[int, str]]] = {},
        default_egress: Sequence[Object] = (),
    ) -> list[Object]:
        """Build the policies for the `allow-app` and `deny-egress` rules.

        Args:
            rules: The application's rules.
            grants: The `allow-app` rules of other applications whose source it is.
            gateway_ports: The ports and transports of the gateway pod for each of these whose application has one.
            default_egress: What else its pods may reach without a `deny-egress` rule. Empty means everything.
        """
        policies = [
            self._build_policy(
                self._names.app_object(self._app, "firewall", rule.id),
                rule.component or "",
                ingress=[
                    {"from": [self._select_pods(rule.source_app or "")], "ports": _list_policy_ports(rule.port)}
                ],
            )
            for rule in select_rules(rules, "allow-app")
        ]
        for rule in (rule for rule in rules if rule in gateway_ports):
            ports = [_build_policy_port(*each) for each in gateway_ports[rule]]
            ingress = [{"from": [self._select_pods(rule.source_app or "")], "ports": ports}]
            name = self._names.app_object(self._app, "firewall", "gateway", rule.id)
            policies.append(policy := self._build_policy(name, "", ingress=ingress))
            policy["spec"]["podSelector"] = {"matchLabels": self._names.gateway_selector(self._app)}
        if (is_denied := select_rules(rules, "deny-egress")) or default_egress:
            egress = [
                *(() if is_denied else default_egress),
                {"to": [self._select_pods(self._app)]},
                {"to": [_CLUSTER_DNS], "ports": _list_policy_ports(DNS_PORT)},
                *(
                    {
                        "to": [self._select_pods(each.app, each.component or "")],
                        "ports": _list_policy_ports(each.port),
                    }
                    for each in grants
                ),
                *(
                    {
                        "to": [self._select_gateway_pod(each.app)],
                        "ports": [_build_policy_port(*port) for port in gateway_ports[each]],
                    }
                    for each in grants
                    if each in gateway_ports
                ),
            ]
            policy = self._build_policy(self._names.app_object(self._app, "egress"), "", egress=egress)
            # The gateway pod dials the tunnels of other providers.
            policy["spec"]["podSelector"]["matchExpressions"] = [{"key": GATEWAY_LABEL, "operator": "DoesNotExist"}]
            policies.append(policy)
        return policies

    def build_disruption_budgets(self, specs: Iterable[InstanceSpec]) -> list[Object]:
        """Build a budget for each replicated component, which lets a drain evict one of its pods at a time."""
        replicas: dict[str, set[int]] = defaultdict(set)
        for spec in (spec for spec in specs if spec.kind != "job"):
            replicas[spec.component].add(spec.replica)
        return [
            self._build(
                kinds.POD_DISRUPTION_BUDGET,
                self._names.app_object(self._app, component),
                component,
                spec={
                    "selector": {
                        "matchLabels": self._names.selector(self._app, component),
                        # A Job has no scale, so with one of its pods the budget would allow no eviction.
                        "matchExpressions": [{"key": KIND_LABEL, "operator": "NotIn", "values": ["job"]}],
                    },
                    "maxUnavailable": 1,
                    "unhealthyPodEvictionPolicy": "AlwaysAllow",  # or a crashing pod would block the drain forever
                },
            )
            for component, numbers in sorted(replicas.items())
            if len(numbers) > 1
        ]

    def build_ingress(self, domain: Domain, service: Service) -> Object:
        """Build the Ingress of a domain."""
        name, secret = name_ingress(self._names, domain), name_tls_secret(self._names, domain)
        target = {"name": self._names.service(self._app, service.component), "port": {"number": service.port}}
        path = {"path": "/", "pathType": "Prefix", "backend": {"service": target}}
        spec: Object = {"rules": [{"host": domain.host, "http": {"paths": [path]}}]}
        spec |= {"ingressClassName": self._options.ingress_class} if self._options.ingress_class else {}
        has_tls = domain.certificate != "none"
        spec |= {"tls": [{"hosts": [domain.host], "secretName": secret}]} if has_tls else {}
        ingress = self._build(kinds.INGRESS, name, domain.component, spec=spec)
        ingress["metadata"]["annotations"] = _build_ingress_annotations(
            https_only=has_tls and not domain.allow_http, is_grpc=service.protocol == "grpc"
        )
        if domain.certificate == "acme":
            ingress["metadata"]["annotations"] |= _build_issuer_annotations(self._options.cert_manager_issuer)
        return ingress

    def build_tls_secret(self, domain: Domain, chain: str, key: str) -> Object:
        """Build the Secret with a domain's certificate chain and private key, both in PEM.

        That of an ACME domain is only a seed, which may be empty: cert-manager replaces its content.
        """
        data = {"tls.crt": b64encode(chain.encode()).decode(), "tls.key": b64encode(key.encode()).decode()}
        name = name_tls_secret(self._names, domain)
        secret = self._build(kinds.SECRET, name, domain.component, type="kubernetes.io/tls", data=data)
        if domain.certificate == "acme":
            secret["metadata"]["annotations"] = {SEED_ANNOTATION: "true"}
        return secret

    def _build_public_port(self, service: Service, backend: Backend | None) -> Object:
        field = "nodePort" if self._options.service_type == "NodePort" else "port"
        return _build_port(service, backend) | {field: service.host_port}

    def _build_policy(self, name: str, component: str, **rules: Sequence[object]) -> Object:
        """Build a NetworkPolicy with `ingress` or `egress` rules."""
        spec = {
            "podSelector": {"matchLabels": self._names.selector(self._app, component)},
            "policyTypes": [direction.capitalize() for direction in rules],
            **rules,
        }
        return self._build(kinds.NETWORK_POLICY, name, component, spec=spec)

    def _select_pods(self, app: str, component: str = "") -> Object:
        return {
            "namespaceSelector": {"matchLabels": {_NAMESPACE_NAME_LABEL: self._names.namespace(app)}},
            "podSelector": {"matchLabels": self._names.selector(app, component)},
        }

    def _select_gateway_pod(self, app: str) -> Object:
        return self._select_pods(app) | {"podSelector": {"matchLabels": self._names.gateway_selector(app)}}

    def _build(self, kind: Kind, name: str, component: str, **body: object) -> Object:
        labels = self._names.labels(self._app, component) | {TRAFFIC_LABEL: self._provider_id}
        metadata = {"name": name, "namespace": self._names.namespace(self._app), "labels": labels}
        return {"apiVersion": kind.api_version, "kind": kind.name, "metadata": metadata, **body}


def name_ingress(names: KubernetesNames, domain: Domain) -> str:
    """Return the name of a domain's Ingress."""
    return names.app_object(domain.app, "domain", domain.host)


def name_tls_secret(names: KubernetesNames, domain: Domain) -> str:
    """Return the name of a domain's TLS Secret. cert-manager gets its own, or it would keep an older certificate."""
    return names.app_object(domain.app, "acme" if domain.certificate == "acme" else "domain", domain.host)


def build_source_rule(sources: Sequence[str], ports: Sequence[Object]) -> Object:
    """Build the ingress rule that opens ports to these CIDR blocks or, without any, to everyone."""
    return {"ports": ports} | ({"from": [{"ipBlock": {"cidr": cidr}} for cidr in sources]} if sources else {})


def build_task_policy(
    metadata: Object, spec: InstanceSpec, names: KubernetesNames, egress: Sequence[Object]
) -> Object:
    """Build the NetworkPolicy of a task's pod. It admits only its project's tasks. Empty `egress` allows all."""
    policy = {
        "podSelector": {"matchLabels": names.selector(spec.app, instance=spec.name)},
        **({"policyTypes": ["Ingress", "Egress"], "egress": egress} if egress else {"policyTypes": ["Ingress"]}),
        "ingress": [{"from": [{"podSelector": {"matchLabels": names.task_selector(spec.project)}}]}],
    }
    kind = kinds.NETWORK_POLICY
    return {"apiVersion": kind.api_version, "kind": kind.name, "metadata": metadata, "spec": policy}


def find_domain_service(domain: Domain, services: Sequence[Service]) -> Service | None:
    """Return the service that a domain leads to, or None if its component does not serve that port."""
    own = (s for s in services if s.component == domain.component and s.protocol in HTTP_PROTOCOLS)
    return next((service for service in own if domain.port in (0, service.port)), None)


def _group_by_component(services: Iterable[Service]) -> dict[str, list[Service]]:
    grouped: dict[str, list[Service]] = defaultdict(list)
    for service in sorted(services, key=lambda service: service.name):
        grouped[service.component].append(service)
    return grouped


def _build_source_options(published: Sequence[Service]) -> Object:
    """Return the fields of a load balancer whose ports have allowed sources.

    Its ranges apply to all of its ports, and not to its node ports. The NetworkPolicy closes both gaps, for which the
    pods must see the client's address.
    """
    if not any(service.allowed_sources for service in published):
        return {}
    ranges = sorted({cidr for service in published for cidr in service.allowed_sources})
    is_all_restricted = all(service.allowed_sources for service in published)
    return {"externalTrafficPolicy": "Local"} | ({"loadBalancerSourceRanges": ranges} if is_all_restricted else {})


def _build_policy_port(port: int | None, transport: str) -> Object:
    return {"port": port, "protocol": transport.upper()}


def _list_policy_ports(port: int | None) -> list[Object]:
    return [_build_policy_port(port, transport) for transport in ("tcp", "udp")]


def _build_port(service: Service, backend: Backend | None) -> Object:
    name = build_port_name(service.port, service.transport)
    port = {"name": name, "port": service.port, "protocol": service.transport.upper()}
    port["targetPort"] = backend.target_ports[service.name] if backend else name
    return port | ({"appProtocol": _APP_PROTOCOLS[service.protocol]} if service.protocol in _APP_PROTOCOLS else {})


def _build_issuer_annotations(issuer: str) -> dict[str, str]:
    """Return the annotations for `KIND/NAME`. See https://cert-manager.io/docs/usage/ingress/."""
    kind, _, name = issuer.partition("/")
    return {
        "cert-manager.io/cluster-issuer" if kind == "ClusterIssuer" else "cert-manager.io/issuer": name,
        # A seeded key may be of another type than cert-manager's default.
        "cert-manager.io/private-key-rotation-policy": "Always",
    }


def _build_ingress_annotations(*, https_only: bool, is_grpc: bool) -> dict[str, str]:
    """Return the annotations of ingress-nginx and Traefik for options that the Ingress API lacks."""
    annotations = {"nginx.ingress.kubernetes.io/ssl-redirect": "true" if https_only else "false"}
    annotations |= {"traefik.ingress.kubernetes.io/router.tls": "true"} if https_only else {}
    return annotations | ({"nginx.ingress.kubernetes.io/backend-protocol": "GRPC"} if is_grpc else {})
