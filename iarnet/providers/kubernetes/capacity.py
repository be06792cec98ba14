"""A cluster's capacity: what its nodes can allocate, minus the requests of their pods. It is read from watches."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import ProviderRefused
from iarnet.models.devices import MAX_DEVICES, MAX_MODEL_LENGTH, Device
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import Capacity, MachineCapacity, ResourceKind, Resources
from iarnet.providers.kubernetes.cluster import Cluster, get_condition
from iarnet.providers.kubernetes.kinds import NODE, POD, RESOURCE_QUOTA, Kind, Object
from iarnet.providers.kubernetes.names import APP_LABEL, COMPONENT_LABEL, NAME_LABEL
from iarnet.providers.kubernetes.quantities import parse_amount, parse_resources

ARCHITECTURE_LABEL = "kubernetes.io/arch"

_UNFINISHED = "status.phase!=Succeeded,status.phase!=Failed"


class CapacityReader:
    """Computes the capacity from what the account may watch: nodes, pods and quotas are each optional."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._refused: dict[tuple[Kind, str | None], frozenset[str]] = {}
        self._requests: dict[tuple[str, str], Resources] = {}

    async def read_capacity(self) -> Capacity:
        """Return the capacity of the eligible nodes, within the quotas of a shared namespace.

        Storage is always unknown, because volumes come from provisioners. Without permission to watch nodes, so is
        every resource that has no quota.
        """
        options, namespace = self._cluster.options, self._cluster.names.shared_namespace
        nodes = await self.list_nodes()
        if nodes is None:
            capacity = await self._read_without_nodes()
        else:
            pods = await self._list_if_allowed(POD, None, _UNFINISHED)
            if pods is None and namespace:
                pods = await self._list_if_allowed(POD, namespace, _UNFINISHED)
            foreign = [pod for pod in pods or () if not self._cluster.names.owns(pod)]
            devices = list_devices(nodes, foreign, options.device_resources)
            capacity = self._sum_up(nodes, pods or ()).model_copy(update={"devices": devices})
        quotas = await self._list_if_allowed(RESOURCE_QUOTA, namespace) if namespace else None
        return apply_quotas(capacity, quotas or (), options.gpu_resource)

    async def list_nodes(self) -> Sequence[Object] | None:
        """Return the nodes on which instances can run, or None without permission to watch nodes."""
        nodes = await self._list_if_allowed(NODE, None)
        return None if nodes is None else select_nodes(nodes, self._cluster.options)

    def _update_requests(self, pods: Sequence[Object]) -> None:
        """Parse the requests of new and changed pods. Parsing all pods of a large cluster takes about a second."""
        known, gpu = self._requests, self._cluster.options.gpu_resource
        self._requests = {
            _get_revision(pod): known.get(_get_revision(pod)) or sum_pod_requests(pod, gpu) for pod in pods
        }

    async def _list_if_allowed(self, kind: Kind, namespace: str | None, fields: str = "") -> Sequence[Object] | None:
        """Return the objects, or None. A refusal holds until the owner's pods change, so an idle cluster is quiet."""
        activity = frozenset(pod["metadata"]["uid"] for pod in (await self._cluster.watch(POD)).list())
        if self._refused.get((kind, namespace)) == activity:
            return None
        try:
            return (await self._cluster.cache.watch(kind, namespace, fields=fields)).list()
        except ProviderRefused:
            self._refused[kind, namespace] = activity
            return None

    async def _read_without_nodes(self) -> Capacity:
        pods = (await self._cluster.watch(POD)).list()
        self._update_requests(pods)
        requested = _add_up(self._group_requests(pods)[1].values())
        unknown: tuple[ResourceKind, ...] = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis")
        return Capacity(
            total=Resources(), used=Resources(), available=Resources(), requested=requested, unknown=unknown
        )

    def _sum_up(self, nodes: Sequence[Object], pods: Sequence[Object]) -> Capacity:
        self._update_requests(pods)
        pods_by_node = defaultdict(list)
        for pod in pods:
            pods_by_node[pod["spec"].get("nodeName")].append(pod)
        total, available, machines = Resources(), Resources(), []
        for node in nodes:
            allocatable = _read_allocatable(node, self._cluster.options)
            foreign, own = self._group_requests(pods_by_node[node["metadata"]["name"]])
            machines.append(MachineCapacity(allocatable=allocatable.minus(foreign), requested=own))
            total += allocatable
            available += allocatable.minus(foreign + _add_up(own.values()))
        return Capacity(
            total=total,
            used=total.minus(available),
            available=available,
            requested=_add_up(each for machine in machines for each in machine.requested.values()),
            machines=tuple(machines),
            unknown=("storage_bytes",),
        )

    def _group_requests(self, pods: Iterable[Object]) -> tuple[Resources, dict[str, Resources]]:
        """Return the requests of other workloads, and those of the owner's instances by `{app}/{component}`."""
        foreign, own = Resources(), defaultdict[str, Resources](Resources)
        for pod in pods:
            if pod.get("status", {}).get("phase") in ("Succeeded", "Failed"):
                continue
            labels = pod["metadata"].get("labels") or {}
            requests = self._requests[_get_revision(pod)]
            if self._cluster.names.owns(pod) and NAME_LABEL in labels:
                own[f"{labels.get(APP_LABEL)}/{labels.get(COMPONENT_LABEL)}"] += requests
            else:
                foreign += requests
        return foreign, dict(own)


