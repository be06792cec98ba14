"""The `services` commands."""

import base64
import json
import sys
from pathlib import Path
from typing import Annotated

import typer
import yaml
from pydantic import TypeAdapter, ValidationError

from iarnet.cli.arguments import YesOption, confirm_action, parse_key_values
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import parse_duration
from iarnet.models.service_registry import ServiceName

_CALL_TIMEOUT_S = 3660.0
"""Longer than the longest `timeout_s` of a service."""

_ServiceArgument = Annotated[
    str, typer.Argument(metavar="SERVICE", help="Its name in `iarnet services ls`.", show_default=False)
]


def list_services(ctx: typer.Context) -> None:
    """List components, resources and external services."""
    session = get_session(ctx)
    found = session.client.get("services")
    if session.output.json:
        return session.output.print_json(found)
    if not (services := found["services"]):
        return session.output.print_text(
            "No services. Deploy an application, or see `iarnet services create --help`."
        )
    rows = [
        (each["name"], each["kind"], each["type"], colorize_status(each["status"]), _count_healthy(each))
        for each in services
    ]
    columns = ("service", "kind", "type", "status", "endpoints")
    return session.output.print_project_table(columns, rows, [each["project"] for each in services])


def show_service(ctx: typer.Context, service: _ServiceArgument) -> None:
    """Show a service and the health of its endpoints."""
    session = get_session(ctx)
    _print_service(session, session.client.get("services", _validate_name(service)))


def register_service(
    ctx: typer.Context,
    name: Annotated[str, typer.Argument(metavar="NAME", help="The service's name.", show_default=False)],
    endpoints: Annotated[
        list[str], typer.Argument(metavar="URL...", help="Its servers, such as http://host:8080.", show_default=False)
    ],
    kind: Annotated[str | None, typer.Option("--type", metavar="TYPE", help="A label, such as ai-model.")] = None,
    health_check: Annotated[
        str | None, typer.Option(metavar="PATH", help="A path to check. By default only connecting is checked.")
    ] = None,
    health_interval: Annotated[
        str | None, typer.Option(metavar="DURATION", help="The time between checks. Defaults to 5s.")
    ] = None,
    timeout: Annotated[
        str | None, typer.Option(metavar="DURATION", help="The longest time for a response. Defaults to 30s.")
    ] = None,
    max_requests: Annotated[
        int | None, typer.Option(metavar="N", help="The most calls at a time. Defaults to 1024.")
    ] = None,
    depends_on: Annotated[
        list[str] | None, typer.Option(metavar="SERVICE", help="A service that it needs. Repeatable.")
    ] = None,
    ttl: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Stop calling it unless it is renewed within this time.")
    ] = None,
) -> None:
    """Register or replace an external service."""
    session = get_session(ctx)
    body = {
        "name": name,
        "endpoints": endpoints,
        "type": kind,
        "health_check": health_check,
        "health_interval_s": _parse_seconds(health_interval, "--health-interval"),
        "timeout_s": _parse_seconds(timeout, "--timeout"),
        "circuit_breaker": None if max_requests is None else {"max_requests": max_requests},
        "dependencies": depends_on,
        "ttl_s": _parse_seconds(ttl, "--ttl"),
    }
    _print_service(session, session.client.post("services", body={k: v for k, v in body.items() if v is not None}))


def renew_service(ctx: typer.Context, service: _ServiceArgument) -> None:
    """Start an external service's TTL again."""
    session = get_session(ctx)
    found = session.client.post("services", _validate_name(service), "renew")
    session.output.print_result(found, f"Renewed {service} until {found['expires_at']}.")


def remove_service(ctx: typer.Context, service: _ServiceArgument, yes: YesOption = False) -> None:
    """Remove an external service and its configuration."""
    session = get_session(ctx)
    confirm_action(session, f"Remove the service {_validate_name(service)} and its configuration?", yes=yes)
    session.client.delete("services", service)
    session.output.print_result({"name": service}, f"Removed the service {service}.")


def call_service(
    ctx: typer.Context,
    service: _ServiceArgument,
    path: Annotated[str, typer.Argument(metavar="PATH", help="The path and the query.")] = "/",
    method: Annotated[
        str | None, typer.Option("--method", "-X", metavar="METHOD", help="Defaults to GET, or to POST with --data.")
    ] = None,
    headers: Annotated[
        list[str] | None, typer.Option("--header", "-H", metavar="NAME=VALUE", help="A request header. Repeatable.")
    ] = None,
    data: Annotated[
        str | None, typer.Option("--data", metavar="TEXT", help="The request body, or - to read it from stdin.")
    ] = None,
) -> None:
    """Send an HTTP request to a service.

    Prints the response body, and fails if the status is 400 or above.
    """
    session = get_session(ctx)
    content = sys.stdin.buffer.read() if data == "-" else (data or "").encode(errors="surrogateescape")
    body = {
        "service": _validate_name(service),
        "method": (method or ("GET" if data is None else "POST")).upper(),
        "path": path,
        "headers": parse_key_values(headers, "--header", example="content-type=application/json"),
        "body": base64.b64encode(content).decode(),
        "encoding": "base64",
    }
    response = session.client.post("services", "call", body=body, within_s=_CALL_TIMEOUT_S)
    if session.output.json or sys.stdout.isatty():
        session.output.print_result(response, response["body"].removesuffix("\n"))
    else:
        is_base64 = response["encoding"] == "base64"
        sys.stdout.buffer.write(base64.b64decode(response["body"]) if is_base64 else response["body"].encode())
        sys.stdout.flush()
    if response["status"] >= 400:
        session.output.print_note(f"{service} responded with the status {response['status']}.", style="red")
        raise typer.Exit(EXIT_FAILED)


