"""The `volumes` commands."""

import os
import re
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.app_selection import infer_app, require_known_app
from iarnet.cli.arguments import (
    AppArgument,
    DetachOption,
    YesOption,
    confirm_action,
    is_app_name,
    validate_app_name,
)
from iarnet.cli.commands.backups import format_time
from iarnet.cli.commands.changes import report_outcome
from iarnet.cli.commands.resources import validate_resource_name
from iarnet.cli.progress import follow_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import parse_quantity_options
from iarnet.errors import Forbidden, IarnetError, InvalidInput, NotFound, PrerequisiteMissing
from iarnet.models.names import NAMED_VOLUME_KEY, NAMED_VOLUME_TYPE

_COLUMNS = ("name", "owner", "provider", "size", "state")
_FILE_COLUMNS = ("id", "application", "component", "directories", "size", "storage", "expires")
_VOLUME_PATH = re.compile(r"(?P<name>[^./:][^:]*):(?P<path>.*)", re.DOTALL)
_OWN_VOLUME = re.compile(r"iarnet-tasks/(?P<id>[a-z0-9]{1,32})/(?P<volume>(home|checkpoint)-[0-9]+)")
_DISCARD_TIMEOUT_S, _POLL_S = 30.0, 0.3
_LOCATION_HELP = "A local path, or NAME:[PATH] in a volume."

_FilesArgument = Annotated[
    str, typer.Argument(metavar="ID", help="As `iarnet volumes files ls` shows it.", show_default=False)
]


def list_volumes(
    ctx: typer.Context,
    app: Annotated[
        str, typer.Argument(metavar="APP", help="List only this application's volumes.", show_default=False)
    ] = "",
) -> None:
    """List volumes with their owner, provider, size and state."""
    session = get_session(ctx)
    found = session.client.get("volumes", app=app or None)
    if not found["volumes"]:
        require_known_app(session, app)
    if session.output.json or not found["volumes"]:
        session.output.print_result(found, "No volumes.")
    else:
        session.output.print_table(_COLUMNS, map(_row, found["volumes"]))


def delete_volume(
    ctx: typer.Context,
    name: Annotated[str, typer.Argument(metavar="NAME", help="Such as corpus or shop/db/data.", show_default=False)],
    provider: Annotated[str, typer.Option(metavar="ID", help="The provider, if several have the volume.")] = "",
    yes: YesOption = False,
    force: Annotated[
        bool,
        typer.Option(
            "--force", help="Also delete an idle volume, or only the record of one on an unavailable provider."
        ),
    ] = False,
) -> None:
    """Delete a volume and its data."""
    session = get_session(ctx)
    route = _find_volume_route(session, name)
    if route[0] == "tasks":
        hint = f"Remove both with `iarnet tasks rm {name}` or `iarnet claims rm {name}`."
        raise InvalidInput(f"The volume belongs to the task or claim {name}.", where="NAME", hint=hint)
    _, app, component, volume = route
    if app == name and (provider or force):
        hint = f"To delete only one copy of it, name it {app}/{component}/{volume}."
        raise InvalidInput("--provider and --force do not apply to a named volume.", where="NAME", hint=hint)
    confirm_action(session, f"Delete volume {name} and its data?", yes=yes)
    if app != name:
        session.client.delete("volumes", app, component, volume, provider=provider or None, force=force)
    elif run := session.client.delete("resources", name, keep_data=False)["run"]:
        follow_run(session, run)
    session.output.print_result({"name": name, "removed": True}, f"Deleted volume {name}.")


