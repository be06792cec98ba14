"""The `claims` commands."""

import os
import re
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import DetachOption, YesOption, confirm_action
from iarnet.cli.commands.exec import EXEC_TIMEOUT_S, StdinOption, TtyOption, attach_command
from iarnet.cli.commands.tasks import format_limits, format_workload, list_volume_facts, show_task_logs
from iarnet.cli.option_groups import expand_options
from iarnet.cli.output import to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_fields import merge_fields, parse_quantity_options
from iarnet.cli.task_sources import SourceOptions
from iarnet.cli.vm_options import parse_published_port
from iarnet.cli.workload_options import WorkloadOptions
from iarnet.errors import Conflict, InstanceFailed, InvalidInput, error_from_details
from iarnet.models.claim import Claim
from iarnet.models.claim_state import ClaimEndpoint
from iarnet.models.listen_address import join_host_port
from iarnet.models.quantity import format_milli_units, format_uptime, parse_duration
from iarnet.models.task import MAX_LOG_PAGE_LINES

_POLL_S = 0.3
_MIN_UPTIME_S = 1.5
"""A container whose command fails at once is briefly Running too."""
_KEPT_FILES = "Only the home directory and mounted volumes are kept when a claim stops or restarts."

_ClaimArgument = Annotated[str, typer.Argument(metavar="ID", help="Claim ID.", show_default=False)]
_ClaimsArgument = Annotated[list[str], typer.Argument(metavar="ID...", help="Claim IDs.", show_default=False)]


@expand_options
def create_claim(
    ctx: typer.Context,
    image: Annotated[
        str, typer.Argument(metavar="IMAGE", help="Image, directory (.) or Git URL.", show_default=False)
    ],
    command: Annotated[
        list[str] | None,
        typer.Argument(metavar="COMMAND...", help="Defaults to the image's command.", show_default=False),
    ] = None,
    *,
    workload: WorkloadOptions,
    source: SourceOptions,
    publish: Annotated[
        list[str] | None,
        typer.Option(
            "--publish",
            "-p",
            metavar="PORTS",
            help="Forward a TCP port from the node's loopback: PORT or HOST_PORT:PORT. With 0.0.0.0:HOST_PORT:PORT, "
            "from all interfaces. Repeatable.",
        ),
    ] = None,
    ttl: Annotated[str | None, typer.Option(metavar="DURATION", help="Stop the claim after this time.")] = None,
    idle_timeout: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Stop the claim once it has been idle for this time.")
    ] = None,
    idempotency_key: Annotated[
        str | None, typer.Option(metavar="KEY", help="Repeating the command with this key shows the first claim.")
    ] = None,
    detach: Annotated[bool, typer.Option("--detach", "-d", help="Print the claim's ID and return at once.")] = False,
) -> None:
    """Start a container with GPUs, and keep it running.

    Waits until the container runs. Ctrl-C does not stop the claim. Options end at IMAGE.
    """
    session, words = get_session(ctx), command or []
    container = {"image": image, "command": words[1:] if words[:1] == ["--"] else words}
    spec = {
        "container": source.apply(session, merge_fields(container, workload.to_fields(session))),
        "ports": [parse_published_port(text) for text in publish or ()],
        "ttl_s": _parse_duration_option(ttl, "--ttl"),
        "idle_timeout_s": _parse_duration_option(idle_timeout, "--idle-timeout"),
    }
    claim = _parse_claim(session.client.with_idempotency_key(idempotency_key).post("claims", body={"spec": spec}))
    if detach:
        session.output.print_result(claim, claim.id)
    else:
        _print_claim(session, _wait_until_stable(session, claim))
    if not session.output.json:
        code = " The code is in the image, so copy it to the home directory before you edit it."
        session.output.print_note(_KEPT_FILES + (code if claim.spec.container.source else ""))


