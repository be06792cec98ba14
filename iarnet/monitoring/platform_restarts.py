"""Reporting of the restarts that a self-healing platform performs by itself (decision 0120).

Nothing here changes an instance. The health watch learns only that one keeps failing, and that it has recovered.
"""

import asyncio
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from math import inf

import structlog

from iarnet.errors import GatewayError, NotFound
from iarnet.models.app import AppEvent
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.provider import ProviderEvent, ProviderEventKind
from iarnet.monitoring.liveness import PublishEvent
from iarnet.providers.base import Provider
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

# The kubelet restarts a container at once, then after 10 s, so this takes about as long as a crash loop on Docker.
CRASH_LOOP_EXITS = 3
CRASH_LOOP_WINDOW_S = 600.0
UNAVAILABLE_AFTER_S = 60.0
"""Longer than moving a pod normally takes. A pod that runs also gets the start period of its health check."""
RECOVERED_AFTER_S = 20.0

_ROUND_INTERVAL_S = 1.0
# A change resets an application's status, so a lasting failure may have to be reported again.
_REPORT_INTERVAL_S = 10.0

log = structlog.get_logger()


@dataclass
class _Outage:
    """An instance from a failure until its recovery. Times are monotonic, in seconds.

    Attributes:
        cause: The instance as it went down, until its restart has been recorded.
        is_reported: The health watch was told, and must be told of the recovery.
    """

    down_since: float
    cause: Instance | None = None
    ready_since: float = inf
    is_reported: bool = False
    report_at: float = 0.0


