"""The `node temporal rebuild` command, which works on the data directory of a stopped node."""

import asyncio
from datetime import UTC, datetime

import typer

from iarnet.cli.commands.node_backups import load_local_settings, report_file_errors
from iarnet.cli.session import get_session
from iarnet.errors import Conflict, InvalidConfig, NotFound


def rebuild_temporal(ctx: typer.Context) -> None:
    """Replace a lost or damaged Temporal database of a stopped node.

    At its next start, the node rebuilds its workflows and schedules from the store. Applications and tasks keep
    running. Workflow histories are lost, and a deployment in progress fails and can be retried. The old files are
    kept.
    """
    from workers.process.data_directory import find_lock_holder, lock_data_directory
    from workers.temporal.database import set_database_aside
    from workers.temporal.embedded_server import stop_temporal_server

    session = get_session(ctx)
    settings = load_local_settings(session).settings
    directory = settings.data_dir
    if settings.temporal.address:
        hint = "Set temporal.namespace to a new name and restart the nodes. They rebuild their workflows there."
        raise InvalidConfig("This node uses an external Temporal server.", where="temporal.address", hint=hint)
    with report_file_errors():
        if not (directory / "node.lock").exists():
            raise NotFound("No node has run here.", where=str(directory), hint="Select one with --data-dir.")
        if find_lock_holder(directory) is not None:
            raise Conflict("The node is running.", where=str(directory), hint="Stop it with `iarnet down`.")
        with lock_data_directory(directory):
            asyncio.run(stop_temporal_server(directory))
            aside = set_database_aside(directory, datetime.now(UTC))
    text = f"Moved the old database to {aside}. " if aside else ""
    text += "Start the node with `iarnet up`. It then rebuilds its workflows from the store."
    session.output.print_result({"old_database": str(aside or "")}, text)