def list_claims(ctx: typer.Context) -> None:
    """List claims, newest first."""
    session = get_session(ctx)
    found = session.client.get("claims")
    if session.output.json or not found["claims"]:
        return session.output.print_result(found, "No claims.")
    columns = ("id", "name", "phase", "node", "gpus", "ports", "runs", "reason")
    claims = [_parse_claim(each) for each in found["claims"]]
    return session.output.print_project_table(columns, map(_format_row, claims), [each.project for each in claims])


def show_claim(ctx: typer.Context, claim_id: _ClaimArgument) -> None:
    """Show a claim's phase, node, devices and ports."""
    session = get_session(ctx)
    _print_claim(session, _fetch_claim(session, claim_id))


def show_claim_logs(
    ctx: typer.Context,
    claim_id: _ClaimArgument,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Stream output until the claim stops.")] = False,
    tail: Annotated[
        int | None,
        typer.Option("--tail", "-n", metavar="N", help="Start with the last N lines.", min=1, max=MAX_LOG_PAGE_LINES),
    ] = None,
) -> None:
    """Show the output of a claim's containers."""
    show_task_logs(ctx, _fetch_claim(get_session(ctx), claim_id).id, follow, tail)


def exec_in_claim(
    ctx: typer.Context,
    claim_id: Annotated[str, typer.Argument(metavar="ID", help="A claim or a running task.", show_default=False)],
    command: Annotated[
        list[str] | None, typer.Argument(metavar="COMMAND...", help="Defaults to a shell.", show_default=False)
    ] = None,
    stdin: StdinOption = False,
    tty: TtyOption = None,
) -> None:
    """Open a shell or run a command in a claim.

    Starts in the home directory, and exits with the command's exit code. The image needs no server. Put
    options before COMMAND.
    """
    session, id = get_session(ctx), _validate_id(claim_id)
    body = {"command": command or []}
    if not session.output.json:
        raise typer.Exit(attach_command(session, ("tasks", id, "exec"), body, stdin=stdin or not command, tty=tty))
    if not command:
        raise InvalidInput("A shell has no JSON output.", where="--json", hint="Pass a command, or omit --json.")
    result = session.client.post("tasks", id, "exec", body=body, within_s=EXEC_TIMEOUT_S)
    session.output.print_json(result)
    raise typer.Exit(result["exit_code"])


def ssh_to_claim(
    ctx: typer.Context,
    claim_id: _ClaimArgument,
    arguments: Annotated[
        list[str] | None,
        typer.Argument(metavar="ARGS...", help="A command, or options of ssh after `--`.", show_default=False),
    ] = None,
    key: Annotated[
        Path | None, typer.Option(metavar="FILE", help="SSH key. Defaults to those of ssh and its agent.")
    ] = None,
    print_config: Annotated[
        bool, typer.Option("--print-config", help="Print an entry for ~/.ssh/config, for scp and editors.")
    ] = False,
    stdio: Annotated[bool, typer.Option("--stdio", help="Act as the ProxyCommand of ssh.")] = False,
) -> None:
    """Connect to a claim with SSH.

    The connection passes through the node, so the claim needs no port. A missing OpenSSH server is installed.
    """
    # Imported lazily: only this command needs the WebSocket library.
    from iarnet.cli import claim_ssh

    session, id = get_session(ctx), _validate_id(claim_id)
    if print_config + stdio + bool(arguments) > 1:
        raise InvalidInput("--print-config, --stdio and ARGS exclude each other.", where="ARGS", hint="Pass one.")
    if session.output.json and not print_config:
        raise InvalidInput("SSH has no JSON output.", where="--json", hint="Omit --json, or use `claims exec`.")
    ssh, key = claim_ssh.require_ssh(), key.expanduser().absolute() if key else None
    server = claim_ssh.prepare_server(session, id, key)
    if stdio:
        raise typer.Exit(claim_ssh.relay_connection(session, id, server))
    host, options = claim_ssh.build_host_alias(id), claim_ssh.build_ssh_options(session, id, server, key)
    if not print_config:
        words = [ssh, *(f"-o{name}={value}" for name, value in options.items()), host, *(arguments or ())]
        os.execve(ssh, words, claim_ssh.build_proxy_environment(session))
    if session.remote_address and (session.token or not session.selected_context):
        note = "The entry contains no token. Set IARNET_TOKEN for ssh, or run `iarnet login` and print it again."
        session.output.print_note(note, style="yellow")
    entry = "\n".join([f"Host {host}", *(f"  {name} {value}" for name, value in options.items())])
    session.output.print_result({"host": host, "options": options}, entry)


