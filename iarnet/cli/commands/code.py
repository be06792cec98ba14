"""The `code` commands."""

import sys
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import (
    AppArgument,
    DetachOption,
    OnFailureOption,
    OrphanVolumesOption,
    YesOption,
    confirm_action,
    validate_app_name,
)
from iarnet.cli.commands.changes import report_outcome
from iarnet.cli.output import to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput, NotFound

_VERSION_HELP = "A revision (r3), a full commit ID, `deployed`, `latest` (the latest import) or `edits`."
AtOption = Annotated[str, typer.Option(metavar="VERSION", help=_VERSION_HELP)]


def list_files(
    ctx: typer.Context,
    app: AppArgument,
    at: AtOption = "deployed",
    query: Annotated[str, typer.Option("--filter", metavar="TEXT", help="List only paths that contain this.")] = "",
) -> None:
    """List an application's files."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "files", at=at, query=query)
    session.output.print_result(found, "\n".join(to_single_line(file["path"]) for file in found["files"]))
    if (missing := found["total"] - len(found["files"])) and not session.output.json:
        session.output.print_note(f"{missing:,} more files are not shown. Narrow the list with --filter.")
    if found["unlisted"] and not session.output.json:
        session.output.print_note(f"Files whose names are not UTF-8 are not shown: {found['unlisted']:,}.")


def print_file(
    ctx: typer.Context,
    app: AppArgument,
    path: Annotated[str, typer.Argument(metavar="PATH", help="Such as web/index.html.", show_default=False)],
    at: AtOption = "deployed",
) -> None:
    """Print a text file."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "files", "content", path=path, at=at)
    if session.output.json:
        return session.output.print_json(found)
    if found["text"] is None or found["truncated"] or found["read_only"] in ("binary", "not-utf-8", "submodule"):
        hint = "Read it from a clone of the repository."
        raise InvalidInput(f"{path!r} is not a UTF-8 text file of at most 512 KiB.", where=path, hint=hint)
    return _print_verbatim(session, found["text"])


