"""The `tasks files` and `tasks download` commands."""

from typing import Annotated

import typer

from iarnet.cli.commands.tasks import TaskArgument, fetch_task
from iarnet.cli.directory_files import mark_output_directory
from iarnet.cli.session import get_session
from iarnet.cli.task_download import download_outputs, report_skipped_outputs
from iarnet.cli.task_transfer import resolve_local_path
from iarnet.models.quantity import format_size


def list_task_files(ctx: typer.Context, task_id: TaskArgument) -> None:
    """List a finished task's output files."""
    session = get_session(ctx)
    task = fetch_task(session, task_id)
    found = session.client.get("tasks", task.id, "files")
    if session.output.json or not found["files"]:
        session.output.print_result(found, "The task wrote no files.")
    else:
        rows = (
            (file["path"], f"{format_size(file['size_bytes'])}B")
            if file["type"] == "file"
            else (f"{file['path']}/", "")
            for file in found["files"]
        )
        session.output.print_table(("path", "size"), rows)
    report_skipped_outputs(session, task)


def download_task_files(
    ctx: typer.Context,
    task_id: TaskArgument,
    path: Annotated[str, typer.Argument(metavar="PATH", help="Only this file.", show_default=False)] = "",
    output: Annotated[
        str | None, typer.Option("--output", metavar="DIR", help="Target directory. Defaults to ID-outputs.")
    ] = None,
    attempt: Annotated[
        int | None, typer.Option(min=1, metavar="N", help="The attempt. Defaults to the last that has outputs.")
    ] = None,
    checkpoints: Annotated[
        bool, typer.Option("--checkpoints", help="Get the checkpoints that were saved from a cloud machine.")
    ] = False,
) -> None:
    """Download a finished task's output files.

    Files in the target directory are replaced if they differ, and an interrupted download is resumed.
    Outputs that the node could not collect are collected again first.
    """
    session = get_session(ctx)
    task = fetch_task(session, task_id)
    directory = resolve_local_path(session, f"{task.id}-outputs" if output is None else output)
    if task.spec.source and task.spec.source.is_upload:
        mark_output_directory(directory, session.cwd.resolve())
    files = download_outputs(session, task, directory, path, attempt, checkpoints=checkpoints)
    session.output.print_result({"directory": str(directory), "files": files})
