"""The `node install` and `node uninstall` commands."""

import json
import re
import sys
import time
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, parse_key_values
from iarnet.cli.client import ApiClient
from iarnet.cli.commands.ca_rotation import describe_recovery_key
from iarnet.cli.commands.domains import UNTRUSTED_CA_NOTE, wait_for_certificate
from iarnet.cli.commands.login import end_session
from iarnet.cli.commands.node import ConfigOptions
from iarnet.cli.contexts import LOCAL_CONTEXT, Context, StoredCredential, validate_context_name
from iarnet.cli.install.package import read_package
from iarnet.cli.install.plan import decode_output, find_release, plan_installation
from iarnet.cli.session import CliSession, get_session
from iarnet.config.sections import SocketAddress
from iarnet.config.settings import Settings, parse_config_flags
from iarnet.errors import (
    AlreadyExists,
    Conflict,
    InvalidInput,
    NodeUnreachable,
    NotFound,
    PrerequisiteMissing,
)
from iarnet.models.access import LOCAL_ADMINISTRATOR
from iarnet.runtime.console_link import format_sign_in_link
from iarnet.runtime.ssh_server import SshServer

_JOIN_TIMEOUT_S = 30
WAIT_STEP = {"wait": "Wait for another installation on this server"}
PackageOption = Annotated[
    Path | None,
    typer.Option(metavar="FILE", exists=True, help="The node's wheel. Defaults to the one beside the client's."),
]
_DestinationArgument = Annotated[
    str,
    typer.Argument(metavar="USER@HOST", help="The server, as for ssh. Append :PORT if needed.", show_default=False),
]


def install_node(
    ctx: typer.Context,
    destination: _DestinationArgument,
    domain: Annotated[
        str | None, typer.Option(metavar="DOMAIN", help="Base domain. Point *.DOMAIN at the server first.")
    ] = None,
    join: Annotated[bool, typer.Option("--join", help="Join the network of the selected node.")] = False,
    package: PackageOption = None,
    option: ConfigOptions = None,
    yes: YesOption = False,
) -> None:
    """Install a node on a Debian or Ubuntu server over SSH.

    It shows its plan first, and signs you in. Repeat it to finish an interrupted installation or to change
    settings. Applications keep running, and the node keeps its version.
    """
    session = get_session(ctx)
    if not join:
        reject_node_selection(session, "with --join")
    texts = [*(option or ()), *([] if domain is None else [f"base_domain={domain}"])]
    options = parse_key_values(texts, "--option", example="node_name=rack-1")
    parse_config_flags(options)
    server, wheel = SshServer(destination), read_package(package)
    facts = server.run("inspect")
    plan = plan_installation(facts, wheel, host=server.host, options=options)
    if package and "kept" in plan.steps:
        hint = f"Run `iarnet node upgrade {destination} --package {package}`, or remove the option."
        raise Conflict(f"The server already has IARNet {find_release(facts)}.", where="--package", hint=hint)
    steps = plan.steps | ({"join": _plan_join(session.client, plan.settings, facts)} if join else {})
    _confirm(session, f"{destination} ({facts['system']})", [*steps.values()], yes=yes)

    def show_step(name: str) -> None:
        if text := (steps | WAIT_STEP).get(name):
            session.output.print_note(f"==> {re.split(', |: ', text)[0]}")

    reports = server.run("install", plan.files, show_step)
    # Optional key: `options` has only the settings that the user passed.
    if plan.settings.link_host not in (server.host, options.get("public_host")):
        _require_own_context(session, plan.settings, reports)
    name, client = _sign_in(session, plan.settings, reports, selects=not join)
    failures = _check_node(session, client, plan.settings, reports)
    node_id = client.get("node")["id"]
    with session.context_file.edit() as contexts:
        contexts.servers[node_id] = destination
    result = {"node": plan.settings.node_name, "context": name, "server": client.address}
    if join:
        show_step("join")
        _join(session, client)
    if failures:
        hint = "Correct the following, and run the same command again."
        message = f"The node is installed as the context {name}, but is not ready."
        raise PrerequisiteMissing(message, where=destination, hint=hint, log=tuple(failures))
    headline = f"{result['node']} {'has joined the network' if join else 'is ready'} (context {name})."
    session.output.print_result(result, headline if join else f"{headline}\n{_describe_links(client)}")