def select_nodes(nodes: Iterable[Object], options: KubernetesOptions) -> list[Object]:
    """Return the ready, uncordoned Linux nodes that match the node selector and have only tolerated taints.

    A provider has one architecture. Of several, the first in alphabetical order is used, which prefers `amd64`.
    """
    selector = {"kubernetes.io/os": "linux"} | options.node_selector
    eligible = [
        node
        for node in nodes
        if selector.items() <= (node["metadata"].get("labels") or {}).items()
        and not node["spec"].get("unschedulable")
        and get_condition(node, "Ready").get("status") == "True"
        and all(_is_tolerated(taint, options.pod_tolerations) for taint in node["spec"].get("taints") or ())
    ]
    architecture = min(map(get_architecture, eligible), default="")
    return [node for node in eligible if get_architecture(node) == architecture]


def describe_cluster(info: ProviderInfo, nodes: Sequence[Object] | None, options: KubernetesOptions) -> ProviderInfo:
    """Return a provider's description with the architecture of its eligible nodes, and whether any has a GPU.

    If the nodes are not visible (None), the node selector names the architecture, and the scheduler looks for GPUs.
    """
    has_gpu = nodes is None or any(_read_allocatable(node, options).gpu_millis for node in nodes)
    architecture = get_architecture(nodes[0]) if nodes else options.node_selector.get(ARCHITECTURE_LABEL)
    capabilities = info.capabilities.model_copy(update={"gpu": has_gpu})
    return info.model_copy(update={"capabilities": capabilities, "architecture": architecture or info.architecture})


