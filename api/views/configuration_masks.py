"""The part of an application's configuration that a caller without `app.configure` sees.

Overrides can put a sensitive value into almost any field, and commands, files and build instructions are source code.
The fields that stay visible are therefore listed, and every other one is reset to its default.
"""

from typing import TypeVar

from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides, Revision
from iarnet.models.component import Component
from iarnet.models.plan import Plan
from iarnet.planning.revision_diff import RevisionChange

_Revision = TypeVar("_Revision", bound=Revision)

_VISIBLE_COMPONENT_FIELDS = frozenset(
    {
        *("name", "kind", "language", "framework", "root", "image", "ports", "resources", "volumes"),
        *("replicas", "singleton", "placement", "limits", "ejection", "session_affinity", "keep_alive"),
        "memory_burst",
    }
)
_VISIBLE_CHANGES = _VISIBLE_COMPONENT_FIELDS | {"", "commit", "subdir", "high_availability", "depends_on"}


def mask_revision(revision: _Revision) -> _Revision:
    """Return a revision without its overrides, secrets and bindings, and the hidden fields of its components."""
    components = tuple(map(_mask_component, revision.components))
    hidden = {"settings": AppOverrides(), "secret_versions": {}, "bindings": ()}
    return revision.model_copy(update={"components": components, **hidden})


def mask_analysis(analysis: Analysis) -> Analysis:
    """Return an analysis without its evidence and the hidden fields of its components."""
    return analysis.model_copy(
        update={"components": tuple(map(_mask_component, analysis.components)), "evidence": ()}
    )


def mask_plan(plan: Plan) -> Plan:
    """Return a plan without the specs of its instances and builds."""
    operations = tuple(each.model_copy(update={"spec": None, "build": None}) for each in plan.operations)
    return plan.model_copy(update={"operations": operations})


def mask_change(change: RevisionChange) -> RevisionChange:
    """Return a change, reported like that of a secret if its field is hidden."""
    if change.field.partition(".")[0] in _VISIBLE_CHANGES:
        return change
    return change.model_copy(update={"before": None, "after": None, "secret": True})


def _mask_component(component: Component) -> Component:
    # A component that is built has no image, which validation would refuse once its build is hidden.
    return Component.model_construct(**{field: getattr(component, field) for field in _VISIBLE_COMPONENT_FIELDS})
