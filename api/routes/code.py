"""Routes that browse, compare and edit an application's source code."""

import re
from typing import Annotated

from fastapi import Query, Response
from pydantic import Field, StringConstraints

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, require
from api.router import Router
from api.validation.resource_apps import ORDINARY_APP
from iarnet.errors import (
    AccessDenied,
    Conflict,
    InvalidInput,
    NotFound,
    PrerequisiteMissing,
    SourceError,
    SourceTooLarge,
)
from iarnet.models.app import AppEvent
from iarnet.models.base import AppName, Value
from iarnet.models.code import CommitDiff, CommitId, EditCommit, FileContent, FileListing
from iarnet.models.source import SourceSnapshot
from iarnet.sources.base import CodeRepository, CommitRequest

router = Router(prefix="/api/v1/apps/{app}", tags=["code"])

MAX_LISTED_FILES = 20_000
_ERRORS = (NotFound, SourceError, AccessDenied, SourceTooLarge, PrerequisiteMissing)
_READ, _WRITE = [require("code.read", "app")], [require("code.write", "app")]
_PATCH_TYPE = "text/x-patch"
_VERSION_PATTERN = r"^(deployed|latest|edits|r?[1-9][0-9]{0,8}|[0-9a-f]{40})$"
_VERSION_HELP = (
    "A revision (`r3` or `3`), the full ID of an imported or saved commit, `deployed` (the latest import if nothing "
    "was deployed), `latest` (the latest import) or `edits` (the last saved edit)."
)
VersionQuery = Annotated[str, Query(pattern=_VERSION_PATTERN, description=_VERSION_HELP)]
FilePath = Annotated[str, StringConstraints(min_length=1, max_length=1024)]


class FileEdit(Value):
    """The new text of a file, stored exactly as given, or null to delete the file. A file keeps its mode."""

    path: FilePath = Field(examples=["web/index.html"])
    text: Annotated[str, StringConstraints(pattern=r"^[^\x00]*$")] | None


class SaveEditsBody(Value):
    """Files to save as one commit."""

    parent: CommitId = Field(description="The commit that was edited. If there are edits, it must be the last one.")
    message: str = Field(
        max_length=200,
        pattern=r"^[^\x00-\x1f\x7f]*[^\x00-\x20\x7f][^\x00-\x1f\x7f]*$",
        description="One line.",
        examples=["Correct the title"],
    )
    files: tuple[FileEdit, ...] = Field(min_length=1, max_length=100)


class EditBranch(Value):
    """The edits that the node holds for an application. `head` and `base` are null if there are none.

    `base` is the upstream commit below the edits, and `commits` lists them newest first. `deployed` is the commit
    that runs or ran last, and `latest` the latest import. `deployed_is_edit` stays true if the edits are discarded.
    """

    head: CommitId | None
    base: CommitId | None
    commits: tuple[EditCommit, ...]
    deployed: CommitId | None
    deployed_is_edit: bool
    latest: CommitId | None


@router.get(
    "/files", operation_id="listFiles", summary="List files", responses=error_responses(*_ERRORS), dependencies=_READ
)
async def list_files(
    app: AppName,
    context: ContextDep,
    *,
    at: VersionQuery = "deployed",
    query: Annotated[str, Query(max_length=1024, description="Text that the path contains, ignoring case.")] = "",
    limit: Annotated[int, Query(ge=1, le=MAX_LISTED_FILES)] = MAX_LISTED_FILES,
) -> FileListing:
    """Return the files in the application's directory at a commit."""
    source = await _find_source(context, app, at)
    return await _get_repository(context).list_files(source, query=query, limit=limit)


@router.get(
    "/files/content",
    operation_id="readFile",
    summary="Read a file",
    responses=error_responses(*_ERRORS),
    dependencies=_READ,
)
async def read_file(app: AppName, context: ContextDep, path: FilePath, at: VersionQuery = "deployed") -> FileContent:
    """Return the first 512 KiB of a file. Symbolic links are not followed, and submodules are not entered."""
    source = await _find_source(context, app, at)
    return await _get_repository(context).read_file(source, path)


@router.get(
    "/diff",
    operation_id="compareCode",
    summary="Compare two commits or revisions",
    responses=error_responses(*_ERRORS),
    dependencies=_READ,
)
async def compare_code(
    app: AppName,
    context: ContextDep,
    *,
    old: Annotated[str, Query(alias="from", pattern=_VERSION_PATTERN, description=_VERSION_HELP)],
    new: Annotated[str, Query(alias="to", pattern=_VERSION_PATTERN, description=_VERSION_HELP)] = "deployed",
    unified: Annotated[bool, Query(description="Also return the first 2 MiB of the diff as text.")] = False,
) -> CommitDiff:
    """Return the first 2,000 files that differ."""
    sources = await _find_source(context, app, old), await _find_source(context, app, new)
    return await _get_repository(context).compare(*sources, unified=unified)


