"""The `adopt` command."""

from typing import Annotated

import typer

from iarnet.cli.rest import schemas
from iarnet.cli.session import get_session

_COLUMNS = ("application", "origin", "controller", "revision", "adoptable")


def adopt_app(
    ctx: typer.Context,
    app: Annotated[str, typer.Argument(metavar="NAME", help="The application's name.", show_default=False)],
    origin: Annotated[
        str,
        typer.Option(metavar="NODE", help="The node that first deployed it, if several have used the name."),
    ] = "",
) -> None:
    """Take over an application from a lost controller.

    Run it on an admin node. Running instances are kept, and healing resumes.
    """
    session = get_session(ctx)
    result = session.client.post("adoptions", app, body={"origin": origin})
    lines = [f"Adopted {app} of {result['origin']}: revision {result['revision']} from {result['source']}."]
    lines += [*result["notes"], f"Follow its healing with `iarnet status {app}`."]
    session.output.print_result(result, "\n".join(lines))


def list_adoptable_apps(ctx: typer.Context) -> None:
    """List the applications of other controllers.

    Each comes with what an adoption would refuse or not carry over.
    """
    session = get_session(ctx)
    found = session.client.get("adoptions")
    if session.output.json or not found["apps"]:
        session.output.print_result(found, "No running member holds an application of another controller.")
    else:
        session.output.print_table(_COLUMNS, map(_row, found["apps"]))
        lines = [
            f"{each['app']}: {text}" for each in found["apps"] for text in (each["refusal"], *each["notes"]) if text
        ]
        if lines:
            session.output.print_result(found, "\n".join(("", *lines)))


def _row(app: schemas.AdoptableApp) -> tuple[str, ...]:
    adoptable = "yes" if app["is_adoptable"] else "no: its controller is running"
    adoptable = "no: see below" if app["refusal"] else adoptable
    return app["app"], app["origin"], app["controller"], str(app["revision"]), adoptable
