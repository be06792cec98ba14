"""The `providers` commands."""

from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, parse_key_values
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.placement_options import AttributesOption, parse_attributes
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import format_milli_units, format_size, parse_milli_units, parse_size

_LIMIT_FIELDS = {
    "cpu": ("cpu_millis", parse_milli_units),
    "memory": ("memory_bytes", parse_size),
    "storage": ("storage_bytes", parse_size),
    "gpu": ("gpu_millis", parse_milli_units),
}
_ProviderArgument = Annotated[str, typer.Argument(metavar="ID", help="Provider ID.", show_default=False)]
_UrlArgument = Annotated[
    str,
    typer.Argument(
        metavar="URL",
        help="Such as tcp://host:2376, ssh://user@host or, for a cluster, https://host:6443.",
        show_default=False,
    ),
]
_TypeOption = Annotated[
    str,
    typer.Option(
        "--type",
        metavar="TYPE",
        help="Provider type: docker, kubernetes, or vm for an existing machine that is checked over SSH. The first "
        "two are detected by default.",
    ),
]
_KubeconfigOption = Annotated[
    Path | None, typer.Option("--kubeconfig", metavar="FILE", help="Register the cluster in this kubeconfig.")
]
_ContextOption = Annotated[
    str,
    typer.Option("--kube-context", metavar="NAME", help="Context in the kubeconfig. Defaults to the current one."),
]
_TokenFileOption = Annotated[
    Path | None, typer.Option("--token-file", metavar="FILE", help="File with a bearer token for the cluster.")
]
_InClusterOption = Annotated[
    bool, typer.Option("--in-cluster", help="Register the cluster that the node runs in, as its service account.")
]
_NamespaceOption = Annotated[
    str, typer.Option("--namespace", metavar="NAME", help="Run all applications in this namespace.")
]
_TitleOption = Annotated[str, typer.Option("--title", metavar="TEXT", help="Display name. Defaults to the ID.")]
_DescriptionOption = Annotated[str, typer.Option("--description", metavar="TEXT", help="What it is used for.")]
_LocationOption = Annotated[str, typer.Option("--location", metavar="TEXT", help="Where it is, such as a room.")]
_ConfigOption = Annotated[
    list[str] | None,
    typer.Option(
        "--config-value",
        metavar="KEY=VALUE|KEY=@FILE",
        help="Provider option, such as ca_cert=@ca.pem. Repeatable.",
    ),
]
_SecretsOption = Annotated[
    list[str] | None,
    typer.Option(
        "--secret",
        metavar="KEY=NAME",
        help="Provider option read from a stored secret, such as client_key=keys/box. Repeatable.",
    ),
]
_LabelsOption = Annotated[
    list[str] | None, typer.Option("--label", metavar="KEY=VALUE", help="Provider label. Repeatable.")
]
_LimitsOption = Annotated[
    list[str] | None,
    typer.Option(
        "--limit",
        metavar="RESOURCE=AMOUNT",
        help="Maximum cpu, memory, storage or gpu that applications may reserve, such as memory=8Gi. Repeatable.",
    ),
]
_DryRunOption = Annotated[
    bool, typer.Option("--dry-run", help="Test the connection and show each check, but register nothing.")
]


def list_providers(ctx: typer.Context) -> None:
    """List providers and their reserved and free capacity.

    The first column is the ID to use in placement constraints. Providers of peers that cannot be used are listed as
    NODE/PROVIDER.
    """
    session = get_session(ctx)
    found = session.client.get("providers")
    if session.output.json:
        return session.output.print_json(found)
    rows = [_row(state) for state in found["providers"]]
    seen = {state["info"]["id"] for state in found["providers"]}
    rows += [
        (r["id"], r["type"], "pending", r["url"], "", "", "", "")
        for r in found["registrations"]
        if r["id"] not in seen
    ]
    usable = {(state["info"]["node_id"], state["info"]["remote_id"]) for state in found["providers"]}
    rows += [
        _format_discovered_row(d) for d in found["discovered"] if (d["node_id"], d["provider"]["id"]) not in usable
    ]
    columns = ("provider", "type", "status", "host", "cores free", "memory free", "reserved", "problem")
    return session.output.print_table(columns, rows)


