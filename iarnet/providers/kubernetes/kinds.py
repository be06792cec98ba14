"""The kinds of Kubernetes objects that IARNet uses, and their paths in the API."""

from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

Object = dict[str, Any]
"""A Kubernetes object in its JSON form, with camelCase keys."""


@dataclass(frozen=True)
class Kind:
    """A kind of object. `resource` is its plural name in URLs and RBAC rules."""

    api_version: str
    name: str
    resource: str
    namespaced: bool = True

    @property
    def group(self) -> str:
        """The API group, which is empty for the core group."""
        return self.api_version.rpartition("/")[0]

    def build_path(self, namespace: str | None = None, name: str | None = None, subresource: str = "") -> str:
        """Return the URL path of an object, or of a collection if `name` is None.

        Raises:
            ValueError: A name is empty or a dot segment, so the path would address something else.
        """
        parts = ["namespaces", namespace] if self.namespaced and namespace is not None else []
        parts += [self.resource, *([] if name is None else [name]), *([subresource] if subresource else [])]
        if any(part in ("", ".", "..") for part in parts):
            raise ValueError(f"invalid namespace {namespace!r} or name {name!r} of a {self.name}")
        root = "apis" if self.group else "api"
        return f"/{root}/{self.api_version}/" + "/".join(quote(part, safe="") for part in parts)


CONFIG_MAP = Kind("v1", "ConfigMap", "configmaps")
EVENT = Kind("v1", "Event", "events")
LIMIT_RANGE = Kind("v1", "LimitRange", "limitranges")
NAMESPACE = Kind("v1", "Namespace", "namespaces", namespaced=False)
NODE = Kind("v1", "Node", "nodes", namespaced=False)
PERSISTENT_VOLUME = Kind("v1", "PersistentVolume", "persistentvolumes", namespaced=False)
PERSISTENT_VOLUME_CLAIM = Kind("v1", "PersistentVolumeClaim", "persistentvolumeclaims")
POD = Kind("v1", "Pod", "pods")
RESOURCE_QUOTA = Kind("v1", "ResourceQuota", "resourcequotas")
SECRET = Kind("v1", "Secret", "secrets")
SERVICE = Kind("v1", "Service", "services")
SERVICE_ACCOUNT = Kind("v1", "ServiceAccount", "serviceaccounts")
DEPLOYMENT = Kind("apps/v1", "Deployment", "deployments")
STATEFUL_SET = Kind("apps/v1", "StatefulSet", "statefulsets")
JOB = Kind("batch/v1", "Job", "jobs")
INGRESS = Kind("networking.k8s.io/v1", "Ingress", "ingresses")
INGRESS_CLASS = Kind("networking.k8s.io/v1", "IngressClass", "ingressclasses", namespaced=False)
NETWORK_POLICY = Kind("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies")
POD_DISRUPTION_BUDGET = Kind("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets")
STORAGE_CLASS = Kind("storage.k8s.io/v1", "StorageClass", "storageclasses", namespaced=False)
POD_METRICS = Kind("metrics.k8s.io/v1beta1", "PodMetrics", "pods")
SELF_SUBJECT_ACCESS_REVIEW = Kind(
    "authorization.k8s.io/v1", "SelfSubjectAccessReview", "selfsubjectaccessreviews", namespaced=False
)

_KINDS = {(kind.api_version, kind.name): kind for kind in list(globals().values()) if isinstance(kind, Kind)}


def get_kind(manifest: Object) -> Kind:
    """Return the kind that an object's `apiVersion` and `kind` name. Raises `KeyError` if it is not listed here."""
    return _KINDS[manifest["apiVersion"], manifest["kind"]]
