"""Commands that list a repository's branches and export an application as `iarnet.yaml`."""

import sys
from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, CredentialOption, SetOption, to_repository_url, validate_app_name
from iarnet.cli.overrides import parse_overrides
from iarnet.cli.session import get_session


def list_branches(
    ctx: typer.Context,
    url: Annotated[str, typer.Argument(metavar="URL", help="Git repository URL or local path.", show_default=False)],
    credential: CredentialOption = None,
) -> None:
    """List the branches and tags of a Git repository."""
    session = get_session(ctx)
    body = {"url": to_repository_url(url, session.cwd), "credential": credential}
    found = session.client.post("refs", body=body)
    if session.output.json:
        return session.output.print_json(found)
    rows = [(name, "default branch" if name == found["default_branch"] else "branch") for name in found["branches"]]
    return session.output.print_table(("name", "type"), [*rows, *((name, "tag") for name in found["tags"])])


def export_app(ctx: typer.Context, app: AppArgument, settings: SetOption = None) -> None:
    """Print components and settings as an iarnet.yaml."""
    session = get_session(ctx)
    body = {"settings": parse_overrides(session, validate_app_name(app), settings, None)["settings"]}
    found = session.client.post("apps", app, "export", body=body)
    if session.output.json:
        return session.output.print_json(found)
    sys.stdout.write(found["content"])  # unwrapped; YAML has escaped the control characters
    for note in found["notes"]:
        session.output.print_note(f"note: {note}", style="yellow")
    return None
