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
    """Connect the Temporal CLI and web UI to this node.

    Workflow payloads are encrypted, so Temporal's tools need the node's codec server. This command prints the codec
    endpoint for the web UI, and writes a profile with the API token to TEMPORAL_CONFIG_FILE, or else to the Temporal
    CLI's default configuration file.
    """
    session = get_session(ctx)
    client = session.client
    if client.session:
        hint = "Pass an API token from `iarnet tokens create` with --token, or use `--context local`."
        raise InvalidInput("The Temporal CLI cannot renew the token of a session.", where="--token", hint=hint)
    found = client.get("codec")
    file = find_config_file(session.environ)
    codec = {"endpoint": client.address + found["codec_path"], "auth": f"Bearer {client.token}"}
    write_profile(file, profile, address=found["address"], namespace=found["namespace"], codec=codec)
    ui_endpoint = client.address + found["ui_codec_path"] if found["ui"] else ""
    option = "" if profile == "default" else f" --profile {profile}"
    lines = [f"Wrote the profile {profile!r} to {file}. Try: temporal workflow list{option}"]
    if ui_endpoint:
        lines += [
            f"To read runs at {found['ui']}, open its Codec Server settings and enter this endpoint. Keep it secret.",
            ui_endpoint,
        ]
    result = {"file": str(file), "profile": profile, "ui": found["ui"], "ui_codec_endpoint": ui_endpoint}
    session.output.print_result(result, "\n".join(lines))
