"""The `down` command."""

import time
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.session import get_session
from iarnet.cli.task_fields import parse_quantity
from iarnet.errors import Conflict, Forbidden, InvalidInput

_POLL_INTERVAL_S = 0.1


def stop_node(
    ctx: typer.Context,
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait for the node to exit.")] = "60s",
) -> None:
    """Stop the node on this machine.

    Applications keep running; stop one with `iarnet apps stop APP`. Unfinished work resumes at the next `iarnet up`.
    """
    from workers.process.data_directory import find_lock_holder
    from workers.process.migration_lock import require_no_migration

    session = get_session(ctx)
    deadline = time.monotonic() + parse_quantity("timeout", timeout, "--timeout")["timeout_s"]
    if remote := session.remote_address:
        hint = "Run it on that node's machine, or pass `--context local` to stop the node on this one."
        raise InvalidInput(
            f"`iarnet down` stops only a local node, and {remote} is selected.", where=remote, hint=hint
        )
    directory = session.settings.data_dir
    try:
        require_no_migration(directory)
        pid = find_lock_holder(directory)
    except PermissionError:
        raise _build_permission_error(directory) from None
    if pid is None:
        return session.output.print_result({"stopped": False}, f"No node is running on {directory}.")
    terminate_node(pid, directory)
    while find_lock_holder(directory) == pid:
        if time.monotonic() > deadline:
            hint = "Run `iarnet down` again to keep waiting, and see the node's log."
            raise Conflict(f"The node (process {pid}) is still shutting down.", where=str(directory), hint=hint)
        time.sleep(_POLL_INTERVAL_S)
    return session.output.print_result({"stopped": True}, "Stopped the node. Its applications keep running.")


def terminate_node(pid: int, directory: Path) -> None:
    """Send SIGTERM to the lock's holder. In a container, that has an ID which may be another process's here."""
    import psutil

    lock = str((directory / "node.lock").resolve())
    try:
        process = psutil.Process(pid)
        if any(each.path == lock for each in process.open_files()):
            if "restore" in process.cmdline():
                hint = "Wait for `iarnet node backup restore` to finish."
                raise Conflict("The data directory is being restored.", where=str(directory), hint=hint)
            return process.terminate()
    except psutil.AccessDenied:
        raise _build_permission_error(directory) from None
    except (psutil.NoSuchProcess, ValueError):
        pass
    hint = "If it runs in a container, stop that container. If it is just starting or stopping, try again."
    raise Conflict("The node's process was not found on this machine.", where=str(directory), hint=hint)


def _build_permission_error(directory: Path) -> Forbidden:
    hint = "Run the command as the user that started the node, or use its service manager."
    return Forbidden("The node belongs to another user.", where=str(directory), hint=hint)
