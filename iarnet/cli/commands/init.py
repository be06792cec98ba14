"""The `init` command, which writes an `iarnet.yaml` for a local directory."""

from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.session import get_session
from iarnet.errors import AlreadyExists, InvalidInput


def write_starter_file(
    ctx: typer.Context,
    directory: Annotated[Path, typer.Argument(metavar="PATH", help="The application's directory.")] = Path(),
) -> None:
    """Write an iarnet.yaml for a directory.

    It has the detected components, and examples of databases, domains and backups. This does not need a node.
    """
    # Imported lazily: the analyzer is slow to load.
    from iarnet.analysis.declarations.settings import FILE_NAMES
    from iarnet.analysis.starter_file import render_starter_file
    from iarnet.cli.directory_files import open_directory_tree

    session = get_session(ctx)
    root = (session.cwd / directory.expanduser()).resolve()
    if not root.is_dir():
        raise InvalidInput(f"{directory} is not a directory.", where=str(root), hint="Check the path.")
    for existing in (root / name for name in FILE_NAMES if (root / name).exists()):
        hint = "Edit it, or print a deployed application's file with `iarnet apps export`."
        raise AlreadyExists(f"{existing.name} already exists.", where=str(existing), hint=hint)
    path, (content, components) = (
        root / FILE_NAMES[0],
        render_starter_file(open_directory_tree(root, session.environ), root.name),
    )
    try:
        with path.open("x", encoding="utf-8") as file:
            file.write(content)
    except OSError as error:
        hint = "Check the directory's permissions."
        raise InvalidInput(f"Cannot write the file: {error.strerror}.", where=str(path), hint=hint) from error
    if session.output.json:
        return session.output.print_json({"path": str(path), "components": components})
    found = f"Components: {', '.join(components)}." if components else "No component was detected, so declare one."
    return session.output.print_text(f"Wrote {path}. {found}\nEdit it, then run `iarnet deploy` there.")
