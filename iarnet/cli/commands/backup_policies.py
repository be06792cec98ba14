"""The `backups targets` and `backups schedules ls` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, validate_app_name
from iarnet.cli.commands.backups import TargetOption, format_time
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.project import DEFAULT_PROJECT

_TargetArgument = Annotated[str, typer.Argument(metavar="TARGET", help="The target's name.", show_default=False)]
_OwnerArgument = Annotated[
    str, typer.Argument(metavar="APP", help="An application or a resource.", show_default=False)
]
_NodeOption = Annotated[bool, typer.Option("--node", help="Of the node's own backup, which has its store and keys.")]
_SCHEDULE_COLUMNS = ("name", "every", "next", "target", "keeps", "verifies")
_SCHEDULE_FIELDS = ("every_hours", "at", "target", "verify_every_days")
_OPEN_TIMEOUT_S = 900.0

_Schedule = schemas.NodeScheduleView | schemas.BackupScheduleView


def list_targets(ctx: typer.Context) -> None:
    """List backup targets."""
    session = get_session(ctx)
    found = session.client.get("backup-targets")
    if session.output.json:
        return session.output.print_json(found)
    rows = [(each["name"], each["kind"], each["location"]) for each in found["targets"]]
    projects = [each["project"] for each in found["targets"]]
    return session.output.print_project_table(("name", "kind", "location"), rows, projects)


def add_target(
    ctx: typer.Context,
    name: _TargetArgument,
    location: Annotated[
        str,
        typer.Argument(
            metavar="LOCATION", help="An absolute path on the node, or https://HOST/BUCKET.", show_default=False
        ),
    ],
    access_key: Annotated[
        str | None, typer.Option(metavar="SECRET", help="The secret with the access key ID.")
    ] = None,
    secret_key: Annotated[str | None, typer.Option(metavar="SECRET", help="The secret with the secret key.")] = None,
    region: Annotated[str, typer.Option(metavar="NAME", help="The bucket's region.", show_default=False)] = "",
    key: Annotated[
        str | None, typer.Option(metavar="SECRET", help="The secret with the repository's password.")
    ] = None,
) -> None:
    """Add a directory or an S3 bucket as a backup target."""
    session = get_session(ctx)
    secrets = {"access_key_secret": access_key, "secret_key_secret": secret_key, "key_secret": key}
    body = {"name": name, "location": location, "region": region, **secrets}
    added = session.client.post("backup-targets", body=body, within_s=_OPEN_TIMEOUT_S)
    session.output.print_result(added, f"Added the backup target {name}.")
    if not key:
        session.output.print_note(f"Keep its key away from this node: `iarnet backups targets key {name}`.")
        return
    backups = session.client.get("backups")["backups"]
    if count := sum((each["project"], each["target"]) == (added["project"], name) for each in backups):
        session.output.print_note(f"Backups found in it: {count}. List them with `iarnet backups ls`.")
    session.output.print_note(
        f"The target has its own copy of the key. Delete this one: `iarnet env secrets rm {key}`."
    )


def remove_target(ctx: typer.Context, name: _TargetArgument, yes: YesOption = False) -> None:
    """Remove a backup target that holds no backup of this node."""
    session = get_session(ctx)
    confirm_action(session, f"Remove the backup target {name}?", yes=yes)
    session.client.delete("backup-targets", name)
    session.output.print_result({"name": name, "removed": True}, f"Removed the backup target {name}.")


def show_key(ctx: typer.Context, name: _TargetArgument, node: _NodeOption = False) -> None:
    """Print the password of a target's restic repository."""
    session = get_session(ctx)
    found = session.client.post("backup-targets", name, "node-key" if node else "key")
    session.output.print_result(found, found["key"])


def list_schedules(ctx: typer.Context) -> None:
    """List backup schedules."""
    session = get_session(ctx)
    found = session.client.get("backup-schedules")
    schedules: list[_Schedule] = [*found["node_schedules"], *found["schedules"]]
    if session.output.json or not schedules:
        return session.output.print_result(found, "No schedules. Set one with `iarnet backups schedules set NAME`.")
    projects = [each["project"] for each in schedules]
    session.output.print_project_table(_SCHEDULE_COLUMNS, map(_row, schedules), projects)
    for each in found["node_schedules"]:
        failure = f" The latest attempt failed with {each['failure']}." if each["failure"] else ""
        time = format_time(each["succeeded_at"]) if each["succeeded_at"] else "never"
        session.output.print_text(f"Last backup of the node to {each['target']}: {time}.{failure}")
    return None


