"""The namespace of each application. A configured shared namespace is never created or deleted."""

import asyncio

from iarnet.errors import Conflict
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import (
    Cluster,
    format_describe_command,
    get_condition,
    is_load_balancer,
    is_terminating,
)
from iarnet.providers.kubernetes.kinds import Object

_TERMINATION_TIMEOUT_S = 90.0
# With one of these conditions, a namespace is waiting for something other than Kubernetes' own cleanup.
_BLOCKING_CONDITIONS = (
    "NamespaceFinalizersRemaining",
    "NamespaceDeletionDiscoveryFailure",
    "NamespaceDeletionContentFailure",
)
_CONTENT_KINDS = (
    *(kinds.PERSISTENT_VOLUME_CLAIM, kinds.DEPLOYMENT, kinds.STATEFUL_SET, kinds.JOB, kinds.POD, kinds.SERVICE),
    *(kinds.SECRET, kinds.CONFIG_MAP, kinds.INGRESS, kinds.NETWORK_POLICY, kinds.POD_DISRUPTION_BUDGET),
)
_IN_USE_KINDS = ("PersistentVolumeClaim", "Deployment", "StatefulSet", "Job")
# Kubernetes and OpenShift put these ConfigMaps into every namespace.
_GENERATED_NAMES = ("kube-root-ca.crt", "openshift-service-ca.crt")


async def ensure_namespace(cluster: Cluster, app: str) -> str:
    """Create the application's namespace if necessary, and return its name.

    A namespace that an earlier release is still deleting is waited for.

    Raises:
        SpecMismatch: The namespace is not the owner's.
        Conflict: It is terminating, and something blocks its deletion.
    """
    name = cluster.names.namespace(app)
    if cluster.names.shared_namespace:
        return name
    watch = await cluster.watch(kinds.NAMESPACE)

    def is_usable_or_gone() -> bool:
        found = watch.get(None, name)
        if found and is_terminating(found) and (reason := _find_blocking_reason(found)):
            raise _terminating_error(cluster, found, reason)
        return not (found and is_terminating(found))

    try:
        await watch.wait_for(is_usable_or_gone, timeout_s=_TERMINATION_TIMEOUT_S)
    except TimeoutError:
        if found := watch.get(None, name):
            reason = get_condition(found, "NamespaceContentRemaining").get("message", "no reason is reported")
            raise _terminating_error(cluster, found, reason) from None
    if watch.get(None, name) is None:
        metadata = {"name": name, "labels": cluster.names.labels(app)}
        await cluster.create_owned({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    return name


async def remove_namespace(cluster: Cluster, app: str) -> None:
    """Start deleting the application's namespace, unless `list_retained_objects` finds anything in it."""
    if cluster.names.shared_namespace:
        return
    found = (await cluster.watch(kinds.NAMESPACE)).get(None, cluster.names.namespace(app))
    if found and not is_terminating(found) and not await list_retained_objects(cluster, found["metadata"]["name"]):
        await cluster.delete(found)


async def list_retained_objects(cluster: Cluster, namespace: str) -> list[Object]:
    """Return the objects that must not be deleted along with a namespace, among the kinds that IARNet may list."""
    lists = await asyncio.gather(*(cluster.client.list(kind, namespace) for kind in _CONTENT_KINDS))
    return [
        found
        for objects in lists
        for found in objects
        if not is_terminating(found)
        and found["metadata"]["name"] not in _GENERATED_NAMES
        and (found["kind"] in _IN_USE_KINDS or is_load_balancer(found) or not cluster.names.owns(found))
    ]


def _find_blocking_reason(namespace: Object) -> str:
    conditions = (get_condition(namespace, name) for name in _BLOCKING_CONDITIONS)
    return "; ".join(condition["message"] for condition in conditions if condition.get("status") == "True")


def _terminating_error(cluster: Cluster, namespace: Object, reason: str) -> Conflict:
    return Conflict(
        f"Namespace {namespace['metadata']['name']} is terminating: {reason}.",
        where=f"provider {cluster.provider_id}",
        hint=f"Find what blocks its deletion with `{format_describe_command(namespace)}` and remove it, then retry.",
    )
