"""SQL storage of provider registrations and last observed states."""

from collections import defaultdict
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, bindparam, select, update

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.pool import Pool
from iarnet.models.provider import ProviderRegistration, ProviderState
from iarnet.models.resources import Resources
from iarnet.store.base import MAX_CLOCK_SKEW, Clock
from iarnet.store.database import Database
from iarnet.store.device_grants import read_granted
from iarnet.store.groups import add_groups
from iarnet.store.ledger import sum_leases
from iarnet.store.metering import apply_prices, has_outdated_prices
from iarnet.store.pools import read_pools
from iarnet.store.provider_retirement import retire_provider
from iarnet.store.statements import (
    delete_rows,
    insert_if_absent,
    on_conflict_excluded_columns,
    select_rows,
    upsert_row,
)
from iarnet.store.tables import (
    last_placements,
    provider_cordons,
    provider_states,
    provider_usage,
    registrations,
    usage_reports,
)

_REGISTRATIONS = select(registrations.c.registration).order_by(registrations.c.id)
_STATES = select(provider_states.c.state).order_by(provider_states.c.id)
_CORDONS = select(provider_cordons.c.provider_id)
_CREATION_TIMES = select(provider_states.c.id, provider_states.c.created_at)
_REPLACE_REGISTRATION = update(registrations).where(registrations.c.id == bindparam("provider_id"))
_NOT_OLDER = provider_states.c.seen_at <= on_conflict_excluded_columns(provider_states).seen_at
_REPLACE_FUTURE_STATE = update(provider_states).where(
    provider_states.c.id == bindparam("provider_id"), provider_states.c.seen_at > bindparam("latest")
)


class SqlProviderRepository:
    """SQL implementation of `ProviderRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def register(self, registration: ProviderRegistration) -> None:
        """Insert a registration. Repeating an identical one succeeds."""
        values = {"id": registration.id, "registration": registration}

        def work(connection: Connection) -> Any:
            insert_if_absent(connection, registrations, values)
            return select_rows(connection, _REGISTRATIONS, id=registration.id).scalar()

        if await self._database.write(work) != registration:
            raise AlreadyExists(
                f"The provider ID {registration.id} is already registered with other settings.",
                where=registration.id,
                hint="Choose another ID, or remove that provider first.",
            )

    async def update(self, registration: ProviderRegistration) -> None:
        """Replace a registration, without restoring one that was deleted in the meantime."""
        values = {"provider_id": registration.id, "registration": registration}
        if not await self._database.write(lambda c: c.execute(_REPLACE_REGISTRATION, values).rowcount):
            hint = "List providers with `iarnet providers ls`."
            raise NotFound(f"Provider {registration.id} is not registered.", where=registration.id, hint=hint)

    async def list_creation_times(self) -> dict[str, datetime]:
        """Read when each state was inserted."""
        return await self._database.read(lambda c: {r.id: r.created_at for r in select_rows(c, _CREATION_TIMES)})

    async def list_registrations(self) -> list[ProviderRegistration]:
        """Read all registrations, ordered by ID."""
        return await self._database.read(lambda connection: [*select_rows(connection, _REGISTRATIONS).scalars()])

    async def unregister(self, provider_id: str) -> None:
        """Delete the registration, the state and the usage in one transaction."""

        def work(connection: Connection) -> None:
            if select_rows(connection, _REGISTRATIONS, id=provider_id).first():
                delete_rows(connection, provider_cordons, provider_id=provider_id)
            for table in (registrations, provider_states):
                delete_rows(connection, table, id=provider_id)
            delete_rows(connection, usage_reports, kind="provider", source=provider_id)
            for table in (provider_usage, last_placements):
                delete_rows(connection, table, provider_id=provider_id)

        await self._database.write(work)

    async def retire(self, provider_id: str, retired: ProviderState) -> bool:
        """Rename and delete the provider's rows in one transaction."""
        now = self._clock()
        return await self._database.write_serializable(lambda c: retire_provider(c, provider_id, retired, now))

    async def set_cordoned(self, provider_id: str, *, is_cordoned: bool) -> None:
        """Insert or delete the cordon's row."""

        def work(connection: Connection) -> None:
            if is_cordoned:
                insert_if_absent(connection, provider_cordons, {"provider_id": provider_id})
            else:
                delete_rows(connection, provider_cordons, provider_id=provider_id)

        await self._database.write(work)

    async def save_state(self, state: ProviderState) -> None:
        """Upsert a state if it is the newest, or if the stored one is dated implausibly far ahead."""
        values = {"state": state, "seen_at": state.seen_at}
        future_filter = {"provider_id": state.info.id, "latest": state.seen_at + MAX_CLOCK_SKEW}
        now = self._clock()

        def work(connection: Connection) -> bool:
            if not upsert_row(connection, provider_states, {"id": state.info.id}, values, _NOT_OLDER):
                connection.execute(_REPLACE_FUTURE_STATE, future_filter | values)
            return has_outdated_prices(connection, state.info, now)

        # Only a change of prices needs the ledger's isolation. If it is interrupted, the next state repeats it.
        if await self._database.write(work):
            await self._database.write_serializable(lambda connection: apply_prices(connection, state.info.id, now))

    async def list_states(self) -> list[ProviderState]:
        """Read all states, ordered by provider ID, with `reserved` and `granted` taken from the ledger."""
        now = self._clock()

        def work(connection: Connection) -> list[ProviderState]:
            leased, states = sum_leases(connection, now), [*select_rows(connection, _STATES).scalars()]
            pools = read_pools(connection)
            closed = {each.name for pool in pools for each in pool.machines if each.state != "ready"}
            states = add_groups(connection, _add_pools(states, pools))
            states = _add_cordons(states, {*connection.scalars(_CORDONS), *closed})
            reserved: defaultdict[str, Resources] = defaultdict(Resources)
            for info in (state.info for state in states if state.info.id in leased):
                reserved[info.ledger_key] += leased[info.id]
            granted = read_granted(connection, now)
            return [
                s.model_copy(update={"reserved": reserved[s.info.ledger_key], "granted": granted.get(s.info.id, ())})
                for s in states
            ]

        return await self._database.read(work)


def _add_pools(states: list[ProviderState], pools: list[Pool]) -> list[ProviderState]:
    """Set `pools`, replacing what was stored with a state."""
    names = (tuple(pool.name for pool in pools if pool.contains(state.info)) for state in states)
    return [s if s.pools == n else s.model_copy(update={"pools": n}) for s, n in zip(states, names, strict=True)]


def _add_cordons(states: list[ProviderState], cordons: set[str]) -> list[ProviderState]:
    """Set `is_cordoned`, replacing what was stored with a state."""
    cordoned = [state.info for state in states if state.info.id in cordons]
    cordons = cordons | {s.info.id for s in states if any(map(s.info.is_adopted_part_of, cordoned))}
    flags = ((state, state.info.id in cordons or state.info.is_cordoned_by_owner) for state in states)
    return [s if s.is_cordoned == flag else s.model_copy(update={"is_cordoned": flag}) for s, flag in flags]
