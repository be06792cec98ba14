"""Is what a request names really there? Asked before anything is started, so that the answer comes at once."""

from collections.abc import Iterable

from iarnet.errors import Conflict, NotFound
from iarnet.models.app import Revision
from iarnet.secrets.base import Secrets, holding


async def check_secrets(secrets: Secrets, names: Iterable[str | None]) -> None:
    """Raises `NotFound`."""
    for name in filter(None, names):
        if name not in await secrets.names(name):
            hint = f"store it first: iarnet secrets set {name}"
            raise NotFound(f"there is no secret {name!r}", where=name, hint=hint)


async def check_credential(secrets: Secrets, credential: str | None) -> None:
    """Raises `NotFound`."""
    if credential:
        await check_secrets(secrets, [holding(credential)])


def check_component(revision: Revision, component: str) -> None:
    """Raises `NotFound`."""
    if revision.component(component) is None:
        names = ", ".join(c.name for c in revision.components)
        raise NotFound(f"{revision.app!r} has no component {component!r}", where=component, hint=f"it has {names}")


def not_running(app: str, component: str = "") -> Conflict:
    """For what can only be done to something that runs."""
    what = f"{component} of {app} does not run" if component else f"nothing of {app} runs"
    hint = (
        f"`iarnet start {app}` starts what is stopped, `iarnet scale` gives it replicas, `iarnet retry {app}` goes on"
        " after a failure; a job that has ended stays so"
    )
    return Conflict(what, where=f"{app}/{component}".removesuffix("/"), hint=hint)
