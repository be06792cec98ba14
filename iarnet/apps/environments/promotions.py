"""The checks that a promotion must pass (decision 0208)."""

from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.app import Promotion, Revision
from iarnet.models.image import find_image_app
from iarnet.store.base import Store


async def find_base(store: Store, app: str) -> str:
    """Return the base application of an environment, or else the application itself."""
    environment = await store.environments.find(app)
    return environment.base if environment and environment.parent else app


async def require_related(store: Store, source: str, target: str) -> None:
    """Raise `InvalidInput` unless these are two environments of one application. Images are private to those."""
    if source == target or await find_base(store, source) != await find_base(store, target):
        raise InvalidInput(
            f"{source} is not another environment of {target}.",
            where=source,
            hint=f"List them with `iarnet environments ls {target}`.",
        )


async def load_promoted_revision(store: Store, promotion: Promotion, target: str) -> Revision:
    """Return the revision that is promoted to the application `target`.

    Raises:
        InvalidInput: The applications are unrelated.
        NotFound: The revision does not exist.
        Conflict: It has never been deployed successfully.
    """
    app, number = promotion.app, promotion.revision
    await require_related(store, app, target)
    hint = f"List revisions with `iarnet deployments revisions {app}`."
    if (revision := await store.revisions.get(app, number)) is None:
        raise NotFound(f"Application {app!r} has no revision r{number}.", where=f"{app} r{number}", hint=hint)
    if number not in await store.deployments.get_deployed_revisions(app):
        message = f"Revision r{number} of {app} has never been deployed successfully, so it cannot be promoted."
        raise Conflict(message, where=f"{app} r{number}", hint=hint)
    return revision


async def list_released_image_apps(store: Store, app: str) -> list[str]:
    """Return the applications whose built images nothing needs any longer once `app` is deleted.

    These are `app` itself and deleted environments that it was promoted from, unless their images were also promoted
    to an application that remains.
    """

    async def list_image_apps(name: str) -> set[str]:
        images = (image for revision in await store.revisions.list(name) for image in revision.images.values())
        return {name, *filter(None, map(find_image_app, images))}

    released, project = await list_image_apps(app), (await store.projects.find_projects("app", {app})).get(app)
    for other in await store.apps.list():
        if other.name != app:
            released -= await list_image_apps(other.name) if other.project == project else {other.name}
    return sorted(released)