def copy_files(
    ctx: typer.Context,
    source: Annotated[str, typer.Argument(metavar="SOURCE", help=_LOCATION_HELP, show_default=False)],
    destination: Annotated[str, typer.Argument(metavar="DESTINATION", help=_LOCATION_HELP, show_default=False)],
) -> None:
    """Copy files to or from a volume.

    NAME is a named volume, APP/COMPONENT/VOLUME, or the ID of a task or claim. If DESTINATION is a directory, SOURCE
    is copied into it, and otherwise to it. End SOURCE with /. to copy only its contents. Repeat it to resume.
    """
    if sys.platform == "win32":
        raise PrerequisiteMissing("Copying needs Linux or macOS.", where="volumes cp", hint="Use WSL or the console.")
    from iarnet.cli.volume_copy import VolumeCopy

    session = get_session(ctx)
    upload, download = _VOLUME_PATH.fullmatch(destination), _VOLUME_PATH.fullmatch(source)
    if (
        (upload and download)
        or not (remote := upload or download)
        or not (local := source if upload else destination)
    ):
        hint = "For example, `iarnet volumes cp ./data corpus:`. Start a local path that has a colon with ./"
        raise InvalidInput("One side must be NAME:[PATH], and the other a local path.", where="SOURCE", hint=hint)
    local, route = os.path.join(session.cwd, local), _find_volume_route(session, remote["name"])
    if upload and not os.path.exists(local):
        raise NotFound(f"{source} does not exist.", where=local, hint="Check the path.")
    volume = ""
    if own := _OWN_VOLUME.fullmatch(remote["name"]):
        with suppress(NotFound):  # without its task, only an administrator reaches it
            route, volume = ("tasks", session.client.get("tasks", own["id"])["id"], "volume"), own["volume"]
    VolumeCopy(session, route, remote["name"], remote["path"], local, is_upload=bool(upload), volume=volume).run()


def confirm_volumes(
    ctx: typer.Context,
    app: Annotated[str, typer.Argument(metavar="APP", help="Application or resource.", show_default=False)],
    component: Annotated[
        str, typer.Argument(metavar="COMPONENT", help="As `iarnet volumes ls` shows it.", show_default=False)
    ],
    provider: Annotated[str, typer.Option(metavar="ID", help="The provider that the volumes have moved to.")] = "",
) -> None:
    """Tell a restored node where a component's volumes are.

    Without --provider, they are where the node's backup says. No data is changed.
    """
    session = get_session(ctx)
    found = session.client.post("volumes", app, "confirm", body={"component": component, "provider": provider})
    lines = [f"{app}/{each['key']} is on {each['provider_id']}." for each in found["volumes"]]
    session.output.print_result(found, "\n".join([*lines, f"Start the component with `iarnet apps start {app}`."]))


def create_volumes(
    ctx: typer.Context,
    name: Annotated[
        str,
        typer.Argument(metavar="NAME", help="The volume, or with directories, their component.", show_default=False),
    ],
    directories: Annotated[
        list[str] | None, typer.Argument(metavar="DIRECTORY...", help="Such as /app/uploads.", show_default=False)
    ] = None,
    *,
    app: Annotated[
        str | None,
        typer.Option("--app", "-a", metavar="APP", help="The component's. Defaults to that of this directory."),
    ] = None,
    provider: Annotated[
        str | None, typer.Option(metavar="ID", help="Create the named volume on this provider.")
    ] = None,
    storage: Annotated[
        str | None, typer.Option(metavar="SIZE", help="Disk space to reserve for it. A storage quota needs this.")
    ] = None,
    detach: DetachOption = False,
) -> None:
    """Create a named volume, or turn directories into volumes.

    With directories, the component restarts. The volumes get the files of its instances, its saved files and those of
    its image.
    """
    session = get_session(ctx)
    if not directories:
        if app is not None:
            ctx.fail("Name the directories that become volumes, or leave out -a to create a named volume.")
        return _create_named_volume(session, name, provider, storage, detach=detach)
    if provider is not None or storage is not None:
        option = "--storage" if provider is None else "--provider"
        ctx.fail(f"{option} applies only to a named volume, which takes no directories.")
    if app == "":
        ctx.fail("The name of the application is empty.")
    app = validate_app_name(app or infer_app(ctx, [name, *directories]))
    run = session.client.post("volumes", app, body={"component": name, "directories": directories})
    return report_outcome(session, app, "volume creation", run, detach=detach)


def list_saved_files(
    ctx: typer.Context,
    app: Annotated[
        str, typer.Argument(metavar="APP", help="List only this application's files.", show_default=False)
    ] = "",
) -> None:
    """List what removed instances had written outside their volumes."""
    session = get_session(ctx)
    found = session.client.get("saved-files", app=app or None)
    if not found["saved_files"]:
        require_known_app(session, app)
    if session.output.json or not found["saved_files"]:
        session.output.print_result(found, "No saved files.")
    else:
        session.output.print_table(_FILE_COLUMNS, map(_format_saved_files, found["saved_files"]))


