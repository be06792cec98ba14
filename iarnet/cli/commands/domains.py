"""The `domains` commands."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import (
    AppArgument,
    ComponentArgument,
    DetachOption,
    PortOption,
    YesOption,
    confirm_action,
    validate_app_name,
)
from iarnet.cli.client import ApiClient
from iarnet.cli.commands.traffic import AppFilterArgument
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput, NotFound

_COLUMNS = ("url", "target", "certificate", "state", "expires", "details")
_CERTIFICATE_TIMEOUT_S, _POLL_INTERVAL_S = 60.0, 0.3
UNTRUSTED_CA_NOTE = (
    "Browsers will show a warning until they trust the internal CA. "
    "Export it with `iarnet domains ca > iarnet-ca.pem`."
)

_DomainArgument = Annotated[
    str, typer.Argument(metavar="DOMAIN", help="Such as shop.localhost or *.example.org.", show_default=False)
]


def list_domains(ctx: typer.Context, app: AppFilterArgument = None) -> None:
    """List domains, their certificates and their DNS records."""
    session = get_session(ctx)
    found = _fetch_domains(session, app)
    if session.output.json:
        return session.output.print_json({"domains": found})
    if not found:
        return session.output.print_text("No domains. Add one with `iarnet domains create -a APP DOMAIN COMPONENT`.")
    session.output.print_table(_COLUMNS, [_row(d) for d in found])
    return _print_dns_records(session, found, session.output.print_text)


def add_domain(
    ctx: typer.Context,
    host: _DomainArgument,
    app: AppArgument,
    component: ComponentArgument,
    port: PortOption = 0,
    cert: Annotated[Path | None, typer.Option(metavar="FILE", help="Certificate chain to upload (PEM).")] = None,
    key: Annotated[Path | None, typer.Option(metavar="FILE", help="Private key of --cert (PEM).")] = None,
    acme: Annotated[bool, typer.Option("--acme", help="Obtain a certificate from the ACME server.")] = False,
    http_only: Annotated[bool, typer.Option("--http-only", help="Serve HTTP only, without a certificate.")] = False,
    allow_http: Annotated[
        bool, typer.Option("--allow-http", help="Serve HTTP too, instead of redirecting to HTTPS.")
    ] = False,
    redirect_to: Annotated[
        str | None, typer.Option(metavar="DOMAIN", help="Redirect all requests to this domain.")
    ] = None,
    replace: Annotated[bool, typer.Option("--replace", help="Update an existing domain.")] = False,
    detach: DetachOption = False,
) -> None:
    """Serve a component under a domain.

    By default, the internal CA issues the certificate.
    """
    session = get_session(ctx)
    body = {
        "app": validate_app_name(app),
        "component": component,
        "port": port,
        "certificate": _certificate_kind(cert, key, acme=acme, http_only=http_only),
        "chain": _read_pem(session, cert, "--cert"),
        "key": _read_pem(session, key, "--key"),
        "allow_http": allow_http,
        "redirect_to": redirect_to,
    }
    if replace:
        found = session.client.put("communication", "domains", host, body=body)
    else:
        found = session.client.post("communication", "domains", body=body | {"host": host})
    if not detach:
        found = wait_for_certificate(session.client, found)
    session.output.print_result(found, f"{found['url']} -> {_format_target(found)}: {found['state']}")
    if not session.output.json:
        _print_dns_records(session, [found], session.output.print_note)
    trust = UNTRUSTED_CA_NOTE if (found["certificate"], found["state"]) == ("internal", "ready") else ""
    for text, style in ((found["problem"], "red"), (found["warning"], "yellow"), (trust, "yellow")):
        if text:
            session.output.print_note(text, style=style)
    if found["problem"] or (found["state"] == "pending" and not detach):
        raise typer.Exit(EXIT_FAILED)


def remove_domain(ctx: typer.Context, host: _DomainArgument, yes: YesOption = False) -> None:
    """Remove a domain with its certificate and key."""
    session = get_session(ctx)
    confirm_action(session, f"Remove {host}?", yes=yes)
    session.client.delete("communication", "domains", host)
    session.output.print_result({"host": host, "removed": True}, f"Removed domain {host}.")


def _fetch_domains(session: CliSession, app: str | None) -> list[schemas.DomainView]:
    """Fetch the domains of one application, or of all."""
    selected = validate_app_name(app) if app is not None else None
    return session.client.get("communication", "domains", app=selected)["domains"]


def _certificate_kind(cert: Path | None, key: Path | None, *, acme: bool, http_only: bool) -> str:
    """Return the certificate kind that the options select. Raises `InvalidInput` if they conflict."""
    selected = [name for name, is_set in (("uploaded", cert or key), ("acme", acme), ("none", http_only)) if is_set]
    if len(selected) > 1:
        hint = "Use only one of --cert with --key, --acme and --http-only."
        raise InvalidInput("Conflicting certificate options.", where="domains create", hint=hint)
    return selected[0] if selected else "internal"


def _read_pem(session: CliSession, path: Path | None, option: str) -> str | None:
    """Read the PEM file of an option. Raises `InvalidInput`."""
    if path is None:
        return None
    try:
        return (session.cwd / path.expanduser()).read_text()
    except (OSError, UnicodeDecodeError) as error:
        raise InvalidInput(
            f"Cannot read {path}: {error}", where=option, hint="Specify a readable PEM file."
        ) from error


def wait_for_certificate(client: ApiClient, domain: schemas.DomainView) -> schemas.DomainView:
    """Poll until the domain is served or has a problem, for at most a minute."""
    deadline = time.monotonic() + _CERTIFICATE_TIMEOUT_S
    while domain["state"] in ("waiting", "pending") and not domain["problem"] and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL_S)
        listed = client.get("communication", "domains", app=domain["app"] or None)["domains"]
        found = [d for d in listed if d["host"] == domain["host"]]
        if not found:
            raise NotFound(
                f"Domain {domain['host']} was removed while waiting for its certificate.", where=domain["host"]
            )
        domain = found[0]
    return domain


def _print_dns_records(session: CliSession, domains: list[schemas.DomainView], write: Callable[[str], None]) -> None:
    """Print the records in the format of a zone file (RFC 1035, 5.1), and why a node has none."""
    if records := [_format_record(record) for domain in domains for record in domain["dns_records"]]:
        write("\n".join(["DNS records to create:", *records]))
    for domain in domains:
        for server in (each for each in domain["servers"] if each["problem"] not in domain["problem"]):
            note = f"{domain['host']} is not served on {server['node']}: {server['problem']}"
            session.output.print_note(note, style="yellow")


def _format_record(record: schemas.DnsRecord) -> str:
    return f"  {record['name']}. IN {record['type']} {record['value']}{'.' if record['type'] == 'CNAME' else ''}"


def _row(domain: schemas.DomainView) -> tuple[object, ...]:
    return (
        domain["url"],
        _format_target(domain),
        domain["certificate"],
        colorize_status(domain["state"]),
        (domain["not_after"] or "")[:16].replace("T", " "),
        domain["problem"] or domain["warning"],
    )


def _format_target(domain: schemas.DomainView) -> str:
    """Format a domain's backend (`shop/web:80`) or redirect target."""
    if not domain["app"]:
        return "the console"
    return domain["redirect_to"] or f"{domain['app']}/{domain['component']}:{domain['port']}"
