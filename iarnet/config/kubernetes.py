"""Options of a Kubernetes provider, and the settings of the node's own cluster."""

import re
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, Field, model_validator

from iarnet.config.quantities import Seconds
from iarnet.config.sections import FilePath
from iarnet.models.base import Value
from iarnet.models.devices import GPU, MAX_DEVICE_KINDS, DeviceKind
from iarnet.models.registry import validate_registry_prefix

# The syntax of names and labels: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/
_DNS_LABEL = r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?"
_DNS_SUBDOMAIN = rf"{_DNS_LABEL}(?:\.{_DNS_LABEL})*"
_LABEL_VALUE = r"[A-Za-z0-9](?:[-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_LABEL_KEY = rf"(?:{_DNS_SUBDOMAIN}/)?{_LABEL_VALUE}"
_TOLERATION = re.compile(
    rf"(?P<key>{_LABEL_KEY})(?:=(?P<value>{_LABEL_VALUE}))?(?::(?P<effect>NoSchedule|PreferNoSchedule|NoExecute))?"
)


def _require_match(pattern: str, rule: str) -> AfterValidator:
    def validate(text: str) -> str:
        if not re.fullmatch(pattern, text):
            raise ValueError(rule)
        return text

    return AfterValidator(validate)


_NAME_RULE = "must consist of lowercase letters, digits, dashes and dots"
_Namespace = Annotated[
    str, _require_match(f"({_DNS_LABEL})?", "must consist of at most 63 lowercase letters, digits and dashes")
]
_Name = Annotated[str, _require_match(_DNS_SUBDOMAIN, _NAME_RULE)]
_OptionalName = Annotated[str, _require_match(f"({_DNS_SUBDOMAIN})?", _NAME_RULE)]
_LabelKey = Annotated[str, _require_match(_LABEL_KEY, "must be a label key such as kubernetes.io/arch")]
_ExtendedResource = Annotated[
    str, _require_match(f"{_DNS_SUBDOMAIN}/{_LABEL_VALUE}", "must be an extended resource such as example.com/fpga")
]
_LabelValue = Annotated[str, _require_match(f"({_LABEL_VALUE})?", "must be a label value such as ssd")]
_Toleration = Annotated[str, _require_match(_TOLERATION.pattern, "must look like KEY[=VALUE][:NoSchedule]")]
_Size = Annotated[str, _require_match(r"[1-9][0-9]{0,5}[MGT]i", "must be a size such as 20Gi")]
_Image = Annotated[str, _require_match(r"[A-Za-z0-9][-\w.:/@]{0,511}", "must be an image such as busybox:stable")]
_Issuer = Annotated[
    str, _require_match(f"((Cluster)?Issuer/{_DNS_SUBDOMAIN})?", "must be ClusterIssuer/NAME or Issuer/NAME")
]
_Host = Annotated[str, _require_match(r"[A-Za-z0-9.-]*|[0-9a-fA-F:]+", "must be a host name or an IP address")]


