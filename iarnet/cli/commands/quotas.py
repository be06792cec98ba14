"""The `quotas` commands."""

import math
from collections.abc import Callable
from typing import Annotated

import typer

from iarnet.cli.arguments import is_app_name
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import parse_size_with_unit
from iarnet.errors import InvalidInput
from iarnet.models.container import MIN_BANDWIDTH_BPS
from iarnet.models.quantity import format_uptime, parse_bandwidth, parse_duration, parse_milli_units
from iarnet.models.quota import KIND_NAMES, QuotaKind, format_amount

_NO_LIMIT = "none"

_Text = str | None
_ProjectArgument = Annotated[str, typer.Argument(metavar="PROJECT", help="Project name.", show_default=False)]


def list_quotas(ctx: typer.Context) -> None:
    """List the use and the limits of your projects."""
    session = get_session(ctx)
    found = session.client.get("quotas")
    if session.output.json:
        return session.output.print_json(found)
    rows = ((each["project"], *(_format_cell(each, kind) for kind in KIND_NAMES)) for each in found["quotas"])
    session.output.print_table(("project", *KIND_NAMES.values()), rows)
    for each in found["quotas"]:
        if rates := _format_model_rates(each["quota"]):
            session.output.print_text(f"{each['project']}: calls of models are limited to {rates} per minute.")
    return None


def show_quota(ctx: typer.Context, project: _ProjectArgument) -> None:
    """Show the use and the limits of a project."""
    session = get_session(ctx)
    _print_status(session, session.client.get("projects", _validate(project), "quota"))


def set_quota(
    ctx: typer.Context,
    project: _ProjectArgument,
    *,
    cpu: Annotated[_Text, typer.Option(metavar="CORES", help="CPU cores, such as 8.")] = None,
    memory: Annotated[_Text, typer.Option(metavar="SIZE", help="Memory, such as 16Gi.")] = None,
    gpus: Annotated[_Text, typer.Option(metavar="N", help="Number of GPUs.")] = None,
    storage: Annotated[_Text, typer.Option(metavar="SIZE", help="Requested storage, such as 100Gi.")] = None,
    bandwidth: Annotated[_Text, typer.Option(metavar="RATE", help="Bandwidth, such as 100Mbit.")] = None,
    workloads: Annotated[
        _Text, typer.Option(metavar="N", help="Number of replicas and of active tasks, claims and allocations.")
    ] = None,
    monthly_spend: Annotated[_Text, typer.Option(metavar="AMOUNT", help="Cost per calendar month.")] = None,
    requests_per_minute: Annotated[_Text, typer.Option(metavar="N", help="Requests to models per minute.")] = None,
    tokens_per_minute: Annotated[
        _Text, typer.Option(metavar="N", help="Tokens of those requests per minute.")
    ] = None,
    max_priority: Annotated[
        int | None, typer.Option(metavar="N", help="Highest priority against other projects. Initially 0.")
    ] = None,
    grace_period: Annotated[
        _Text, typer.Option(metavar="DURATION", help="How long overuse lasts before work is stopped. Initially 60s.")
    ] = None,
) -> None:
    """Change limits of a project, and keep its others.

    The value `none` removes a limit. If the project uses more than a limit allows, work is stopped. Calls of
    models beyond a rate are refused.
    """
    session, project = get_session(ctx), _validate(project)
    limits: tuple[tuple[str, str, _Text, Callable[[str], float]], ...] = (
        ("cpu_millis", "--cpu", cpu, parse_milli_units),
        ("memory_bytes", "--memory", memory, parse_size_with_unit),
        ("gpu_millis", "--gpus", gpus, lambda text: 1000 * _parse_count(text)),
        ("storage_bytes", "--storage", storage, parse_size_with_unit),
        ("bandwidth_bps", "--bandwidth", bandwidth, _parse_rate),
        ("workloads", "--workloads", workloads, _parse_count),
        ("monthly_spend", "--monthly-spend", monthly_spend, _parse_amount),
        ("requests_per_minute", "--requests-per-minute", requests_per_minute, _parse_positive_count),
        ("tokens_per_minute", "--tokens-per-minute", tokens_per_minute, _parse_positive_count),
    )
    changes = {
        field: None if text == _NO_LIMIT else _parse(text, option, parse)
        for field, option, text, parse in limits
        if text is not None
    }
    if max_priority is not None:
        changes["max_priority"] = max_priority
    if grace_period is not None:
        changes["grace_period_s"] = _parse(grace_period, "--grace-period", parse_duration)
    if not changes:
        raise InvalidInput("Nothing to change.", where=project, hint="Pass a limit, such as --memory 16Gi.")
    current = session.client.get("projects", project, "quota")["quota"]
    _print_status(session, session.client.put("projects", project, "quota", body=current | changes))