def expose_service(
    ctx: typer.Context,
    service: _ServiceArgument,
    rotate: Annotated[bool, typer.Option("--rotate", help="Replace the key that it has.")] = False,
) -> None:
    """Create a key for calls that bypass the API.

    Prints the service's URL at the gateway, and the key. The key is shown only once.
    """
    session = get_session(ctx)
    found = session.client.post("services", _validate_name(service), "key", rotate=rotate)
    session.output.print_result(found, f"URL:    {found['url']}\nHeader: X-IARNet-Key: {found['key']}")


def unexpose_service(ctx: typer.Context, service: _ServiceArgument) -> None:
    """Delete a service's key."""
    session = get_session(ctx)
    session.client.delete("services", _validate_name(service), "key")
    session.output.print_result({"name": service}, f"{service} no longer accepts direct calls.")


def show_config(
    ctx: typer.Context,
    service: _ServiceArgument,
    version: Annotated[
        int | None, typer.Option(metavar="N", help="An earlier version, or with --follow, the one to start after.")
    ] = None,
    follow: Annotated[bool, typer.Option("--follow", "-f", help="Print each new version on one line.")] = False,
) -> None:
    """Print a service's configuration as JSON."""
    session, service = get_session(ctx), _validate_name(service)
    if not follow:
        found = session.client.get("services", service, "config", version=version)
        return session.output.print_json(found if session.output.json else found["values"])
    for event in session.client.follow("services", service, "config", follow=True, version=version):
        session.output.print_json_line(event["data"] if session.output.json else event["data"]["values"])
    return None


def set_config(
    ctx: typer.Context,
    service: _ServiceArgument,
    file: Annotated[
        str, typer.Argument(metavar="FILE", help="A YAML or JSON mapping, or - for stdin.", show_default=False)
    ],
    expect_version: Annotated[
        int | None, typer.Option(metavar="N", help="Fail unless this is the newest version.")
    ] = None,
) -> None:
    """Store a new version of a service's configuration."""
    session = get_session(ctx)
    body = {"values": _read_values(session.cwd, file), "expected_version": expect_version}
    found = session.client.put("services", _validate_name(service), "config", body=body)
    session.output.print_result(found, f"The configuration of {service} is at version {found['version']}.")


def list_config_versions(ctx: typer.Context, service: _ServiceArgument) -> None:
    """List the versions of a service's configuration."""
    session = get_session(ctx)
    found = session.client.get("services", _validate_name(service), "config", "versions")
    if session.output.json:
        return session.output.print_json(found)
    if not found["versions"]:
        return session.output.print_text(f"{service} has no configuration. See `iarnet services config set --help`.")
    rows = [(each["version"], each["created_at"], each["actor"]) for each in found["versions"]]
    return session.output.print_table(("version", "created", "by"), rows)


def _validate_name(text: str) -> str:
    try:
        return str(TypeAdapter(ServiceName).validate_python(text))
    except ValidationError:
        hint = "List services with `iarnet services ls`."
        raise InvalidInput(f"{text!r} is not the name of a service.", where="SERVICE", hint=hint) from None


def _parse_seconds(text: str | None, option: str) -> float | None:
    try:
        return None if text is None else parse_duration(text)
    except ValueError as error:
        raise InvalidInput(f"{option} {error}.", where=option, hint=f"For example: {option} 30s") from None


def _read_values(cwd: Path, file: str) -> object:
    try:
        text = sys.stdin.read() if file == "-" else (cwd / file).read_text(encoding="utf-8")
        try:
            return json.loads(text)  # YAML 1.1 reads a number such as 1e3 as text
        except ValueError:
            return json.loads(json.dumps(yaml.safe_load(text), default=str, allow_nan=False))
    except (OSError, ValueError, TypeError, RecursionError, yaml.YAMLError) as error:
        raise InvalidInput(f"Cannot read {file}: {error}", where=file, hint="Pass a YAML or JSON mapping.") from None


def _count_healthy(service: schemas.ServiceEntry) -> str:
    return f"{sum(each['health'] == 'healthy' for each in service['endpoints'])}/{len(service['endpoints'])}"


def _print_service(session: CliSession, service: schemas.ServiceEntry) -> None:
    if session.output.json:
        return session.output.print_json(service)
    declared = service["spec"]["resources"] if service["spec"] else {}
    unmet = service["unmet_dependencies"]
    details = {
        "Depends on": ", ".join(
            f"{each} (unavailable)" if each in unmet else each for each in service["dependencies"]
        ),
        "Declared capacity": ", ".join(f"{name} {value}" for name, value in declared.items() if value),
        "Cannot be called": service["call_problem"],
        "Direct URL": service["direct_url"] or ("none; see the node's log" if service["is_exposed"] else ""),
        "Configuration version": service["config_version"],
        "Expires": service["expires_at"],
    }
    session.output.print_text(f"{service['name']} ({service['kind']}, {service['type']}): {service['status']}")
    for label, value in details.items():
        if value:
            session.output.print_text(f"{label}: {value}")
    if rows := [(x["address"], colorize_status(x["health"]), x["message"]) for x in service["endpoints"]]:
        session.output.print_table(("endpoint", "health", "details"), rows)
    return None
