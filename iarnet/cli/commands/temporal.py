"""The `temporal` commands."""

from typing import Annotated

import typer

from iarnet.cli.session import get_session
from iarnet.cli.temporal_profile import find_config_file, write_profile
from iarnet.errors import InvalidInput


def set_up_temporal(
    ctx: typer.Context,
    profile: Annotated[str, typer.Option(metavar="NAME", help="The Temporal CLI profile to write.")] = "default",
) -> None:
    """Write a Temporal CLI profile for this node."""
    session = get_session(ctx)
    client = session.client
    if client.session:
        hint = "Pass an API token from `iarnet tokens create` with --token, or use `--context local`."
        raise InvalidInput("The Temporal CLI cannot renew the token of a session.", where="--token", hint=hint)
    found = client.get("codec")
    file = find_config_file(session.environ)
    write_profile(file, profile, address=found["address"], namespace=found["namespace"])
    option = "" if profile == "default" else f" --profile {profile}"
    lines = [f"Wrote the profile {profile!r} to {file}. Try: temporal workflow list{option}"]
    result = {"file": str(file), "profile": profile, "ui": found["ui"]}
    session.output.print_result(result, "\n".join(lines))
