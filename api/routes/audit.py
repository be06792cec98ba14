"""Routes that list, export and verify the audit log."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Annotated

from fastapi import Body, Depends, Query
from fastapi.responses import StreamingResponse
from pydantic import AwareDatetime, Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import PrincipalDep, VisibleProjectsDep, require
from api.router import Router
from iarnet.errors import NotFound
from iarnet.models.audit import (
    MAX_SEQUENCE,
    AuditCheckpoint,
    AuditFilter,
    AuditOutcome,
    AuditRecord,
    AuditVerification,
)
from iarnet.models.base import Value
from iarnet.models.project import DEFAULT_PROJECT

router = Router(prefix="/api/v1/audit", tags=["audit"])

_READ = [require("audit.read", "node")]
_VERIFY = [require("audit.verify", "node")]
_JSON_LINES = "application/x-ndjson"
_Text = Annotated[str | None, Query(max_length=500, pattern=r"^[^\x00]*$")]


class AuditRecordList(Value):
    """A page of records, newest first. `next_before` selects the next page, and is null on the last one."""

    records: list[AuditRecord]
    next_before: int | None = Field(examples=[42])


class VerifyAuditBody(Value):
    """A checkpoint that the log must contain. Without one, the removal of the newest records is not detected."""

    checkpoint: AuditCheckpoint | None = None


async def get_audit_filter(
    context: ContextDep,
    principal: PrincipalDep,
    visible: VisibleProjectsDep,
    actor: _Text = None,
    source: _Text = None,
    action: _Text = None,
    target: _Text = None,
    outcome: AuditOutcome | None = None,
    since: AwareDatetime | None = None,
    until: AwareDatetime | None = None,
) -> AuditFilter:
    """Return the query's filter, restricted to what the caller may read."""
    projects = None if visible is None else dict.fromkeys(visible, datetime.min.replace(tzinfo=UTC))
    if projects and not principal.is_allowed("audit.read"):
        # An earlier project of the same name may have had other members.
        for name in projects.keys() - {DEFAULT_PROJECT}:
            try:
                projects[name] = (await context.store.projects.get(name)).created_at
            except NotFound:
                del projects[name]
    return AuditFilter(
        projects=projects,
        actor=actor,
        source=source,
        action=action,
        target=target,
        outcome=outcome,
        since=since,
        until=until,
    )


_FilterDep = Annotated[AuditFilter, Depends(get_audit_filter)]


@router.get(
    "",
    operation_id="listAuditRecords",
    summary="List audit records",
    responses=error_responses(NotFound),
    dependencies=_READ,
)
async def list_audit_records(
    context: ContextDep,
    filter: _FilterDep,
    before: Annotated[int | None, Query(ge=1, le=MAX_SEQUENCE)] = None,
    limit: Annotated[int, Query(ge=1, le=1000)] = 100,
) -> AuditRecordList:
    """Return the newest matching records with a sequence number below `before`.

    `action` also matches the actions below it, as `app` does `app.exec`. `since` is inclusive, and `until` is not.
    Records without a project need the permission in all projects.
    """
    found = await context.audit.list_records(filter, before=before, limit=limit + 1)
    return AuditRecordList(records=found[:limit], next_before=found[limit - 1].sequence if found[limit:] else None)


@router.get(
    "/export",
    operation_id="exportAuditRecords",
    summary="Export audit records",
    response_class=StreamingResponse,
    responses=error_responses(NotFound)
    | {200: {"description": "One record per line", "content": {_JSON_LINES: {"schema": {"type": "string"}}}}},
    dependencies=_READ,
)
async def export_audit_records(context: ContextDep, filter: _FilterDep) -> StreamingResponse:
    """Stream the matching records as JSON Lines, oldest first. Only an export of all records can be verified."""
    # Before the response starts, an unavailable database can still be reported as an error.
    pages = context.audit.read_pages(filter)
    first: list[AuditRecord] = await anext(pages, [])

    async def generate_lines() -> AsyncIterator[str]:
        page = first
        while page:
            yield "".join(f"{record.model_dump_json()}\n" for record in page)
            page = await anext(pages, [])

    return StreamingResponse(generate_lines(), media_type=_JSON_LINES)


@router.get(
    "/checkpoint",
    operation_id="getAuditCheckpoint",
    summary="Get a checkpoint of the audit log",
    responses=error_responses(),
    dependencies=_VERIFY,
)
async def get_audit_checkpoint(context: ContextDep) -> AuditCheckpoint:
    """Return the sequence number and hash of the newest record. Keep them outside the node to detect truncation."""
    return await context.audit.get_checkpoint()


@router.post(
    "/verify",
    operation_id="verifyAuditLog",
    summary="Verify the audit log",
    responses=error_responses(),
    dependencies=_VERIFY,
)
async def verify_audit_log(
    body: Annotated[VerifyAuditBody, Body(examples=[{"checkpoint": None}])], context: ContextDep
) -> AuditVerification:
    """Check every record's hash, link and signature. A damaged log gets status 200 with `intact: false`."""
    return await context.audit.verify(body.checkpoint)
