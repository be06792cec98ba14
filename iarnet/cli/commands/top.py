"""The `top` command."""

import time
from collections.abc import Iterator, Sequence
from typing import Annotated, Literal, NotRequired, TypedDict

import typer
from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from iarnet.cli.commands.usage import Metric, format_bytes, format_metric
from iarnet.cli.output import build_table, colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput, NodeUnreachable, StoreUnavailable
from iarnet.models.quantity import format_uptime

_BARS = "▁▂▃▄▅▆▇█"
_TREND_WIDTH = 30
_DEFAULT_INTERVAL_S = 5.0
# Below this rate, background noise would fill the trend.
_MIN_NETWORK_SCALE = 10 * 1024

_SortKey = Literal["cpu", "memory"]

_IntervalOption = Annotated[
    float | None, typer.Option(metavar="SECONDS", help="Time between updates. Defaults to 5.", min=1, max=3600)
]
_SortOption = Annotated[_SortKey, typer.Option(metavar="KEY", help="Sort instances and tasks by cpu or memory.")]


class _Provider(TypedDict):
    id: str
    type: str
    status: str
    capacity: schemas.Capacity
    reserved: schemas.Resources


class _Workload(TypedDict):
    kind: str
    name: str
    provider_id: str
    uptime_s: float | None
    usage: schemas.Usage
    app: NotRequired[str]
    task_id: NotRequired[str]


class _Snapshot(TypedDict):
    node: str
    host: schemas.HostUsage
    history: schemas.HostUsageHistory
    providers: list[_Provider]
    workloads: list[_Workload]


def show_top(
    ctx: typer.Context,
    once: Annotated[bool, typer.Option("--once", help="Print the current usage and exit.")] = False,
    interval: _IntervalOption = None,
    sort: _SortOption = "cpu",
) -> None:
    """Show the live usage of the host and of what runs.

    Lists the host with trends of 15 minutes, the providers, and the running instances and tasks, until Ctrl-C.
    Without a terminal, each update is appended. With --json, print one JSON object per update.
    """
    session = get_session(ctx)
    if once and interval is not None:
        raise InvalidInput("--once and --interval cannot be combined.", where="--interval", hint="Pass only one.")
    output, snapshot = session.output, fetch_snapshot(session, sort)
    if once:
        return output.print_json(snapshot) if output.json else output.out.print(render_snapshot(snapshot))
    interval_s = interval or _DEFAULT_INTERVAL_S
    if output.live and output.out.is_terminal and not output.json:
        return _run_live_view(session, snapshot, sort, interval_s)
    while True:
        if output.json:
            output.print_json_line(snapshot)
        else:
            output.out.print(render_snapshot(snapshot), "")
        time.sleep(interval_s)
        snapshot = fetch_snapshot(session, sort)


def fetch_snapshot(session: CliSession, sort: _SortKey) -> _Snapshot:
    """Fetch one update: `node`, `host`, `history`, `providers`, and `workloads` with the busiest first."""
    get = session.client.get
    instances = [
        _describe_workload("instance", each["name"], each) | {"app": app["app"]}
        for app in get("usage")["apps"]
        for each in app["instances"]
        if each["state"] == "running"
    ]
    tasks = [
        _describe_workload("task", each["name"] or each["id"], each) | {"task_id": each["id"]}
        for each in get("usage", "tasks")["tasks"]
    ]
    metric: Metric = "cpu_millis" if sort == "cpu" else "memory_bytes"
    return {
        "node": get("node")["node"],
        "host": get("host", "usage"),
        "history": get("host", "usage", "history", range="15m"),
        "providers": [
            {
                "id": each["info"]["id"],
                "type": each["info"]["type"],
                "status": each["status"],
                "capacity": each["capacity"],
                "reserved": each["reserved"],
            }
            for each in get("providers")["providers"]
        ],
        "workloads": sorted(instances + tasks, key=lambda each: (-(each["usage"][metric] or 0), each["name"])),
    }


