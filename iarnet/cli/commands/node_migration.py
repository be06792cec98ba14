"""The `node migrate` command, which works on the files of the node on this machine; see decision 0345."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import parse_key_values
from iarnet.cli.commands.down import terminate_node
from iarnet.cli.commands.node_backups import load_local_settings, report_file_errors
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import parse_quantity
from iarnet.cli.working_directory import locate_node_config
from iarnet.config.file_update import replace_config_file, set_config_keys
from iarnet.config.locations import get_confirmed_copy
from iarnet.config.settings import LoadedSettings, Settings, get_config_value
from iarnet.config.sources import mask_secrets, read_config_text
from iarnet.errors import Conflict, Forbidden, InvalidConfig, InvalidInput, NodeUnreachable, NotFound
from iarnet.runtime.address_file import read_live_address

_POLL_INTERVAL_S = 0.2
_RESTART_TIMEOUT_S = 120.0
_GUIDE = "docs/how-to/beyond-one-machine.md"
_now = partial(datetime.now, UTC)


def migrate_node(
    ctx: typer.Context,
    database_url: Annotated[
        str,
        typer.Argument(
            metavar="DATABASE_URL", help="An empty database, as postgresql://USER@HOST/NAME.", show_default=False
        ),
    ],
    password_stdin: Annotated[
        bool, typer.Option("--password-stdin", help="Read the database's password from standard input, or ask.")
    ] = False,
    option: Annotated[
        list[str] | None,
        typer.Option(
            "--option", "-o", metavar="KEY=VALUE", help="A temporal.* key of a shared server to use. Repeatable."
        ),
    ] = None,
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait for open changes.")] = "5m",
) -> None:
    """Move the local node's store from SQLite to PostgreSQL.

    Applications keep serving. A running node stops for the copy, and then starts again by itself. The command writes
    the node's configuration file, and keeps the SQLite file. If it is interrupted, run it again.
    """
    import asyncio

    from workers.process.migration_lock import lock_migration
    from workers.recovery.store_migration import check_targets

    session = get_session(ctx)
    timeout_s = parse_quantity("timeout", timeout, "--timeout")["timeout_s"]
    current = (loaded := load_local_settings(session)).settings
    flags = _parse_options(current, option) | _parse_url(session, current, database_url, password_stdin)
    target, file = session.load(flags).settings, locate_node_config(session, current.data_dir)
    values = {key: new for key in flags if (new := get_config_value(target, key)) != get_config_value(current, key)}
    rows, was_running = 0, False
    with report_file_errors():
        _require_own_node(current.data_dir)
        with lock_migration(current.data_dir) as request_restart:
            if values:
                _require_effective(loaded, file, values)
                asyncio.run(check_targets(current, target))
                _require_writable(file)
                _wait_for_changes(session, current, timeout_s)
                with _stop_node(session, current, request_restart) as was_running:
                    _wait_for_changes(session, current, 0)
                    rows = _switch(session, current, target, file, values)
            elif (former := current.data_dir / "iarnet.db").exists():  # the last step was interrupted
                from workers.recovery.store_migration import retire_sqlite_file

                retire_sqlite_file(former)
        if was_running and not _wait_until(lambda: read_live_address(current.address_file), _RESTART_TIMEOUT_S):
            raise NodeUnreachable(
                "The move is complete, but the node has not started again.",
                where=str(file),
                hint=f"See its log, and start it with `iarnet up`. {_GUIDE} says how to go back.",
            )
    summary = f"Copied and verified {rows} rows. " if rows else ""
    summary += f"Updated {file}. " if values else "The node already uses these servers. "
    summary += "The node is running again." if was_running else "Start it with `iarnet up`." if values else ""
    session.output.print_result(
        {"rows": rows, "config_file": str(file), "changed_keys": [*values], "restarted": was_running},
        f"{summary.strip()}\n\n{_describe_next_process(target, file)}",
    )


def _parse_options(current: Settings, options: list[str] | None) -> dict[str, object]:
    flags: dict[str, object] = dict(parse_key_values(options, "--option"))
    if other := next((key for key in flags if not key.startswith("temporal.")), None):
        hint = "Pass only temporal.* keys, and set others in the configuration file."
        raise InvalidInput(f"A migration does not change `{other}`.", where="--option", hint=hint)
    # Optional key: `flags` has only the settings that the user passed.
    if flags and not flags.get("temporal.address"):
        hint = "Add `-o temporal.address=HOST:PORT`."
        raise InvalidInput("The options name no Temporal server.", where="--option", hint=hint)
    if flags and current.temporal.address not in ("", flags["temporal.address"]):
        hint = "Leave out the options. To change that server, edit the configuration of all processes."
        raise Conflict(f"The node already uses {current.temporal.address}.", where="temporal.address", hint=hint)
    return flags


def _parse_url(session: CliSession, current: Settings, text: str, reads_password: bool) -> dict[str, str]:
    """Return the new `database_url`, or nothing if the node already uses that database."""
    from workers.recovery.store_migration import parse_target_url

    url = parse_target_url(current, text)
    if current.shares_store:
        return {}
    if reads_password:
        url = url.set(password=read_secret_value("Password of the database"))
    elif not url.password and session.environ.get("PGPASSWORD"):
        hint = "Pass the password with --password-stdin, which stores it in the configuration file, or use ~/.pgpass."
        raise InvalidInput("The node would not have this shell's PGPASSWORD.", where="PGPASSWORD", hint=hint)
    return {"database_url": url.render_as_string(hide_password=False)}


def _require_own_node(directory: Path) -> None:
    from workers.process.data_directory import require_data_format

    if not (lock := directory / "node.lock").exists():
        raise NotFound("No node has run here.", where=str(directory), hint="Select one with --data-dir or --config.")
    if lock.stat().st_uid != os.geteuid():
        raise Forbidden("The node belongs to another user.", where=str(directory), hint="Run this as that user.")
    require_data_format(directory)


def _require_effective(loaded: LoadedSettings, file: Path, values: dict[str, object]) -> None:
    """Raise unless the node's next start would take `values` from `file`."""
    from workers.process.migration_lock import describe_config_source, read_config_source

    own = describe_config_source(loaded, file)
    node = read_config_source(loaded.settings.data_dir) or own
    if node.file != own.file:
        raise InvalidInput(f"The node reads {node.file}.", where="--config", hint="Pass that file with --config.")
    for key in values:
        if origin := node.overrides.get(key) or own.overrides.get(key):
            hint = f"Move that setting to {file}, and restart the node without it."
            raise InvalidConfig(f"{origin} would override the new `{key}`.", where=origin, hint=hint)


