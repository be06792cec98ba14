"""The settings of a component that need the permission `app.add_capabilities` (decision 0168)."""

from collections.abc import Iterable

from iarnet.errors import Forbidden
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.peer_workloads import is_safe_sysctl

# These decide how many instances run and where, not what they run.
_IGNORED_FIELDS = {"replicas", "image_volumes", "placement", "resources"}


def list_privileges(component: Component) -> list[str]:
    """Describe each setting that gives a component more access to its host than a default container has."""
    options = component.container
    return [
        *(f"the Linux capability {name}" for name in component.privileged_capabilities),
        *([f"the runtime {options.runtime}"] if options.runtime else []),
        *(f"the sysctl {name}" for name in options.sysctls if not is_safe_sysctl(name)),
    ]


def require_approved_privileges(revision: Revision, approved: Iterable[Revision]) -> None:
    """Check that each privileged component runs exactly what it runs in one of the `approved` revisions.

    Keeping the same privileges is not enough, because new code or another command would inherit them.

    Raises:
        Forbidden: A privileged component is new or has changed.
    """
    known = [_describe(each, component) for each in approved for component in each.components]
    for component in revision.components:
        if (privileges := list_privileges(component)) and _describe(revision, component) not in known:
            raise Forbidden(
                f"{component.name} uses {', '.join(privileges)}. Adding or changing such a component needs the "
                "permission app.add_capabilities.",
                where=component.name,
                component=component.name,
                hint="Remove these settings, or ask an administrator to deploy it or to grant that permission.",
            )


def _describe(revision: Revision, component: Component) -> object:
    return revision.images.get(component.name), component.model_dump(exclude=_IGNORED_FIELDS)
