"""The `firewall` commands."""

from typing import Annotated

import typer

from iarnet.cli.arguments import (
    AppArgument,
    ComponentArgument,
    ComponentOption,
    YesOption,
    confirm_action,
    validate_app_name,
)
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session

_COLUMNS = ("rule", "effect", "state", "details")

_PortOption = Annotated[
    int | None, typer.Option("--port", metavar="PORT", help="The component's own port, not a host port.")
]


def list_rules(ctx: typer.Context, app: AppArgument) -> None:
    """List an application's rules and their states."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "firewall")
    if session.output.json:
        return session.output.print_json(found)
    if not found["rules"]:
        return session.output.print_text(f"{app} has no firewall rules. See `iarnet services firewall --help`.")
    rows = [(rule["id"], _describe_effect(rule), rule["state"], rule["message"]) for rule in found["rules"]]
    return session.output.print_table(_COLUMNS, rows)


def allow_app(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentArgument,
    source: Annotated[str, typer.Option("--from", metavar="APP", help="The application that may connect.")],
    port: _PortOption = None,
) -> None:
    """Let another application reach a component's port.

    Prints the address to which that application connects.
    """
    body = {"kind": "allow-app", "source_app": validate_app_name(source), "component": component, "port": port}
    _add_rule(get_session(ctx), app, body)


def restrict_sources(
    ctx: typer.Context,
    app: AppArgument,
    sources: Annotated[
        list[str], typer.Option("--source", metavar="CIDR", help="Admit clients from this range. Repeatable.")
    ],
    component: ComponentOption = None,
    port: _PortOption = None,
    replace: Annotated[bool, typer.Option("--replace", help="Change the sources of an existing rule.")] = False,
) -> None:
    """Admit only some clients to published ports and domains."""
    body = {"kind": "restrict-sources", "component": component, "port": port, "sources": sources}
    _add_rule(get_session(ctx), app, body, replace=replace)


def deny_egress(ctx: typer.Context, app: AppArgument) -> None:
    """Block connections to outside addresses and to the host."""
    _add_rule(get_session(ctx), app, {"kind": "deny-egress"})


def remove_rule(
    ctx: typer.Context,
    app: AppArgument,
    rule: Annotated[
        str, typer.Argument(metavar="RULE", help="Its ID in `iarnet services firewall ls`.", show_default=False)
    ],
    yes: YesOption = False,
) -> None:
    """Remove a firewall rule."""
    session = get_session(ctx)
    confirm_action(session, f"Remove the firewall rule {rule} of {validate_app_name(app)}?", yes=yes)
    found = session.client.delete("apps", app, "firewall", rule)
    session.output.print_result(found, f"Removed the firewall rule {rule} of {app}.")
    if found["pending_providers"]:
        providers = ", ".join(found["pending_providers"])
        session.output.print_note(f"It may stay in force on {providers} until that responds.", style="yellow")
        raise typer.Exit(EXIT_FAILED)


def _add_rule(session: CliSession, app: str, body: object, *, replace: bool = False) -> None:
    """Add a rule and print it. Exit with a failure if it should be in force and is not."""
    rule = session.client.post("apps", validate_app_name(app), "firewall", body=body, replace=replace)
    session.output.print_result(rule, f"Added {rule['id']} ({rule['state']}): {_describe_effect(rule)}.")
    is_failure = rule["state"] in ("pending", "failed")
    if rule["message"]:
        session.output.print_note(rule["message"], style="red" if is_failure else "yellow")
    if is_failure:
        session.output.print_note(
            f"The rule is stored, and is retried. Follow it with `iarnet services firewall ls {app}`."
        )
        raise typer.Exit(EXIT_FAILED)


def _describe_effect(rule: schemas.FirewallRuleStatus) -> str:
    subject = ":".join(str(part) for part in (rule["component"] or rule["app"], rule["port"]) if part)
    if rule["kind"] == "allow-app":
        return f"{rule['source_app']} may reach {subject}" + (f" at {rule['address']}" if rule["address"] else "")
    if rule["kind"] == "restrict-sources":
        return f"published ports and domains of {subject} admit only {', '.join(rule['sources'])}"
    return f"{subject} may not connect to outside addresses or to the host"
