"""The `volumes` commands."""

from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.app_selection import require_known_app
from iarnet.cli.arguments import (
    AppArgument,
    ComponentArgument,
    DetachOption,
    YesOption,
    confirm_action,
    validate_app_name,
)
from iarnet.cli.commands.backups import format_time
from iarnet.cli.commands.changes import report_outcome
from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput

_COLUMNS = ("name", "application", "component", "provider", "size", "state")
_FILE_COLUMNS = ("id", "application", "component", "directories", "size", "storage", "expires")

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
    name: Annotated[str, typer.Argument(metavar="NAME", help="Such as shop/db/data.", show_default=False)],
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
    parts = name.split("/")
    if len(parts) != len(("app", "component", "volume")) or not all(part.strip(".") for part in parts):
        raise InvalidInput(
            f"{name!r} is not a volume name.",
            where="NAME",
            hint="Use APP/COMPONENT/VOLUME, as `iarnet volumes ls` shows it.",
        )
    confirm_action(session, f"Delete volume {name} and its data?", yes=yes)
    app, component, volume = parts
    session.client.delete("volumes", app, component, volume, provider=provider or None, force=force)
    session.output.print_result({"name": name, "removed": True}, f"Deleted volume {name}.")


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
    app: AppArgument,
    component: ComponentArgument,
    directories: Annotated[
        list[str], typer.Argument(metavar="DIRECTORY...", help="Such as /app/uploads.", show_default=False)
    ],
    detach: DetachOption = False,
) -> None:
    """Turn directories into volumes, with their files.

    The component restarts. The volumes get the files of its instances, its saved files and those of its image.
    """
    session, body = get_session(ctx), {"component": component, "directories": directories}
    run = session.client.post("volumes", validate_app_name(app), body=body)
    report_outcome(session, app, "volume creation", run, detach=detach)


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


def _format_saved_files(saved: schemas.SavedFiles) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size

    paths = ", ".join(f"{each} (restored)" if each in saved["restored"] else each for each in saved["directories"])
    storage = "archive" if saved["storage"] == "archive" else f"container on {saved['provider_id']}"
    size, expires = format_size(saved["size_bytes"]), format_time(saved["expires_at"])
    return (saved["id"], saved["app"], saved["component"], paths or "unknown", size, storage, expires)


def _row(volume: schemas.VolumeView) -> tuple[str, ...]:
    from iarnet.models.quantity import format_size

    size = "unknown" if volume["size_bytes"] is None else format_size(volume["size_bytes"])
    return (volume["name"], volume["app"], volume["component"], volume["provider_id"], size, volume["state"])
