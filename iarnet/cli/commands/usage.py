"""The `apps metrics` command."""

from collections.abc import Callable, Sequence
from typing import Annotated, Literal

import typer

from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

Metric = Literal[
    "cpu_millis",
    "memory_bytes",
    "gpu_millis",
    "gpu_memory_bytes",
    "storage_bytes",
    "received_bytes_per_s",
    "sent_bytes_per_s",
    "requests_per_s",
    "error_share",
    "mean_s",
    "p95_s",
]

_NOT_MEASURED = "-"
_RESOURCE_COLUMNS = ("cpu", "memory", "received", "sent")

_AppArgument = Annotated[str | None, typer.Argument(metavar="APP", help="Application name.", show_default=False)]
_ProviderOption = Annotated[
    str | None, typer.Option(metavar="ID", help="Show a provider's usage instead of an application's.")
]
_RangeOption = Annotated[
    Literal["15m", "1h", "6h", "24h", "7d", "30d"] | None,
    typer.Option("--since", metavar="AGE", help="Summarize the history of the last 15m, 1h, 6h, 24h, 7d or 30d."),
]


def show_usage(
    ctx: typer.Context, app: _AppArgument = None, provider: _ProviderOption = None, span: _RangeOption = None
) -> None:
    """Show CPU, memory and network usage.

    Without APP, list all applications. A dash stands for a value that is not measured.
    """
    session = get_session(ctx)
    if app and provider:
        raise InvalidInput(
            "APP and --provider cannot be combined.", where="--provider", hint="Pass only one of them."
        )
    if span and not (app or provider):
        hint = "Pass APP or --provider."
        raise InvalidInput("--since requires an application or a provider.", where="--since", hint=hint)
    if app and span:
        return _print_history(session, session.client.get("apps", app, "usage", "history", range=span), span)
    if app:
        return _print_instances(session, session.client.get("apps", app, "usage"))
    if not provider:
        return _print_apps(session)
    if span:
        return _print_history(
            session, session.client.get("providers", provider, "usage", "history", range=span), span
        )
    found = session.client.get("providers", provider, "usage")
    if session.output.json:
        return session.output.print_json(found)
    rows = [(name, *_format_resources(found[name])) for name in ("machine", "applications")]
    return session.output.print_table(("scope", *_RESOURCE_COLUMNS), rows)


def format_instance_uptime(instances: Sequence[schemas.InstanceUsage]) -> str:
    """Format the uptime of the instance that started last, or return "" if none runs."""
    from iarnet.models.quantity import format_uptime

    uptimes = [instance["uptime_s"] for instance in instances if instance["uptime_s"] is not None]
    return format_uptime(min(uptimes)) if uptimes else ""


def _print_apps(session: CliSession) -> None:
    found = session.client.get("usage")
    if session.output.json or not found["apps"]:
        return session.output.print_result(found, "No applications. Deploy one with `iarnet deploy URL`.")
    rows = [
        (
            each["app"],
            str(sum(instance["state"] == "running" for instance in each["instances"])),
            *_format_resources(each["total"]),
            format_metric(each["total"], "requests_per_s"),
        )
        for each in found["apps"]
    ]
    return session.output.print_table(("app", "instances", *_RESOURCE_COLUMNS, "requests"), rows)


def _print_instances(session: CliSession, found: schemas.AppUsage) -> None:
    if session.output.json or not found["instances"]:
        return session.output.print_result(found, f"{found['app']} has no instances.")
    rows = [
        (
            *(each["name"], each["provider_id"], colorize_status(each["state"])),
            *(format_instance_uptime([each]), str(each["restarts"]), *_format_resources(each["usage"])),
        )
        for each in found["instances"]
    ]
    return session.output.print_table(
        ("instance", "provider", "state", "uptime", "restarts", *_RESOURCE_COLUMNS), rows
    )


def _print_history(session: CliSession, found: schemas.UsageHistory, span: str) -> None:
    rows = [
        (series["name"], label, *map(format_value, (min(values), sum(values) / len(values), max(values))))
        for series in found["series"]
        for metric, (label, format_value) in _METRICS.items()
        if (values := [value for value in series[metric] or () if value is not None])
    ]
    if session.output.json or not rows:
        return session.output.print_result(found, f"No usage was recorded in the last {span}.")
    return session.output.print_table(("name", "metric", "min", "mean", "max"), rows)


def _format_resources(usage: schemas.Usage) -> list[str]:
    return [format_metric(usage, metric) for metric, (label, _) in _METRICS.items() if label in _RESOURCE_COLUMNS]


def format_metric(usage: schemas.Usage, metric: Metric) -> str:
    """Format one metric of a usage, or return a dash if it was not measured."""
    return _NOT_MEASURED if (value := usage[metric]) is None else _METRICS[metric][1](value)


def format_bytes(amount: float) -> str:
    """Format bytes in the largest binary unit, with one decimal."""
    for power, unit in ((4, "TiB"), (3, "GiB"), (2, "MiB"), (1, "KiB")):
        if amount >= 1024**power:
            return f"{amount / 1024**power:.1f} {unit}"
    return f"{amount:.0f} B"


_METRICS: dict[Metric, tuple[str, Callable[[float], str]]] = {
    "cpu_millis": ("cpu", lambda millis: f"{millis:.0f}m"),
    "memory_bytes": ("memory", format_bytes),
    "gpu_millis": ("gpu", lambda millis: f"{millis / 10:.0f}%"),
    "gpu_memory_bytes": ("gpu memory", format_bytes),
    "storage_bytes": ("storage", format_bytes),
    "received_bytes_per_s": ("received", lambda rate: f"{format_bytes(rate)}/s"),
    "sent_bytes_per_s": ("sent", lambda rate: f"{format_bytes(rate)}/s"),
    "requests_per_s": ("requests", lambda rate: f"{rate:.2f}/s"),
    "error_share": ("errors", lambda share: f"{share:.1%}"),
    "mean_s": ("mean latency", lambda seconds: f"{seconds * 1000:.1f} ms"),
    "p95_s": ("p95 latency", lambda seconds: f"{seconds * 1000:.1f} ms"),
}