class KubernetesOptions(Value):
    """How a provider uses its cluster.

    Each field is both a key of a registration's `config` and a key of the `kubernetes` section of the configuration.
    A provider always receives a `namespace`, and true or false for `namespace_per_app`.
    """

    namespace: _Namespace = Field(
        default="",
        description="namespace that holds all applications; defaults to that of the context or service account",
    )
    namespace_per_app: bool = Field(
        default=False, description="create a namespace for each application, which requires cluster-wide permissions"
    )
    node_selector: dict[_LabelKey, _LabelValue] = Field(
        default={}, description="labels that a cluster node must have to run instances"
    )
    tolerations: tuple[_Toleration, ...] = Field(
        default=(), description="taints that instances tolerate, each as `KEY[=VALUE][:EFFECT]`"
    )
    service_account: _OptionalName = Field(
        default="", description="existing ServiceAccount of all pods, for workload identity; empty uses `default`"
    )
    priority_class: _OptionalName = Field(
        default="", description="PriorityClass of all pods; empty uses the cluster's default"
    )
    zone_spread: Literal["none", "preferred", "required"] = Field(
        default="none",
        description="even spread of a component's replicas over zones: `none`, `preferred` or `required`",
    )
    runtime_classes: tuple[_Name, ...] = Field(
        default=(), description="RuntimeClasses that a component may select with `runtime`; empty allows all"
    )
    storage_class: _OptionalName = Field(
        default="", description="StorageClass of volumes; empty uses the cluster's default"
    )
    registry: Annotated[str, AfterValidator(validate_registry_prefix)] = Field(
        default="", description="registry and path for the images of this cluster; empty uses `builds.registry`"
    )
    volume_size: _Size = Field(
        default="5Gi", description="size of a new volume, unless its component requests storage"
    )
    pull_secrets: tuple[_Name, ...] = Field(
        default=(), description="existing Secrets in the namespace with which the cluster pulls images"
    )
    gpu_resource: _LabelKey = Field(default="nvidia.com/gpu", description="extended resource that stands for a GPU")
    device_resources: dict[DeviceKind, _ExtendedResource] = Field(
        default={},
        max_length=MAX_DEVICE_KINDS,
        description="extended resource that stands for each other kind of device, such as `fpga`",
    )
    service_type: Literal["NodePort", "LoadBalancer"] = Field(
        default="NodePort", description="type of the Services that publish ports: `NodePort` or `LoadBalancer`"
    )
    node_address: _Host = Field(
        default="", description="host at which node ports are reachable; empty uses the address of a cluster node"
    )
    network_policies: bool = Field(
        default=False, description="whether the network plugin enforces NetworkPolicies, which firewall rules need"
    )
    ingress_class: _OptionalName = Field(
        default="", description="IngressClass that serves domains; empty uses the cluster's default"
    )
    cert_manager_issuer: _Issuer = Field(
        default="", description="cert-manager's `ClusterIssuer/NAME` or `Issuer/NAME` for domains with `--acme`"
    )
    task_files_image: _Image = Field(
        default="busybox:stable", description="BusyBox image that transfers the input and output files of tasks"
    )
    task_idle_timeout: Seconds = Field(
        default=300.0,
        ge=0,
        le=86400,
        description="time without tasks after which their namespace is deleted, with `namespace_per_app`",
    )

    @model_validator(mode="after")
    def _reject_objects_of_a_shared_namespace(self) -> Self:
        if self.pull_secrets and self.namespace_per_app:
            raise ValueError("pull_secrets cannot be used with namespace_per_app: a new namespace has no Secrets")
        if self.service_account and self.namespace_per_app:
            raise ValueError("service_account cannot be used with namespace_per_app: a new namespace lacks it")
        return self

    @model_validator(mode="after")
    def _reject_unreachable_issuer(self) -> Self:
        if self.cert_manager_issuer.startswith("Issuer/") and self.namespace_per_app:
            raise ValueError("cert_manager_issuer must be a ClusterIssuer: namespace_per_app creates new namespaces")
        return self

    @model_validator(mode="after")
    def _reject_ambiguous_devices(self) -> Self:
        resources = [self.gpu_resource, *self.device_resources.values()]
        if GPU in self.device_resources or len(set(resources)) < len(resources):
            raise ValueError("device_resources needs a different resource for each kind; GPUs have gpu_resource")
        return self

    @property
    def shared_namespace(self) -> str:
        """The one namespace that holds all applications, or "" if each has its own."""
        return "" if self.namespace_per_app else self.namespace

    @property
    def pod_tolerations(self) -> list[dict[str, str]]:
        """The value of `tolerations` in a pod's spec."""
        matches = (match for text in self.tolerations if (match := _TOLERATION.fullmatch(text)))
        return [
            {key: value for key, value in match.groupdict().items() if value}
            | {"operator": "Equal" if match["value"] else "Exists"}
            for match in matches
        ]


class KubernetesSettings(KubernetesOptions):
    """The cluster that the node uses in the mode `k8s`."""

    kubeconfig: FilePath | None = Field(
        default=None, description="kubeconfig file of the node's own cluster; empty uses the pod's service account"
    )
    context: str = Field(default="", description="context in `kubernetes.kubeconfig`; empty uses the current one")
    labels: dict[str, str] = Field(
        default={}, description="labels of the node's own cluster, for placement constraints"
    )
