"""The `backups` commands."""

import time
from contextlib import suppress
from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import YesOption, confirm_action, validate_app_name, validate_component_name
from iarnet.cli.output import colorize_status
from iarnet.cli.progress import wait_for_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import Cancelled, ConfirmationRequired, IarnetError, NotFound, error_from_details

NameArgument = Annotated[str, typer.Argument(metavar="APP", help="An application or a resource.", show_default=False)]
TargetOption = Annotated[str | None, typer.Option("--target", metavar="TARGET", help="Where to store the backups.")]
_IdArgument = Annotated[str, typer.Argument(metavar="BACKUP", help="Its ID.", show_default=False)]
_ComponentsOption = Annotated[
    list[str] | None, typer.Option("--component", "-c", metavar="COMPONENT", help="Only this component. Repeatable.")
]
_COLUMNS = ("id", "name", "created", "cause", "target", "size", "status", "verified")
_CHECKS = {
    "checksum": "its checksums match, but the data was not opened",
    "files": "its checksums match and its files were extracted, but not opened",
    "sqlite": "its SQLite databases passed integrity_check",
    "health": "a scratch instance became healthy with its data",
    "damaged": "a SQLite database is damaged",
}
_SCAN_TIMEOUT_S = 900.0
_DELETION_WAIT_S, _POLL_INTERVAL_S = 120.0, 0.5


def list_backups(
    ctx: typer.Context,
    name: Annotated[
        str, typer.Argument(metavar="APP", help="List only this application's or resource's.", show_default=False)
    ] = "",
    refresh: Annotated[
        bool, typer.Option("--refresh", help="First look for other nodes' backups in the targets.")
    ] = False,
) -> None:
    """List backups, newest first."""
    session = get_session(ctx)
    if refresh:
        session.client.post("backup-targets", "scan", within_s=_SCAN_TIMEOUT_S)
    found = session.client.get("backups", app=validate_app_name(name) if name else None)
    if not found["backups"]:
        require_known_app(session, name)
    if session.output.json or not found["backups"]:
        return session.output.print_result(found, "No backups. Make one with `iarnet backups create NAME`.")
    projects = [backup["project"] for backup in found["backups"]]
    return session.output.print_project_table(_COLUMNS, map(_row, found["backups"]), projects)


def show_backup(ctx: typer.Context, backup: _IdArgument) -> None:
    """Show a backup with its parts and restores."""
    session, found = get_session(ctx), get_session(ctx).client.get("backups", backup)
    restores = session.client.get("restores", backup=backup)["restores"]
    if session.output.json:
        return session.output.print_json(found | {"restores": restores})
    session.output.print_table(_COLUMNS, [_row(found)])
    if found["failure"]:
        session.output.print_text(f"{found['failure']['message']} {found['failure']['hint']}", style="red")
    for note in found["notes"]:
        session.output.print_text(note, style="yellow")
    for part in found["parts"]:
        stream, subject = part["stream"], part["volume"] or f"dump of {part['component']}"
        session.output.print_text(f"{subject}: /{stream['path']} in the restic snapshot {stream['snapshot']}")
    for each in restores:
        action = "verification" if each["verify_only"] else f"restore into {each['app']}"
        failure = each["failure"]
        outcome = f"{each['status']}: {failure['message']} {failure['hint']}" if failure else each["status"]
        session.output.print_text(f"{format_time(each['created_at'])} {action} {outcome}")
    return None


def create_backup(
    ctx: typer.Context,
    name: NameArgument,
    target: TargetOption = None,
    components: _ComponentsOption = None,
) -> None:
    """Back up an application or a resource now."""
    session = get_session(ctx)
    body = {"app": validate_app_name(name), "target": target, "components": _validate(components)}
    started = session.client.post("backups", body=body)
    try:
        _wait(session, started, f"Backing up {name}")
    except IarnetError:
        with suppress(IarnetError):
            if session.client.get("backups", started["id"])["status"] == "partial":
                session.output.print_note(f"What was saved is kept as the partial backup {started['id']}.")
        raise
    backup = session.client.get("backups", started["id"])
    size = _format_size(backup["size_bytes"])
    session.output.print_result(backup, f"Backed up {name} to {backup['target']} as {backup['id']} ({size}).")
    for each in (each for each in session.client.get("backups")["backups"] if each["parent_id"] == backup["id"]):
        session.output.print_note(f"It includes {each['app']}, as {each['id']} ({_format_size(each['size_bytes'])}).")
    for note in backup["notes"]:
        session.output.print_note(f"warning: {note}", style="yellow")


def verify_backup(ctx: typer.Context, backup: _IdArgument) -> None:
    """Restore a backup into scratch storage and check its data."""
    session = get_session(ctx)
    started = session.client.post("backups", backup, "verify")
    _wait(session, started, f"Verifying {backup}")
    found = session.client.get("backups", backup)
    is_verified = found["verified_at"] and found["verified_at"] == found["checked_at"]
    headline = f"Verified backup {backup}." if is_verified else f"The checksums of backup {backup} match."
    _print_restore(session, backup, started["id"], headline)