def uninstall_node(ctx: typer.Context, destination: _DestinationArgument, yes: YesOption = False) -> None:
    """Remove an installed node from a server, and keep its data.

    Installing it again brings back its applications and its membership.
    """
    session = get_session(ctx)
    reject_node_selection(session, "to other commands")
    server = SshServer(destination)
    facts = server.run("inspect")
    if not facts["installed"]:
        hint = "Check the host. Only what `iarnet node install` has set up can be removed."
        raise NotFound("IARNet is not installed on the server.", where=destination, hint=hint)
    steps = [
        "Stop the node, its process tasks and its gateway. Its applications become unreachable",
        "Remove the service and the program",
        f"Keep {facts['data']}, and Docker with all volumes. Containers keep running",
    ]
    _confirm(session, destination, steps, yes=yes)
    server.run("uninstall")
    result = {"destination": destination, "data_dir": facts["data"]}
    session.output.print_result(result, f"Removed IARNet from {server.host}. Its data remains in {facts['data']}.")


def reject_node_selection(session: CliSession, condition: str) -> None:
    """Raise `InvalidInput` if an option selects a node. It applies only under `condition`."""
    if session.context or session.server or session.token or session.config or session.data_dir:
        hint = "Remove the option. To name or configure a new node, pass `-o node_name=NAME` or another key."
        raise InvalidInput(f"An option that selects a node applies only {condition}.", where="node", hint=hint)


def _confirm(session: CliSession, subject: str, steps: list[str], *, yes: bool) -> None:
    session.output.print_note("\n".join([f"Plan for {subject}:", *(f"  - {step}" for step in steps)]))
    confirm_action(session, "Continue?", yes=yes)


def _plan_join(admin_client: ApiClient, settings: Settings, facts: dict[str, str]) -> str:
    status, name = admin_client.get("network"), settings.node_name
    if status["role"] == "member":
        hint = "Select an admin node with --context."
        raise Conflict(f"{status['name']} is not an admin node of its network.", where="--join", hint=hint)
    if name == status["name"] or (name in status["connected_peers"] and not facts["config"]):
        hint = "Pass another name with `-o node_name=NAME`, or select the node to join with --context."
        raise AlreadyExists(f"The network already has a node named {name}.", where="--join", hint=hint)
    network = (
        f"a new network with {status['name']}" if status["role"] == "none" else f"the network of {status['name']}"
    )
    return f"Join {network}, which will trust {name} with the secrets of its applications"


def _require_own_context(session: CliSession, settings: Settings, reports: dict[str, str]) -> None:
    """Keep a server from replacing the context of another, whose address its configuration may claim."""
    url, token = settings.get_public_url(settings.api_address.port), decode_output(reports, "token").strip()
    for name, context in session.context_file.read().contexts.items():
        if _name_server(context.server) == _name_server(url) and not (
            context.credential and context.credential.token == token
        ):
            hint = "Run the command again with the server's own address: `-o public_host=HOST`."
            raise Conflict(f"The server claims the address of the context {name}.", where=url, hint=hint)


def _name_server(url: str) -> str:
    return re.sub(r"[^\w.]+", "-", url.removeprefix("https://")).strip("-").lower()


def _sign_in(
    session: CliSession, settings: Settings, reports: dict[str, str], *, selects: bool
) -> tuple[str, ApiClient]:
    """Store a context with the token and the certificate that came over SSH, and return its name and its client."""
    url, token = settings.get_public_url(settings.api_address.port), decode_output(reports, "token").strip()
    label = _name_server(url)
    trusted = decode_output(reports, "certificate") + decode_output(reports, "ca")
    ca_file = session.context_file.path.absolute().with_name(f"{label}.pem") if trusted else None
    with session.context_file.edit() as contexts:
        is_free = settings.node_name not in (*contexts.contexts, LOCAL_CONTEXT)
        name = contexts.find_by_server(url) or validate_context_name(settings.node_name if is_free else label)
        if ca_file:
            ca_file.write_text(trusted)
        previous = contexts.contexts.get(name)
        credential = StoredCredential(username=LOCAL_ADMINISTRATOR.name, token=token)
        project = previous.project if previous else None
        contexts.contexts[name] = Context(server=url, project=project, ca_file=ca_file, credential=credential)
        # Maintaining a second server must not redirect the next deployment to it.
        if selects and not previous:
            contexts.current = name
    if previous:
        end_session(session, previous)
    elif selects:
        session.warn_if_overridden(name)
    return name, replace(session.create_client(url, ca_file=ca_file), token=token)


