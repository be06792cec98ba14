"""Selection of the applications that the return of a member can improve."""

from collections.abc import Mapping

from iarnet.models.app import App
from iarnet.models.provider import ProviderState
from iarnet.models.traffic import Service
from iarnet.store.base import Store


async def can_use_member(store: Store, app: App, node_id: str, states: Mapping[str, ProviderState]) -> bool:
    """Return whether a healing change could spread an application, serve it at a witness, or end a wait.

    It is False if the application has instances on the member, because the watch of their provider heals it.
    """
    if app.status not in ("running", "degraded", "failed"):
        return False
    if (revision := await store.revisions.get(app.name, app.revision)) is None:
        return False
    nodes = {id: state.info.node_key for id, state in states.items()}
    instances = await store.instances.list(app=app.name)
    if any(nodes.get(each.provider_id) == node_id for each in instances):
        return False
    services = await store.traffic.list_services(app.name)
    served = {_describe(each) for each in services if nodes.get(each.provider_id) == node_id}
    # A witness has missed the deployments during its absence.
    if served != {*map(_describe, services)} and any(each.id == node_id for each in revision.witnesses):
        return True
    return any(each.state == "lost" for each in instances) or any(
        len({nodes.get(each.provider_id) for each in instances if each.component == component.name}) == 1
        for component in revision.components
        if component.replicas > 1 and component.placement and component.placement.spread
    )


def _describe(service: Service) -> tuple[str, str]:
    """Return the part of a service that is the same on all providers."""
    location = {"provider_id", "address", "address_index", "subnet", "bridge", "host_port", "host_ip", "public_host"}
    return service.name, service.model_dump_json(exclude=location)