def show_diff(
    ctx: typer.Context,
    app: AppArgument,
    old: Annotated[str, typer.Argument(metavar="FROM", help=_VERSION_HELP)] = "deployed",
    new: Annotated[str, typer.Argument(metavar="TO", help="A version, like FROM.")] = "edits",
) -> None:
    """Show the diff between two revisions or commits."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "diff", unified=True, **{"from": old, "to": new})
    if session.output.json:
        return session.output.print_json(found)
    _print_verbatim(session, found["unified"] or "")
    if found["unified_truncated"]:
        session.output.print_note("The diff is truncated. Use Git on a clone to see all of it.", style="yellow")
    return None


def save_files(
    ctx: typer.Context,
    app: AppArgument,
    message: Annotated[str, typer.Option("--message", metavar="TEXT", help="The commit message.")],
    files: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="PATH[=FILE]...",
            help="A path in the application, and the local file with its new text. FILE defaults to PATH.",
            show_default=False,
        ),
    ] = None,
    deleted: Annotated[
        list[str] | None, typer.Option("--remove-file", metavar="PATH", help="Delete a file. Repeatable.")
    ] = None,
    parent: Annotated[
        str,
        typer.Option(metavar="COMMIT", help="The commit that you edited. Defaults to the last edit or deployed one."),
    ] = "",
) -> None:
    """Commit files to a branch that the node holds.

    Nothing is deployed, and nothing is pushed to the Git repository.
    """
    session = get_session(ctx)
    edits = [
        *(_read_edit(session, each) for each in files or ()),
        *({"path": p, "text": None} for p in deleted or ()),
    ]
    if not edits:
        raise InvalidInput("There is nothing to save.", where="PATH", hint="Name a file, or pass --remove-file PATH.")
    branch = session.client.get("apps", validate_app_name(app), "edits")
    parent = parent or branch["head"] or session.client.get("apps", app, "files", limit=1)["commit"]
    saved = session.client.post("apps", app, "edits", body={"parent": parent, "message": message, "files": edits})
    session.output.print_result(
        saved, f"Saved {saved['commit'][:12]}. Deploy it with `iarnet apps code deploy {app}`."
    )


def list_edits(ctx: typer.Context, app: AppArgument) -> None:
    """List the commits that were saved on the node."""
    session = get_session(ctx)
    branch = session.client.get("apps", validate_app_name(app), "edits")
    if session.output.json or not branch["commits"]:
        return session.output.print_result(branch, "No edits.")
    rows = (
        (c["commit"], c["time"], c["author"], "yes" if c["commit"] == branch["deployed"] else "", c["message"])
        for c in branch["commits"]
    )
    session.output.print_table(("commit", "time", "author", "deployed", "message"), rows)
    return _warn_if_outdated(session, branch)


def deploy_edits(
    ctx: typer.Context,
    app: AppArgument,
    on_failure: OnFailureOption = "auto",
    detach: DetachOption = False,
    orphan_volumes: OrphanVolumesOption = False,
) -> None:
    """Deploy the last edit.

    A later `iarnet deploy` returns to the Git repository's code, and keeps the edits on their branch.
    """
    session = get_session(ctx)
    branch = _get_branch(session, app)
    _warn_if_outdated(session, branch)
    body = {"fetch": False, "commit": branch["head"], "on_failure": on_failure, "orphan_volumes": orphan_volumes}
    report_outcome(session, app, "deploy", session.client.post("apps", app, "deploy", body=body), detach=detach)


def print_patch(ctx: typer.Context, app: AppArgument, at: AtOption = "edits") -> None:
    """Print the edits as a patch for `git am`."""
    session = get_session(ctx)
    patch = session.client.download("apps", validate_app_name(app), "edits", "patch", at=at).decode()
    return session.output.print_json({"patch": patch}) if session.output.json else _print_verbatim(session, patch)


def discard_edits(ctx: typer.Context, app: AppArgument, yes: YesOption = False) -> None:
    """Discard the edits; what is deployed keeps running."""
    session = get_session(ctx)
    head = _get_branch(session, app)["head"]
    confirm_action(session, f"Discard the edits of {app}?", yes=yes)
    session.client.delete("apps", app, "edits", head=head)
    session.output.print_result({"head": head, "discarded": True}, f"Discarded the edits up to {head}.")


def _read_edit(session: CliSession, argument: str) -> dict[str, str]:
    path, _, file = argument.partition("=")
    try:
        return {"path": path, "text": (session.cwd / Path(file or path)).read_bytes().decode()}
    except OSError as error:
        hint = "Use PATH=FILE to name the local file."
        raise InvalidInput(f"Failed to read the file: {error.strerror}.", where=file or path, hint=hint) from error
    except UnicodeDecodeError as error:
        hint = "Commit it to the Git repository instead."
        raise InvalidInput("The file is not UTF-8 text.", where=file or path, hint=hint) from error


def _get_branch(session: CliSession, app: str) -> schemas.EditBranch:
    branch = session.client.get("apps", validate_app_name(app), "edits")
    if branch["head"] is None:
        hint = f"Save a file with `iarnet apps code save -a {app} PATH --message TEXT`."
        raise NotFound(f"Application {app!r} has no edits.", where=app, hint=hint)
    return branch


def _warn_if_outdated(session: CliSession, branch: schemas.EditBranch) -> None:
    if (
        branch["base"]
        and branch["latest"]
        and branch["latest"] not in (branch["base"], *(c["commit"] for c in branch["commits"]))
        and not session.output.json
    ):
        session.output.print_note(
            f"The edits are based on {branch['base'][:12]}, not on the latest import {branch['latest'][:12]}.",
            style="yellow",
        )


def _print_verbatim(session: CliSession, text: str) -> None:
    """Write the exact bytes to a file or pipe, and text without control characters to a terminal."""
    if sys.stdout.isatty():
        session.output.print_text(text.replace("\r\n", "\n").removesuffix("\n"))
    else:
        sys.stdout.buffer.write(text.encode())
        sys.stdout.buffer.flush()
