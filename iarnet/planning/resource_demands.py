"""Resource demands of components, and the leases that reserve capacity for them."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime

from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.placement import PlacementDemand
from iarnet.models.plan import Operation
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.workflow_io import SelectProvidersRequest


def placement_demand(component: Component, pinned_provider: str | None) -> PlacementDemand:
    """Return a component's placement demand. `pinned_provider` is the provider it must stay on, if any."""
    return PlacementDemand(
        component=component.name,
        resources=component.resources,
        replicas=component.replicas,
        needs_volumes=bool(component.volumes),
        needs_publish=any(p.publish != "no" for p in component.ports),
        pinned=pinned_provider,
        pinned_because="already running there" if pinned_provider else "",
    )


def without_own_reservations(
    states: Iterable[ProviderState], actual: Sequence[Instance], demands: Mapping[str, PlacementDemand]
) -> list[ProviderState]:
    """Return the provider states minus the reservations of the components being placed, so these count only once."""

    def subtract_credit(state: ProviderState) -> ProviderState:
        running = (i for i in actual if i.provider_id == state.info.id and i.component in demands)
        credit = sum((demands[i.component].resources for i in running), start=Resources())
        return state.model_copy(update={"reserved": state.reserved.minus(credit)})

    return [subtract_credit(state) for state in states]


def deployment_leases(operations: Iterable[Operation], epoch: int) -> list[Lease]:
    """Return a capacity lease for each instance that the plan creates, reserved until the change ends."""
    return [
        Lease(
            id=op.spec.name,
            provider_id=op.provider_id,
            app=op.spec.app,
            component=op.component,
            instance=op.spec.name,
            resources=op.spec.resources,
            state="reserved",
            epoch=epoch,
        )
        for op in operations
        if op.kind == "deploy" and op.spec
    ]


def selection_lease(
    request: SelectProvidersRequest, component: Component, provider_id: str, until: datetime
) -> Lease:
    """Return a lease for all replicas of a component that is placed but not deployed. It expires at `until`."""
    name = f"select-{request.app}-{component.name}-{request.n}"
    return Lease(
        id=name,
        provider_id=provider_id,
        app=request.app,
        component=component.name,
        instance=name,
        resources=component.resources * component.replicas,
        state="reserved",
        expires_at=until,
    )
