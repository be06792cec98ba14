"""Assessment of whether an application is available (decision 0227). No I/O."""

from collections.abc import Collection, Sequence

from iarnet.models.app import App, Revision
from iarnet.models.availability import ObservedState
from iarnet.models.instance import Instance
from iarnet.models.traffic import Endpoint

_STOPPED_STATUSES = ("idle", "stopping", "stopped", "deleting")


def assess_availability(
    app: App,
    revision: Revision | None,
    instances: Sequence[Instance],
    endpoints: Sequence[Endpoint],
    observed_providers: Collection[str],
) -> ObservedState | None:
    """Return an application's state, or None if it is unknown, as when a provider is not observed.

    It is up if each component of its current revision, except for jobs, completed ones and those scaled to zero, has
    a running instance. If the component has endpoints, that instance must be an active one.
    """
    if revision is None or app.status in _STOPPED_STATUSES:
        return "stopped"
    required = {
        each.name
        for each in revision.components
        if each.kind != "job"
        and each.replicas
        and revision.get_tree(each.name)
        and not any(i.component == each.name and i.is_complete(each) for i in instances)
    }
    if not required:
        return "stopped"
    routed = {endpoint.component for endpoint in endpoints if endpoint.revision is not None}
    active = {(endpoint.instance, endpoint.provider_id) for endpoint in endpoints if endpoint.state == "active"}
    serving = {
        each.component
        for each in instances
        if each.provider_id in observed_providers
        and each.state == "running"
        and (each.component not in routed or (each.name, each.provider_id) in active)
    }
    unobserved = {each.component for each in instances if each.provider_id not in observed_providers}
    if app.status == "deploying":
        # The new revision may have dropped a component of which nothing is left.
        unobserved |= required - routed - {each.component for each in instances}
    if required - serving - unobserved:
        return "down"
    return None if required - serving else "up"
