"""The `temporal` commands."""

import socket
from typing import Annotated
from urllib.parse import urlsplit

import typer

from iarnet.cli.browser import open_in_browser
from iarnet.cli.session import get_session
from iarnet.cli.temporal_profile import find_config_file, write_profile
from iarnet.errors import NodeUnreachable

_CONNECT_TIMEOUT_S = 5.0


def set_up_temporal(
    ctx: typer.Context,
    profile: Annotated[str, typer.Option(metavar="NAME", help="The Temporal CLI profile to write.")] = "default",
) -> None:
    """Connect the Temporal CLI to this node, as an administrator.

    It writes a profile to TEMPORAL_CONFIG_FILE, or else to the Temporal CLI's default configuration file. The
    profile's key is valid for 90 days, or until your session or API token ends.
    """
    session = get_session(ctx)
    client = session.client
    settings = client.post("temporal", "profile")
    expires_at = settings["expires_at"]
    _check_reachable(settings["address"])
    tls: dict[str, object] = {"disabled": not client.address.startswith("https:")}
    if client.ca_file and not tls["disabled"]:
        tls["server_ca_cert_path"] = str(client.ca_file.absolute())
    file = find_config_file(session.environ)
    write_profile(file, profile, {key: settings[key] for key in ("address", "namespace", "api_key")} | {"tls": tls})
    option = "" if profile == "default" else f" --profile {profile}"
    session.output.print_result(
        {"file": str(file), "profile": profile, "address": settings["address"], "expires_at": expires_at},
        f"Wrote the profile {profile!r} to {file}. It expires on {expires_at[:10]}.\n"
        f"Try: temporal workflow list{option}",
    )


def open_web_ui(
    ctx: typer.Context,
    workflow_id: Annotated[str, typer.Argument(metavar="WORKFLOW_ID", help="For example, change.shop.")] = "",
    run_id: Annotated[str, typer.Argument(metavar="RUN_ID", help="Defaults to the latest run.")] = "",
) -> None:
    """Print a link to Temporal's web UI, and open it.

    Only administrators of the node get a link. It gives full control of the node for eight hours, so keep it secret.
    """
    session = get_session(ctx)
    link = session.client.post("temporal", "link", body={"workflow_id": workflow_id, "run_id": run_id})
    session.output.print_result(link, link["url"])
    open_in_browser(session, link["url"])


def _check_reachable(address: str) -> None:
    parts = urlsplit(f"//{address}")
    try:
        socket.create_connection((parts.hostname, parts.port or 0), timeout=_CONNECT_TIMEOUT_S).close()
    except OSError as error:
        hint = "Publish or forward this port as you do the API's, or set temporal.advertise_addr on the node."
        raise NodeUnreachable(f"Cannot reach the node's Temporal port: {error}.", where=address, hint=hint) from error
