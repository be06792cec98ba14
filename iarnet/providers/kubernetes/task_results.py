"""The result of a task, confirmed with the API server where the watches may mislead. The first result is final."""

from iarnet.models.instance import Instance
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.controllers import is_disk_eviction
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.workloads import WorkloadView


async def inspect_task(view: WorkloadView, name: str) -> Instance | None:
    """Return a task's instance, or None if its Job does not exist. A task that has not ended costs no request."""
    cluster, workload = view.cluster, view.get(name)
    if workload and workload.pod is None and workload.instance.state == "lost":
        # The watch of pods can lag behind that of Jobs.
        namespace, labels = workload.controller["metadata"]["namespace"], cluster.names.selector(instance=name)
        for pod in await cluster.client.list(kinds.POD, namespace, labels=labels):
            await cluster.cache.observe_write(kinds.POD, pod)
        workload = view.get(name)
    if workload is None:
        return None
    if workload.pod and workload.instance.state == "exited" and await _has_disk_eviction_event(view, workload.pod):
        return workload.instance.model_copy(update={"exceeded_disk_limit": True})
    return workload.instance


async def _has_disk_eviction_event(view: WorkloadView, pod: Object) -> bool:
    """Check for the only trace of such an eviction if the program responds to SIGTERM with the exit code 0."""
    if not any("ephemeral-storage" in each["resources"].get("limits", ()) for each in pod["spec"]["containers"]):
        return False
    namespace, selector = pod["metadata"]["namespace"], f"involvedObject.uid={pod['metadata']['uid']},reason=Evicted"
    return any(map(is_disk_eviction, await view.cluster.client.list(kinds.EVENT, namespace, fields=selector)))