def _check_node(session: CliSession, client: ApiClient, settings: Settings, reports: dict[str, str]) -> list[str]:
    """Print the node's warnings, and return its failures. Raises `NodeUnreachable`."""
    try:
        client.get("node")
    except NodeUnreachable as error:
        error.hint = (
            f"The node is running. Open TCP port {settings.api_address.port} in the server's firewall, or pass its "
            "address with `-o public_host=HOST`. Then run the same command again."
        )
        raise
    if not (report := decode_output(reports, "doctor")):
        return ["The checks did not finish. Run `sudo -u iarnet iarnet doctor` on the server."]
    problems = [
        (c["state"], f"{c['name']}: {c['message'].rstrip('.')}. {c['fix']}") for c in json.loads(report)["checks"]
    ]
    for domain in (each for each in client.get("communication", "domains")["domains"] if not each["app"]):
        found = wait_for_certificate(client, domain)
        if found["state"] != "ready":
            advice = f"Point *.{settings.base_domain} at the server, and open its ports 80 and 443."
            causes = _explain_taken_ports(client, settings) or [
                f"{found['problem'] or 'No certificate yet.'} {advice}"
            ]
            problems += [("fail", f"{found['host']}: {cause}") for cause in causes]
        elif found["certificate"] == "internal":
            problems.append(("warn", UNTRUSTED_CA_NOTE))
    for state, text in problems:
        if state == "warn":
            session.output.print_note(f"warning: {text}", style="yellow")
    return [text for state, text in problems if state == "fail"]


def _explain_taken_ports(client: ApiClient, settings: Settings) -> list[str]:
    """Name the applications that have published a port of the gateway before the node had a base domain."""
    ports = (settings.gateway.http_port, settings.gateway.https_port)
    endings = tuple(f"://{SocketAddress(settings.link_host, port)}" for port in ports)
    return [
        f"{url} is taken by an application. Run `iarnet deploy {app['name']} --set {component['name']}.publish=auto`."
        for app in client.get("apps")["apps"]
        if not app["controller"]
        for component in app["components"]
        for url in component["addresses"]
        if url.endswith(endings)
    ]


def _join(session: CliSession, client: ApiClient) -> None:
    admin_client, own = session.client, client.get("network")
    network = admin_client.get("network")
    if own["role"] != "none" and own["network_id"] != network["network_id"]:
        hint = "Run `iarnet network leave` in its context first."
        raise Conflict(f"{own['name']} is a member of another network.", where="--join", hint=hint)
    if network["role"] == "none":
        session.output.print_note(describe_recovery_key(admin_client.post("network", "init")))
    if own["role"] == "none":
        body = {"token": admin_client.post("network", "tokens")["token"], "timeout_s": _JOIN_TIMEOUT_S}
        client.post("network", "join", body=body)
    admin_client.patch("network", "access-lists", "trust", body={"add": [own["name"]]})
    deadline = time.monotonic() + _JOIN_TIMEOUT_S
    while own["allow_remote_access"] and not _has_provider(admin_client, own["node_id"]):
        if time.monotonic() > deadline:
            hint = "Open TCP port 50051 between the nodes, see `iarnet providers ls`, and run the same command again."
            raise NodeUnreachable(f"{own['name']} is a member, but cannot be used yet.", where="--join", hint=hint)
        time.sleep(0.5)


def _has_provider(admin_client: ApiClient, node_id: str) -> bool:
    providers = admin_client.get("providers")["providers"]
    return any(each["info"]["node_id"] == node_id and each["status"] == "active" for each in providers)


def _describe_links(client: ApiClient) -> str:
    """Return links that sign a browser in, unless the output may end up in a log."""
    node = client.get("node")
    url = node["public_url"] or client.address
    if not sys.stdout.isatty():
        return f"  Console:  {url}/ui/ (`iarnet open --console` prints the sign-in link)"
    lines = [f"  Console:  {format_sign_in_link(url, client.token)}"]
    if node["temporal_ui"]:
        lines.append(f"  Temporal: {client.post('temporal', 'link', body={})['url']}")
    if not node["public_url"] and client.ca_file:
        lines.append("Browsers warn about the node's self-signed certificate. With --domain, it gets a trusted one.")
    return "\n".join([*lines, "These links sign you in, so keep them secret. Next: `iarnet deploy` in a project."])
