"""Commands that run a node or inspect its configuration and workflow runs."""

import gc
import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Annotated

import typer

from iarnet.cli.arguments import is_app_name, parse_key_values
from iarnet.cli.exit_codes import EXIT_FAILED, EXIT_OK
from iarnet.cli.optional_imports import hide_module
from iarnet.cli.respawn import fork_with_respawn, restart_program
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.working_directory import load_node_settings, locate_node_config
from iarnet.config.settings import LoadedSettings, get_config_value, list_config_keys
from iarnet.config.sources import ConfigOrigin, mask_secrets
from iarnet.models.change_lock import change_workflow_id
from iarnet.runtime import gc_tuning

if TYPE_CHECKING:
    from iarnet.models.node_process import ProcessRole

_ModeOption = Annotated[str | None, typer.Option(metavar="standalone|k8s", help="Run mode. Detected by default.")]
_ListenOption = Annotated[str | None, typer.Option(metavar="ADDR", help="HTTP API listen address, such as :8083.")]
_PeerListenOption = Annotated[
    str | None, typer.Option(metavar="ADDR", help="gRPC listen address, such as :50051, or none.")
]
_PeersOption = Annotated[str | None, typer.Option(metavar="ADDRS", help="Comma-separated peer addresses.")]
ConfigOptions = Annotated[
    list[str] | None,
    typer.Option("--option", "-o", metavar="KEY=VALUE", help="Set any key from docs/configuration.md. Repeatable."),
]


def start_node(
    ctx: typer.Context,
    mode: _ModeOption = None,
    listen_addr: _ListenOption = None,
    peer_listen_addr: _PeerListenOption = None,
    initial_peers: _PeersOption = None,
    option: ConfigOptions = None,
    trial: Annotated[
        bool, typer.Option("--trial", help="Migrate the store, check that this version can run the node, and exit.")
    ] = False,
) -> None:
    """Start a node in the foreground.

    Ctrl-C, SIGTERM or `iarnet down` stops the node; deployed applications keep running.
    """
    session, flags = get_session(ctx), _config_flags(mode, listen_addr, peer_listen_addr, initial_peers, option)
    if not trial:
        return _run_role(session, "node", flags)
    loaded = load_node_settings(session, flags, is_starting=True)
    with _pause_gc():
        from workers.trial import run_trial

    return run_trial(loaded, session.environ)


def start_api_server(ctx: typer.Context, listen_addr: _ListenOption = None, option: ConfigOptions = None) -> None:
    """Start an API server without workers.

    Any number of API servers and workers can share one Temporal namespace and database.
    """
    _run_role(get_session(ctx), "api", _config_flags(listen=listen_addr, options=option))


def start_worker(ctx: typer.Context, mode: _ModeOption = None, option: ConfigOptions = None) -> None:
    """Start a worker without an API server.

    Any number of API servers and workers can share one Temporal namespace and database.
    """
    _run_role(get_session(ctx), "worker", _config_flags(mode, options=option))


def show_config(
    ctx: typer.Context,
    mode: _ModeOption = None,
    listen_addr: _ListenOption = None,
    peer_listen_addr: _PeerListenOption = None,
    initial_peers: _PeersOption = None,
    option: ConfigOptions = None,
) -> None:
    """Show the effective configuration and its sources.

    These are the values that `iarnet up` would use with the same options. Passwords are masked.
    """
    session = get_session(ctx)
    flags = _config_flags(mode, listen_addr, peer_listen_addr, initial_peers, option)
    loaded = load_node_settings(session, flags, is_starting=False)
    rows = _config_rows(loaded)
    if session.output.json:
        return session.output.print_json(
            {key: {"value": value, "origin": str(o), "source": o.source} for key, value, o in rows}
        )
    cells = [(key, value if isinstance(value, str) else json.dumps(value), str(o)) for key, value, o in rows]
    return session.output.print_table(("key", "value", "source"), cells)


def replay_run(
    ctx: typer.Context,
    target: Annotated[
        str,
        typer.Argument(
            metavar="APP|WORKFLOW_ID",
            help="Application (its last deployment) or workflow ID, such as import.shop.main.",
            show_default=False,
        ),
    ],
    run_id: Annotated[
        str | None, typer.Option("--run-id", metavar="ID", help="Run to replay. Defaults to the latest.")
    ] = None,
) -> None:
    """Replay a workflow run against the current code.

    Exits with 1 if the replay diverges from the recorded history.
    """
    session = get_session(ctx)
    workflow_id = change_workflow_id(target) if is_app_name(target) else target
    report = session.client.post("replay", body={"workflow_id": workflow_id, "run_id": run_id})
    name = f"{report['workflow_id']} ({report['run_id']})"
    same = report["same"]
    message = (
        f"{name}: replay matches the recorded history"
        if same
        else f"{name}: replay diverged:\n{report['difference']}"
    )
    session.output.print_result(report, message)
    raise typer.Exit(EXIT_OK if same else EXIT_FAILED)


def _run_role(session: CliSession, role: "ProcessRole", flags: dict[str, object]) -> None:
    loaded = load_node_settings(session, flags, is_starting=True)
    # The Temporal SDK imports gRPC for optional features that a node does not use.
    with _pause_gc(), hide_module("grpc"):
        from workers.node import main as run_node
        from workers.process.migration_lock import wait_for_migration

    is_supervised = loaded.settings.respawn and fork_with_respawn()
    run_node(loaded, session.environ, role, locate_node_config(session, loaded.settings.data_dir))
    if wait_for_migration(loaded.settings.data_dir):
        restart_program(is_supervised=is_supervised)


@contextmanager
def _pause_gc() -> Iterator[None]:
    """Pause garbage collection: imports create no garbage, and collecting took a tenth of their time."""
    gc.disable()
    yield
    gc_tuning.freeze_and_enable_gc()


def _config_flags(
    mode: str | None = None,
    listen: str | None = None,
    peer_listen: str | None = None,
    peers: str | None = None,
    options: list[str] | None = None,
) -> dict[str, object]:
    explicit = {"mode": mode, "listen_addr": listen, "peer_listen_addr": peer_listen, "initial_peers": peers}
    return {
        **parse_key_values(options, "--option"),
        **{key: value for key, value in explicit.items() if value is not None},
    }


def _config_rows(loaded: LoadedSettings) -> list[tuple[str, object, ConfigOrigin]]:
    return [
        (key, mask_secrets(get_config_value(loaded.settings, key)), loaded.origins[key]) for key in list_config_keys()
    ]
