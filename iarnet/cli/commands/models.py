"""The `models` commands."""

from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.commands.resources import validate_resource_name
from iarnet.cli.commands.secrets import read_secret_value
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.model_usage import print_model_usage
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput


def list_models(ctx: typer.Context) -> None:
    """List the AI models of this node and of the network."""
    session = get_session(ctx)
    found = session.client.get("models")
    if session.output.json or not found["models"]:
        hint = "Add one with `iarnet models serve NAME` or `iarnet models attach URL`."
        return session.output.print_result(found, f"No models. {hint}")
    rows = (
        (
            *(model["name"], colorize_status(model["status"]), _count_ready(model["replicas"])),
            *(", ".join(dict.fromkeys(each["node"] for each in model["replicas"])), model["open_requests"]),
        )
        for model in found["models"]
    )
    session.output.print_table(("model", "status", "replicas", "owners", "open requests"), rows)
    _print_problems(session, [each for model in found["models"] for each in model["replicas"]])
    return session.output.print_note(f"Endpoint: {found['endpoint']}")


def show_model(
    ctx: typer.Context, model: Annotated[str, typer.Argument(metavar="MODEL", help="Model name.", show_default=False)]
) -> None:
    """Show the replicas of a model, and its usage."""
    session = get_session(ctx)
    if model in ("", ".", ".."):
        raise InvalidInput(f"Invalid model name `{model}`.", where="MODEL", hint="See `iarnet models ls`.")
    found = session.client.get("models", model)
    if session.output.json:
        session.output.print_json(found)
        return
    session.output.print_text(f"Model:  {found['name']}\nStatus: {found['status']}\n")
    rows = (
        (
            *(each["node"], each["server"], each["engine"], each["provider"]),
            *(colorize_status(each["status"]), each["open_requests"]),
        )
        for each in found["replicas"]
    )
    session.output.print_table(("owner", "server", "engine", "provider", "status", "open requests"), rows)
    _print_problems(session, found["replicas"])
    if found["usage"]:
        session.output.print_text("\nUsage this month (UTC):")
        print_model_usage(session, found["usage"])


def attach_server(
    ctx: typer.Context,
    url: Annotated[str, typer.Argument(metavar="URL", help="Such as http://gpu-1:8000/v1.", show_default=False)],
    name: Annotated[
        str | None, typer.Option("--name", metavar="NAME", help="Name of its resource. Defaults to its address.")
    ] = None,
    key_file: Annotated[
        str | None, typer.Option(metavar="FILE", help="Read its API key from a file, or with -, a prompt or stdin.")
    ] = None,
) -> None:
    """Attach an existing OpenAI-compatible server.

    Its models are read from it and checked regularly. Members of the network can call them while remote access is on.
    """
    session = get_session(ctx)
    body = {
        "url": url,
        "name": None if name is None else validate_resource_name(name),
        "key": None if key_file is None else _read_key(session, key_file),
    }
    found = session.client.post("models", "attach", body=body)
    models = ", ".join(each["model"] for each in found["replicas"])
    session.output.print_result(found, f"Attached {found['url']} as {found['name']}, with the models: {models}")
    if found["shared_models"]:
        session.output.print_note(
            f"Members of the network may now call: {', '.join(found['shared_models'])}\n"
            "To stop that, run `iarnet network remote-access off`, or set agent.supported_models."
        )
    _print_problems(session, found["replicas"])
    if not any(each["status"] == "ready" for each in found["replicas"]):
        raise typer.Exit(EXIT_FAILED)


def _read_key(session: CliSession, path: str) -> str:
    try:
        key = (read_secret_value("API key") if path == "-" else Path(path).read_text("utf-8")).strip()
    except OSError as error:
        raise InvalidInput(
            f"Cannot read {path}: {error.strerror}.", where="--key-file", hint="Check the path."
        ) from None
    except UnicodeError:
        key = ""
    if not (key and key.isascii() and key.isprintable()) or " " in key:
        hint = "Supply only the key, on one line."
        raise InvalidInput("The API key must be one word of ASCII characters.", where="--key-file", hint=hint)
    return key


def _count_ready(replicas: list[schemas.ModelReplica]) -> str:
    return f"{sum(each['status'] == 'ready' for each in replicas)}/{len(replicas)}"


def _print_problems(session: CliSession, replicas: list[schemas.ModelReplica]) -> None:
    notes = (f"{each['server'] or each['node']}: {each['message']}" for each in replicas if each["message"])
    for note in dict.fromkeys(notes):
        session.output.print_note(to_single_line(note))
