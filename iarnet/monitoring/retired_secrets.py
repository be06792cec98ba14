"""Deletes the former values of secrets once no instance or retained log can show them (decision 0267)."""

from collections import defaultdict
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta

from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.secrets.base import SecretRow, SecretStore
from iarnet.secrets.redaction import list_patterns
from iarnet.store.base import Clock, Store

# An operation that has read a value may not have recorded its instance yet.
_GRACE_PERIOD = timedelta(minutes=5)
_RESCAN_INTERVAL = timedelta(hours=6)


class RetiredSecretCollector:
    """Deletes retired values. A log holds one in plain text if it was written before the secret was stored."""

    def __init__(self, store: Store, secrets: SecretStore, clock: Clock) -> None:
        self._store = store
        self._secrets = secrets
        self._clock = clock
        self._found_at: dict[str, datetime] = {}

    @property
    def controller(self) -> Controller:
        """The controller that calls `collect`."""
        return Controller("retired-secrets", self.collect, interval_s=2 * IDLE_S)

    async def collect(self) -> None:
        """Delete the retired values that nothing runs with, unless a retained log of their project contains them."""
        usage, now = self._store.secret_usage, self._clock()
        self._found_at = {key: time for key, time in self._found_at.items() if now - time < _RESCAN_INTERVAL}
        by_project: defaultdict[str, list[SecretRow]] = defaultdict(list)
        for row in await usage.list_unused_rows(now - _GRACE_PERIOD):
            if row.key not in self._found_at:
                by_project[await usage.find_owner(row.name)].append(row)
        for project, rows in by_project.items():
            values = {row.key: await self._secrets.load_row(row) for row in rows}
            redactor = self._secrets.get_redactor(project)
            found = {each async for text in self._read_logs(project) for each in redactor.find_patterns(text)}
            for key, value in values.items():
                if found and not found.isdisjoint(list_patterns(value)):
                    self._found_at[key] = now
                else:
                    await self._store.secrets.delete(key)

    async def _read_logs(self, project: str) -> AsyncIterator[str]:
        store = self._store
        for app in await store.projects.map_app_names(frozenset({project})):
            for chunk in await store.app_logs.list_chunks(app):
                yield "\n".join(line.text for line in await store.app_logs.read_chunk(chunk.id))
            for component in await store.events.get_last_build_lines(app, datetime.fromtimestamp(0, UTC)):
                yield "\n".join(await store.events.get_build_log(app, component))
