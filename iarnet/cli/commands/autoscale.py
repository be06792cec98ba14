"""The `autoscale` commands."""

from typing import Annotated, Literal

import typer

from iarnet.cli.arguments import AppArgument, ComponentArgument, validate_app_name, validate_component_name
from iarnet.cli.command_groups import Command
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import format_uptime, parse_duration

_COLUMNS = ("component", "replicas", "min", "max", "load/target", "condition")
_METRICS: dict[Literal["cpu_percent", "memory_percent", "requests_per_s"], tuple[str, str]] = {
    "cpu_percent": ("cpu", "%"),
    "memory_percent": ("memory", "%"),
    "requests_per_s": ("requests", "/s"),
}
_SCHEDULE_HINT = 'Give a cron expression, a duration and a minimum, as in --schedule "0 8 * * 1-5;10h;4".'


def list_autoscalers(ctx: typer.Context, app: AppArgument) -> None:
    """List an application's autoscalers, and explain their decisions."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "autoscalers")
    if session.output.json or not found["autoscalers"]:
        return session.output.print_result(found, "No autoscalers. Add one with `iarnet apps autoscale set`.")
    return _print_autoscalers(session, found["autoscalers"])


def set_autoscaler(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentArgument,
    minimum: Annotated[int | None, typer.Option("--min", metavar="N", help="Fewest replicas; at first 1.")] = None,
    maximum: Annotated[int | None, typer.Option("--max", metavar="N", help="Most replicas.")] = None,
    cpu: Annotated[float | None, typer.Option(metavar="PERCENT", help="Target usage of a replica's CPU.")] = None,
    memory: Annotated[float | None, typer.Option(metavar="PERCENT", help="Target usage of its memory.")] = None,
    requests: Annotated[float | None, typer.Option(metavar="N", help="Target requests per second for each.")] = None,
    up_window: Annotated[
        str | None, typer.Option(metavar="DURATION", help="How long a higher demand must last; at first 0s.")
    ] = None,
    down_window: Annotated[
        str | None, typer.Option(metavar="DURATION", help="How long a lower demand must last; at first 5m.")
    ] = None,
    schedule: Annotated[
        list[str] | None,
        typer.Option(
            metavar="CRON;DURATION;N[;ZONE]",
            help="Run at least N replicas for DURATION whenever CRON matches. Repeatable; replaces all schedules.",
        ),
    ] = None,
    predictive: Annotated[
        bool | None, typer.Option("--predictive/--no-predictive", help="Scale ahead of yesterday's increases.")
    ] = None,
) -> None:
    """Scale a component by its load or by schedule.

    Options that are not given keep their values. A target of 0 and `--schedule none` remove the setting.
    """
    session = get_session(ctx)
    validate_app_name(app)
    name = validate_component_name(component)
    given: dict[str, object] = {
        "min_replicas": minimum,
        "max_replicas": maximum,
        "cpu_percent": cpu,
        "memory_percent": memory,
        "requests_per_s": requests,
        "scale_up_window_s": None if up_window is None else _parse_seconds(up_window, "--up-window"),
        "scale_down_window_s": None if down_window is None else _parse_seconds(down_window, "--down-window"),
        "schedules": [_parse_schedule(text) for text in schedule if text != "none"] if schedule else None,
        "predictive": predictive,
    }
    existing = session.client.get("apps", app, "autoscalers")["autoscalers"]
    policy: dict[str, object] = next((dict(each["policy"]) for each in existing if each["component"] == name), {})
    policy |= {field: value for field, value in given.items() if value is not None}
    if "max_replicas" not in policy:
        raise InvalidInput("A new autoscaler needs a maximum.", where="--max", hint="Add an option such as --max 5.")
    saved = session.client.put(
        "apps", app, "autoscalers", name, body=policy | {metric: policy.get(metric) or None for metric in _METRICS}
    )
    if session.output.json:
        return session.output.print_json(saved)
    return _print_autoscalers(session, [saved])


def remove_autoscaler(ctx: typer.Context, app: AppArgument, component: ComponentArgument) -> None:
    """Return a component to manual scaling."""
    session = get_session(ctx)
    session.client.delete("apps", validate_app_name(app), "autoscalers", validate_component_name(component))
    text = (
        f"Removed the autoscaler of {component}. Its replicas stay until the next deployment. "
        f"Set them with `iarnet scale -a {app} {component}=N`."
    )
    session.output.print_result({"app": app, "component": component, "removed": True}, text)


def _parse_seconds(text: str, option: str) -> int:
    try:
        return round(parse_duration(text.strip()))
    except ValueError as error:
        raise InvalidInput(f"{option}: {error}", where=option, hint="Use a duration such as 90s or 5m.") from None


def _parse_schedule(text: str) -> dict[str, object]:
    parts = [part.strip() for part in text.split(";")]
    if len(parts) not in (3, 4) or not (parts[2].isdecimal() and len(parts[2]) < 9):
        raise InvalidInput(f"{text[:80]!r} is not a schedule.", where="--schedule", hint=_SCHEDULE_HINT)
    cron, duration, replicas, timezone, *_ = (*parts, "UTC")
    duration_s = _parse_seconds(duration, "--schedule")
    return {"cron": cron, "duration_s": duration_s, "min_replicas": int(replicas), "timezone": timezone}


def _print_autoscalers(session: CliSession, autoscalers: list[schemas.AutoscalerView]) -> None:
    session.output.print_table(_COLUMNS, map(_build_row, autoscalers))
    for each in autoscalers:
        session.output.print_text(f"{each['component']}: {each['status']['message']}")
        for schedule in each["policy"]["schedules"]:
            period = f"for {format_uptime(schedule['duration_s'])} from {schedule['cron']} ({schedule['timezone']})"
            session.output.print_text(f"{each['component']}: At least {schedule['min_replicas']} replicas {period}.")


def _build_row(autoscaler: schemas.AutoscalerView) -> tuple[object, ...]:
    policy, status = autoscaler["policy"], autoscaler["status"]
    measured = {metric: f"{value:.1f}" for metric, value in status["metrics"].items()}
    targets = [
        f"{name} {measured.get(metric, '?')} of {policy[metric]:g}{unit}"
        for metric, (name, unit) in _METRICS.items()
        if policy[metric]
    ]
    load = ", ".join([*targets, *(["predictive"] if policy["predictive"] else [])]) or "-"
    replicas = "-" if status["replicas"] is None else status["replicas"]
    bounds = (policy["min_replicas"], policy["max_replicas"])
    return (autoscaler["component"], replicas, *bounds, load, status["condition"])


COMMANDS: dict[str, Command] = {"ls": list_autoscalers, "set": set_autoscaler, "rm": remove_autoscaler}