def _require_writable(file: Path) -> None:
    try:
        replace_config_file(file, _read_config(file), is_private=False)
    except OSError as error:
        hint = f"Make it and its directory writable. For a mounted file, restore a backup instead; see {_GUIDE}."
        message = f"Cannot replace the configuration file: {error.strerror}."
        raise InvalidConfig(message, where=str(file), hint=hint) from error


def _wait_for_changes(session: CliSession, settings: Settings, timeout_s: float) -> None:
    import asyncio

    from workers.process.data_directory import find_lock_holder
    from workers.recovery.store_migration import list_changing_apps

    deadline, reported = time.monotonic() + timeout_s, ""
    while apps := ", ".join(asyncio.run(list_changing_apps(settings, _now))):
        if time.monotonic() >= deadline or find_lock_holder(settings.data_dir) is None:
            hint = "Let the running node finish or cancel it, and run this command again. Nothing was moved."
            raise Conflict(f"A change of {apps} is in progress.", where=apps, hint=hint)
        if apps != reported:
            session.output.print_note(f"Waiting for the changes of {(reported := apps)}.")
        time.sleep(5 * _POLL_INTERVAL_S)


@contextmanager
def _stop_node(session: CliSession, settings: Settings, request_restart: Callable[[int], None]) -> Iterator[bool]:
    """Hold the data directory's lock during the block, and yield whether a node was stopped for it."""
    from workers.process.data_directory import find_lock_holder, lock_data_directory

    directory = settings.data_dir
    if (pid := find_lock_holder(directory)) is not None:
        if not read_live_address(settings.address_file):
            hint = "Run this command again when it is up."
            raise Conflict("The node is starting or stopping.", where=str(directory), hint=hint)
        session.output.print_note("Stopping the node. Its applications keep serving.")
        request_restart(pid)
        terminate_node(pid, directory)
        if not _wait_until(lambda: find_lock_holder(directory) is None, _RESTART_TIMEOUT_S):
            hint = "See its log, and run this command again. Nothing was moved."
            raise Conflict("The node is still shutting down.", where=str(directory), hint=hint)
    with lock_data_directory(directory):
        yield pid is not None


def _switch(session: CliSession, current: Settings, target: Settings, file: Path, values: dict[str, object]) -> int:
    """Copy the store and return its number of rows. The node has moved once its configuration file is replaced."""
    import asyncio

    from workers.recovery.store_migration import copy_to_postgresql, locate_sqlite_file, retire_sqlite_file
    from workers.temporal.embedded_server import stop_temporal_server

    rows, old = 0, _read_config(file)
    if target.temporal.address:  # it outlives a node that was killed
        asyncio.run(stop_temporal_server(current.data_dir))
    if not current.shares_store:
        rows = asyncio.run(copy_to_postgresql(current, target))
        replace_config_file(current.data_dir / "config.before-migration.yaml", old, is_private=True)
    new = set_config_keys(file, old, values)
    replace_config_file(file, new, is_private=mask_secrets(target.database_url) != target.database_url)
    if (confirmed := get_confirmed_copy(session.environ, file.parent)).exists() and _read_config(confirmed) == old:
        replace_config_file(confirmed, new, is_private=True)
    if not current.shares_store:
        session.output.print_note(f"The former store is now {retire_sqlite_file(locate_sqlite_file(current))}.")
    return rows


def _read_config(file: Path) -> str:
    return read_config_text(file) if file.exists() else ""


def _wait_until(condition: Callable[[], object], timeout_s: float) -> bool:
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(_POLL_INTERVAL_S)
    return True


def _describe_next_process(settings: Settings, file: Path) -> str:
    if not settings.temporal.address:
        return (
            "A second process also needs a shared Temporal server. To switch to one, run this command again with "
            f"`-o temporal.address=HOST:PORT` and its credentials; see {_GUIDE}."
        )
    return (
        "To add a process, run `iarnet up` on another machine, with an empty data directory and:\n"
        f"  a copy of {file}, with its own node_name and addresses, and the files that it names\n"
        f"  secrets.key_file:   a copy of {settings.secrets.key_file}\n"
        f"  token_file:         a copy of {settings.token_file}\n"
        f"  tasks.directory:    {settings.task_file_storage.directory}, shared between the machines\n"
        f"  backups.directory:  {settings.backup_dir}, shared between the machines"
    )
