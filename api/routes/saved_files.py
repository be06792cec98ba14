"""Routes for the files that instances have written outside their volumes."""

from collections.abc import AsyncIterator
from contextlib import aclosing

from fastapi import Response
from fastapi.responses import StreamingResponse
from pydantic import Field

from api.deps import ContextDep, RunsDep, StarterDep
from api.errors import error_responses
from api.permissions import AccessDep, VisibleAppsDep, require
from api.router import Router
from api.routes.task_files import BINARY, BINARY_CONTENT, DOWNLOAD_HEADERS
from api.runs.starter import RunAccepted
from api.validation.reference_checks import check_component_exists, require_no_rollout
from api.validation.resource_apps import ORDINARY_APP
from api.views.apps import load_current_revision
from iarnet.data.volumes.saved_files import expire_saved_files, read_saved_files
from iarnet.errors import ChangeInProgress, Conflict, InvalidInput, NotFound, PrerequisiteMissing, ProviderError
from iarnet.models.app import Revision
from iarnet.models.base import AppName, ComponentName, PlainText, Value
from iarnet.models.component import Component
from iarnet.models.project import is_visible
from iarnet.models.retention import PruneReport, PruneRequest
from iarnet.models.volume import build_image_volume_key
from iarnet.models.workflow_io import ChangeRequest
from iarnet.models.written_files import Directories, SavedFiles, is_within
from iarnet.planning.written_files import build_volume_overrides, find_volume
from iarnet.providers.written_paths import list_ancestors
from iarnet.store.base import Store

router = Router(prefix="/api/v1", tags=["volumes"])

_KERNEL_MOUNTS = ("/dev", "/proc", "/sys")


class SavedFilesList(Value):
    """List of saved files, newest first."""

    saved_files: list[SavedFiles]


class VolumeCreation(Value):
    """The directories of a component that become volumes."""

    component: ComponentName
    directories: Directories = Field(min_length=1, examples=[["/app/uploads"]])


@router.post(
    "/volumes/{app}",
    operation_id="createVolumes",
    summary="Turn directories into volumes",
    status_code=202,
    responses=error_responses(NotFound, Conflict, ChangeInProgress, PrerequisiteMissing),
    dependencies=[require("app.deploy", "app"), ORDINARY_APP],
)
async def create_volumes(
    app: AppName, body: VolumeCreation, context: ContextDep, starter: StarterDep, response: Response
) -> RunAccepted:
    """Start deploying the current revision with a volume for each directory that is not in one.

    The component stops. The volumes then get the files of its instances, its saved files and those of its image.
    """
    store = context.store
    if (revision := await load_current_revision(store, await store.apps.get(app))) is None:
        raise Conflict(f"Application {app!r} has never been deployed.", where=app, hint=f"iarnet deploy {app}")
    check_component_exists(revision, body.component)
    await require_no_rollout(store, app, "given a volume")
    component = next(each for each in revision.components if each.name == body.component)
    for directory in body.directories:
        await _require_mountable(store, revision, component, directory)
    request = ChangeRequest(
        app=app,
        cause="configure",
        fetch=False,
        revision=revision.number,
        settings=build_volume_overrides(component, body.directories),
        restart=(component.name,),
        restore_files={component.name: body.directories},
        skip_rollout=True,
    )
    run = await starter.change("DeployApp", request)
    response.headers["Location"] = run.follow
    return run


@router.get(
    "/saved-files",
    operation_id="listSavedFiles",
    summary="List saved files",
    responses=error_responses(),
    dependencies=[require("volume.read", "app")],
)
async def list_saved_files(
    context: ContextDep, access: AccessDep, apps: VisibleAppsDep, app: PlainText = ""
) -> SavedFilesList:
    """Return the files that the removed instances of one or all applications had written outside their volumes."""
    if app:
        await access.authorize("app", app)
    found = await context.store.saved_files.list(app or None)
    return SavedFilesList(saved_files=[s for s in found if s.is_available and (app or is_visible(s.app, apps))])


@router.get(
    "/saved-files/{app}/{files_id}",
    operation_id="downloadSavedFiles",
    summary="Download saved files",
    response_class=StreamingResponse,
    responses={
        200: {"description": "A tar archive.", "content": BINARY_CONTENT},
        **error_responses(NotFound, ProviderError),
    },
    dependencies=[require("app.exec", "app")],
)
async def download_saved_files(app: AppName, files_id: PlainText, context: ContextDep) -> StreamingResponse:
    """Return the files as a tar archive. The application has chosen their names and content."""
    saved = await _find_saved_files(context.store, app, files_id)
    chunks = read_saved_files(context.store, context.providers, saved)
    first = await anext(chunks, b"")  # an error can still become the response's status

    async def stream() -> AsyncIterator[bytes]:
        async with aclosing(chunks):
            yield first
            async for chunk in chunks:
                yield chunk

    headers = DOWNLOAD_HEADERS | {"Content-Disposition": f'attachment; filename="{app}-{saved.id}.tar"'}
    return StreamingResponse(stream(), media_type=BINARY, headers=headers)


@router.delete(
    "/saved-files/{app}/{files_id}",
    operation_id="deleteSavedFiles",
    summary="Delete saved files",
    status_code=204,
    responses=error_responses(NotFound, ProviderError, PrerequisiteMissing),
    dependencies=[require("volume.delete", "app")],
)
async def delete_saved_files(
    app: AppName, files_id: PlainText, context: ContextDep, starter: StarterDep, runs: RunsDep
) -> None:
    """Delete an archive or a kept container before it expires."""
    saved = await _find_saved_files(context.store, app, files_id)
    await expire_saved_files(context.store, saved)
    if saved.storage == "container":
        run = await starter.prune(PruneRequest(node=context.node, scope="deleted-files"))
        report: PruneReport = await runs.result(run.workflow_id, run.run_id, PruneReport)
        if problem := next((each for each in report.problems if each.where == saved.id), None):
            hint = "The container is removed when the node is next pruned."
            raise ProviderError(problem.message, where=saved.provider_id, hint=hint)


async def _find_saved_files(store: Store, app: str, id: str) -> SavedFiles:
    for saved in await store.saved_files.list(app):
        if saved.id == id and saved.is_available:
            return saved
    raise NotFound(f"{app} has no saved files {id!r}.", where=id, hint=f"See `iarnet volumes files ls {app}`.")


async def _require_mountable(store: Store, revision: Revision, component: Component, directory: str) -> None:
    """Refuse a directory in another kind of mount, whose files a new volume would hide."""
    if volume := find_volume(component.volumes, directory):
        is_usable = not (volume.read_only or volume.seed == "file")
    else:
        owner, keys = component.image_volumes.owner or component.name, await store.volumes.list(revision.app)
        mounts = [*_KERNEL_MOUNTS, *component.container.tmpfs, *component.image_volumes.keys]
        mounts += [each.binding.mount.path for each in revision.bindings if each.binding.mount]
        above = {build_image_volume_key(owner, 0, path) for path in list_ancestors(directory)}
        is_usable = above.isdisjoint(each.key for each in keys) and not any(is_within(directory, m) for m in mounts)
    if directory == "/" or not is_usable:
        raise InvalidInput(
            f"{directory} cannot become a volume, because it is the root directory or part of another mount.",
            where="directories",
            hint=f"Choose a directory that `iarnet volumes files ls {revision.app}` or a plan names.",
        )
