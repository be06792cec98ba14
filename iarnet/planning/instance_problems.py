"""Problems that the recorded state of an application's instances shows."""

from collections.abc import Iterable, Iterator

from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.instance import Instance
from iarnet.models.problem import Problem


def list_instance_problems(revision: Revision, instances: Iterable[Instance]) -> list[Problem]:
    """Return the problems of a revision's instances, each once for its component."""
    found = {
        (problem.component, problem.code): problem
        for instance in instances
        if (component := revision.get_component(instance.component))
        for problem in _find_problems(component, instance)
    }
    return list(found.values())


def _find_problems(component: Component, instance: Instance) -> Iterator[Problem]:
    if instance.storage_stop:
        message, remedy = instance.explain_storage_stop()
        yield Problem(code="storage-stop", component=component.name, message=message, remedy=remedy)
