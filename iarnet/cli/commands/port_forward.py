"""The `port-forward` command."""

import re
from contextlib import ExitStack
from typing import Annotated

import typer

from iarnet.cli.arguments import AppArgument, ComponentArgument, validate_app_name, validate_component_name
from iarnet.cli.session import get_session
from iarnet.errors import InvalidInput
from iarnet.models.listen_address import join_host_port

_PORTS = re.compile(r"(?:(?P<local>[0-9]{0,5}):)?(?P<remote>[0-9]{1,5})")
_MAX_PORT = 65535


def forward_ports(
    ctx: typer.Context,
    app: AppArgument,
    component: ComponentArgument,
    ports: Annotated[
        list[str],
        typer.Argument(
            metavar="PORT...", help="REMOTE, LOCAL:REMOTE, or :REMOTE for a free local port.", show_default=False
        ),
    ],
    address: Annotated[str, typer.Option(metavar="IP", help="Local address to listen on.")] = "127.0.0.1",
    instance: Annotated[
        str | None, typer.Option(metavar="NAME", help="Instance to use. Defaults to the first running one.")
    ] = None,
) -> None:
    """Forward local TCP ports to a component.

    Connections go through the node's API, so the ports need not be published. Runs until Ctrl-C.
    """
    # Imported lazily: only this command needs the WebSocket library.
    from iarnet.cli.port_listeners import open_listener, serve_listeners

    session, pairs = get_session(ctx), [*map(_parse_ports, ports)]
    path = ("apps", validate_app_name(app), "components", validate_component_name(component), "port-forward")
    session.client.get("apps", app, "components", component, "port-forward", instance=instance)
    with ExitStack() as stack:
        listeners = {stack.enter_context(open_listener(address, local)): remote for local, remote in pairs}
        for listener, remote in listeners.items():
            local = join_host_port(*listener.getsockname()[:2])
            if session.output.json:
                session.output.print_json_line({"address": local, "port": remote})
            else:
                session.output.print_text(f"Forwarding {local} to {app}/{component}:{remote}")
        serve_listeners(session, path, listeners, instance)


def _parse_ports(text: str) -> tuple[int, int]:
    """Return the local and the remote port. A local port of 0 stands for any free one."""
    if match := _PORTS.fullmatch(text):
        remote = int(match["remote"])
        local = remote if match["local"] is None else int(match["local"] or 0)
        if local <= _MAX_PORT and 0 < remote <= _MAX_PORT:
            return local, remote
    hint = f"Use 5432, 15432:5432 or :5432, with ports up to {_MAX_PORT}."
    raise InvalidInput(f"{text[:60]!r} is not a port or a pair of ports.", where="PORT", hint=hint)
