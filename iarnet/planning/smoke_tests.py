"""Selection of the components that a change smoke tests (decision 0292)."""

from collections.abc import Iterable

from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.problem import Problem
from iarnet.models.workflow_io import ChangeRequest

_AUTOMATIC_CAUSES = ("heal", "recover", "migrate", "autoscale")
# A database logs the errors of its clients, and a job's exit code is its result.
_UNTESTED_KINDS = ("database", "cache", "queue", "job")


def select_smoke_tests(
    request: ChangeRequest, revision: Revision, previous: Revision | None, known: Iterable[Problem]
) -> tuple[str, ...]:
    """Return the components that are new, have another image or have `known` problems; with `strict`, all."""
    if request.cause in _AUTOMATIC_CAUSES:
        return ()
    affected = {each.component for each in known}
    return tuple(
        each.name
        for each in revision.components
        if is_smoke_tested(each)
        if request.strict or each.name in affected or _identify(each.name, previous) != _identify(each.name, revision)
    )


def is_smoke_tested(component: Component | None) -> bool:
    """Return whether a component exists, runs, and is one that smoke tests apply to."""
    return bool(component and component.smoke_test and component.replicas and component.kind not in _UNTESTED_KINDS)


def _identify(name: str, revision: Revision | None) -> object:
    component = revision.get_component(name) if revision else None
    return component and revision and (revision.images.get(name), component.image_pin)