def delete_quota(ctx: typer.Context, project: _ProjectArgument) -> None:
    """Remove all limits of a project."""
    session = get_session(ctx)
    session.client.delete("projects", _validate(project), "quota")
    session.output.print_result({"project": project, "removed": True}, f"Project {project} has no quota now.")


def _validate(project: str) -> str:
    if is_app_name(project):
        return project
    raise InvalidInput(f"Invalid project name `{project}`.", where="PROJECT", hint="See `iarnet admin quotas ls`.")


def _parse(text: str, option: str, parse: Callable[[str], float]) -> float:
    try:
        return parse(text)
    except ValueError as error:
        raise InvalidInput(f"{option} {error}.", where=option, hint="See `iarnet admin quotas set --help`.") from None


def _parse_count(text: str) -> int:
    if not (text.isascii() and text.isdigit()):
        raise ValueError("must be a whole number")
    return int(text)


def _parse_positive_count(text: str) -> int:
    if not (count := _parse_count(text)):
        raise ValueError(f"must be at least 1, or `{_NO_LIMIT}` for no limit")
    return count


def _parse_rate(text: str) -> int:
    rate = parse_bandwidth(text)
    if text.isdecimal() and 0 < rate < MIN_BANDWIDTH_BPS:
        raise ValueError(f"needs a unit, such as {text}Mbit")
    return rate


def _parse_amount(text: str) -> float:
    if not (text.isascii() and text.replace(".", "", 1).isdigit() and math.isfinite(float(text))):
        raise ValueError("must be an amount such as 250 or 12.5")
    return float(text)


def _print_status(session: CliSession, status: schemas.QuotaStatus) -> None:
    output, quota = session.output, status["quota"]
    if output.json:
        output.print_json(status)
        return
    rows = ((name, *_format_use_and_limit(status, kind)) for kind, name in KIND_NAMES.items())
    output.print_table(("resource", "used", "limit"), rows)
    output.print_text(f"Its priorities count as at most {quota['max_priority']} against other projects.")
    if rates := _format_model_rates(quota):
        output.print_text(f"Its calls of models are limited to {rates} per minute.")
    if status["exceeded"]:
        names, grace = ", ".join(KIND_NAMES[k] for k in status["exceeded"]), format_uptime(quota["grace_period_s"])
        output.print_note(f"Over its quota on {names}. Work is stopped after a grace period of {grace}.")
    if status["undeclared"]:
        output.print_note(f"Not limited in every part of the quota: {', '.join(status['undeclared'])}.")


def _format_model_rates(quota: schemas.Quota) -> str:
    limits = {"requests": quota["requests_per_minute"], "tokens": quota["tokens_per_minute"]}
    return " and ".join(f"{limit} {unit}" for unit, limit in limits.items() if limit)


def _format_cell(status: schemas.QuotaStatus, kind: QuotaKind) -> str:
    used, limit = _format_use_and_limit(status, kind)
    return used if limit == _NO_LIMIT else f"{used} of {limit}"


def _format_use_and_limit(status: schemas.QuotaStatus, kind: QuotaKind) -> tuple[str, str]:
    if kind == "monthly_spend":
        used, limit = status["spend"], status["quota"][kind]
    else:
        used, limit = status["used"][kind], status["quota"][kind]
    return format_amount(kind, used), _NO_LIMIT if limit is None else format_amount(kind, limit)
