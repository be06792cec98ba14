"""The `alerts rules` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import ComponentOption
from iarnet.cli.commands.alerts import AllProjectsOption, AppOption, format_scope, parse_seconds
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import format_uptime

_RuleArgument = Annotated[str, typer.Argument(metavar="NAME", help="The rule's name.", show_default=False)]
# The options that each type of condition accepts, with their fields.
_METRIC_FIELDS = {"--metric": "metric", "--for": "for_s", "--keep-firing": "keep_firing_s"}
_FIELDS = {
    "threshold": _METRIC_FIELDS | {"--above": "above", "--below": "below"},
    "anomaly": _METRIC_FIELDS | {"--anomaly": "direction", "--deviations": "deviations"},
    "event": {"--event": "events", "--resolved-by": "resolved_by", "--ttl": "expires_after_s"},
}


def list_rules(ctx: typer.Context) -> None:
    """List alert rules, including the built-in ones."""
    session = get_session(ctx)
    found = session.client.get("alert-rules")
    if session.output.json:
        return session.output.print_json(found)
    rows = [
        (
            rule["name"],
            "(built in)" if rule["is_builtin"] else format_scope(rule),
            rule["severity"] if rule["enabled"] else "disabled",
            f"{rule['app'] or '*'}/{rule['component'] or '*'}",
            _format_condition(rule["condition"]),
        )
        for rule in found["rules"]
    ]
    return session.output.print_table(("name", "project", "severity", "target", "condition"), rows)


def set_rule(
    ctx: typer.Context,
    name: _RuleArgument,
    metric: Annotated[str | None, typer.Option("--metric", metavar="METRIC", help="Such as p95_s.")] = None,
    above: Annotated[float | None, typer.Option(metavar="VALUE", help="Fire above this value.")] = None,
    below: Annotated[float | None, typer.Option(metavar="VALUE", help="Fire below this value.")] = None,
    anomaly: Annotated[
        str | None, typer.Option(metavar="SIDE", help="Fire far from the usual value: above, below or both.")
    ] = None,
    deviations: Annotated[float | None, typer.Option(metavar="N", help="How far that is; by default 4.")] = None,
    duration: Annotated[
        str | None, typer.Option("--for", metavar="DURATION", help="How long the condition must hold.")
    ] = None,
    keep_firing: Annotated[
        str | None, typer.Option(metavar="DURATION", help="How long it must be over; by default 1m.")
    ] = None,
    event: Annotated[
        list[str] | None, typer.Option(metavar="KIND", help="Fire on this event; * matches any text. Repeatable.")
    ] = None,
    resolved_by: Annotated[
        list[str] | None, typer.Option(metavar="KIND", help="Resolve on this event. Repeatable.")
    ] = None,
    ttl: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Resolve this long after the latest event.")
    ] = None,
    app: AppOption = None,
    component: ComponentOption = None,
    severity: Annotated[str, typer.Option(metavar="LEVEL", help="info, warning or critical.")] = "warning",
    description: Annotated[
        str, typer.Option(metavar="TEXT", help="Text for notifications.", show_default=False)
    ] = "",
    all_projects: AllProjectsOption = False,
) -> None:
    """Create or replace a rule on a metric or on events."""
    session = get_session(ctx)
    durations = {"--for": duration, "--keep-firing": keep_firing, "--ttl": ttl}
    options: dict[str, object] = {"--metric": metric, "--above": above, "--below": below, "--anomaly": anomaly}
    options |= {"--deviations": deviations, "--event": event or None, "--resolved-by": resolved_by or None}
    options |= {option: parse_seconds(text, option) for option, text in durations.items() if text is not None}
    body = {"app": app, "component": component, "severity": severity, "description": description}
    condition = _build_condition({option: value for option, value in options.items() if value is not None})
    saved = session.client.put("alert-rules", name, body={**body, "condition": condition}, all_projects=all_projects)
    session.output.print_result(saved, f"Stored the rule {name}: {_format_condition(saved['condition'])}.")


def enable_rule(ctx: typer.Context, name: _RuleArgument, all_projects: AllProjectsOption = False) -> None:
    """Enable a rule."""
    _set_enabled(ctx, name, is_enabled=True, all_projects=all_projects)


def disable_rule(ctx: typer.Context, name: _RuleArgument, all_projects: AllProjectsOption = False) -> None:
    """Disable a rule, such as a built-in one, and resolve its alerts."""
    _set_enabled(ctx, name, is_enabled=False, all_projects=all_projects)


def remove_rule(ctx: typer.Context, name: _RuleArgument, all_projects: AllProjectsOption = False) -> None:
    """Remove a rule.

    A built-in rule of that name applies again.
    """
    session = get_session(ctx)
    session.client.delete("alert-rules", name, all_projects=all_projects)
    session.output.print_result({"name": name, "removed": True}, f"Removed the rule {name}.")


def _set_enabled(ctx: typer.Context, name: str, *, is_enabled: bool, all_projects: bool) -> None:
    session = get_session(ctx)
    saved = session.client.patch("alert-rules", name, body={"enabled": is_enabled}, all_projects=all_projects)
    scope = f"the project {saved['project']}" if saved["project"] else "all projects"
    session.output.print_result(saved, f"{'Enabled' if is_enabled else 'Disabled'} the rule {name} in {scope}.")


def _build_condition(given: dict[str, object]) -> dict[str, object]:
    hint = "Pass --metric with --above, --below or --anomaly, or pass --event."
    if not given.keys() & {"--metric", "--event"}:
        raise InvalidInput("The rule has no condition.", where="--metric", hint=hint)
    kind = "event" if "--event" in given else "anomaly" if "--anomaly" in given else "threshold"
    if unused := [option for option in given if option not in _FIELDS[kind]]:
        raise InvalidInput(f"{unused[0]} has no effect on a rule of the type {kind}.", where=unused[0], hint=hint)
    return {"type": kind} | {_FIELDS[kind][option]: value for option, value in given.items()}


def _format_condition(
    condition: schemas.AnomalyCondition | schemas.EventCondition | schemas.ThresholdCondition,
) -> str:
    if condition["type"] == "event":
        until = f" until {' or '.join(condition['resolved_by'])}" if condition["resolved_by"] else ""
        return " or ".join(condition["events"]) + until
    if condition["type"] == "anomaly":
        sign = {"above": "+", "below": "-", "both": "±"}[condition["direction"]]
        relation = f"beyond {sign}{condition['deviations']:g} deviations"
    else:
        relation = f"< {condition['below']:g}" if condition["above"] is None else f"> {condition['above']:g}"
    duration = f" for {format_uptime(condition['for_s'])}" if condition["for_s"] else ""
    return f"{condition['metric']} {relation}{duration}"
