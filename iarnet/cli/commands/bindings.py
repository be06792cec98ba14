"""The `resources` commands that bind resources to applications, and rotate their credentials."""

from collections.abc import Callable
from typing import Annotated

import typer

from iarnet.cli.arguments import (
    AppArgument,
    DetachOption,
    YesOption,
    confirm_action,
    is_app_name,
    validate_app_name,
    validate_component_name,
)
from iarnet.cli.commands.resources import ResourceArgument, validate_resource_name
from iarnet.cli.output import colorize_status
from iarnet.cli.progress import RunOutcome, follow_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import NotFound

_BoundArgument = Annotated[str, typer.Argument(metavar="NAME", help="Resource or model name.", show_default=False)]


def list_bindings(ctx: typer.Context, app: AppArgument) -> None:
    """List the resources and models that are bound to an application."""
    session = get_session(ctx)
    found = session.client.get("apps", validate_app_name(app), "bindings")
    if session.output.json or not found["bindings"]:
        return session.output.print_result(found, f"No bindings. Add one with `iarnet resources bind -a {app} NAME`.")
    rows = [
        (
            b["model"] or b["resource"],
            colorize_status(b["state"]),
            ", ".join(b["components"]),
            _describe_effect(b),
            b["message"],
        )
        for b in found["bindings"]
    ]
    return session.output.print_table(("resource", "state", "components", "provides", "details"), rows)


def bind_resource(
    ctx: typer.Context,
    name: _BoundArgument,
    app: AppArgument,
    *,
    components: Annotated[
        list[str] | None, typer.Option("--component", "-c", metavar="NAME", help="Only this component. Repeatable.")
    ] = None,
    prefix: Annotated[str, typer.Option(metavar="TEXT", help="Put this before the name of each variable.")] = "",
    replace: Annotated[
        str | None, typer.Option(metavar="COMPONENT", help="Use the resource in place of this database.")
    ] = None,
    copy_data: Annotated[
        bool | None,
        typer.Option(
            "--copy-data/--no-copy-data",
            help="Whether to replace all data in the resource with that of the replaced database.",
            show_default=False,
        ),
    ] = None,
    path: Annotated[str | None, typer.Option(metavar="DIRECTORY", help="Mount a file resource here.")] = None,
    read_only: Annotated[bool, typer.Option("--read-only", help="Mount a file resource read-only.")] = False,
    detach: DetachOption = False,
) -> None:
    """Bind a resource or a model to an application.

    Its components get the network path and the variables. A running application is deployed again.
    """
    session = get_session(ctx)
    body = {
        "resource" if is_app_name(name) else "model": name,
        "components": [validate_component_name(each) for each in components or ()],
        "prefix": prefix,
        "replaces": replace and validate_component_name(replace),
        "copy_data": copy_data,
        "path": path,
        "read_only": read_only,
    }

    def describe(_: RunOutcome) -> str:
        listed = session.client.get("apps", app, "bindings")["bindings"]
        found = max(listed, key=lambda b: (name in (b["resource"], b["model"]), b["created_at"]), default=None)
        details = f" It provides {_describe_effect(found)}. {found['message']}" if found else ""
        return f"Bound {name} to {app}.{details}".strip()

    _report(session, session.client.post("apps", validate_app_name(app), "bindings", body=body), describe, detach)


def unbind_resource(
    ctx: typer.Context,
    name: _BoundArgument,
    app: AppArgument,
    restore_replaced: Annotated[
        bool, typer.Option("--restore-replaced", help="Run a replaced database again, with its old data.")
    ] = False,
    detach: DetachOption = False,
) -> None:
    """Remove a binding.

    No data is deleted. A running application is deployed again.
    """
    session, bound = get_session(ctx), name
    if not is_app_name(name):
        listed = session.client.get("apps", validate_app_name(app), "bindings")["bindings"]
        if not (bound := next((each["resource"] for each in listed if each["model"] == name), "")):
            hint = f"List its bindings with `iarnet resources bindings {app}`."
            raise NotFound(f"{name} is not bound to {app}.", where=name, hint=hint)
    run = session.client.delete("apps", validate_app_name(app), "bindings", bound, restore_replaced=restore_replaced)
    _report(session, run, lambda _: f"Unbound {name} from {app}.", detach)


def rotate_credentials(
    ctx: typer.Context, name: ResourceArgument, yes: YesOption = False, detach: DetachOption = False
) -> None:
    """Give a resource a new password.

    Its server restarts, and so does each application that uses the password.
    """
    session = get_session(ctx)
    question = f"Change the password of {validate_resource_name(name)}, and restart it and its applications?"
    confirm_action(session, question, yes=yes)

    def describe(outcome: RunOutcome) -> str:
        apps: list[str] = result["restarted"] if (result := outcome.end["result"]) and "restarted" in result else []
        restarted = f" Restarted {', '.join(apps)}." if apps else ""
        return f"Changed the password of {name}.{restarted}"

    _report(session, session.client.post("resources", name, "rotate"), describe, detach)


def _report(
    session: CliSession, run: schemas.RunAccepted, describe: Callable[[RunOutcome], str], detach: bool
) -> None:
    if detach:
        return session.output.print_result(run, f"Started {run['workflow_id']}.")
    outcome = follow_run(session, run)
    if session.output.json:
        return session.output.print_json(outcome.document())
    session.output.print_text(describe(outcome), style="green")
    for note in outcome.notes:
        session.output.print_plan_note(note)
    return None


def _describe_effect(binding: schemas.BindingStatus) -> str:
    mount = [f"{binding['path']}{' (read-only)' if binding['read_only'] else ''}"] if binding["path"] else []
    replaced = f" in place of {binding['replaces']}" if binding["replaces"] else ""
    return (", ".join((*mount, *binding["variables"])) or "a port") + replaced
