"""The `models` commands that start and remove model servers."""

import time
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import DetachOption, YesOption, confirm_action, parse_key_values
from iarnet.cli.progress import follow_run
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import IarnetError, InvalidInput, NotFound, NotReady

_SERVE_TIMEOUT_S = 120.0
_POLL_INTERVAL_S = 0.3


def serve_model(
    ctx: typer.Context,
    source: Annotated[
        str,
        typer.Argument(
            metavar="MODEL",
            help="ORG/NAME[:QUANTIZATION][@REVISION] on Hugging Face, a directory or a GGUF file.",
            show_default=False,
        ),
    ],
    *,
    name: Annotated[str | None, typer.Option("--name", metavar="NAME", help="The name that clients request.")] = None,
    engine: Annotated[
        str | None, typer.Option(metavar="TYPE", help="llama-cpp, ollama or vllm. Defaults to the first that fits.")
    ] = None,
    provider: Annotated[str | None, typer.Option(metavar="ID", help="Run it on this provider.")] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option("--set", metavar="KEY=VALUE", help="A setting of the engine, such as cpu=4. Repeatable."),
    ] = None,
    token_secret: Annotated[
        str | None, typer.Option(metavar="NAME", help="The secret with a Hugging Face token, for a gated model.")
    ] = None,
    detach: DetachOption = False,
) -> None:
    """Run a model from Hugging Face or from local files.

    The command ends when the model has answered a request. Repeat it to add a replica on another provider.
    """
    session, config = get_session(ctx), parse_key_values(settings, "--set", example="context_length=8192")
    body: dict[str, object] = {"name": name, "engine": engine, "provider": provider, "config": config}
    body |= {"source": source, "token_secret": token_secret}
    if source.startswith((".", "/")) or (source and Path(session.cwd, source).exists()):
        accepted = _serve_local_files(session, Path(session.cwd, source), body, config)
    else:
        accepted = _request_server(session, body)
    server = accepted["id"]
    if detach or not accepted["run"]:
        return session.output.print_result(accepted, f"Follow it with `iarnet resources show {server}`.")
    follow_run(session, accepted["run"])
    found = session.client.get("resources", server)
    _wait_for_replica(session, found["model"], server)
    return session.output.print_result(found, f"{found['model']} is ready on {found['provider_id']}.")


def remove_model(
    ctx: typer.Context,
    name: Annotated[
        str, typer.Argument(metavar="MODEL", help="A model, or the name of one server.", show_default=False)
    ],
    yes: YesOption = False,
    delete_data: Annotated[bool, typer.Option("--delete-data", help="Delete the cached weights too.")] = False,
) -> None:
    """Remove this node's servers of a model, or detach a server.

    The weights are kept for the next `iarnet models serve`, unless --delete-data is specified.
    """
    from iarnet.models.managed_resource import ATTACHED_SERVER_TYPE

    session = get_session(ctx)
    resources = session.client.get("resources")["resources"]
    servers = [each for each in resources if each["model"] or each["type"] == ATTACHED_SERVER_TYPE]
    if not name or not (servers := [each for each in servers if name in (each["model"], each["id"])]):
        hint = "See `iarnet models ls`. To detach a server, use its name from `iarnet models show MODEL`."
        raise NotFound(f"This node runs no server of {name!r}.", where="MODEL", hint=hint)
    names = [each["id"] for each in servers]
    confirm_action(session, f"Remove {', '.join(names)}{' with the weights' if delete_data else ''}?", yes=yes)
    for server in names:
        if run := session.client.delete("resources", server, keep_data=not delete_data)["run"]:
            follow_run(session, run)
    session.output.print_result({"removed": names}, f"Removed {', '.join(names)}.")
    for server in (each["id"] for each in servers if each["model"] and not delete_data):
        session.output.print_note(f"The weights are kept. Delete them with `iarnet volumes rm {server}/server/data`.")


def _request_server(session: CliSession, body: dict[str, object]) -> schemas.ResourceAccepted:
    accepted = session.client.post("models", body=body)
    sizes = ", ".join(f"{key}={accepted['config'][key]}" for key in ("cpu", "memory", "gpus", "context_length"))
    session.output.print_note(f"Starting {accepted['id']} with {accepted['type']} ({sizes}).")
    return accepted


def _serve_local_files(
    session: CliSession, path: Path, body: dict[str, object], config: dict[str, str]
) -> schemas.ResourceAccepted:
    """Request a server, and upload the files that its volume lacks."""
    from iarnet.cli.model_files import read_local_model
    from iarnet.cli.volume_copy import VolumeCopy
    from iarnet.models.model_weights import allows_code
    from iarnet.models.resource_type import RESOURCE_COMPONENT, WEIGHTS_DIRECTORY, WEIGHTS_VOLUME

    if body["token_secret"]:
        raise InvalidInput("Local files need no token.", where="--token-secret", hint="Omit the option.")
    weights, tree = read_local_model(path, session.output, with_code=allows_code(config))
    label = path.resolve().name if path.is_dir() else path.stem
    accepted = _request_server(session, body | {"source": label, "upload": weights.model_dump(mode="json")})
    route = ("volumes", server := accepted["id"], RESOURCE_COMPONENT, WEIGHTS_VOLUME)
    try:
        if _wait_for_upload_step(session, server):
            VolumeCopy(session, route, server, WEIGHTS_DIRECTORY, f"{path}/.", is_upload=True, tree=tree).transfer()
    except (IarnetError, KeyboardInterrupt):
        with suppress(IarnetError):  # otherwise the run ends by itself, when the upload makes no progress
            session.client.post("apps", server, "cancel")
        raise
    return accepted


def _wait_for_replica(session: CliSession, model: str, server: str) -> None:
    """Wait until the API routes to a server. In a process of its own, it checks the server again."""
    deadline = time.monotonic() + _SERVE_TIMEOUT_S
    while True:
        replicas = [each for each in session.client.get("models", model)["replicas"] if each["server"] == server]
        if any(each["status"] == "ready" for each in replicas):
            return
        if time.monotonic() > deadline:
            message = f"{server} has answered, but is not ready. {' '.join(each['message'] for each in replicas)}"
            raise NotReady(message.strip(), where=server, hint=f"See `iarnet models show {model}`.")
        time.sleep(_POLL_INTERVAL_S)


def _wait_for_upload_step(session: CliSession, server: str) -> bool:
    """Return whether a server waits for files. It does not if its volume has them, or if it has failed."""
    with suppress(NotFound):
        while preparation := session.client.get("resources", server)["preparation"]:
            if preparation["step"] != "reserving":
                return preparation["step"] == "uploading"
            time.sleep(_POLL_INTERVAL_S)
    return False
