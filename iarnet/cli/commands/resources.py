"""The `resources` commands that create, list, change and delete managed resources."""

import shlex
import sys
from typing import Annotated

import typer

from iarnet.cli.arguments import DetachOption, YesOption, confirm_action, is_app_name, parse_key_values
from iarnet.cli.commands.exec import exec_command
from iarnet.cli.exit_codes import EXIT_FAILED
from iarnet.cli.output import colorize_status
from iarnet.cli.progress import follow_run
from iarnet.cli.replication import print_members, summarize_members
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput

ResourceArgument = Annotated[str, typer.Argument(metavar="NAME", help="Resource name.", show_default=False)]
_SettingsOption = Annotated[
    list[str] | None,
    typer.Option("--set", metavar="KEY=VALUE", help="A setting of the type, such as memory=1Gi. Repeatable."),
]
_ReplicasOption = Annotated[
    int | None,
    typer.Option(metavar="N", help="Run 1, 3 or 5 copies, each on its own machine. Short for --set replicas=N."),
]


def list_resources(ctx: typer.Context) -> None:
    """List resources with their type and status."""
    session = get_session(ctx)
    found = session.client.get("resources")
    if session.output.json or not found["resources"]:
        return session.output.print_result(found, "No resources. Create one with `iarnet resources create`.")
    rows = [
        (each["id"], each["type"], colorize_status(each["status"]), _locate(each), ", ".join(each["bound_apps"]))
        for each in found["resources"]
    ]
    columns = ("name", "type", "status", "location", "bound to")
    session.output.print_project_table(columns, rows, [each["project"] for each in found["resources"]])
    for each in (each for each in found["resources"] if each["replication"] and each["message"]):
        session.output.print_text(f"{each['id']}: {each['message']}", style="yellow")
    return None


def list_types(
    ctx: typer.Context,
    name: Annotated[
        str, typer.Argument(metavar="TYPE", help="Show the settings of this type.", show_default=False)
    ] = "",
) -> None:
    """List resource types, or the settings of one."""
    session = get_session(ctx)
    found = session.client.get("resource-types")
    types = {each["name"]: each for each in found["types"]}
    if name and name not in types:
        raise InvalidInput(f"Unknown type `{name}`.", where="TYPE", hint=f"Use one of: {', '.join(types)}.")
    if session.output.json:
        return session.output.print_json(types[name] if name else found)
    if not name:
        return session.output.print_table(("type", "description"), ((n, t["description"]) for n, t in types.items()))
    session.output.print_text(types[name]["description"])
    rows = (_describe_setting(key, setting) for key, setting in types[name]["settings"].items())
    return session.output.print_table(("setting", "values", "default", "description"), rows)


def show_resource(
    ctx: typer.Context,
    name: ResourceArgument,
    reveal: Annotated[bool, typer.Option("--reveal", help="Include the password. The request is audited.")] = False,
) -> None:
    """Show a resource and how to connect to it."""
    session = get_session(ctx)
    found = session.client.get("resources", validate_resource_name(name))
    if reveal:
        connection = session.client.post("resources", name, "credentials")
    else:
        connection = session.client.get("resources", name, "connection")
    if session.output.json:
        return session.output.print_json({**found, "connection": connection})
    _print_status(session, found)
    for key, value in [*found["config"].items(), ("bound to", ", ".join(found["bound_apps"]) or "nothing")]:
        session.output.print_text(f"  {key}: {value}")
    print_members(session.output, found["replication"])
    return _print_connection(session, name, connection)


def connect_resource(ctx: typer.Context, name: ResourceArgument) -> None:
    """Open a database's shell, such as psql.

    The client runs next to the server, and is already signed in. It also reads piped input:
    `iarnet resources connect main < schema.sql`. Exits with the client's exit code.
    """
    session = get_session(ctx)
    if session.output.json:
        raise InvalidInput("The output of a shell is not JSON.", where="--json", hint="Omit --json.")
    shell = session.client.get("resources", validate_resource_name(name), "connection")["shell"]
    if not shell:
        hint = f"Use your own client; see `iarnet resources show {name}`."
        raise InvalidInput(f"{name} is not a database with a shell that IARNet runs.", where="NAME", hint=hint)
    exec_command(ctx, name, "server", list(shell), stdin=True)


def create_resource(
    ctx: typer.Context,
    resource_type: Annotated[
        str, typer.Argument(metavar="TYPE", help="One of `iarnet resources types`.", show_default=False)
    ],
    name: ResourceArgument,
    *,
    settings: _SettingsOption = None,
    replicas: _ReplicasOption = None,
    provider: Annotated[str | None, typer.Option(metavar="ID", help="Create it on this provider.")] = None,
    region: Annotated[str | None, typer.Option(metavar="NAME", help="Create it in this region.")] = None,
    pool: Annotated[str | None, typer.Option(metavar="NAME", help="Create it in this pool.")] = None,
    reuse_data: Annotated[
        bool, typer.Option("--reuse-data", help="Start with the data of a deleted resource of this name.")
    ] = False,
    detach: DetachOption = False,
) -> None:
    """Create a database, a store or held capacity."""
    session = get_session(ctx)
    if resource_type == "external":
        hint = f"Run `iarnet resources import {name} URL`."
        raise InvalidInput("An external resource needs a URL.", where="TYPE", hint=hint)
    body = {
        "id": validate_resource_name(name),
        "type": resource_type,
        "config": _parse_settings(settings, replicas),
        "placement": {"provider": provider, "region": region, "pool": pool},
        "reuse_data": reuse_data,
    }
    accepted = session.client.post("resources", body=body)
    if accepted["allocation_id"] and not detach:
        session.client.get("allocations", accepted["allocation_id"], wait_s=10)
    _report_deployment(session, accepted, detach=detach)