def list_devices(
    nodes: Sequence[Object], foreign_pods: Sequence[Object], resources: Mapping[str, str]
) -> tuple[Device, ...]:
    """Return a device for each unit of an extended resource that the nodes have and no other workload requests.

    `resources` names the extended resource of each kind of device. The IDs only let the ledger count: the cluster's
    scheduler picks the node, and its device plugin the device.
    """
    names, devices = {node["metadata"]["name"] for node in nodes}, list[Device]()
    for kind, resource in sorted(resources.items()):
        total = sum(parse_amount(node["status"].get("allocatable", {}).get(resource, "0")) for node in nodes)
        taken = sum(
            parse_amount(((container.get("resources") or {}).get("requests") or {}).get(resource, "0"))
            for pod in foreign_pods
            if pod["spec"].get("nodeName") in names
            for container in pod["spec"]["containers"]
        )
        count = min(total - taken, MAX_DEVICES // len(resources))
        devices += (Device(id=f"{kind}-{n}", kind=kind, model=resource[:MAX_MODEL_LENGTH]) for n in range(count))
    return tuple(devices)


def get_architecture(node: Object) -> str:
    """Return a node's CPU architecture by Go's name, such as `arm64`."""
    return str(node["metadata"].get("labels", {}).get(ARCHITECTURE_LABEL, ""))


def sum_pod_requests(pod: Object, gpu_resource: str) -> Resources:
    """Return the requests by which the scheduler places a pod.

    Init containers run one at a time, next to the sidecars that started before them. Requests of the pod as a whole
    replace those of its containers. See "Resource sharing within containers" in the documentation of sidecars.
    """

    def read_requests(owner: Object) -> Resources:
        return parse_resources((owner.get("resources") or {}).get("requests") or {}, gpu_resource)

    spec, sidecars, stages = pod["spec"], Resources(), []
    for container in spec.get("initContainers") or ():
        stages.append(sidecars + read_requests(container))
        if container.get("restartPolicy") == "Always":
            sidecars = stages[-1]
    stages.append(sidecars + _add_up(map(read_requests, spec["containers"])))
    peak = {kind: whole or max(getattr(stage, kind) for stage in stages) for kind, whole in read_requests(spec)}
    return Resources(**peak) + parse_resources(spec.get("overhead") or {}, gpu_resource)


def apply_quotas(capacity: Capacity, quotas: Iterable[Object], gpu_resource: str) -> Capacity:
    """Return the capacity within ResourceQuotas. Those with scopes are ignored, because they may not apply."""
    keys: dict[str, tuple[ResourceKind, int]] = {
        **dict.fromkeys(("cpu", "requests.cpu", "limits.cpu"), ("cpu_millis", 1000)),
        **dict.fromkeys(("memory", "requests.memory", "limits.memory"), ("memory_bytes", 1)),
        f"requests.{gpu_resource}": ("gpu_millis", 1000),
    }
    total, available, unknown = dict(capacity.total), dict(capacity.available), set(capacity.unknown)
    for quota in quotas:
        if quota["spec"].get("scopes") or quota["spec"].get("scopeSelector"):
            continue
        hard, used = quota["spec"].get("hard") or {}, quota.get("status", {}).get("used") or {}
        if "limits.memory" in hard:
            capacity = capacity.model_copy(update={"counts_memory_limits": True})
        for key in hard.keys() & keys.keys():
            kind, scale = keys[key]
            limit = parse_amount(hard[key], scale)
            left = max(0, limit - parse_amount(used.get(key, "0"), scale))
            total[kind] = limit if kind in unknown else min(total[kind], limit)
            available[kind] = left if kind in unknown else min(available[kind], left)
            unknown.discard(kind)
    limited, free = Resources(**total), Resources(**available)
    return capacity.model_copy(
        update={"total": limited, "used": limited.minus(free), "available": free, "unknown": tuple(sorted(unknown))}
    )


def _read_allocatable(node: Object, options: KubernetesOptions) -> Resources:
    return parse_resources(node["status"].get("allocatable", {}), options.gpu_resource)


def _get_revision(pod: Object) -> tuple[str, str]:
    return pod["metadata"]["uid"], pod["metadata"]["resourceVersion"]


def _is_tolerated(taint: Object, tolerations: Iterable[Mapping[str, str]]) -> bool:
    return taint["effect"] == "PreferNoSchedule" or any(
        toleration["key"] == taint["key"]
        and toleration.get("effect", taint["effect"]) == taint["effect"]
        and (toleration["operator"] == "Exists" or toleration["value"] == taint.get("value"))
        for toleration in tolerations
    )


def _add_up(resources: Iterable[Resources]) -> Resources:
    return sum(resources, Resources())
