"""The managed resources in a cluster: controllers as instances, claims as volumes, and namespaces as networks."""

from iarnet.models.reconciliation import ManagedObject
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.claims import get_volume_key
from iarnet.providers.kubernetes.cluster import is_load_balancer, is_terminating
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import APP_LABEL
from iarnet.providers.kubernetes.workloads import WorkloadView


async def list_resources(view: WorkloadView) -> list[tuple[ManagedObject, Object]]:
    """Return each of the owner's resources with its object, whose UID is the resource's ID.

    A namespace with claims or load balancers is omitted, because it must stay for as long as they do.
    """
    cluster, names = view.cluster, view.cluster.names
    claims = (await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)).list()
    namespaces = () if names.shared_namespace else (await cluster.watch(kinds.NAMESPACE)).list()
    resources = []
    for workload in view.list_all({}):
        fields = workload.identity.model_dump(include={"id", "name", "app", "component"})
        misnamed = view.is_misnamed(workload)
        resource = ManagedObject(kind="instance", **fields, misnamed=misnamed, instance=workload.instance)
        resources.append((resource, workload.controller))
    for claim in claims:
        metadata, app, key = claim["metadata"], _get_app(claim), get_volume_key(claim)
        if app and key and not is_terminating(claim):
            misnamed = (metadata["namespace"], metadata["name"]) != (names.namespace(app), names.claim(app, key))
            resource = ManagedObject(
                kind="volume",
                id=metadata["uid"],
                name=key,
                app=app,
                component=key.partition("/")[0],
                misnamed=misnamed,
            )
            resources.append((resource, claim))
    load_balancers = filter(is_load_balancer, (await cluster.watch(kinds.SERVICE)).list())
    retained = {found["metadata"]["namespace"] for found in (*claims, *load_balancers)}
    for namespace in namespaces:
        metadata, app = namespace["metadata"], _get_app(namespace)
        if (
            metadata["name"] == names.namespace(app)
            and metadata["name"] not in retained
            and not is_terminating(namespace)
        ):
            resource = ManagedObject(kind="network", id=metadata["uid"], name=metadata["name"], app=app)
            resources.append((resource, namespace))
    return resources


def _get_app(found: Object) -> str:
    return str(found["metadata"]["labels"].get(APP_LABEL, ""))
