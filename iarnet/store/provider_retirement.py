"""The transaction that frees the ID of a provider that is gone for good (decision 0305)."""

from datetime import datetime

from sqlalchemy import Connection, select, update

from iarnet.models.move import Move
from iarnet.models.provider import ProviderState
from iarnet.store import tables
from iarnet.store.lease_rows import read_leases, select_for_update, write_leases
from iarnet.store.statements import delete_rows, upsert_row
from iarnet.store.traffic import increment_traffic_version


def retire_provider(connection: Connection, provider_id: str, retired: ProviderState, now: datetime) -> bool:
    """Do what `ProviderRepository.retire` describes, in the caller's transaction."""
    if _is_in_use(connection, provider_id):
        return False
    increment_traffic_version(connection)
    leases = read_leases(connection, select_for_update(tables.leases.c.provider_id == provider_id))
    write_leases(connection, old=leases, new=(), now=now)
    for table in (tables.ports, tables.services, tables.endpoints, tables.firewall_states):
        delete_rows(connection, table, provider_id=provider_id)
    if retired.info.id != provider_id:
        _rename_records(connection, provider_id, retired.info.id)
        _rename_in_moves(connection, provider_id, retired.info.id)
    values = {"state": retired, "seen_at": retired.seen_at}
    upsert_row(connection, tables.provider_states, {"id": retired.info.id}, values)
    return True


def _is_in_use(connection: Connection, provider_id: str) -> bool:
    holders = (tables.instances, tables.volumes, tables.services, tables.leases)
    apps = {app for t in holders for app in connection.scalars(select(t.c.app).where(t.c.provider_id == provider_id))}
    for table in (tables.deployments, tables.backups):
        if connection.execute(select(table.c.id).where(table.c.app.in_(apps), table.c.status == "running")).first():
            return True
    return any(
        run.status == "running"
        for table, column in ((tables.moves, "move"), (tables.restores, "restore"))
        for run in connection.scalars(select(table.c[column]).where(table.c.app.in_(apps), table.c.is_open)).all()
    )


def _rename_records(connection: Connection, old: str, new: str) -> None:
    instances, volumes = tables.instances, tables.volumes
    for row in connection.execute(select(instances).where(instances.c.provider_id == old)).all():
        instance = row.instance and row.instance.model_copy(update={"provider_id": new})
        selected = update(instances).where(instances.c.name == row.name, instances.c.provider_id == old)
        connection.execute(selected.values(provider_id=new, instance=instance))
    connection.execute(update(volumes).where(volumes.c.provider_id == old).values(provider_id=new))


def _rename_in_moves(connection: Connection, old: str, new: str) -> None:
    """Rename the provider in open moves. Otherwise, confirming one would delete a volume of the ID's next holder."""
    moves = tables.moves
    move: Move
    for move in connection.scalars(select(moves.c.move).where(moves.c.is_open)).all():
        ends = {end: new for end in ("source", "target") if getattr(move.plan, end) == old}
        if ends:
            spare_copy = new if move.spare_copy == old else move.spare_copy
            renamed = move.model_copy(update={"plan": move.plan.model_copy(update=ends), "spare_copy": spare_copy})
            connection.execute(update(moves).where(moves.c.id == move.id).values(move=renamed))