class PlatformRestartReporter:
    """Follows each failed instance until the platform has restored it. It is idle while none has failed.

    A self-healing provider answers `inspect` and `probe` from what it watches, so this costs no request.
    """

    def __init__(
        self,
        provider: Provider,
        store: Store,
        gateway: Gateway,
        clock: Clock,
        monotonic: Callable[[], float] = time.monotonic,
    ) -> None:
        self._provider = provider
        self._store = store
        self._gateway = gateway
        self._clock = clock
        self._monotonic = monotonic
        self._outages: dict[str, _Outage] = {}
        self._exits: dict[str, list[float]] = {}
        self._has_outages = asyncio.Event()

    def add_failure(self, instance: Instance) -> None:
        """Note that an instance went down and that the platform will start it again."""
        now = self._monotonic()
        outage = self._follow(instance.name)
        outage.cause, outage.ready_since = instance, inf
        self._exits = {name: times for name, times in self._exits.items() if now - times[-1] < CRASH_LOOP_WINDOW_S}
        if instance.exit_code is not None:  # an evicted pod has not crashed
            self._exits[instance.name] = [*self._exits.get(instance.name, ()), now][-CRASH_LOOP_EXITS:]

    async def catch_up(self, recorded: Iterable[Instance], actual: dict[str, Instance]) -> None:
        """Follow the instances that failed, moved or recovered while nothing watched the provider."""
        degraded = {app.name for app in await self._store.apps.list() if app.status == "degraded"}
        for row in recorded:
            if (current := actual.get(row.name)) is None:
                continue
            if row.app in degraded:
                self._follow(row.name).is_reported = True
            has_moved = (current.started_at, current.address) != (row.started_at, row.address)
            if current.is_restarting or (current.state == "running" and has_moved):
                self._follow(row.name)
                await self._store.instances.record(current)

    async def run(self, publish: PublishEvent) -> None:
        """Publish `crash-loop`, `unavailable` and `recovered` events until canceled."""
        while True:
            await self._has_outages.wait()
            await self.review(publish)
            await asyncio.sleep(_ROUND_INTERVAL_S)

    async def review(self, publish: PublishEvent) -> None:
        """Check each followed instance once."""
        for name, outage in list(self._outages.items()):
            if await self._review_outage(name, outage, publish):
                del self._outages[name]
        if not self._outages:
            self._has_outages.clear()

    def _follow(self, name: str) -> _Outage:
        self._has_outages.set()
        return self._outages.setdefault(name, _Outage(self._monotonic()))

    async def _review_outage(self, name: str, outage: _Outage, publish: PublishEvent) -> bool:
        """Report what has changed, and return whether the outage has ended."""
        spec, instance = await self._store.instances.get_spec(name), await self._provider.inspect(name)
        if spec is None or instance is None or spec.kind == "job":
            return True
        if instance.state != "running" and not instance.is_restarting:
            await publish(self._build_event("died", instance))  # someone stopped it, so the platform has given up
            return True
        is_ready, now = await self._is_ready(instance, spec), self._monotonic()
        if is_ready:
            await self._record_restart(outage, instance)
        outage.ready_since = min(outage.ready_since, now) if is_ready and not outage.cause else inf
        outage.down_since = now if is_ready else outage.down_since
        if now - outage.ready_since >= RECOVERED_AFTER_S and outage.is_reported:
            outage.is_reported = False
            self._exits.pop(name, None)
            await publish(self._build_event("recovered", instance))
        elif failure := self._classify(outage, instance, spec, now):
            await self._report(outage, self._build_event(failure, instance), publish)
        return is_ready and not outage.is_reported and not outage.cause

    async def _is_ready(self, instance: Instance, spec: InstanceSpec) -> bool:
        if instance.state != "running" or spec.health is None:
            return instance.state == "running"
        try:
            return (await self._provider.probe(instance.name, spec.health)).ready
        except NotFound:
            return False

    def _classify(
        self, outage: _Outage, instance: Instance, spec: InstanceSpec, now: float
    ) -> ProviderEventKind | None:
        if sum(now - each < CRASH_LOOP_WINDOW_S for each in self._exits.get(spec.name, ())) >= CRASH_LOOP_EXITS:
            return "crash-loop"
        start_period_s = spec.health.start_period_s if spec.health and instance.state == "running" else 0.0
        if now - outage.down_since < UNAVAILABLE_AFTER_S + start_period_s:
            return None
        return "unavailable" if instance.exit_code is None else "crash-loop"

    async def _report(self, outage: _Outage, event: ProviderEvent, publish: PublishEvent) -> None:
        """Tell the health watch of a lasting failure, unless a change is responsible for the instance."""
        if self._monotonic() < outage.report_at:
            return
        try:
            status = (await self._store.apps.get(event.instance.app)).status
        except NotFound:
            return
        if status == "running" or (status == "degraded" and not outage.report_at):
            outage.is_reported, outage.report_at = True, self._monotonic() + _REPORT_INTERVAL_S
            await self._store.instances.record(event.instance)
            await publish(event)

    async def _record_restart(self, outage: _Outage, instance: Instance) -> None:
        """Record the new address of an instance that has just become ready, and why it had been down."""
        cause, outage.cause = outage.cause, None
        if outage.ready_since < inf:
            return
        await self._store.instances.record(instance)
        endpoints = await self._store.traffic.list_endpoints(instance.app, instance.provider_id)
        if any(e.instance == instance.name and e.address != instance.address for e in endpoints):
            try:
                await self._gateway.admit_endpoint(instance)
            except GatewayError as error:
                log.warning("failed to update endpoint", instance=instance.name, problem=error.message)
        if cause:
            reason = f"it {cause.exit_description}" if cause.exit_code is not None else "its pod was replaced"
            await self._store.events.add(
                AppEvent(
                    time=self._clock(),
                    app=instance.app,
                    component=instance.component,
                    instance=instance.name,
                    kind="instance.restarted",
                    message=f"{instance.component} was restarted by {instance.provider_id}: {reason}",
                )
            )

    def _build_event(self, kind: ProviderEventKind, instance: Instance) -> ProviderEvent:
        return ProviderEvent(provider_id=self._provider.info.id, kind=kind, instance=instance)