def register_resource(
    ctx: typer.Context,
    name: ResourceArgument,
    url: Annotated[
        str,
        typer.Argument(
            metavar="URL", help="Its URL or absolute path, or - to read that from stdin.", show_default=False
        ),
    ],
) -> None:
    """Register an existing database or store.

    It is health-checked, and never modified.
    """
    session = get_session(ctx)
    body = {
        "id": validate_resource_name(name),
        "type": "external",
        "url": sys.stdin.readline().strip() if url == "-" else url,
    }
    found = session.client.post("resources", body=body)
    _print_status(session, found)
    if found["status"] != "ready":
        session.output.print_note(
            f"It is registered, and is checked again. Remove it with `iarnet resources rm {name}`."
        )
        raise typer.Exit(EXIT_FAILED)


def update_resource(
    ctx: typer.Context,
    name: ResourceArgument,
    *,
    settings: _SettingsOption = None,
    replicas: _ReplicasOption = None,
    force: Annotated[
        bool, typer.Option("--force", help="Continue without the data on unreachable machines. It may be newer.")
    ] = False,
    detach: DetachOption = False,
) -> None:
    """Change a resource's settings, or deploy it again.

    A backup precedes a new major version.
    """
    session = get_session(ctx)
    body = {"config": _parse_settings(settings, replicas), "force": force}
    accepted = session.client.patch("resources", validate_resource_name(name), body=body)
    _report_deployment(session, accepted, detach=detach)


def delete_resource(
    ctx: typer.Context,
    name: ResourceArgument,
    yes: YesOption = False,
    delete_data: Annotated[
        bool, typer.Option("--delete-data", help="Delete its data too. This can't be undone.")
    ] = False,
    detach: DetachOption = False,
) -> None:
    """Delete a resource that is not bound.

    Its data is kept unless --delete-data is specified.
    """
    session = get_session(ctx)
    confirm_action(
        session, f"Delete {validate_resource_name(name)}{' and all its data' if delete_data else ''}?", yes=yes
    )
    accepted = session.client.delete("resources", name, keep_data=not delete_data)
    if accepted["run"] and detach:
        return session.output.print_result(accepted, f"Deleting {name}.")
    if accepted["run"]:
        follow_run(session, accepted["run"])
    is_kept = accepted["kind"] == "template" and not delete_data
    remainder = f" `iarnet volumes ls {name}` lists its data, which is kept." if is_kept else ""
    return session.output.print_result({"id": name, "removed": True}, f"Deleted {name}.{remainder}")


def _report_deployment(session: CliSession, accepted: schemas.ResourceAccepted, *, detach: bool) -> None:
    name = accepted["id"]
    if detach:
        return session.output.print_result(accepted, f"Follow {name} with `iarnet resources show {name}`.")
    notes = follow_run(session, accepted["run"]).notes if accepted["run"] else []
    _print_status(session, session.client.get("resources", name))
    for note in notes:
        session.output.print_note(note, style="yellow")
    return None


def _print_status(session: CliSession, resource: schemas.ManagedResourceView) -> None:
    place = f" ({location})" if (location := _locate(resource)) else ""
    text = f"{resource['id']}: {resource['type']}, {resource['status']}{place}. {resource['message']}"
    session.output.print_result(resource, text.strip())


def _print_connection(session: CliSession, name: str, connection: schemas.ResourceConnection) -> None:
    output = session.output
    if connection["password"]:
        output.print_text(f"  password: {connection['password']}")
    clients = {f"From the application {app}": details for app, details in connection["apps"].items()}
    if local := connection["local"]:
        clients[f"From your machine, while `{shlex.join(connection['forward_command'])}` runs"] = local
    for title, details in clients.items():
        output.print_text(f"{title}:", "bold")
        output.print_text(f"  host: {details['host']}")
        output.print_text(f"  port: {details['port']}")
        for variable, value in details["variables"].items():
            output.print_text(f"  {variable}={value}")
    if local and not connection["apps"]:
        output.print_note(f"Connect an application with `iarnet resources bind -a APP {name}`.")
    if connection["shell"]:
        output.print_note(f"Open its shell with `iarnet resources connect {name}`.")
    if clients and not connection["password"]:
        output.print_note("Add --reveal to show the password.")


def _locate(resource: schemas.ManagedResourceView) -> str:
    if resource["replication"]:
        return summarize_members(resource["replication"])
    allocation = f"allocation {resource['allocation_id']}" if resource["allocation_id"] else ""
    return ", ".join(filter(None, (resource["url"], resource["provider_id"], allocation)))


def _describe_setting(name: str, setting: schemas.Setting) -> tuple[str, ...]:
    default = "required" if setting["default"] is None else str(setting["default"])
    fixed = " It cannot be changed later." if setting["immutable"] else ""
    values = ", ".join(map(str, setting["choices"])) or setting["type"]
    return name, values, default, f"{setting['description']}{fixed}".strip()


def _parse_settings(texts: list[str] | None, replicas: int | None) -> dict[str, str]:
    settings = parse_key_values(texts, "--set", example="memory=1Gi")
    if replicas is not None and settings.setdefault("replicas", str(replicas)) != str(replicas):
        raise InvalidInput("--replicas and --set replicas differ.", where="--replicas", hint="Pass only one of them.")
    return settings


def validate_resource_name(name: str) -> str:
    """Return a valid resource name unchanged. Raises `InvalidInput`."""
    if is_app_name(name):
        return name
    hint = "Use up to 40 lowercase letters, digits and hyphens."
    raise InvalidInput(f"Invalid resource name `{name}`.", where="NAME", hint=hint)