def add_provider(
    ctx: typer.Context,
    provider: _ProviderArgument,
    url: _UrlArgument = "",
    kind: _TypeOption = "",
    kubeconfig: _KubeconfigOption = None,
    context: _ContextOption = "",
    token_file: _TokenFileOption = None,
    in_cluster: _InClusterOption = False,
    namespace: _NamespaceOption = "",
    title: _TitleOption = "",
    description: _DescriptionOption = "",
    location: _LocationOption = "",
    config: _ConfigOption = None,
    secrets: _SecretsOption = None,
    labels: _LabelsOption = None,
    attributes: AttributesOption = None,
    limits: _LimitsOption = None,
    dry_run: _DryRunOption = False,
) -> None:
    """Register a Docker engine or a Kubernetes cluster.

    A kubeconfig or token is kept in the node's secret store.
    """
    session = get_session(ctx)
    values = _read_config_values(config, session.cwd)
    cluster = _read_cluster_config(session.cwd, kubeconfig, context, token_file, in_cluster, namespace)
    kind = _detect_type(kind, url, has_cluster_options=bool(cluster))
    body = {
        "id": provider,
        "name": title or provider,
        "type": kind,
        "url": url,
        "description": description,
        "location": location,
        "config": values | cluster,
        "secrets": parse_key_values(secrets, "--secret"),
        "labels": parse_key_values(labels, "--label"),
        "limits": _parse_limits(limits) if limits else None,
    }
    if attributes:
        body["attributes"] = parse_attributes(attributes)
    if dry_run:
        raise typer.Exit(0 if _test_connection(session, body) else EXIT_FAILED)
    found = session.client.post("providers", body=body)
    session.output.print_result(found, f"Added provider {provider}: {_format_health(found['health'])}")


def edit_provider(
    ctx: typer.Context,
    provider: _ProviderArgument,
    title: Annotated[str | None, typer.Option("--title", metavar="TEXT", help="Display name.")] = None,
    description: Annotated[
        str | None, typer.Option("--description", metavar="TEXT", help="What it is used for.")
    ] = None,
    location: Annotated[
        str | None, typer.Option("--location", metavar="TEXT", help="Where it is, such as a room.")
    ] = None,
    labels: Annotated[
        list[str] | None, typer.Option("--label", metavar="KEY=VALUE", help="Set a label. Repeatable.")
    ] = None,
    removed_labels: Annotated[
        list[str] | None, typer.Option("--remove-label", metavar="KEY", help="Remove a label. Repeatable.")
    ] = None,
    attributes: AttributesOption = None,
    credentials: Annotated[
        list[str] | None,
        typer.Option(
            "--credential", metavar="KEY=@FILE", help="Replace a credential, such as token=@token.txt. Repeatable."
        ),
    ] = None,
) -> None:
    """Change a provider's details, labels, attributes or credentials.

    New credentials are tested first. Running instances are not affected.
    """
    session = get_session(ctx)
    texts = {"name": title, "description": description, "location": location}
    body: dict[str, object] = {key: text for key, text in texts.items() if text is not None}
    if labels or removed_labels:
        registered = session.client.get("providers")["registrations"]
        current = next((each["labels"] for each in registered if each["id"] == provider), None)
        kept = {} if current is None else _remove_labels(current, removed_labels or [])
        body["labels"] = kept | parse_key_values(labels, "--label")
    if attributes:
        registered = session.client.get("providers")["registrations"]
        declared = next((each["attributes"] for each in registered if each["id"] == provider), None)
        body["attributes"] = parse_attributes(attributes, declared)
    if credentials:
        body["credentials"] = _read_credentials(credentials, session.cwd)
    if not body:
        raise InvalidInput("Nothing to change.", where="providers set", hint="Pass an option, such as --title.")
    session.output.print_result(session.client.patch("providers", provider, body=body), f"Updated {provider}.")


