"""Checks that referenced components exist and can be changed, so that a request fails before a workflow starts."""

from collections.abc import Iterable

from iarnet.errors import Conflict, NotFound
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.rollout import build_open_rollout_error
from iarnet.store.base import Store


def check_component_exists(revision: Revision, component: str) -> None:
    """Raise `NotFound` if the revision has no such component."""
    check_components_exist(revision.app, revision.components, [component])


def check_components_exist(app: str, components: Iterable[Component], names: Iterable[str]) -> None:
    """Raise `NotFound` for the first of `names` that is not among the application's `components`."""
    known = [component.name for component in components]
    for name in names:
        if name not in known:
            raise NotFound(
                f"Application {app!r} has no component {name!r}.",
                where=name,
                hint=f"Available components: {', '.join(known)}.",
            )


def not_running_error(app: str, component: str = "") -> Conflict:
    """Return the error for an operation that needs a running instance."""
    message = f"Component {app}/{component} is not running." if component else f"Application {app} is not running."
    hint = (
        f"Use `iarnet apps start {app}` if it is stopped, `iarnet scale` if it has no replicas, or `iarnet "
        f"retry {app}` after a failure. Completed jobs are not restarted."
    )
    return Conflict(message, where=f"{app}/{component}".removesuffix("/"), hint=hint)


async def require_no_rollout(store: Store, app: str, action: str) -> None:
    """Raise `RolloutRefused` if the application has an open rollout. `action` is a participle, such as `scaled`."""
    if rollout := await store.rollouts.get_open(app):
        raise build_open_rollout_error(rollout, action)
