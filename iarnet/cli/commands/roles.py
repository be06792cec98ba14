"""The `roles` commands."""

from typing import Annotated

import typer

from iarnet.cli.output import to_single_line
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

_UserOption = Annotated[str | None, typer.Option(metavar="NAME", help="A user.")]
_GroupOption = Annotated[str | None, typer.Option("--team", metavar="NAME", help="A team of users.")]
_AllProjectsOption = Annotated[
    bool, typer.Option("--all-projects", help="All projects and the node, instead of the selected project.")
]


def list_roles(ctx: typer.Context) -> None:
    """List the roles and what each adds to the one before."""
    session = get_session(ctx)
    found = session.client.get("roles")
    if session.output.json:
        return session.output.print_json(found)
    rows, seen = [], set[str]()
    for role in found["roles"]:
        in_project = [action for action in role["project_actions"] if action not in seen]
        on_node = [action for action in role["all_projects_actions"] if action not in {*seen, *in_project}]
        rows.append((role["name"], ", ".join(in_project), ", ".join(on_node)))
        seen |= {*role["all_projects_actions"]}
    session.output.print_table(("role", "in a project", "only in all projects"), rows)
    return session.output.print_text(f"With any role: {', '.join(found['member_actions'])}.")


def list_bindings(ctx: typer.Context) -> None:
    """List the roles of users and teams."""
    session = get_session(ctx)
    found = session.client.get("role-bindings")
    if session.output.json or not found["bindings"]:
        return session.output.print_result(found, "Nobody has a role. Grant one with `iarnet admin roles grant`.")
    rows = (
        (
            each["project"] or "(all)",
            _format_subject(each["subject_kind"], each["subject"]),
            each["role"],
            ", ".join(each["permissions"]),
        )
        for each in found["bindings"]
    )
    return session.output.print_table(("project", "subject", "role", "extra permissions"), rows)


def grant_role(
    ctx: typer.Context,
    role: Annotated[
        str, typer.Argument(metavar="ROLE", help="viewer, deployer, operator or administrator.", show_default=False)
    ],
    *,
    user: _UserOption = None,
    group: _GroupOption = None,
    all_projects: _AllProjectsOption = False,
    permissions: Annotated[
        list[str] | None,
        typer.Option(
            "--permission",
            metavar="NAME",
            help="Add app.exec, app.add_capabilities, task.run_process, provider.manage or peer.manage. Repeatable.",
        ),
    ] = None,
) -> None:
    """Give a user or a team a role.

    It replaces the role and the extra permissions that they had in that project.
    """
    session = get_session(ctx)
    project, kind, name = _select_grant(session, user=user, group=group, all_projects=all_projects)
    body = {"role": role, "permissions": permissions or []}
    if project:
        binding = session.client.put("projects", project, "role-bindings", kind, name, body=body)
    else:
        binding = session.client.put("role-bindings", kind, name, body=body)
    place = f"the project {binding['project']}" if binding["project"] else "all projects"
    session.output.print_result(binding, f"The {_format_subject(kind, name)} has the role {role} in {place}.")


def revoke_role(
    ctx: typer.Context, user: _UserOption = None, group: _GroupOption = None, all_projects: _AllProjectsOption = False
) -> None:
    """Take a role from a user or a team."""
    session = get_session(ctx)
    project, kind, name = _select_grant(session, user=user, group=group, all_projects=all_projects)
    if project:
        session.client.delete("projects", project, "role-bindings", kind, name)
    else:
        session.client.delete("role-bindings", kind, name)
    subject = {"subject_kind": kind, "subject": name}
    session.output.print_result(
        subject | {"removed": True}, f"Removed the role of the {_format_subject(kind, name)}."
    )


def _select_grant(
    session: CliSession, *, user: str | None, group: str | None, all_projects: bool
) -> tuple[str | None, str, str]:
    """Return the project, or None for all projects, and the kind and name of the subject."""
    if bool(user) == bool(group):
        raise InvalidInput("Name either a user or a team.", where="--user", hint="Pass --user or --team.")
    subject = ("user" if user else "group", user or group or "")
    if all_projects and not session.project:
        return (None, *subject)
    if all_projects or not session.client.project:
        hint = "Pass --project NAME or --all-projects."
        raise InvalidInput("A role applies either to one project or to all.", where="--project", hint=hint)
    return (session.client.project, *subject)


def _format_subject(kind: str, name: str) -> str:
    return to_single_line(f"{'user' if kind == 'user' else 'team'} {name}")
