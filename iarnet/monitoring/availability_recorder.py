"""Recording of the availability of applications, from their stored state and the gateways' counters."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from datetime import datetime, timedelta
from functools import partial
from typing import NamedTuple

from iarnet.errors import IarnetError
from iarnet.models.app import App, Revision
from iarnet.models.availability import ObservedState, RequestCounts
from iarnet.models.instance import Instance
from iarnet.models.traffic import Endpoint
from iarnet.monitoring.availability import assess_availability
from iarnet.runtime.controllers import Controller, NoticeCache
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

_STATE_INTERVAL_S, _REQUEST_INTERVAL_S = 5.0, 15.0
# A sample stands for the time since the previous one. After a longer pause, nobody knows what happened.
_MAX_SAMPLE_GAP = timedelta(seconds=30)
# The state of a provider is this old after the node was down.
_MAX_PROVIDER_STATE_AGE = timedelta(minutes=2)
# Bounds what a peer can report, so that sums in the database cannot overflow.
_MAX_INCREASE = 10**10

_Counters = dict[tuple[str, str], RequestCounts]
"""A gateway's counters by application and component."""


class _StoredApp(NamedTuple):
    app: App
    revision: Revision | None
    instances: list[Instance]
    endpoints: list[Endpoint]


class AvailabilityRecorder:
    """Samples whether each application is up, and counts its requests (decision 0227).

    Args:
        store: Holds the applications and receives the totals.
        list_gateways: Returns this node's gateways by provider ID.
        clock: Returns the current time.
    """

    def __init__(self, store: Store, list_gateways: Callable[[], Mapping[str, Gateway]], clock: Clock) -> None:
        self._store = store
        self._list_gateways = list_gateways
        self._clock = clock
        self._started_at = clock()
        self._sampled_at: datetime | None = None
        self._revisions: dict[tuple[str, datetime, int], Revision] = {}
        self._counters: dict[str, _Counters] = {}
        self._apps = NoticeCache(self._load_apps, {"app"})

    @property
    def controllers(self) -> tuple[Controller, ...]:
        """The controllers that take the samples."""
        create = partial(Controller, starts_at_once=True, keeps_real_time=True)
        return (
            create(
                "availability", self.record_states, interval_s=_STATE_INTERVAL_S, on_notices=self._apps.on_notices
            ),
            create("request-counts", self.record_requests, interval_s=_REQUEST_INTERVAL_S),
        )

    async def record_states(self) -> None:
        """Attribute the time since the previous call to each application's current state."""
        begin, now = self._sampled_at, self._clock()
        self._sampled_at = now
        if begin and timedelta(0) < now - begin <= _MAX_SAMPLE_GAP:
            apps = await self._apps.get()
            states = await self._assess_apps(apps, now)
            # Time before an application existed would offset its unobserved time.
            for app, *_ in apps:
                if app.name in states and begin < app.created_at < now:
                    await self._store.availability.record_states(
                        {app.name: states.pop(app.name)}, app.created_at, now
                    )
            await self._store.availability.record_states(states, begin, now)

    async def record_requests(self) -> None:
        """Store by how much the counters of each gateway have grown. No request is counted twice."""
        gateways = self._list_gateways()
        readings = await asyncio.gather(*(_read_counters(gateway) for gateway in gateways.values()))
        requests: Counter[str] = Counter()
        failed: Counter[str] = Counter()
        for provider_id, current in zip(gateways, readings, strict=True):
            if not current:  # a gateway that is still starting reports no counters either
                continue
            previous = self._counters.get(provider_id) or await self._select_baseline(current)
            self._counters[provider_id] = current
            for (app, component), counts in current.items():
                increase = _subtract(counts, previous.get((app, component), RequestCounts()))
                requests[app] += increase.requests
                failed[app] += increase.failed_requests
        totals = {app: RequestCounts(count, failed[app]) for app, count in requests.items() if count or failed[app]}
        await self._store.availability.record_requests(totals, self._clock())

    async def _select_baseline(self, first: _Counters) -> _Counters:
        """Return the counters of a gateway's first reading that the previous process may have recorded."""
        new = {app.name for app in await self._store.apps.list() if app.created_at > self._started_at}
        return {key: counts for key, counts in first.items() if key[0] not in new}

    async def _assess_apps(self, apps: list[_StoredApp], now: datetime) -> dict[str, ObservedState]:
        if not apps:
            return {}
        observed = {
            state.info.id
            for state in await self._store.providers.list_states()
            if state.health.reachable and now - state.seen_at <= _MAX_PROVIDER_STATE_AGE
        }
        return {each.app.name: state for each in apps if (state := assess_availability(*each, observed))}

    async def _load_apps(self) -> list[_StoredApp]:
        if not (apps := await self._store.apps.list()):
            return []
        instances: dict[str, list[Instance]] = defaultdict(list)
        for instance in await self._store.instances.list():
            instances[instance.app].append(instance)
        endpoints: dict[str, list[Endpoint]] = defaultdict(list)
        for endpoint in await self._store.traffic.list_endpoints():
            endpoints[endpoint.app].append(endpoint)
        revisions = await self._load_revisions(apps)
        return [_StoredApp(app, revisions.get(app.name), instances[app.name], endpoints[app.name]) for app in apps]

    async def _load_revisions(self, apps: list[App]) -> dict[str, Revision]:
        """Return the running revisions by application. They are immutable, so each is read once."""
        known, self._revisions = self._revisions, {}
        for app in (each for each in apps if each.revision):
            key = (app.name, app.created_at, app.revision)
            if revision := known.get(key) or await self._store.revisions.get(app.name, app.revision):
                self._revisions[key] = revision
        return {name: revision for (name, _, _), revision in self._revisions.items()}


async def _read_counters(gateway: Gateway) -> _Counters:
    """Return a gateway's counters, or none if it does not respond."""
    try:
        stats = await gateway.traffic_stats()
    except IarnetError:
        return {}
    return {(s.app, s.component): RequestCounts(s.requests_total, s.errors_total) for s in stats if not s.route}


def _subtract(current: RequestCounts, previous: RequestCounts) -> RequestCounts:
    """Return the increase of two counters. After a decrease it is unknown, because Envoy may have reset only some."""
    if current.requests < previous.requests:
        return RequestCounts()
    increases = (min(max(now - before, 0), _MAX_INCREASE) for now, before in zip(current, previous, strict=True))
    return RequestCounts(*increases)