def start_claim(
    ctx: typer.Context,
    claim_id: _ClaimArgument,
    storage: Annotated[str | None, typer.Option(metavar="SIZE", help="New disk limit, or 0 for none.")] = None,
    detach: DetachOption = False,
) -> None:
    """Start a stopped or failed claim with its home directory.

    Waits until the container runs. Its TTL and its idle time begin again.
    """
    # Optional key: `resources` is absent without --storage.
    session, changes = get_session(ctx), parse_quantity_options(storage=storage).get("resources", {})
    while _fetch_claim(session, claim_id).status.phase == "Stopping":
        time.sleep(_POLL_S)
    claim = _parse_claim(session.client.post("claims", claim_id, "start", body=changes))
    _print_claim(session, claim if detach else _wait_until_stable(session, claim))


def stop_claims(ctx: typer.Context, claim_ids: _ClaimsArgument, detach: DetachOption = False) -> None:
    """Stop claims to free their GPUs, and keep their home directories."""
    session = get_session(ctx)
    ids = [_fetch_claim(session, each).id for each in dict.fromkeys(claim_ids)]
    claims = [_parse_claim(session.client.post("claims", id, "stop")) for id in ids]
    while not detach and any(claim.status.phase == "Stopping" for claim in claims):
        time.sleep(_POLL_S)
        claims = [claim if claim.finished_at else _fetch_claim(session, claim.id) for claim in claims]
    session.output.print_result({"claims": claims}, "\n".join(f"{each.id} {each.status.phase}" for each in claims))
    if not session.output.json:
        session.output.print_note(_KEPT_FILES)


def remove_claims(ctx: typer.Context, claim_ids: _ClaimsArgument, yes: YesOption = False) -> None:
    """Delete claims with their home directories and output."""
    session = get_session(ctx)
    ids = [_fetch_claim(session, each).id for each in dict.fromkeys(claim_ids)]
    confirm_action(session, f"Delete {', '.join(ids)} with the home directory and all output?", yes=yes)
    stopping = set()
    for id in ids:
        try:
            # This route does not wait for a stop, and refuses a caller without permission before anything is stopped.
            session.client.delete("tasks", id)
        except Conflict:
            stopping.add(session.client.post("claims", id, "stop")["id"])
    for id in ids:
        if id in stopping:
            # Polled here, because a long grace period would outlast the timeout of the request that deletes it.
            while _fetch_claim(session, id).status.phase == "Stopping":
                time.sleep(_POLL_S)
            session.client.delete("claims", id)
        if not session.output.json:
            session.output.print_text(f"Deleted claim {id}.")
    session.output.print_result({"ids": ids, "removed": True})


def _parse_duration_option(text: str | None, option: str) -> float | None:
    try:
        return None if text is None else parse_duration(text)
    except ValueError as error:
        raise InvalidInput(f"{option} {error}.", where=option, hint="For example: 8h.") from None


def _parse_claim(found: schemas.Claim) -> Claim:
    return Claim.model_validate(found, extra="ignore")


def _validate_id(claim_id: str) -> str:
    if not re.fullmatch("[a-z0-9]{1,32}", claim_id):
        raise InvalidInput(f"Invalid claim ID `{claim_id}`.", where="ID", hint="List claims with `iarnet claims ls`.")
    return claim_id


def _fetch_claim(session: CliSession, claim_id: str) -> Claim:
    return _parse_claim(session.client.get("claims", _validate_id(claim_id)))


