"""The `projects` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, is_app_name
from iarnet.cli.output import to_single_line
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput

_ProjectArgument = Annotated[str, typer.Argument(metavar="NAME", help="Project name.", show_default=False)]
_DescriptionOption = Annotated[str, typer.Option(metavar="TEXT", help="What the project is for.", show_default=False)]


def list_projects(ctx: typer.Context) -> None:
    """List the projects that you have access to."""
    session = get_session(ctx)
    found = session.client.get("projects")
    if session.output.json:
        return session.output.print_result(found, "")
    rows = ((each["name"], to_single_line(each["description"])) for each in found["projects"])
    return session.output.print_table(("name", "description"), rows)


def create_project(ctx: typer.Context, name: _ProjectArgument, description: _DescriptionOption = "") -> None:
    """Create a project."""
    session = get_session(ctx)
    created = session.client.post("projects", body={"name": validate_project_name(name), "description": description})
    hint = f"Add a member with `iarnet admin roles grant deployer --user NAME --project {name}`."
    session.output.print_result(created, f"Created project {name}. {hint}")


def edit_project(ctx: typer.Context, name: _ProjectArgument, description: _DescriptionOption) -> None:
    """Change a project's description."""
    session = get_session(ctx)
    changed = session.client.patch("projects", validate_project_name(name), body={"description": description})
    session.output.print_result(changed, f"Changed project {name}.")


def delete_project(ctx: typer.Context, name: _ProjectArgument, yes: YesOption = False) -> None:
    """Delete an empty project.

    Its grants and the history of its deleted applications are deleted too.
    """
    session = get_session(ctx)
    confirm_action(session, f"Delete project {validate_project_name(name)}?", yes=yes)
    session.client.delete("projects", name)
    session.output.print_result({"name": name, "removed": True}, f"Deleted project {name}.")


def validate_project_name(name: str) -> str:
    """Return a project name, or raise `InvalidInput`."""
    if is_app_name(name):
        return name
    hint = "Use up to 40 lowercase letters, digits and hyphens."
    raise InvalidInput(f"Invalid project name `{name}`.", where="NAME", hint=hint)
