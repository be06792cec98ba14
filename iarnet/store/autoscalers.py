"""SQL storage of autoscalers."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, select, update

from iarnet.models.app import AppEvent
from iarnet.models.autoscaler import Autoscaler, AutoscalerState, ScalingPolicy, build_unknown_autoscaler_error
from iarnet.store.apps import read_app
from iarnet.store.database import Database
from iarnet.store.events import insert_events
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import autoscalers
from iarnet.store.traffic import increment_traffic_version

_AUTOSCALERS = select(autoscalers).order_by(autoscalers.c.app, autoscalers.c.component)
_UPDATE_UNCHANGED = update(autoscalers).where(
    *(autoscalers.c[name] == bindparam(f"read_{name}") for name in ("app", "component", "version"))
)


class SqlAutoscalerRepository:
    """SQL implementation of `AutoscalerRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def save_policy(self, app: str, component: str, policy: ScalingPolicy) -> Autoscaler:
        """Read and replace the row in one serializable transaction."""

        def work(connection: Connection) -> Autoscaler:
            increment_traffic_version(connection)  # in a cluster, only gateway pods count requests
            read_app(connection, app)
            old = select_rows(connection, _AUTOSCALERS, app=app, component=component).one_or_none()
            state = AutoscalerState(attempt=old.state.attempt if old else None)
            key = {"app": app, "component": component}
            values = {"policy": policy, "state": state, "version": old.version + 1 if old else 1}
            upsert_row(connection, autoscalers, key, values)
            return Autoscaler.model_validate(key | values)

        return await self._database.write_serializable(work)

    async def save_state(self, read: Autoscaler, state: AutoscalerState, events: Sequence[AppEvent] = ()) -> bool:
        """Update the row if it has the version that was read, and insert the events in the same transaction."""
        condition = {"read_app": read.app, "read_component": read.component, "read_version": read.version}

        def work(connection: Connection) -> bool:
            values = {"state": state, "version": read.version + 1}
            is_saved = connection.execute(_UPDATE_UNCHANGED, {**condition, **values}).rowcount > 0
            if is_saved and events:
                insert_events(connection, events)
            return is_saved

        return await self._database.write(work)

    async def list_autoscalers(self, app: str | None = None) -> list[Autoscaler]:
        """Read the autoscalers."""
        return await self._database.read(
            lambda c: [Autoscaler(**row) for row in select_rows(c, _AUTOSCALERS, app=app).mappings()]
        )

    async def delete(self, app: str, component: str) -> None:
        """Delete one row."""

        def work(connection: Connection) -> None:
            increment_traffic_version(connection)
            if not delete_rows(connection, autoscalers, app=app, component=component):
                raise build_unknown_autoscaler_error(app, component)

        await self._database.write(work)
