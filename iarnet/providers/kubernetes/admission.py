"""The rules of a namespace for pods, and the settings that the provider's operator gives to all pods."""

import asyncio
import re
from collections.abc import Sequence
from dataclasses import dataclass

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import Conflict, InsufficientCapacity, NotFound, ProviderRefused
from iarnet.models.instance import InstanceSpec
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.kinds import Kind, Object
from iarnet.providers.kubernetes.limit_ranges import NamespaceLimits
from iarnet.providers.kubernetes.names import CONTAINER_NAME

_RESTRICTED = 'violates PodSecurity "restricted'
# The default service account of a new namespace appears a moment after it.
_DEFAULT_ACCOUNT_MISSING = re.compile(r"error looking up service account [^/ ]+/default:")
_ACCOUNT_ATTEMPTS, _ACCOUNT_INTERVAL_S = 200, 0.05
_MISSING_OBJECT_HINTS = {
    r"error looking up service account": "Create the ServiceAccount, or correct the provider's `service_account`.",
    r"no PriorityClass with name": "Create the PriorityClass, or correct the provider's `priority_class`.",
    r'RuntimeClass "[^"]*" not found': "Set `runtime` to one that `kubectl get runtimeclasses` lists, or remove it.",
}


@dataclass(frozen=True)
class NamespacePolicy:
    """The rules of a namespace, as far as the account may see them.

    Attributes:
        is_restricted: It enforces the Pod Security Standard `restricted`.
    """

    namespace: str
    limits: NamespaceLimits
    is_restricted: bool


async def read_policy(cluster: Cluster, spec: InstanceSpec) -> NamespacePolicy:
    """Return the rules of an instance's namespace. One that does not exist yet has none.

    Pod Security is found by the dry run of a pod that violates `restricted` only by running as root. Unlike the
    namespace's labels, this also shows the cluster's default and its exemptions.

    Raises:
        ProviderRefused: The runtime class is not allowed, or an object that the pod refers to does not exist.
    """
    options, namespace, runtime = cluster.options, cluster.names.namespace(spec.app), spec.container.runtime
    if runtime and options.runtime_classes and runtime not in options.runtime_classes:
        raise ProviderRefused(
            f"{spec.component} uses the runtime {runtime}, which provider {cluster.provider_id} does not allow.",
            where=spec.name,
            component=spec.component,
            hint=f"Use {' or '.join(options.runtime_classes)}, or add it to the provider's `runtime_classes`.",
        )
    limits = await read_limits(cluster, spec.app)
    probe = _build_probe(namespace, options, limits, runtime)
    for _ in range(_ACCOUNT_ATTEMPTS):
        if not is_default_account_missing(refusal := await _try_pod(cluster, probe)):
            break
        await asyncio.sleep(_ACCOUNT_INTERVAL_S)
    if hint := find_missing_object_hint(refusal):
        raise ProviderRefused(
            f"{spec.component} cannot get a pod in namespace {namespace}: {refusal.partition('forbidden: ')[2]}.",
            where=f"provider {cluster.provider_id}",
            component=spec.component,
            hint=hint,
        )
    return NamespacePolicy(namespace, limits, _RESTRICTED in refusal)


async def read_limits(cluster: Cluster, app: str) -> NamespaceLimits:
    """Return the LimitRanges and quotas of an application's namespace, or none of a kind that may not be listed."""

    async def list_if_allowed(kind: Kind) -> Sequence[Object]:
        try:
            return await cluster.client.list(kind, cluster.names.namespace(app))
        except ProviderRefused:
            return ()

    return NamespaceLimits(*await asyncio.gather(*map(list_if_allowed, (kinds.LIMIT_RANGE, kinds.RESOURCE_QUOTA))))


def adapt_pod(
    pod: Object, options: KubernetesOptions, limits: NamespaceLimits, spec: InstanceSpec | None = None
) -> None:
    """Give a pod's spec the operator's settings, and fit its resources, in place. Raises as `fit_pod`."""
    settings = {"serviceAccountName": options.service_account, "priorityClassName": options.priority_class}
    pod.update({key: name for key, name in settings.items() if name})
    limits.fit_pod(pod, spec)


def is_default_account_missing(message: str) -> bool:
    """Return whether a pod was refused only because its namespace is very new."""
    return _DEFAULT_ACCOUNT_MISSING.search(message) is not None


def find_missing_object_hint(message: str) -> str:
    """Return the next step if a pod was refused because an object that it names does not exist, or else ""."""
    hints = (hint for pattern, hint in _MISSING_OBJECT_HINTS.items() if re.search(pattern, message))
    return "" if is_default_account_missing(message) else next(hints, "")


def _build_probe(namespace: str, options: KubernetesOptions, limits: NamespaceLimits, runtime: str | None) -> Object:
    amounts = {"cpu": "10m", "memory": "16Mi"}
    container = {
        "name": CONTAINER_NAME,
        "image": options.task_files_image,
        # LimitRanges are checked before Pod Security. Those that cannot be read supply their defaults.
        "resources": {"requests": amounts, "limits": amounts} if limits.ranges else {},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    pod = {
        "containers": [container],
        "automountServiceAccountToken": False,
        "securityContext": {"runAsUser": 0, "seccompProfile": {"type": "RuntimeDefault"}},
        **({"runtimeClassName": runtime} if runtime else {}),
    }
    adapt_pod(pod, options, limits)
    metadata = {"name": "iarnet-admission-probe", "namespace": namespace}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod}


async def _try_pod(cluster: Cluster, pod: Object) -> str:
    """Return why the API server would refuse a pod, or "". Nothing is created."""
    path = kinds.POD.build_path(pod["metadata"]["namespace"])
    try:
        await cluster.client.request("POST", path, query=[("dryRun", "All")], body=pod, action="check a pod")
    except (ProviderRefused, InsufficientCapacity, NotFound, Conflict) as error:
        return error.message.removesuffix(" (Forbidden)")
    return ""