def restore_backup(
    ctx: typer.Context,
    backup: _IdArgument,
    into: Annotated[
        str | None, typer.Option("--as", metavar="NAME", help="Restore under another name, new or existing.")
    ] = None,
    components: _ComponentsOption = None,
    allow_damaged: Annotated[
        bool, typer.Option("--allow-damaged", help="Also restore damaged SQLite databases.")
    ] = False,
    safety_backup: Annotated[
        str | None,
        typer.Option(metavar="TARGET", help="Where to back up the data that is replaced, or `none` to discard it."),
    ] = None,
    yes: YesOption = False,
) -> None:
    """Restore a backup in place, or under another name.

    The backup is verified and the current data is backed up before anything is replaced. An application that is
    stopped or has failed is started on the restored data. One that is missing is created, with its
    configuration, secrets and bound resources.
    """
    session = get_session(ctx)
    body: dict[str, object] = {"into": validate_app_name(into) if into else None, "components": _validate(components)}
    body |= {"safety_backup": safety_backup, "allow_damaged": allow_damaged}
    try:
        started = session.client.post("backups", backup, "restore", body=body)
    except ConfirmationRequired as error:
        warning = ", without a safety backup" if safety_backup == "none" else ""
        confirm_action(session, f"Replace the data of {error.where} with backup {backup}{warning}?", yes=yes)
        started = session.client.post("backups", backup, "restore", body=body | {"replace": True})
    try:
        _wait(session, started, f"Restoring {backup} into {started['app']}")
    except IarnetError:
        with suppress(IarnetError):  # the application may have been created, with paused triggers
            for each in session.client.get("restores", backup=backup)["restores"]:
                for note in each["notes"] if each["id"] == started["id"] else ():
                    session.output.print_note(f"warning: {note}", style="yellow")
        raise
    _print_restore(session, backup, started["id"], f"Restored backup {backup} into {started['app']}.")


def delete_backup(
    ctx: typer.Context,
    backup: _IdArgument,
    record_only: Annotated[
        bool, typer.Option("--record-only", help="Leave the data in the target, for one that is lost.")
    ] = False,
    yes: YesOption = False,
) -> None:
    """Delete a backup and its data."""
    session = get_session(ctx)
    found = session.client.get("backups", backup)
    confirm_action(session, f"Delete the backup of {found['app']} from {format_time(found['created_at'])}?", yes=yes)
    found = session.client.delete("backups", backup, record_only=record_only)
    deadline = time.monotonic() + _DELETION_WAIT_S
    while not found["failure"] and time.monotonic() < deadline:
        try:
            found = session.client.get("backups", backup)
        except NotFound:
            return session.output.print_result({"id": backup, "removed": True}, f"Deleted backup {backup}.")
        time.sleep(_POLL_INTERVAL_S)
    if found["failure"]:
        session.output.print_note("The deletion is retried. To give up the data, pass --record-only.")
        raise error_from_details(found["failure"])
    text = f"Backup {backup} is deleted once its target is idle. Follow it with `iarnet backups ls`."
    return session.output.print_result({"id": backup, "removed": False}, text)


def format_time(timestamp: str | None) -> str:
    """Format a timestamp of the API to the minute, or None as a dash."""
    return f"{timestamp[:10]} {timestamp[11:16]} UTC" if timestamp else "-"


def _wait(session: CliSession, started: schemas.BackupRunAccepted, action: str) -> None:
    """Wait for a run, and raise the error that it failed with."""
    run, app = started["run"], started["app"]
    session.output.print_note(f"{action}. It continues after Ctrl+C; `iarnet deployments cancel {app}` cancels it.")
    progress = wait_for_run(session, run)
    if progress["status"] == "cancelled":
        raise Cancelled("It was cancelled.", where=app, hint=f"See `iarnet backups ls {app}`.")
    if progress["failure"]:
        raise error_from_details(progress["failure"])


def _print_restore(session: CliSession, backup: str, id: str, headline: str) -> None:
    restore = next(each for each in session.client.get("restores", backup=backup)["restores"] if each["id"] == id)
    if restore["failure"]:
        raise error_from_details(restore["failure"])
    lines = [headline, *(f"{check['component']}: {_CHECKS[check['level']]}" for check in restore["checks"])]
    if restore["starts_app"]:
        lines.append(f"{restore['app']} was not running, and has been started.")
    if previous := restore["previous_backup_id"]:
        lines.append(f"The earlier data is kept. To get it back, run `iarnet backups restore {previous}`.")
    session.output.print_result(restore, "\n".join(lines))
    for note in restore["notes"]:
        session.output.print_note(f"warning: {note}", style="yellow")


def _validate(components: list[str] | None) -> list[str]:
    return [validate_component_name(each) for each in components or ()]


def _row(backup: schemas.Backup) -> tuple[object, ...]:
    cause = backup["cause"] + (", imported" if backup["is_imported"] else "")
    return (
        *(backup["id"], backup["app"], format_time(backup["created_at"]), cause, backup["target"]),
        *(_format_size(backup["size_bytes"]), colorize_status(backup["status"])),
        "checksums match"
        if backup["checked_at"] and not backup["verified_at"]
        else format_time(backup["verified_at"]),
    )


def _format_size(size_bytes: int) -> str:
    from iarnet.models.quantity import format_size

    return format_size(size_bytes)
