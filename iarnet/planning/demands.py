"""What components ask of providers, and what is held for them there. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime

from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.lease import Lease
from iarnet.models.placement import Demand
from iarnet.models.plan import Operation
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.workflow_io import SelectRequest


def demand(component: Component, home: str | None) -> Demand:
    """`home`: the provider on which it runs, if it is to stay there."""
    return Demand(
        component=component.name,
        resources=component.resources,
        replicas=component.replicas,
        needs_volumes=bool(component.volumes),
        needs_publish=any(p.publish != "no" for p in component.ports),
        pinned=home,
        pinned_because="it runs there already" if home else "",
    )


def credited(
    states: Iterable[ProviderState], actual: Sequence[Instance], demands: Mapping[str, Demand]
) -> list[ProviderState]:
    """What already runs there of the same components counts once, not twice."""

    def less(state: ProviderState) -> ProviderState:
        running = (i for i in actual if i.provider_id == state.info.id and i.component in demands)
        credit = sum((demands[i.component].resources for i in running), start=Resources())
        return state.model_copy(update={"reserved": state.reserved.minus(credit)})

    return [less(state) for state in states]


def leases(operations: Iterable[Operation], epoch: int) -> list[Lease]:
    """The room of each instance that a plan makes, held until its change has ended."""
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


def selected(request: SelectRequest, component: Component, provider_id: str, until: datetime) -> Lease:
    """The room of all instances of a component that nobody deploys yet."""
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
