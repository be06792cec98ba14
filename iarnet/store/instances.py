"""SQL storage of instances: the intended spec and the last state reported by the provider."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, bindparam, case, select, update

from iarnet.errors import SpecMismatch
from iarnet.models.instance import Instance, InstanceRecord, InstanceSpec
from iarnet.models.problem import Problem
from iarnet.models.volume import VolumeRecord
from iarnet.store.app_names import describe_holder
from iarnet.store.apps import app_not_found_error, read_app, stale_epoch_error
from iarnet.store.base import MAX_CLOCK_SKEW, Clock
from iarnet.store.database import Database
from iarnet.store.ledger import activate_lease, release_leases
from iarnet.store.statements import delete_rows, on_conflict_excluded_columns, select_rows, upsert_row
from iarnet.store.tables import apps, instances
from iarnet.store.volumes import record_volumes

_ALL = select(instances).order_by(instances.c.name, instances.c.provider_id)
# A spec is large, and only an instance without a reported state needs it.
_STATES = _ALL.with_only_columns(
    instances.c.provider_id,
    instances.c.instance,
    case((instances.c.instance.is_(None), instances.c.spec)).label("spec"),
)
_BY_NAMES = _STATES.where(instances.c.name.in_(bindparam("names")))
_SPECS = _ALL.with_only_columns(instances.c.spec)
_NEWEST_SPEC = select(instances.c.spec).order_by(instances.c.epoch.desc(), instances.c.intended_at.desc()).limit(1)

# Locks the app's row, so that no newer change can start between the epoch check and the write.
_EPOCH = select(apps.c.epoch).with_for_update(read=True)
_SAME_APP = instances.c.app == on_conflict_excluded_columns(instances).app
_HOLDER = select(instances.c.app)

_STORED_FOR_UPDATE = select(instances).with_for_update()
_RECORD = update(instances).where(
    instances.c.name == bindparam("instance_name"), instances.c.provider_id == bindparam("provider")
)


class SqlInstanceRepository:
    """SQL implementation of `InstanceRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def record_intent(self, spec: InstanceSpec, provider_id: str, *, lease: str = "") -> None:
        """Check the app's epoch, upsert the spec and activate the lease in one transaction."""
        key = {"name": spec.name, "provider_id": provider_id}
        values = {"app": spec.app, "epoch": spec.epoch, "spec": spec, "intended_at": self._clock()}

        def work(connection: Connection) -> None:
            epoch = select_rows(connection, _EPOCH, name=spec.app).scalar()
            if epoch is None:
                raise app_not_found_error(spec.app)
            if epoch > spec.epoch:
                raise stale_epoch_error(read_app(connection, spec.app), spec.epoch)
            if not upsert_row(connection, instances, key, values, where=_SAME_APP):
                raise _name_conflict_error(
                    spec,
                    describe_holder(
                        connection, select_rows(connection, _HOLDER, **key).scalar() or "another app", spec.app
                    ),
                )
            if lease:
                activate_lease(connection, lease, self._clock())

        await self._database.write(work)

    async def get_spec(self, name: str) -> InstanceSpec | None:
        """Read the spec with the highest epoch, on any provider."""
        return await self._database.read(lambda connection: select_rows(connection, _NEWEST_SPEC, name=name).scalar())

    async def list_specs(self, app: str, provider_id: str) -> Sequence[InstanceSpec]:
        """Read the specs in one statement."""
        return await self._database.read(
            lambda connection: select_rows(connection, _SPECS, app=app, provider_id=provider_id).scalars().all()
        )

    async def record(self, instance: Instance) -> None:
        """Update an existing row with the reported state, if that is newer."""
        parameters = {"instance_name": instance.name, "provider": instance.provider_id}

        def work(connection: Connection) -> None:
            row = select_rows(
                connection, _STORED_FOR_UPDATE, name=instance.name, provider_id=instance.provider_id
            ).one_or_none()
            if row is None:
                return
            problems = row.instance.problems if row.instance else ()
            new = instance.inherit_storage_stop(row.instance).model_copy(update={"problems": problems})
            if _should_record(new, row, self._clock()):
                connection.execute(_RECORD, parameters | {"instance": new} | _count_restarts(instance, row))
                record_volumes(connection, _list_volumes(instance, row.spec))

        await self._database.write(work)

    async def record_problem(self, instance: Instance, problem: Problem) -> bool:
        """Update the problems in an existing row, and keep the rest of its state."""
        parameters = {"instance_name": instance.name, "provider": instance.provider_id}

        def work(connection: Connection) -> bool:
            row = select_rows(
                connection, _STORED_FOR_UPDATE, name=instance.name, provider_id=instance.provider_id
            ).one_or_none()
            if row is None or (row.instance and problem in row.instance.problems):
                return False
            known: Instance = row.instance or instance.model_copy(update={"problems": ()})
            problems = (*(each for each in known.problems if each.code != problem.code), problem)
            new = known.model_copy(update={"problems": problems})
            connection.execute(_RECORD, parameters | {"instance": new} | _count_restarts(known, row))
            return True

        return await self._database.write(work)

    async def list_records(self, app: str | None = None) -> list[InstanceRecord]:
        """Read the instances with their restart counts and the relevant parts of their specs."""

        def work(connection: Connection) -> list[InstanceRecord]:
            return [
                InstanceRecord(
                    row.instance or _pending_instance(row),
                    row.spec.kind,
                    row.spec.resources,
                    row.restarts,
                    is_complete=row.instance is not None and row.spec.is_completed_by(row.instance),
                    declared_cpu_limit_millis=row.spec.container.cpu_limit_millis,
                )
                for row in select_rows(connection, _ALL, app=app)
            ]

        return await self._database.read(work)

    async def list(
        self, app: str | None = None, provider_id: str | None = None, names: Collection[str] | None = None
    ) -> list[Instance]:
        """Read the instances. Those without a reported state are derived from their specs as `pending`."""
        query = _STATES if names is None else _BY_NAMES

        def work(connection: Connection) -> list[Instance]:
            rows = select_rows(connection, query, {"names": names}, app=app, provider_id=provider_id)
            return [row_to_instance(row) for row in rows]

        return await self._database.read(work)

    async def delete(self, name: str, provider_id: str | None = None, *, lease: str = "") -> None:
        """Delete the row and release the lease in one transaction."""

        def work(connection: Connection) -> None:
            delete_rows(connection, instances, name=name, provider_id=provider_id)
            if lease:
                release_leases(connection, [lease], self._clock())

        await self._database.write(work)


def row_to_instance(row: Row[Any]) -> Instance:
    """Return the reported state in a row of `instances`, or a pending instance if there is none."""
    reported: Instance | None = row.instance
    return reported or _pending_instance(row)


def _name_conflict_error(spec: InstanceSpec, holder: str) -> SpecMismatch:
    return SpecMismatch(
        f"The instance name {spec.name} is already used by {holder}.",
        where=spec.name,
        component=spec.component,
        hint=f"Rename the app {spec.app} or its component {spec.component}.",
    )


def _should_record(new: Instance, row: Row[Any], now: datetime) -> bool:
    """Return whether to store a state. The removal of a completed job's container is ignored."""
    spec: InstanceSpec = row.spec
    if (new.app, new.component, new.replica) != (spec.app, spec.component, spec.replica):
        return False
    if row.instance is None:
        return True
    cleared = new.state in ("lost", "removed") and spec.is_completed_by(row.instance)
    return new != row.instance and not cleared and not _is_outdated(new, row.instance, now)


def _count_restarts(new: Instance, row: Row[Any]) -> dict[str, Any]:
    """Return the restart columns after a new state. Each later start time is a restart."""
    last = row.last_started_at or (row.instance.started_at if row.instance else None)
    has_restarted = last is not None and new.started_at is not None and new.started_at > last
    return {"restarts": row.restarts + has_restarted, "last_started_at": new.started_at or last}


def _list_volumes(instance: Instance, spec: InstanceSpec) -> list[VolumeRecord]:
    """Return the reported volumes that the spec allows. With any other, a peer could make a component move to it."""
    location = {"app": spec.app, "provider_id": instance.provider_id, "epoch": min(instance.epoch, spec.epoch)}
    return [VolumeRecord.model_validate(location | {"key": key}) for key in instance.volumes if spec.can_mount(key)]


def _is_outdated(new: Instance, known: Instance, now: datetime) -> bool:
    """Return whether `new` is from an older epoch, an earlier start, or before a known exit."""
    if new.epoch != known.epoch:
        return new.epoch < known.epoch
    if new.started_at is None or known.started_at is None:
        return False
    if new.started_at != known.started_at:
        return new.started_at < known.started_at <= now + MAX_CLOCK_SKEW
    return new.state == "running" and new.finished_at is None and known.finished_at is not None


def _pending_instance(row: Row[Any]) -> Instance:
    spec: InstanceSpec = row.spec
    same = {key: getattr(spec, key) for key in ("name", "app", "component", "replica", "revision", "epoch")}
    return Instance(
        **same,
        provider_id=row.provider_id,
        spec_hash=spec.spec_hash,
        state="pending",
        image=spec.image,
        ports=spec.ports,
    )