def render_snapshot(snapshot: _Snapshot) -> RenderableType:
    """Lay out an update as a heading and three tables."""
    workloads, providers = snapshot["workloads"], snapshot["providers"]
    task_count = sum(each["kind"] == "task" for each in workloads)
    heading = Text.assemble(
        (to_single_line(snapshot["node"]), "bold"),
        f"  {snapshot['host']['measured_at'][:19]}Z  instances: {len(workloads) - task_count}  tasks: {task_count}",
    )
    sections = (
        _build_section(
            ("host", "now", "last 15 minutes", ""),
            list(_list_host_rows(snapshot["host"], snapshot["history"])),
            "The `resources` settings disable all measurements of the host.",
        ),
        _build_section(
            ("provider", "status", "cores", "used", "reserved", "memory", "used", "reserved"),
            [_format_provider(each) for each in providers],
            "No providers.",
        ),
        _build_section(
            ("name", "kind", "provider", "uptime", "cpu", "memory"),
            [_format_workload(each) for each in workloads],
            "No instances or tasks are running.",
        ),
    )
    return Group(heading, *(part for section in sections for part in (Text(), section)))


def draw_trend(values: Sequence[float | None], scale: float) -> str:
    """Draw values from 0 to `scale` as bars. A bar shows the highest of the values that it covers; a gap is blank."""
    size = -(-len(values) // _TREND_WIDTH) or 1
    groups = ([v for v in values[start : start + size] if v is not None] for start in range(0, len(values), size))
    return "".join(
        _BARS[min(int(max(group) / (scale or 1) * len(_BARS)), len(_BARS) - 1)] if group else " " for group in groups
    )


def _run_live_view(session: CliSession, snapshot: _Snapshot, sort: _SortKey, interval_s: float) -> None:
    """Redraw the whole screen. While the node restarts, the last update stays, below the error."""
    problem: list[Text] = []
    with session.output.out.screen() as screen:
        while True:
            screen.update(*problem, render_snapshot(snapshot))
            time.sleep(interval_s)
            try:
                snapshot, problem = fetch_snapshot(session, sort), []
            except (NodeUnreachable, StoreUnavailable) as error:
                problem = [Text(f"{to_single_line(error.message)} Retrying.", style="bold red")]


def _describe_workload(kind: str, name: str, found: schemas.InstanceUsage | schemas.TaskUsage) -> _Workload:
    return {
        "kind": kind,
        "name": name,
        "provider_id": found["provider_id"],
        "uptime_s": found["uptime_s"],
        "usage": found["usage"],
    }


def _build_section(columns: Sequence[str], rows: Sequence[Sequence[object]], empty: str) -> Table | Text:
    return build_table(columns, rows) if rows else Text(empty, style="dim")


def _list_host_rows(host: schemas.HostUsage, history: schemas.HostUsageHistory) -> Iterator[tuple[object, ...]]:
    def draw(values: Sequence[float | None], scale: float) -> Text:
        return Text(draw_trend(values, scale), style="cyan", no_wrap=True)

    if cpu := host["cpu"]:
        load = " ".join(f"{each:.2f}" for each in cpu["load_average"])
        yield "cpu", _format_percent(cpu["percent"]), draw(history["cpu_percent"], 100), f"load {load}"
    for name in ("memory", "disk"):
        if space := host[name]:
            used, free = space["used_bytes"], space["available_bytes"]
            trend = draw(history["memory_bytes"] if name == "memory" else history["disk_bytes"], used + free)
            yield name, _format_percent(space["percent"]), trend, f"{format_bytes(free)} free"
    if network := host["network"]:
        for metric in ("received_bytes_per_s", "sent_bytes_per_s"):
            peak = max((value for value in history[metric] if value is not None), default=0)
            trend = draw(history[metric], max(peak, _MIN_NETWORK_SCALE))
            yield (
                metric.partition("_")[0],
                f"{format_bytes(network[metric])}/s",
                trend,
                f"peak {format_bytes(peak)}/s",
            )


def _format_percent(percent: float) -> Text:
    return Text(f"{percent:.1f}%", style="bold red" if percent >= 95 else "yellow" if percent >= 80 else "")


def _format_provider(provider: _Provider) -> tuple[object, ...]:
    amounts = (provider["capacity"]["total"], provider["capacity"]["used"], provider["reserved"])
    return (
        to_single_line(provider["id"]),
        colorize_status(provider["status"]),
        *(f"{each['cpu_millis'] / 1000:.2f}" for each in amounts),
        *(format_bytes(each["memory_bytes"]) for each in amounts),
    )


def _format_workload(workload: _Workload) -> tuple[str, ...]:
    # Optional key: only the workload of a task has a `task_id`.
    name, task_id = workload["name"], workload.get("task_id")
    return (
        name if task_id in (None, name) else f"{name} ({task_id})",
        workload["kind"],
        to_single_line(workload["provider_id"]),
        format_uptime(workload["uptime_s"] or 0),
        *(format_metric(workload["usage"], metric) for metric in ("cpu_millis", "memory_bytes")),
    )
