"""Protection of a resource's application from the routes that would make it differ from its resource."""

from fastapi import Depends

from api.deps import ContextDep
from iarnet.errors import Conflict
from iarnet.models.base import AppName
from iarnet.store.base import Store


async def require_ordinary_app(store: Store, app: str) -> None:
    """Raise `Conflict` if the name is that of a resource."""
    if await store.resources.find(app):
        hint = f"Use `iarnet resources set {app}` or `iarnet resources rm {app}`."
        raise Conflict(f"{app} is a resource, which cannot be changed like an application.", where=app, hint=hint)


async def require_not_upgrading(store: Store, app: str) -> None:
    """Raise `Conflict` if the name is that of a resource to which nothing may write now."""
    if resource := await store.resources.find(app):
        resource.require_writable()


async def _check_path(app: AppName, context: ContextDep) -> None:
    await require_ordinary_app(context.store, app)


ORDINARY_APP = Depends(_check_path)
"""Refuses a resource's name in the path. List it after `require`, or it would reveal a foreign resource."""
