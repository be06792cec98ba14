"""The instances in a cluster, as the watch cache shows them. Reading them costs no request."""

import asyncio
from collections import defaultdict
from collections.abc import Sequence

from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cache import Watch
from iarnet.providers.kubernetes.cluster import Cluster, is_terminating
from iarnet.providers.kubernetes.controllers import CONTROLLER_KINDS, Workload, read_identity
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import NAME_LABEL


class WorkloadView:
    """Always current. Its methods raise the error of a failing watch."""

    def __init__(self, cluster: Cluster, pods: Watch, controllers: Sequence[Watch]) -> None:
        self.cluster = cluster
        self.pods = pods
        self.controllers = controllers

    def get(self, name: str) -> Workload | None:
        """Return the workload of an instance, or None if it doesn't exist or is misnamed."""
        found = self.list_all(self.cluster.names.selector(instance=name))
        return next((each for each in found if each.identity.name == name and not self.is_misnamed(each)), None)

    def list_all(self, labels: dict[str, str]) -> list[Workload]:
        """Return the workloads whose controllers have all of these labels, including misnamed ones."""
        pods = defaultdict(list)
        for pod in self.pods.list(labels=labels):
            pods[_get_instance_key(pod)].append(pod)
        return [
            Workload(identity, controller, pods[_get_instance_key(controller)])
            for watch in self.controllers
            for controller in watch.list(labels=labels)
            if not is_terminating(controller) and (identity := read_identity(controller, self.cluster.provider_id))
        ]

    def list_pods(self, controller: Object) -> Sequence[Object]:
        """Return the pods with the instance label of a controller."""
        namespace, name = _get_instance_key(controller)
        return self.pods.list(namespace, labels={NAME_LABEL: name})

    def is_misnamed(self, workload: Workload) -> bool:
        """Return whether a controller is not where a deployment of its instance would create it."""
        names, metadata = self.cluster.names, workload.controller["metadata"]
        expected = names.namespace(workload.identity.app), names.controller(workload.identity.name)
        return (metadata["namespace"], metadata["name"]) != expected


async def watch_workloads(cluster: Cluster) -> WorkloadView:
    """Return the view of the owner's instances. Only the first call costs requests."""
    pods, *controllers = await asyncio.gather(*map(cluster.watch, (kinds.POD, *CONTROLLER_KINDS)))
    return WorkloadView(cluster, pods, controllers)


def _get_instance_key(found: Object) -> tuple[str, str]:
    return found["metadata"]["namespace"], found["metadata"]["labels"].get(NAME_LABEL, "")