def refresh_provider(ctx: typer.Context, provider: _ProviderArgument) -> None:
    """Measure a provider's capacity now.

    Exits with 1 if the provider is not connected.
    """
    session = get_session(ctx)
    found = session.client.post("providers", provider, "refresh")
    cpu, memory = found["cpu"], found["memory"]
    usage = f"{cpu['used']:g} of {cpu['total']:g} cores and {memory['used']:.1f} of {memory['total']:.1f} GiB in use"
    session.output.print_result(found, f"{provider}: {found['status']}: {to_single_line(found['problem']) or usage}")
    if found["status"] != "connected":
        raise typer.Exit(EXIT_FAILED)


def check_provider(ctx: typer.Context, provider: _ProviderArgument) -> None:
    """Check that a provider is reachable and has its permissions.

    Exits with 1 if the provider cannot be used.
    """
    session = get_session(ctx)
    health = session.client.post("providers", provider, "test")
    session.output.print_result(health, f"{provider}: {_format_health(health)}")
    if not health["reachable"]:
        raise typer.Exit(EXIT_FAILED)


def remove_provider(ctx: typer.Context, provider: _ProviderArgument, yes: YesOption = False) -> None:
    """Disconnect and remove a provider."""
    session = get_session(ctx)
    confirm_action(session, f"Remove provider {provider}?", yes=yes)
    session.client.delete("providers", provider)
    session.output.print_result({"id": provider, "removed": True}, f"Removed provider {provider}.")


def _row(document: schemas.ProviderState) -> tuple[object, ...]:
    from iarnet.models.provider import ProviderState
    from iarnet.scheduling.placement.capacity import free_resources

    state = ProviderState.model_validate(document, extra="ignore")
    info, reserved, free = state.info, state.reserved, free_resources(state)
    host = f"{info.host}:{info.port}" if info.port else info.host
    capacity = (
        "unknown" if "cpu_millis" in state.capacity.unknown else format_milli_units(free.cpu_millis),
        "unknown" if "memory_bytes" in state.capacity.unknown else format_size(free.memory_bytes),
        f"{format_milli_units(reserved.cpu_millis)} cores, {format_size(reserved.memory_bytes)}",
    )
    status = colorize_status("revoked" if info.is_revoked else state.status)
    if state.is_cordoned:
        status = status + ", " + colorize_status("cordoned")
    return (info.id, info.type, status, host, *capacity, state.health.problem)


def _format_discovered_row(discovered: schemas.DiscoveredProvider) -> tuple[object, ...]:
    provider, status = discovered["provider"], discovered["status"]
    host = f"{provider['host']}:{provider['port']}" if provider["port"] else provider["host"]
    free = provider["available"]
    # The plaintext exchange carries no capacity, and zero would look like a full provider.
    is_measured = any(provider["total"].values())
    return (
        to_single_line(f"{discovered['node_name']}/{provider['id']}"),
        to_single_line(provider["type"]),
        colorize_status(status),
        to_single_line(host),
        format_milli_units(free["cpu_millis"]) if is_measured else "",
        format_size(free["memory_bytes"]) if is_measured else "",
        "",
        "discovered on a peer; not used for deployments",
    )


def _format_health(health: schemas.ProviderHealth) -> str:
    missing = health["missing_permissions"]
    if health["reachable"]:
        lines = [f"reachable in {health['latency_s'] * 1000:.0f} ms, version {health['version']}"]
    else:
        lines = ["reachable, but permissions are missing" if missing else f"unreachable: {health['problem']}"]
    for each in missing:
        effect = f" (optional, for {each['feature']})" if each["feature"] else ""
        lines.append(f"missing: {', '.join(each['verbs'])} on {each['resource']}, {each['scope']}{effect}")
    if health["hint"] and not health["reachable"]:
        lines.append(f"hint: {health['hint']}")
    return "\n  ".join(lines)


def _test_connection(session: CliSession, registration: object) -> bool:
    """Print the checks of a registration, and return whether none failed."""
    test = session.client.post("connection-tests", body=registration)
    session.output.print_result(test, "\n".join(map(_format_check, test["checks"])))
    return test["ok"]


