"""Creating, renewing and closing previews. `PreviewController` starts the changes that follow."""

from datetime import datetime

from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.app import AppEvent
from iarnet.models.environment import Environment, PreviewSource
from iarnet.planning.inheritance import list_withheld_variables
from iarnet.sources.url import validate_ref
from iarnet.store.base import Store


async def open_preview(
    store: Store,
    base: str,
    source: PreviewSource,
    head: str,
    now: datetime,
    *,
    actor: str,
    ttl_s: int | None = None,
    request_deployment: bool = False,
) -> Environment:
    """Create a preview or renew its TTL. Raises as `EnvironmentRepository.save_preview`, or `InvalidInput`."""
    validate_ref(source.branch)
    environment, is_new = await store.environments.save_preview(
        base, source, head, ttl_s=ttl_s, request_deployment=request_deployment
    )
    if is_new:
        message = f"created the preview {environment.app} of {source.description}"
        app, parent = await store.apps.get(environment.app), await store.apps.get(environment.parent or base)
        if withheld := list_withheld_variables(app.settings, parent.settings):
            message += f"; withheld variables: {', '.join(withheld)}"
        await add_preview_event(store, environment, "preview.created", message, now, actor=actor)
    return environment


async def close_preview(store: Store, environment: Environment, now: datetime, *, actor: str, reason: str) -> None:
    """Mark a preview for deletion with its data. Idempotent."""
    if await store.environments.mark_deleting(environment.app, if_expired=False):
        message = f"the preview {environment.app} is deleted with its data: {reason}"
        await add_preview_event(store, environment, "preview.closed", message, now, actor=actor)


async def add_preview_event(
    store: Store, environment: Environment, kind: str, message: str, now: datetime, *, actor: str = SYSTEM_ACTOR
) -> None:
    """Add an event to the log of the base application, which outlives the preview."""
    app = environment.base if environment.parent else environment.app
    data = {"preview": environment.app}
    await store.events.add(AppEvent(time=now, app=app, kind=kind, actor=actor, message=message, data=data))
