"""The `pools` commands."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, is_app_name
from iarnet.cli.option_groups import expand_options
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.placement_options import require_price
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import format_milli_units, format_size, parse_duration

_CAPACITY_COLUMNS = ("free cpu", "free memory", "free gpus")
_REQUIRED_CLOUD_FIELDS = ("vendor", "region", "image", "size", "price", "max_machines", "credential")

_Text = str | None
_Texts = list[str] | None
_PoolArgument = Annotated[str, typer.Argument(metavar="NAME", help="Pool name.", show_default=False)]
_NodesOption = Annotated[
    _Texts, typer.Option("--node", metavar="NODE", help="Add all providers of a node, by name or ID. Repeatable.")
]
_ProvidersOption = Annotated[_Texts, typer.Option("--provider", metavar="ID", help="Add a provider. Repeatable.")]
_DescriptionOption = Annotated[str | None, typer.Option(metavar="TEXT", help="What the pool is for.")]


@dataclass(frozen=True, kw_only=True)
class CloudOptions:
    """The options that make a pool create machines."""

    vendor: Annotated[_Text, typer.Option(metavar="NAME", help="Create machines on demand at a vendor: ec2.")] = None
    region: Annotated[_Text, typer.Option(metavar="NAME", help="The vendor's region.")] = None
    image: Annotated[_Text, typer.Option(metavar="ID", help="Debian or Ubuntu image with cloud-init.")] = None
    size: Annotated[_Text, typer.Option(metavar="TYPE", help="Instance type, such as m5.large.")] = None
    price: Annotated[float | None, typer.Option(metavar="AMOUNT", help="Price of a machine per hour.")] = None
    max_machines: Annotated[int | None, typer.Option(metavar="N", help="Most machines. Has no default.")] = None
    credential: Annotated[_Text, typer.Option(metavar="NAME", help="Secret that holds KEY_ID:SECRET_KEY.")] = None
    idle_timeout: Annotated[
        _Text, typer.Option(metavar="DURATION", help="Destroy a machine that is idle this long. Defaults to 10m.")
    ] = None
    start_timeout: Annotated[
        _Text, typer.Option(metavar="DURATION", help="Destroy a machine that is not ready by then. Defaults to 15m.")
    ] = None
    subnet: Annotated[_Text, typer.Option(metavar="ID", help="Subnet. Defaults to the region's.")] = None
    security_group: Annotated[
        _Text, typer.Option(metavar="GROUP", help="Group that admits SSH: its ID with --subnet, else its name.")
    ] = None
    endpoint: Annotated[_Text, typer.Option(metavar="URL", help="A compatible API instead of the vendor's.")] = None

    def to_settings(self, current: schemas.CloudSettings | None = None) -> dict[str, object] | None:
        """Return the current settings with these options applied, or None without either. Raises `InvalidInput`."""
        settings: dict[str, object] = dict(current or {})
        for name, value in ((name, value) for name, value in vars(self).items() if value is not None):
            if name.endswith("_timeout"):
                settings[f"{name}_s"] = _parse_timeout(value, _to_option(name))
            else:
                settings[name] = require_price(value, "--price") if name == "price" else value
        if settings and (missing := [_to_option(name) for name in _REQUIRED_CLOUD_FIELDS if name not in settings]):
            hint = "See docs/how-to/add-cloud-machines.md."
            raise InvalidInput(f"Cloud machines need {', '.join(missing)}.", where=missing[0], hint=hint)
        return settings or None


def list_pools(ctx: typer.Context) -> None:
    """List pools with their summed capacity."""
    session = get_session(ctx)
    found = session.client.get("pools")
    if session.output.json or not found["pools"]:
        return session.output.print_result(found, "No pools. Create one with `iarnet providers pools create`.")
    rows = (
        (pool["name"], _format_members(pool), *_format_capacity(pool), pool["description"]) for pool in found["pools"]
    )
    return session.output.print_table(("name", "members", *_CAPACITY_COLUMNS, "description"), rows)


def show_pool(ctx: typer.Context, name: _PoolArgument) -> None:
    """Show the providers of a pool and their capacity."""
    session = get_session(ctx)
    _print_pool(session, session.client.get("pools", _validate(name)))


@expand_options
def create_pool(
    ctx: typer.Context,
    name: _PoolArgument,
    nodes: _NodesOption = None,
    providers: _ProvidersOption = None,
    description: _DescriptionOption = None,
    *,
    options: CloudOptions,
) -> None:
    """Create a pool from nodes, providers or cloud machines."""
    session = get_session(ctx)
    body = {"nodes": nodes or [], "providers": providers or [], "description": description or ""}
    _print_pool(session, session.client.post("pools", body={"name": name, "cloud": options.to_settings(), **body}))


@expand_options
def edit_pool(
    ctx: typer.Context,
    name: _PoolArgument,
    *,
    nodes: _NodesOption = None,
    providers: _ProvidersOption = None,
    removed: Annotated[
        _Texts, typer.Option("--remove-member", metavar="MEMBER", help="Remove a node or a provider. Repeatable.")
    ] = None,
    description: _DescriptionOption = None,
    no_cloud: Annotated[bool, typer.Option("--no-cloud", help="Remove the cloud settings.")] = False,
    options: CloudOptions,
) -> None:
    """Change the members or cloud settings of a pool.

    What already runs is not moved.
    """
    session = get_session(ctx)
    has_cloud_options = options != CloudOptions()
    if not (nodes or providers or removed or no_cloud or has_cloud_options) and description is None:
        hint = "Pass --node, --provider, --remove-member, --description, or a cloud option such as --max-machines."
        raise InvalidInput("Nothing to change.", where=name, hint=hint)
    if no_cloud and has_cloud_options:
        raise InvalidInput("--no-cloud contradicts a cloud option.", where="--no-cloud", hint="Omit one of them.")
    pool, gone = session.client.get("pools", _validate(name)), set(removed or ())
    if unknown := gone - {*pool["providers"], *(key for node in pool["nodes"] for key in node.values())}:
        hint = f"Its members are {_format_members(pool)}."
        raise InvalidInput(f"Pool {name} has no member `{min(unknown)}`.", where="--remove-member", hint=hint)
    body = {
        "nodes": [*(n["id"] or n["name"] for n in pool["nodes"] if not gone & {*n.values()}), *(nodes or ())],
        "providers": [*(id for id in pool["providers"] if id not in gone), *(providers or ())],
        "description": pool["description"] if description is None else description,
        "cloud": None if no_cloud else options.to_settings(pool["cloud"]),
    }
    _print_pool(session, session.client.put("pools", name, body=body))


def delete_pool(ctx: typer.Context, name: _PoolArgument, yes: YesOption = False) -> None:
    """Delete a pool that nothing uses."""
    session = get_session(ctx)
    confirm_action(session, f"Delete pool {_validate(name)}?", yes=yes)
    session.client.delete("pools", name)
    session.output.print_result({"name": name, "removed": True}, f"Deleted pool {name}.")


def _validate(name: str) -> str:
    if is_app_name(name):
        return name
    hint = "Use up to 40 lowercase letters, digits and hyphens."
    raise InvalidInput(f"Invalid pool name `{name}`.", where="NAME", hint=hint)


def _to_option(field: str) -> str:
    return f"--{field.replace('_', '-')}"


def _parse_timeout(text: str, option: str) -> float:
    try:
        return parse_duration(text)
    except ValueError as error:
        raise InvalidInput(str(error), where=option, hint="Use a duration such as 10m.") from None


def _print_pool(session: CliSession, pool: schemas.PoolStatus) -> None:
    cpu, memory, gpus = _format_capacity(pool)
    session.output.print_result(
        pool, f"Pool {pool['name']} has {cpu} cores, {memory} of memory and {gpus} GPUs free."
    )
    if session.output.json:
        return
    rows = (
        (
            m["provider_id"],
            m["node"],
            colorize_status(m["status"]),
            *_format_capacity(m),
            "yes" if m["is_counted"] else "no",
        )
        for m in pool["members"]
    )
    if pool["members"] or not pool["cloud"]:
        session.output.print_table(("provider", "node", "status", *_CAPACITY_COLUMNS, "counted"), rows)
    if pool["missing"]:
        session.output.print_note(to_single_line(f"Not available to this node: {', '.join(pool['missing'])}."))
    if cloud := pool["cloud"]:
        _print_machines(session, pool, cloud)


def _print_machines(session: CliSession, pool: schemas.PoolStatus, cloud: schemas.CloudSettings) -> None:
    output, machines = session.output, pool["machines"]
    output.print_text(
        f"It has {len(machines)} of at most {cloud['max_machines']} machines: {cloud['size']} at {cloud['vendor']} "
        f"{cloud['region']}, for {cloud['price']:g} per hour. Cost this month: {float(pool['monthly_cost']):.2f}."
    )
    if machines:
        rows = (
            (m["name"], m["state"], m["instance_id"], m["address"], to_single_line(m["message"])) for m in machines
        )
        output.print_table(("machine", "state", "instance", "address", "message"), rows)
    if problem := pool["problem"]:
        output.print_note(
            to_single_line(f"The last machine failed: {problem['message']} {problem['hint']}"), "yellow"
        )
    if kept := ", ".join(pool["kept_instances"]):
        note = f"These instances hold volumes, but have no record: {kept}. Save their data, and terminate them."
        output.print_note(to_single_line(note), "yellow")


def _format_members(pool: schemas.PoolStatus) -> str:
    machines = [f"{len(pool['machines'])} of {cloud['max_machines']} machines"] if (cloud := pool["cloud"]) else []
    return to_single_line(", ".join([*(node["name"] for node in pool["nodes"]), *pool["providers"], *machines]))


def _format_capacity(subject: schemas.PoolStatus | schemas.PoolMember) -> Sequence[str]:
    free, total = subject["free_resources"], subject["total_resources"]
    cpu, gpus = (
        f"{format_milli_units(free[kind])} of {format_milli_units(total[kind])}"
        for kind in ("cpu_millis", "gpu_millis")
    )
    return cpu, f"{format_size(free['memory_bytes'])} of {format_size(total['memory_bytes'])}", gpus