def _format_check(check: schemas.ConnectionCheck) -> str:
    line = f"{check['name']:<12} {check['status']:<8} {check['message']}".rstrip()
    return f"{line}\n  hint: {check['hint']}" if check["hint"] else line


def _remove_labels(labels: dict[str, str], keys: list[str]) -> dict[str, str]:
    if unknown := [key for key in keys if key not in labels]:
        hint = f"Its labels: {', '.join(labels) or 'none'}."
        raise InvalidInput(f"The provider has no label `{unknown[0]}`.", where="--remove-label", hint=hint)
    return {key: value for key, value in labels.items() if key not in keys}


def _read_config_values(texts: list[str] | None, cwd: Path) -> dict[str, str]:
    return {key: _read_value(value, cwd) for key, value in parse_key_values(texts, "--config-value").items()}


def _read_credentials(texts: list[str], cwd: Path) -> dict[str, str]:
    if not all(text.partition("=")[2].startswith("@") for text in texts):
        hint = "Use KEY=@FILE, which keeps the value out of the shell's history."
        raise InvalidInput("A credential must be read from a file.", where="--credential", hint=hint)
    files = parse_key_values(texts, "--credential")
    values = {key: _read_value(file, cwd) for key, file in files.items() if key != "kubeconfig"}
    if "kubeconfig" in files:
        from iarnet.providers.kubernetes.kubeconfig import inline_kubeconfig

        values["kubeconfig"] = inline_kubeconfig(cwd / Path(files["kubeconfig"][1:]).expanduser(), "")
    return values


def _read_cluster_config(
    cwd: Path, kubeconfig: Path | None, context: str, token_file: Path | None, in_cluster: bool, namespace: str
) -> dict[str, str]:
    """Return the `config` of a cluster. Files are read here, because the node reads none for a registration."""
    config = {"namespace": namespace} if namespace else {}
    if kubeconfig:
        from iarnet.providers.kubernetes.kubeconfig import inline_kubeconfig

        config["kubeconfig"] = inline_kubeconfig(cwd / kubeconfig.expanduser(), context)
    elif context:
        hint = "Name the file too, such as --kubeconfig ~/.kube/config."
        raise InvalidInput("--kube-context requires --kubeconfig.", where="--kube-context", hint=hint)
    if token_file:
        config["token"] = _read_value(f"@{token_file}", cwd).strip()
    if in_cluster:
        config["in_cluster"] = "true"
    return config


def _detect_type(kind: str, url: str, *, has_cluster_options: bool) -> str:
    detected = "kubernetes" if has_cluster_options or url.startswith("https://") else "docker"
    kind = "kubernetes" if kind == "k8s" else kind or detected
    if has_cluster_options and kind != "kubernetes":
        hint = "Omit --type, or the options for a cluster."
        raise InvalidInput(f"The type {kind} takes no options for a cluster.", where="--type", hint=hint)
    if not url and kind != "kubernetes":
        hint = "Give an engine's URL, such as ssh://user@host, or a cluster's --kubeconfig."
        raise InvalidInput("The provider's URL is missing.", where="URL", hint=hint)
    return kind


def _parse_limits(texts: list[str]) -> dict[str, int]:
    limits: dict[str, int] = {}
    for resource, amount in parse_key_values(texts, "--limit", example="memory=8Gi").items():
        if resource not in _LIMIT_FIELDS:
            hint = f"Use one of: {', '.join(_LIMIT_FIELDS)}."
            raise InvalidInput(f"Unknown limit `{resource}`.", where="--limit", hint=hint)
        field, parse = _LIMIT_FIELDS[resource]
        try:
            limits[field] = parse(amount)
        except ValueError as error:
            hint = "Use amounts such as cpu=4, cpu=500m or memory=8Gi."
            raise InvalidInput(f"`{resource}={amount}`: {error}.", where="--limit", hint=hint) from error
    return limits


def _read_value(value: str, cwd: Path) -> str:
    if not value.startswith("@"):
        return value
    try:
        return (cwd / value[1:]).read_text()
    except (OSError, UnicodeDecodeError) as error:
        raise InvalidInput(f"Cannot read the file: {error}", where=value[1:], hint="Specify a text file.") from error