def download_saved_files(ctx: typer.Context, app: AppArgument, id: _FilesArgument) -> None:
    """Download saved files as APP-ID.tar into the current directory."""
    session = get_session(ctx)
    path = session.cwd / f"{validate_app_name(app)}-{Path(id).name}.tar"
    try:
        path.touch(0o600, exist_ok=False)
        try:
            with path.open("wb") as file:
                session.client.download_to(file, "saved-files", app, id)
        except BaseException:
            path.unlink()
            raise
    except OSError as error:
        hint = "Run the command in another directory."
        raise InvalidInput(f"Cannot write {path.name}: {error.strerror}.", where=str(path), hint=hint) from error
    session.output.print_result({"path": str(path)}, f"Wrote {path.name}.")


def delete_saved_files(ctx: typer.Context, app: AppArgument, id: _FilesArgument, yes: YesOption = False) -> None:
    """Delete saved files before they expire."""
    session = get_session(ctx)
    confirm_action(session, f"Delete the saved files {id} of {validate_app_name(app)}?", yes=yes)
    session.client.delete("saved-files", app, id)
    session.output.print_result({"id": id, "removed": True}, f"Deleted the saved files {id}.")


def _create_named_volume(
    session: CliSession, name: str, provider: str | None, storage: str | None, *, detach: bool
) -> None:
    body = {"id": validate_resource_name(name), "type": NAMED_VOLUME_TYPE, "placement": {"provider": provider}}
    parse_quantity_options(storage=storage)  # rejects a size without a unit
    config = {"nightly_backup": False, **({"storage": storage} if storage else {})}
    accepted = session.client.post("resources", body=body | {"config": config})
    if detach or not accepted["run"]:
        return session.output.print_result(accepted, f"Follow {name} with `iarnet resources show {name}`.")
    try:
        follow_run(session, accepted["run"])
    except IarnetError:
        with suppress(IarnetError):  # the first error is the one to report
            _discard_failed_volume(session, name)
        raise
    created = session.client.get("resources", name)
    session.output.print_result(created, f"Created volume {name} on {created['provider_id']}.")
    return session.output.print_note(f"It is not backed up until you run `iarnet backups schedules set {name}`.")


def _discard_failed_volume(session: CliSession, name: str) -> None:
    """Delete the resource of a volume whose creation has failed, which would otherwise keep the name."""
    if session.client.get("resources", name)["status"] not in ("failed", "pending"):
        return
    try:
        session.client.delete("resources", name, keep_data=True)  # it may have taken over the data of an earlier one
    except Forbidden:
        session.output.print_note(f"The name stays taken until an operator runs `iarnet volumes rm {name}`.")
        return
    deadline = time.monotonic() + _DISCARD_TIMEOUT_S
    with suppress(NotFound):
        while session.client.get("resources", name) and time.monotonic() < deadline:
            time.sleep(_POLL_S)


def _find_volume_route(session: CliSession, name: str) -> tuple[str, ...]:
    """Return the API path of a named volume, an application's volume, or the volume of a task or claim."""
    parts = name.split("/")
    if len(parts) == len(("app", "component", "volume")) and all(part.strip(".") for part in parts):
        return ("volumes", *parts)
    if not is_app_name(name):
        hint = "Use a name that `iarnet volumes ls` shows."
        raise InvalidInput(f"{name!r} is not a volume name.", where="NAME", hint=hint)
    with suppress(NotFound):
        if session.client.get("resources", name)["type"] == NAMED_VOLUME_TYPE:
            return ("volumes", name, *NAMED_VOLUME_KEY.split("/"))
    with suppress(NotFound, InvalidInput):
        session.client.get("tasks", name)
        return ("tasks", name, "volume")
    hint = "List volumes with `iarnet volumes ls`, or create one with `iarnet volumes create`."
    raise NotFound(f"Volume {name!r} not found.", where=name, hint=hint)


def _format_saved_files(saved: schemas.SavedFiles) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size

    paths = ", ".join(f"{each} (restored)" if each in saved["restored"] else each for each in saved["directories"])
    storage = "archive" if saved["storage"] == "archive" else f"container on {saved['provider_id']}"
    size, expires = format_size(saved["size_bytes"]), format_time(saved["expires_at"])
    return (saved["id"], saved["app"], saved["component"], paths or "unknown", size, storage, expires)


def _row(volume: schemas.VolumeView) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size

    size = "unknown" if volume["size_bytes"] is None else format_size(volume["size_bytes"])
    owners = {
        "application": volume["app"],
        "named": "named volume",
        "cache": f"cache of {volume['copy_of'] or 'a deleted volume'}",
    }
    owner = owners.get(volume["kind"], f"{volume['kind']} {volume['component']}")
    return (volume["short_name"] or volume["name"], owner, volume["provider_id"], size, volume["state"])
