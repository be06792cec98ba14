"""Resource demands of components, and the leases that reserve capacity for them."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime

from iarnet.models.component import Component, PlacementConstraints
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.peer_workloads import find_component_refusal
from iarnet.models.placement import Placement, PlacementDemand, Requirement
from iarnet.models.plan import Operation
from iarnet.models.pod_limits import find_pod_refusal
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.workflow_io import SelectProvidersRequest
from iarnet.planning.desired_state import join_component_name
from iarnet.planning.requirements import AppFeatures, list_requirements, uses_secrets


def placement_demand(
    component: Component, architectures: tuple[str, ...] = (), features: AppFeatures = AppFeatures()
) -> PlacementDemand:
    """Return a component's placement demand. `architectures` are those of its image, if known."""
    if not component.replicas:  # nothing runs, so nothing may split the application or refuse it
        return PlacementDemand(component=component.name, resources=component.resources, replicas=0)
    refusal, pod = find_component_refusal(component), find_pod_refusal(component)
    return PlacementDemand(
        component=component.name,
        resources=component.resources,
        replicas=component.replicas,
        needs_volumes=bool(component.volumes),
        requirements=list_requirements(component, features),
        needs_secrets=uses_secrets(component),
        is_built=component.build is not None,
        architectures=architectures,
        container_options=tuple(component.container.model_dump(exclude_defaults=True)),
        peer_refusal=refusal.request if refusal else "",
        pod_refusal=pod.describe() if pod else "",
        constraints=component.placement or PlacementConstraints(),
    )


def add_requirements(demand: PlacementDemand, requirements: Iterable[Requirement]) -> PlacementDemand:
    """Return a demand with further requirements, unless it has no replicas."""
    combined = (*demand.requirements, *requirements)
    return demand.model_copy(update={"requirements": combined}) if demand.replicas else demand


def without_own_reservations(
    states: Iterable[ProviderState], actual: Sequence[Instance], demands: Mapping[str, PlacementDemand]
) -> list[ProviderState]:
    """Return the provider states minus the reservations of the components being placed, so these count only once."""

    def subtract_credit(state: ProviderState) -> ProviderState:
        running = [i for i in actual if i.provider_id == state.info.id and i.component in demands]
        credit = sum((demands[i.component].resources for i in running), start=Resources())
        capacity = state.capacity.release_machines({f"{i.app}/{i.component}" for i in running})
        return state.model_copy(update={"reserved": state.reserved.minus(credit), "capacity": capacity})

    return [subtract_credit(state) for state in states]


def deployment_leases(
    operations: Iterable[Operation], epoch: int, states: Mapping[str, ProviderState]
) -> list[Lease]:
    """Return a capacity lease for each instance that the plan creates, reserved until the change ends."""
    return [
        Lease(
            id=op.spec.name,
            provider_id=op.provider_id,
            app=op.spec.app,
            component=op.component,
            instance=op.spec.name,
            resources=op.spec.resources,
            bandwidth_bps=op.spec.container.bandwidth_bps,
            cpu_limit_millis=op.spec.container.cpu_limit_millis,
            memory_headroom_bytes=op.spec.request_memory_headroom(states[op.provider_id].capacity),
            state="reserved",
            epoch=epoch,
        )
        for op in operations
        if op.kind == "deploy" and op.spec
    ]


def add_grants(operations: Iterable[Operation], leases: Iterable[Lease]) -> tuple[Operation, ...]:
    """Return the operations with the devices and the memory headroom that the ledger has granted in their specs."""
    granted = {
        (lease.provider_id, lease.instance): {"memory_headroom_bytes": lease.memory_headroom_bytes}
        | ({"devices": lease.devices} if lease.devices else {})
        for lease in leases
    }
    return tuple(
        op.model_copy(update={"spec": op.spec.model_copy(update=grants)})
        if op.spec and (grants := granted.get((op.provider_id, op.spec.name)))
        else op
        for op in operations
    )


def selection_leases(
    request: SelectProvidersRequest, component: Component, placement: Placement, until: datetime
) -> list[Lease]:
    """Return a lease per provider for the replicas of a component that is placed but not deployed.

    The leases expire at `until`. Replicas with GPUs get one each, because each needs its own choice of devices.
    """
    replicas = Counter(placement.get_provider_id(component.name, n) for n in range(component.replicas))
    base = f"select-{join_component_name(request.app, component.name)}-{request.n}"
    parts = [(f"{base}-{id}" if len(replicas) > 1 else base, id, count) for id, count in replicas.items()]
    if component.resources.gpu_millis:
        parts = [(f"{name}-{n}", id, 1) for name, id, count in parts for n in range(count)]
    return [
        Lease(
            id=name,
            provider_id=provider_id,
            app=request.app,
            component=component.name,
            instance=name,
            resources=component.resources * count,
            bandwidth_bps=component.container.bandwidth_bps * count,
            state="reserved",
            expires_at=until,
        )
        for name, provider_id, count in parts
        if provider_id
    ]
