"""Manifests of an application's gateway pod and of the objects around it (decisions 0122 and 0306). No I/O."""

from base64 import b64encode
from collections.abc import Iterable, Mapping, Sequence

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.models.gateway_pod import ADMIN_SOCKET, CONFIG_DIRECTORY, SOCKET_DIRECTORY, TUNNEL_PORT
from iarnet.models.traffic import Service
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import CONTAINER_NAME, GATEWAY_LABEL, KubernetesNames, build_port_name
from iarnet.providers.kubernetes.pod_network import DEFAULT_DRAIN_S
from iarnet.providers.kubernetes.traffic_manifests import build_source_rule

UPSTREAM_LABELS = {GATEWAY_LABEL: "upstream"}
"""Marks the Services through which the gateway pod reaches single instances."""

_USER_ID = 65532
_RESOURCES = {"requests": {"cpu": "50m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}}
_REQUEST_DRAIN_S = 30
_DRAIN_SCRIPT = r"""
use IO::Socket::UNIX;
sub request {
    my $socket = IO::Socket::UNIX->new(Peer => $ARGV[0]) or exit;
    print $socket "$_[0] HTTP/1.1\r\nHost: envoy\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    join "", <$socket>;
}
request("POST /healthcheck/fail");
sleep $ARGV[1];
sleep 1 while request("GET /clusters") =~ /::rq_active::[1-9]/;
"""
"""Has Envoy close each HTTP connection after its next response, and waits for kube-proxy and the open requests."""

_IPV4_ONLY = {"ipFamilyPolicy": "SingleStack", "ipFamilies": ["IPv4"]}  # Envoy listens on 0.0.0.0


class GatewayManifests:
    """Builds the objects of one application's gateway pod. Most have the name `name`."""

    def __init__(self, app: str, names: KubernetesNames, options: KubernetesOptions) -> None:
        self.namespace = names.namespace(app)
        self.name = names.app_object(app, "gateway")
        self.pull_secret = names.app_object(app, "gateway", "pull")
        self.selector = names.gateway_selector(app)
        self._app = app
        self._names = names
        self._options = options
        self._labels = names.labels(app) | {"app.kubernetes.io/component": "gateway"} | self.selector

    def build_secret(self, files: Mapping[str, bytes]) -> Object:
        """Build the Secret that holds the pod's configuration and key."""
        data = {name: b64encode(content).decode() for name, content in files.items()}
        return self._build("v1", "Secret", {"data": data})

    def build_pull_secret(self, image: PodImage) -> Object:
        """Build the Secret with the credential of the image's registry."""
        data = {".dockerconfigjson": b64encode(image.docker_config.encode()).decode()}
        manifest = self._build("v1", "Secret", {"type": "kubernetes.io/dockerconfigjson", "data": data})
        manifest["metadata"]["name"] = self.pull_secret
        return manifest

    def build_deployment(self, image: PodImage, command: Sequence[str], replicas: int = 1) -> Object:
        """Build the Deployment, whose pod meets the `restricted` Pod Security Standard."""
        container = {
            "name": CONTAINER_NAME,
            "image": image.reference,
            # Kubernetes would expand $(NAME), and replace $$ by $.
            "command": [argument.replace("$", "$$") for argument in command],
            "ports": [{"name": "tunnel", "containerPort": TUNNEL_PORT}],
            # Envoy opens its listeners only after it has loaded all files.
            "readinessProbe": {"tcpSocket": {"port": "tunnel"}, "periodSeconds": 1, "failureThreshold": 5},
            "lifecycle": {
                "preStop": {"exec": {"command": ["perl", "-e", _DRAIN_SCRIPT, ADMIN_SOCKET, str(DEFAULT_DRAIN_S)]}}
            },
            "resources": _RESOURCES,
            "securityContext": {
                "allowPrivilegeEscalation": False,
                "capabilities": {"drop": ["ALL"]},
                "readOnlyRootFilesystem": True,
            },
            "volumeMounts": [
                {"name": "config", "mountPath": CONFIG_DIRECTORY, "readOnly": True},
                {"name": "sockets", "mountPath": SOCKET_DIRECTORY},
            ],
        }
        architecture = {"kubernetes.io/arch": image.architecture} if image.architecture else {}
        pull_secrets = [*self._options.pull_secrets, *([self.pull_secret] if image.docker_config else [])]
        apart = {"labelSelector": {"matchLabels": self.selector}, "topologyKey": "kubernetes.io/hostname"}
        preferences = [{"weight": 100, "podAffinityTerm": apart}]
        pod = {
            "containers": [container],
            "affinity": {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferences}},
            "volumes": [
                {"name": "config", "secret": {"secretName": self.name, "defaultMode": 0o440}},
                {"name": "sockets", "emptyDir": {"medium": "Memory"}},
            ],
            "securityContext": {
                **dict.fromkeys(("runAsUser", "runAsGroup", "fsGroup"), _USER_ID),
                "runAsNonRoot": True,
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            "automountServiceAccountToken": False,
            "enableServiceLinks": False,
            "terminationGracePeriodSeconds": DEFAULT_DRAIN_S + _REQUEST_DRAIN_S,
            "nodeSelector": self._options.node_selector | architecture,
            "tolerations": self._options.pod_tolerations,
            "imagePullSecrets": [{"name": name} for name in pull_secrets],
        }
        template = {"metadata": {"labels": self._labels}, "spec": pod}
        spec = {"replicas": replicas, "selector": {"matchLabels": self.selector}, "template": template}
        return self._build("apps/v1", "Deployment", {"spec": spec})

    def build_disruption_budget(self) -> Object:
        """Build the budget that lets a drain evict one of several pods at a time."""
        spec = {"selector": {"matchLabels": self.selector}, "maxUnavailable": 1}
        spec |= {"unhealthyPodEvictionPolicy": "AlwaysAllow"}
        return self._build("policy/v1", "PodDisruptionBudget", {"spec": spec})

    def build_tunnel_service(self) -> Object:
        """Build the Service that publishes the tunnel port. Kubernetes chooses the node port."""
        port = {"name": "tunnel", "port": TUNNEL_PORT, "targetPort": "tunnel"}
        spec = {"type": self._options.service_type, "selector": self.selector, "ports": [port], **_IPV4_ONLY}
        return self._build("v1", "Service", {"spec": spec})

    def build_network_policy(self, published: Mapping[int, Service]) -> Object:
        """Build the policy that admits only the application's pods, except to the tunnel port and to `published`.

        Args:
            published: The service of each listener that serves a published port or a domain, by the pod's port.
        """
        ports: dict[tuple[str, ...], list[Object]] = {(): [{"port": TUNNEL_PORT, "protocol": "TCP"}]}
        for port, service in sorted(published.items()):
            ports.setdefault(service.allowed_sources, []).append(
                {"port": port, "protocol": service.transport.upper()}
            )
        rules = [
            {"from": [{"podSelector": {"matchLabels": self._names.selector(self._app)}}]},
            *(build_source_rule(sources, each) for sources, each in ports.items()),
        ]
        spec = {"podSelector": {"matchLabels": self.selector}, "policyTypes": ["Ingress"], "ingress": rules}
        return self._build("networking.k8s.io/v1", "NetworkPolicy", {"spec": spec})

    def name_upstream(self, instance: str) -> str:
        """Return the name of an instance's upstream Service."""
        return self._names.app_object(self._app, "tunnel", instance)

    def build_upstream(self, instance: str, services: Iterable[Service]) -> Object:
        """Build the Service whose cluster IP leads to an instance's current pod, while that is ready."""
        ports = [
            {"name": build_port_name(s.port, s.transport), "port": s.port, "protocol": s.transport.upper()}
            for s in services
        ]
        spec = {"selector": self._names.selector(self._app, instance=instance), "ports": ports, **_IPV4_ONLY}
        manifest = self._build("v1", "Service", {"spec": spec})
        manifest["metadata"] |= {"name": self.name_upstream(instance), "labels": self._labels | UPSTREAM_LABELS}
        return manifest

    def _build(self, api_version: str, kind: str, body: Object) -> Object:
        metadata = {"name": self.name, "namespace": self.namespace, "labels": self._labels}
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **body}
