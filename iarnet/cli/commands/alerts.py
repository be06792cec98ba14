"""The `alerts` commands: alerts, silences and receivers."""

from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import ComponentOption, YesOption, confirm_action
from iarnet.cli.commands.backups import format_time
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import parse_duration

AllProjectsOption = Annotated[
    bool, typer.Option("--all-projects", help="The node's own, which covers the node and every project.")
]
AppOption = Annotated[
    str | None, typer.Option("--app", "-a", metavar="APP", help="Only this application or resource.")
]
_ReceiverArgument = Annotated[str, typer.Argument(metavar="NAME", help="The receiver's name.", show_default=False)]


def list_alerts(
    ctx: typer.Context,
    app: AppOption = None,
    resolved: Annotated[bool, typer.Option("--resolved", help="List resolved alerts instead.")] = False,
) -> None:
    """List firing and pending alerts."""
    session = get_session(ctx)
    found = session.client.get("alerts", app=app, resolved=resolved)
    if not found["alerts"]:
        require_known_app(session, app)
    if session.output.json or not found["alerts"]:
        session.output.print_result(found, "No alerts.")
    else:
        columns = ("rule", "state", "severity", "project", "target", "resolved" if resolved else "since", "summary")
        session.output.print_table(columns, map(_format_alert, found["alerts"]))
    if session.output.json:
        return
    receivers = session.client.get("alert-receivers")["receivers"]
    if not receivers:
        session.output.print_note("Add a receiver to be notified: `iarnet alerts receivers set NAME`.")
    for each in (each for each in receivers if each["failures"]):
        session.output.print_note(f"The receiver {each['name']} is {each['state']}. {each['error']}", "yellow")


def list_silences(ctx: typer.Context) -> None:
    """List silences."""
    session = get_session(ctx)
    found = session.client.get("alert-silences")
    if session.output.json or not found["silences"]:
        return session.output.print_result(found, "No silences.")
    rows = [
        (
            *(each["id"], format_scope(each), each["rule"] or "*", each["app"] or "*", each["component"] or "*"),
            *(format_time(each["ends_at"]), each["actor"], each["comment"]),
        )
        for each in found["silences"]
    ]
    return session.output.print_table(("id", "project", "rule", "app", "component", "until", "by", "comment"), rows)


def add_silence(
    ctx: typer.Context,
    duration: Annotated[
        str, typer.Option("--ttl", metavar="DURATION", help="How long, such as 30m or 2h.", show_default=False)
    ],
    rule: Annotated[str | None, typer.Option(metavar="NAME", help="Only the alerts of this rule.")] = None,
    app: AppOption = None,
    component: ComponentOption = None,
    comment: Annotated[str, typer.Option(metavar="TEXT", help="The reason.", show_default=False)] = "",
    all_projects: AllProjectsOption = False,
) -> None:
    """Hold back the notifications of matching alerts for a time."""
    session = get_session(ctx)
    matchers = {"rule": rule, "app": app, "component": component}
    body = {**matchers, "comment": comment, "duration_s": parse_seconds(duration, "--ttl")}
    added = session.client.post("alert-silences", body=body, all_projects=all_projects)
    session.output.print_result(added, f"Added the silence {added['id']}, until {format_time(added['ends_at'])}.")


def remove_silence(
    ctx: typer.Context,
    id: Annotated[str, typer.Argument(metavar="ID", help="The silence's ID.", show_default=False)],
    all_projects: AllProjectsOption = False,
) -> None:
    """End a silence."""
    session = get_session(ctx)
    session.client.delete("alert-silences", id, all_projects=all_projects)
    session.output.print_result({"id": id, "removed": True}, f"Ended the silence {id}.")


def list_receivers(ctx: typer.Context) -> None:
    """List receivers and the state of their deliveries."""
    session = get_session(ctx)
    found = session.client.get("alert-receivers")
    if session.output.json or not found["receivers"]:
        return session.output.print_result(found, "No receivers. Add one with `iarnet alerts receivers set NAME`.")
    rows = [
        (r["name"], format_scope(r), r["scheme"], r["min_severity"], r["state"], str(r["queued"]), r["error"])
        for r in found["receivers"]
    ]
    return session.output.print_table(("name", "project", "type", "severity", "state", "queued", "error"), rows)


def set_receiver(
    ctx: typer.Context,
    name: _ReceiverArgument,
    min_severity: Annotated[str, typer.Option(metavar="LEVEL", help="info, warning or critical.")] = "warning",
    all_projects: AllProjectsOption = False,
) -> None:
    """Add a receiver, or replace its URL.

    The URL is a secret, so it is read from a prompt or from standard input. It is an Apprise URL, such as
    slack://TOKEN_A/TOKEN_B/TOKEN_C, or alertmanager://HOST:PORT.
    """
    session = get_session(ctx)
    body = {"url": read_secret_value("URL").strip(), "min_severity": min_severity}
    saved = session.client.put("alert-receivers", name, body=body, all_projects=all_projects)
    command = f"iarnet alerts receivers test {name}" + (" --all-projects" if all_projects else "")
    session.output.print_result(saved, f"Stored the receiver {name}. Try it with `{command}`.")


def send_test_notification(
    ctx: typer.Context, name: _ReceiverArgument, all_projects: AllProjectsOption = False
) -> None:
    """Send a test notification."""
    session = get_session(ctx)
    found = session.client.post("alert-receivers", name, "test", all_projects=all_projects)
    session.output.print_result(found, f"The receiver {name} accepted a test notification.")


def remove_receiver(
    ctx: typer.Context, name: _ReceiverArgument, all_projects: AllProjectsOption = False, yes: YesOption = False
) -> None:
    """Remove a receiver and its queued notifications."""
    session = get_session(ctx)
    confirm_action(session, f"Remove the receiver {name} and its queued notifications?", yes=yes)
    session.client.delete("alert-receivers", name, all_projects=all_projects)
    session.output.print_result({"name": name, "removed": True}, f"Removed the receiver {name}.")


def parse_seconds(text: str, where: str) -> float:
    """Parse a duration such as 5m into seconds. Raises `InvalidInput`."""
    try:
        return parse_duration(text)
    except ValueError as error:
        raise InvalidInput(f"{where} {error}.", where=where, hint="Use a value such as 5m.") from error


def format_scope(item: schemas.AlertRule | schemas.ReceiverView | schemas.Silence) -> str:
    """Return the project of a rule, a silence or a receiver, or `(all)` for the node's."""
    return item["project"] or "(all)"


def _format_alert(alert: schemas.AlertView) -> tuple[str, ...]:
    target = alert["target"]
    path = "/".join(filter(None, (target["app"], target["component"])))
    return (
        alert["rule"],
        alert["state"] + (" (silenced)" if alert["is_silenced"] else ""),
        alert["severity"],
        target["project"] or "(node)",
        " ".join(filter(None, (path or target["node"], target["subject"]))),
        format_time(alert["resolved_at"] or alert["started_at"]),
        alert["summary"],
    )
