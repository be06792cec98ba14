"""The project on whose behalf an activity works."""

from iarnet.errors import NotFound
from iarnet.models.access import Resource
from iarnet.store.base import Store


async def get_app_project(store: Store, app: str) -> str:
    """Return an application's project from the store, never from a workflow's input. Raises `NotFound`."""
    if project := await store.projects.find_project(Resource(kind="app", name=app)):
        return project
    raise NotFound(f"Application {app!r} not found.", where=app, hint="List applications with `iarnet apps`.")