def set_schedule(
    ctx: typer.Context,
    name: _OwnerArgument = "",
    node: _NodeOption = False,
    every: Annotated[int | None, typer.Option(metavar="HOURS", help="Hours between backups; at first 24.")] = None,
    at: Annotated[str | None, typer.Option(metavar="HH:MM", help="The time of one backup, in UTC.")] = None,
    target: TargetOption = None,
    verify_every: Annotated[
        int | None, typer.Option(metavar="DAYS", help="Days between verifications; at first 0, for none.")
    ] = None,
    keep_last: Annotated[int | None, typer.Option(metavar="N", help="Keep the newest backups.")] = None,
    keep_daily: Annotated[int | None, typer.Option(metavar="N", help="Keep one backup for each of N days.")] = None,
    keep_weekly: Annotated[int | None, typer.Option(metavar="N", help="Keep one for each of N weeks.")] = None,
    keep_monthly: Annotated[int | None, typer.Option(metavar="N", help="Keep one for each of N months.")] = None,
) -> None:
    """Back up an application, a resource or the node regularly.

    Options that are not given keep their values.
    """
    if node and verify_every is not None:
        hint = "Leave it out. Each backup of the node is read back and compared with its checksum."
        raise InvalidInput("--verify-every does not apply to the node.", where="--verify-every", hint=hint)
    given = _drop_unset({"every_hours": every, "at": at, "target": target, "verify_every_days": verify_every})
    kept = _drop_unset({"last": keep_last, "daily": keep_daily, "weekly": keep_weekly, "monthly": keep_monthly})
    _save_schedule(get_session(ctx), name, node=node, given=given | {"enabled": True}, kept=kept)


def remove_schedule(
    ctx: typer.Context, name: _OwnerArgument = "", node: _NodeOption = False, target: TargetOption = None
) -> None:
    """Stop scheduled backups, and keep the existing ones."""
    _save_schedule(
        get_session(ctx), name, node=node, given=_drop_unset({"enabled": False, "target": target}), kept={}
    )


def _save_schedule(
    session: CliSession, name: str, *, node: bool, given: dict[str, object], kept: dict[str, object]
) -> None:
    # Optional key: `given` has only the options that the user passed.
    target = str(given.get("target", ""))
    if node == bool(name) or (node and not target):
        hint = "Pass -a APP, or --node --target TARGET."
        raise InvalidInput("A schedule needs either a name, or --node with a target.", where="APP", hint=hint)
    current = _fetch_node_schedule(session, target) if node else _fetch_schedule(session, name)
    body = {field: value for field, value in (current or {}).items() if field in _SCHEDULE_FIELDS} | given
    body |= {"retention": {**current["retention"], **kept} if current else kept}
    if node:
        del body["target"]
        return _save_node_schedule(session, target, body)
    saved = session.client.put("backup-schedules", name, body=body)
    if session.output.json:
        return session.output.print_json(saved)
    return session.output.print_table(_SCHEDULE_COLUMNS, [_row(saved)])


def _fetch_schedule(session: CliSession, name: str) -> schemas.BackupScheduleView | None:
    return next(iter(session.client.get("backup-schedules", app=validate_app_name(name))["schedules"]), None)


def _fetch_node_schedule(session: CliSession, target: str) -> schemas.NodeSchedule | None:
    # Unless a project is selected, the list has all projects, and the change applies to the default one.
    found = [each for each in session.client.get("backup-targets")["targets"] if each["name"] == target]
    found.sort(key=lambda each: each["project"] != DEFAULT_PROJECT)
    return next((each["node_schedule"] for each in found), None)


def _save_node_schedule(session: CliSession, target: str, body: dict[str, object]) -> None:
    saved = session.client.put("backup-targets", target, "node-schedule", body=body, within_s=_OPEN_TIMEOUT_S)
    if not saved["node_schedule"] or not saved["node_schedule"]["enabled"]:
        return session.output.print_result(saved, f"The node is no longer backed up to {target}.")
    hours = saved["node_schedule"]["every_hours"]
    session.output.print_result(saved, f"Backed up the node to {target}. This is repeated every {hours} h.")
    project = "" if saved["project"] == DEFAULT_PROJECT else f"--project {saved['project']} "
    return session.output.print_note(
        "These backups have a key of their own. Keep it away from this node: "
        f"`iarnet {project}backups targets key {target} --node`."
    )


def _drop_unset(values: dict[str, object]) -> dict[str, object]:
    return {key: value for key, value in values.items() if value is not None}


def _row(schedule: _Schedule) -> tuple[str, ...]:
    keeps = ", ".join(f"{count} {rule}" for rule, count in schedule["retention"].items() if count)
    every = f"{schedule['every_hours']} h" if schedule["enabled"] else "off"
    name, days = (schedule["app"], schedule["verify_every_days"]) if "app" in schedule else ("(node)", 0)
    verifies = f"every {days} d" if days else "never"
    return (name, every, format_time(schedule["next_due_at"]), schedule["target"], keeps, verifies)
