"""SQL statements for the tokens that models have processed (decision 0334)."""

from collections.abc import Mapping

from sqlalchemy import Connection, bindparam, func, or_, select, true, update

from iarnet.models.cost import UsageFilter
from iarnet.models.token_usage import HOUR_MS, ModelUsage, TokenCounts, TokenKey
from iarnet.store.metering import clean_name, name_deleted_project
from iarnet.store.statements import select_rows
from iarnet.store.tables import projects, token_usage

_row = token_usage.c
_SUBJECT = (_row.model, _row.owner, _row.project, _row.member)
_PROJECTS = select(projects.c.name)
_LAST_SEQUENCE = select(func.max(_row.sequence)).where(
    _row.hour_ms == bindparam("hour"), _row.writer == bindparam("by")
)
_ADD = (
    update(token_usage)
    .where(*(_row[name] == bindparam(f"of_{name}") for name in (*TokenKey._fields, "writer")))
    .values({name: _row[name] + bindparam(f"of_{name}") for name in TokenCounts._fields})
    .values(sequence=bindparam("of_sequence"))
)


def add_token_batch(
    connection: Connection, writer: str, sequence: int, batch: Mapping[TokenKey, TokenCounts]
) -> None:
    """Add a batch to a writer's rows, unless they already include it."""
    if (connection.scalar(_LAST_SEQUENCE, {"hour": min(batch).hour_ms, "by": writer}) or 0) >= sequence:
        return
    for key, counts in batch.items():
        values = key._asdict() | counts._asdict() | {"writer": writer, "sequence": sequence}
        values |= {"owner": clean_name(key.owner), "member": clean_name(key.member)}
        if connection.execute(_ADD, {f"of_{name}": value for name, value in values.items()}).rowcount:
            continue
        if key.project and not select_rows(connection, _PROJECTS, name=key.project).first():
            # Not added to an existing row: a project that was deleted twice has two, which would both grow.
            values["project"] = name_deleted_project(key.project)
        connection.execute(token_usage.insert(), values)


def sum_token_usage(connection: Connection, selection: UsageFilter, model: str | None) -> list[ModelUsage]:
    """Sum the visible rows of the hours that overlap the period, most tokens first."""
    start_ms, end_ms = selection.period
    is_visible = true() if selection.projects is None else _row.project.in_(selection.projects)
    is_lent = _row.member != ""
    query = select(*_SUBJECT, *(func.sum(_row[name]) for name in TokenCounts._fields)).where(
        _row.hour_ms > start_ms - HOUR_MS,
        _row.hour_ms < end_ms,
        or_(is_lent, is_visible) if selection.includes_lent else ~is_lent & is_visible,
        true() if model is None else _row.model == model,
    )
    found = [
        ModelUsage(
            model=name,
            owner=owner,
            project=project or None,
            member=member or None,
            **TokenCounts(*map(int, sums))._asdict(),
        )
        for name, owner, project, member, *sums in connection.execute(query.group_by(*_SUBJECT).order_by(*_SUBJECT))
    ]
    return sorted(found, key=lambda each: -each.prompt_tokens - each.completion_tokens)
