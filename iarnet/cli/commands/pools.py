"""The `pools` commands."""

from collections.abc import Sequence
from typing import Annotated

import typer

from iarnet.cli.arguments import YesOption, confirm_action, is_app_name
from iarnet.cli.output import colorize_status, to_single_line
from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession, get_session
from iarnet.errors import InvalidInput
from iarnet.models.quantity import format_milli_units, format_size

_CAPACITY_COLUMNS = ("free cpu", "free memory", "free gpus")

_Texts = list[str] | None
_PoolArgument = Annotated[str, typer.Argument(metavar="NAME", help="Pool name.", show_default=False)]
_NodesOption = Annotated[
    _Texts, typer.Option("--node", metavar="NODE", help="Add all providers of a node, by name or ID. Repeatable.")
]
_ProvidersOption = Annotated[_Texts, typer.Option("--provider", metavar="ID", help="Add a provider. Repeatable.")]
_DescriptionOption = Annotated[str | None, typer.Option(metavar="TEXT", help="What the pool is for.")]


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


def create_pool(
    ctx: typer.Context,
    name: _PoolArgument,
    nodes: _NodesOption = None,
    providers: _ProvidersOption = None,
    description: _DescriptionOption = None,
) -> None:
    """Create a pool from nodes and providers."""
    session = get_session(ctx)
    body = {"nodes": nodes or [], "providers": providers or [], "description": description or ""}
    _print_pool(session, session.client.post("pools", body={"name": name} | body))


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
) -> None:
    """Add or remove members of a pool.

    What already runs is not moved.
    """
    session = get_session(ctx)
    if not (nodes or providers or removed) and description is None:
        raise InvalidInput(
            "Nothing to change.", where=name, hint="Pass --node, --provider, --remove-member or --description."
        )
    pool, gone = session.client.get("pools", _validate(name)), set(removed or ())
    if unknown := gone - {*pool["providers"], *(key for node in pool["nodes"] for key in node.values())}:
        hint = f"Its members are {_format_members(pool)}."
        raise InvalidInput(f"Pool {name} has no member `{min(unknown)}`.", where="--remove-member", hint=hint)
    body = {
        "nodes": [*(n["id"] or n["name"] for n in pool["nodes"] if not gone & {*n.values()}), *(nodes or ())],
        "providers": [*(id for id in pool["providers"] if id not in gone), *(providers or ())],
        "description": pool["description"] if description is None else description,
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
    session.output.print_table(("provider", "node", "status", *_CAPACITY_COLUMNS, "counted"), rows)
    if pool["missing"]:
        session.output.print_note(to_single_line(f"Not available to this node: {', '.join(pool['missing'])}."))


def _format_members(pool: schemas.PoolStatus) -> str:
    return to_single_line(", ".join([*(node["name"] for node in pool["nodes"]), *pool["providers"]]))


def _format_capacity(subject: schemas.PoolStatus | schemas.PoolMember) -> Sequence[str]:
    free, total = subject["free_resources"], subject["total_resources"]
    cpu, gpus = (
        f"{format_milli_units(free[kind])} of {format_milli_units(total[kind])}"
        for kind in ("cpu_millis", "gpu_millis")
    )
    return cpu, f"{format_size(free['memory_bytes'])} of {format_size(total['memory_bytes'])}", gpus