@router.get(
    "/edits", operation_id="getEdits", summary="List edits", responses=error_responses(*_ERRORS), dependencies=_READ
)
async def get_edits(app: AppName, context: ContextDep) -> EditBranch:
    """Return the commits that were saved on the node. To deploy one, pass it as `commit` with `fetch` false."""
    revisions, commit = context.store.revisions, (await context.store.apps.get(app)).commit
    head, latest = await revisions.get_edit_head(app), await revisions.get_source(app)
    deployed = await revisions.get_source(app, commit) if commit else None
    return EditBranch(
        head=head.commit if head else None,
        base=head.edit.base if head and head.edit else None,
        commits=tuple(await _get_repository(context).list_edits(head)) if head else (),
        deployed=commit or None,
        deployed_is_edit=bool(deployed and deployed.edit),
        latest=latest.commit if latest else None,
    )


@router.post(
    "/edits",
    operation_id="saveEdits",
    summary="Save files",
    status_code=201,
    responses=error_responses(*_ERRORS, Conflict),
    dependencies=[*_WRITE, ORDINARY_APP],
)
async def save_edits(app: AppName, context: ContextDep, principal: PrincipalDep, body: SaveEditsBody) -> EditCommit:
    """Commit files to the branch that the node holds. Nothing is deployed, and nothing is pushed upstream."""
    files = {file.path: file.text for file in body.files}
    if len(files) < len(body.files):
        raise InvalidInput("A path is listed twice.", where="files", hint="List each file once.")
    parent, author = await _find_source(context, app, body.parent), principal.name
    email = re.sub(r"[^\w.@+-]", "-", author if "@" in author else f"{author}@{context.node}")
    request = CommitRequest(files, body.message.strip(), author, email, context.clock().replace(microsecond=0))
    saved = await _get_repository(context).create_commit(parent, request)
    await context.store.revisions.append_edit(saved, parent.commit)
    await _record_event(context, saved, "code-saved", author, f"Saved commit {saved.commit[:12]}: {saved.message}")
    return EditCommit(commit=saved.commit, message=saved.message, author=author, time=saved.fetched_at)


@router.delete(
    "/edits",
    operation_id="discardEdits",
    summary="Discard edits",
    status_code=204,
    responses=error_responses(NotFound, Conflict),
    dependencies=_WRITE,
)
async def discard_edits(
    app: AppName,
    context: ContextDep,
    principal: PrincipalDep,
    head: Annotated[CommitId, Query(description="The last edit, so that no newer one is discarded unseen.")],
) -> None:
    """Delete the branch of edits. Revisions that were made from it keep running, and can be rolled back to."""
    source = await _find_source(context, app, "edits")
    await context.store.revisions.discard_edits(app, head)
    await _record_event(context, source, "code-discarded", principal.name, f"Discarded the edits up to {head[:12]}.")


@router.get(
    "/edits/patch",
    operation_id="downloadPatch",
    summary="Download edits as a patch",
    response_class=Response,
    responses={200: {"content": {_PATCH_TYPE: {"schema": {"type": "string"}}}}, **error_responses(*_ERRORS)},
    dependencies=_READ,
)
async def download_patch(app: AppName, context: ContextDep, at: VersionQuery = "edits") -> Response:
    """Return the edits as a mailbox that `git am` applies to their upstream commit."""
    source = await _find_source(context, app, at)
    if source.edit is None:
        hint = f"List the edits with `iarnet apps code log {app}`."
        raise NotFound(f"Commit {source.commit[:12]} was not saved on this node.", where="at", hint=hint)
    headers = {
        "Content-Disposition": f'attachment; filename="{app}-{source.commit[:12]}.patch"',
        "X-Content-Type-Options": "nosniff",
    }
    return Response(await _get_repository(context).format_patch(source), media_type=_PATCH_TYPE, headers=headers)


async def _find_source(context: ApiContext, app: str, version: str) -> SourceSnapshot:
    """Resolve a version in the store, so that only the application's own commits ever reach Git."""
    state, revisions = await context.store.apps.get(app), context.store.revisions
    if version == "edits":
        if head := await revisions.get_edit_head(app):
            return head
        hint = f"Save a file with `iarnet apps code save -a {app} PATH --message TEXT`."
        raise NotFound(f"Application {app!r} has no edits.", where=app, hint=hint)
    commit = {"deployed": state.commit or "", "latest": ""}.get(version, version)
    hint = f"List revisions with `iarnet deployments revisions {app}`."
    if number := re.fullmatch(r"r?([0-9]{1,9})", version):
        if (revision := await revisions.get(app, int(number[1]))) is None:
            raise NotFound(f"Application {app!r} has no revision r{number[1]}.", where=version, hint=hint)
        commit = revision.commit
    if source := await revisions.get_source(app, commit):
        return source
    if commit:
        raise NotFound(f"Application {app!r} has no commit {commit[:12]}.", where=version, hint=hint)
    raise NotFound(f"Application {app!r} has not been imported yet.", where=app, hint=f"iarnet deploy {app}")


def _get_repository(context: ApiContext) -> CodeRepository:
    if context.code is None:
        raise PrerequisiteMissing("This process has no source store.", hint="Start the node with `iarnet up`.")
    return context.code


async def _record_event(context: ApiContext, source: SourceSnapshot, kind: str, actor: str, message: str) -> None:
    data = {"commit": source.commit}
    await context.store.events.add(
        AppEvent(time=context.clock(), app=source.app, kind=kind, actor=actor, message=message, data=data)
    )
