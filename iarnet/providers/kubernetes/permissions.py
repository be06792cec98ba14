"""The RBAC permissions that a Kubernetes provider uses. The manifests and the Helm chart grant exactly these.

Server-side apply needs `patch`, and also `create` if the object is new.
See https://kubernetes.io/docs/reference/access-authn-authz/rbac/.
"""

from dataclasses import dataclass

from iarnet.config.kubernetes import KubernetesOptions

_READ = ("get", "list", "watch")
_MANAGE = (*_READ, "create", "patch", "delete")


@dataclass(frozen=True)
class Rule:
    """A rule of a Role or ClusterRole.

    Attributes:
        group: The API group; empty for the core group.
        resource: The plural name, with a subresource after a slash.
        is_cluster_wide: Only a ClusterRole can grant it, even if all applications share one namespace.
        feature: What is unavailable without the rule. If empty, the provider cannot work without it.
    """

    group: str
    resource: str
    verbs: tuple[str, ...]
    is_cluster_wide: bool = False
    feature: str = ""

    @property
    def qualified_resource(self) -> str:
        """The resource as `kubectl` names it, such as `deployments.apps`."""
        return f"{self.resource}.{self.group}" if self.group else self.resource


RULES = (
    Rule("apps", "deployments", _MANAGE),
    Rule("apps", "statefulsets", _MANAGE),
    Rule("batch", "jobs", _MANAGE),
    # Annotating a gateway pod makes the kubelet update its files.
    Rule("", "pods", (*_READ, "patch", "delete")),
    Rule("", "pods/log", ("get",)),
    # A WebSocket upgrade is a GET request, and newer API servers check `create` as well.
    Rule("", "pods/exec", ("get", "create")),
    Rule(
        "",
        "pods/portforward",
        ("get", "create"),
        feature="port forwarding, and the HTTP status in health checks of /",
    ),
    Rule("", "pods/attach", ("get", "create"), feature="the progress bars of tasks"),
    Rule("", "events", _READ),
    Rule("", "services", _MANAGE),
    Rule("", "secrets", _MANAGE),
    Rule("", "configmaps", _MANAGE),
    Rule("", "persistentvolumeclaims", _MANAGE),
    Rule("policy", "poddisruptionbudgets", _MANAGE),
    Rule("networking.k8s.io", "networkpolicies", _MANAGE),
    Rule("networking.k8s.io", "ingresses", _MANAGE),
    Rule("", "limitranges", ("list",), feature="fitting pods into a LimitRange"),
    # Only for dry runs.
    Rule("", "pods", ("create",), feature="adapting pods to the Pod Security Standard `restricted`"),
    Rule("", "resourcequotas", ("list", "watch"), feature="the quota of the namespace"),
    Rule("metrics.k8s.io", "pods", ("list",), feature="resource usage"),
    Rule("", "nodes", _READ, is_cluster_wide=True, feature="the capacity of cluster nodes"),
    Rule("", "pods", ("list", "watch"), is_cluster_wide=True, feature="the requests of other workloads"),
    Rule("networking.k8s.io", "ingressclasses", ("list",), is_cluster_wide=True, feature="why a domain is pending"),
)
"""The rules for applications that share one namespace."""

NAMESPACE_RULE = Rule("", "namespaces", _MANAGE, is_cluster_wide=True)
"""The additional rule for `namespace_per_app`, with which all other rules must be cluster-wide too."""

KUBELET_RULE = Rule("", "nodes/proxy", ("get",), is_cluster_wide=True, feature="usage without the Metrics API")
"""Used if the account has it, but never asked for: it also allows commands in every pod."""


def list_rules(options: KubernetesOptions) -> tuple[Rule, ...]:
    """Return the rules that a provider with these options uses."""
    return (*RULES, NAMESPACE_RULE) if options.namespace_per_app else RULES