def _wait_until_stable(session: CliSession, claim: Claim) -> Claim:
    """Wait until one container has kept running for `_MIN_UPTIME_S`. Raises the reason if the claim ends before."""
    while True:
        started = _wait_until_running(session, claim)
        time.sleep(_MIN_UPTIME_S)
        claim = _fetch_claim(session, claim.id)
        if (claim.status.phase, claim.status.container_id) == ("Running", started.status.container_id):
            return claim


def _wait_until_running(session: CliSession, claim: Claim) -> Claim:
    """Report each change until the claim runs and its ports are open. Raises the reason if it ends before."""
    shown = ""
    while claim.status.phase != "Running" or len(claim.status.endpoints) < len(claim.spec.ports):
        status = claim.status
        if status.error:
            error = error_from_details(status.error.model_dump())
            raise (
                error
                if error.code == status.error.code
                else InstanceFailed(error.message, where=claim.id, hint=error.hint)
            )
        if claim.finished_at:
            hint = f"Run `iarnet claims start {claim.id}`."
            raise Conflict(f"Claim {claim.id} has stopped. {status.reason}".strip(), where=claim.id, hint=hint)
        place = f" on {status.node_name}" if status.node_name else ""
        if shown != (text := f"Claim {claim.id} is {status.phase}{place}. {status.reason}".strip()):
            session.output.print_note(to_single_line(shown := text))
        time.sleep(_POLL_S)
        claim = _fetch_claim(session, claim.id)
    return claim


def _print_claim(session: CliSession, claim: Claim) -> None:
    facts = (f"{label + ':':<12}{to_single_line(text)}" for label, text in _list_facts(claim) if text)
    session.output.print_result(claim, "\n".join(facts))


def _list_facts(claim: Claim) -> Iterator[tuple[str, str]]:
    spec, status = claim.spec, claim.status
    yield from (("ID", claim.id), ("Name", spec.container.name or ""), ("Phase", status.phase))
    yield from (("Reason", status.reason), ("Hint", status.error.hint if status.error else ""))
    yield from (("Node", status.node_name), ("Provider", status.provider_id), ("Container", status.container_id))
    yield "Devices", ", ".join(f"{each.device_id} ({format_milli_units(each.millis)})" for each in status.devices)
    yield from (
        ("Port", f"{_format_endpoint(each)} on {each.node}. {each.problem}".strip()) for each in status.endpoints
    )
    yield from (("Runs", format_workload(spec.container, None)), ("Limits", format_limits(spec.container)))
    yield "Volumes", ", ".join(each.describe() for each in spec.container.volumes)
    yield from list_volume_facts(spec.container, claim.own_volume, claim.attempts)
    causes = [each.error.message for each in claim.attempts[:-1] if each.error]
    yield "Restarts", f"{status.restarts}. {causes[-1]}" if causes and status.restarts else ""
    if spec.idle_timeout_s:
        yield "Idle", f"{format_uptime(status.idle_s or 0)} of {format_uptime(spec.idle_timeout_s)}"
    yield "Project", claim.project
    yield "Created", f"{_format_time(claim.created_at)} by {claim.actor}"
    yield (
        ("Stopped", _format_time(claim.finished_at))
        if claim.finished_at
        else ("Expires", _format_time(claim.expires_at))
    )


def _format_row(claim: Claim) -> tuple[object, ...]:
    container, status = claim.spec.container, claim.status
    return (
        *(claim.id, container.name or "", status.phase, status.node_name),
        format_milli_units(container.resources.gpu_millis),
        ", ".join(_format_endpoint(each) for each in status.endpoints if not each.problem),
        format_workload(container),
        " ".join(filter(None, (status.reason, *(each.problem for each in status.endpoints)))),
    )


def _format_endpoint(endpoint: ClaimEndpoint) -> str:
    return f"{join_host_port(endpoint.host_ip, endpoint.host_port)} -> {endpoint.port}"


def _format_time(time: datetime | None) -> str:
    return time.astimezone().strftime("%Y-%m-%d %H:%M:%S") if time else ""
