"""Monitoring of one provider: events, liveness, capacity and reachability.

The monitor is a background task rather than a workflow, so only actual changes add to Temporal histories.
"""

import asyncio
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Sequence
from contextlib import asynccontextmanager

import structlog

from iarnet.errors import IarnetError
from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent, ProviderEventKind, ProviderHealth, ProviderState, ProviderStatus
from iarnet.models.resources import Capacity, ProviderLimits, Resources
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import is_job_instance, is_task_app
from iarnet.monitoring.device_holders import DeviceHolders
from iarnet.monitoring.liveness import LivenessProber
from iarnet.monitoring.platform_restarts import PlatformRestartReporter
from iarnet.monitoring.problem_reporter import ProblemReporter
from iarnet.monitoring.usage_recorder import ProviderUsageRecorder
from iarnet.planning.instance_problems import MEMORY_KILL
from iarnet.providers.base import Provider
from iarnet.runtime.local_health import loop_time, sleep_real_time
from iarnet.scheduling.placement.capacity import limit_capacity
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

_CHECK_INTERVAL_S = 10.0
# Added to the interval per instance, because the engine is queried for each instance's usage in turn.
_MEASURE_INTERVAL_PER_INSTANCE_S = 0.25
_RECONNECT_INTERVAL_S = 2.0
_UNREACHABLE_GRACE_S = 15.0
_MAX_BUFFERED_BATCHES = 1000
# A tenth of the events that fit into one signal.
_MAX_BATCH_EVENTS = 200
_STARTED_STATES = ("running", "exited", "lost", "removed")

log = structlog.get_logger()


class ProviderMonitor:
    """Observes one provider, records its state and publishes its events in numbered batches.

    Failed instances are suspended in `gateway`. `limits` and `system_reserve` reduce the provider's resources to the
    share available to applications. `measure_borrowed` returns what other members' instances use on a provider; like
    this node's own, they count by their leases. `is_adopted` tells whether an application's instances with this
    node's own label are watched through another provider. `sum_machine_usage` returns `own_usage` of the other
    providers on its machine, which is not foreign either. `secrets` redacts the log lines of a problem.
    `request_healing` is called with each degraded or changing application after an outage that was not published.
    `list_models` returns the AI models that answer on this node, which are stored with its own providers.

    Attributes:
        own_usage: What the managed instances of this provider used at the last measurement.
    """

    def __init__(
        self,
        provider: Provider,
        store: Store,
        owner: str,
        clock: Clock,
        gateway: Gateway,
        limits: ProviderLimits = ProviderLimits(),
        system_reserve: Resources = Resources(),
        measure_borrowed: Callable[[str], Awaitable[Resources]] | None = None,
        is_adopted: Callable[[str], bool] = lambda app: False,
        sum_machine_usage: Callable[[], Resources] = Resources,
        secrets: SecretStore | None = None,
        request_healing: Callable[[str], Awaitable[None]] | None = None,
        list_models: Callable[[], Sequence[str]] = tuple,
    ) -> None:
        self._list_models = list_models
        self._request_healing = request_healing
        self._has_brief_outage = False
        self.provider = provider
        self.own_usage = Resources()
        self._sum_machine_usage = sum_machine_usage
        self._store = store
        self._owner = owner
        self._clock = clock
        self._limits = limits
        self._system_reserve = system_reserve
        self._measure_borrowed = measure_borrowed
        self._is_adopted = is_adopted
        self._gateway = gateway
        self._prober = LivenessProber(provider, store, gateway, clock)
        self._restarts = PlatformRestartReporter(provider, store, gateway, clock)
        self._problems = ProblemReporter(provider, store, secrets, clock)
        self._usage_recorder = ProviderUsageRecorder(store, clock)
        self._measure_interval_s = _CHECK_INTERVAL_S
        self._is_self_healing = provider.info.capabilities.self_healing
        # Cursors keep increasing across process restarts, so that a workflow can tell new batches from old ones.
        self._cursor = time.time_ns() // 1_000_000
        self._batches: deque[ProviderEventBatch] = deque(maxlen=_MAX_BUFFERED_BATCHES)
        self._batch_added = asyncio.Condition()
        self._status: ProviderStatus | None = None
        self._unreachable_health: ProviderHealth | None = None
        self._capacity = Capacity(total=Resources(), used=Resources(), available=Resources())
        self._managed_usage = Resources()
        self._device_holders = DeviceHolders(provider, owner)
        self._measure_at = 0.0
        self._buffered_events: dict[str, list[ProviderEvent]] = {}
        self._unrecorded: asyncio.Queue[ProviderEvent] = asyncio.Queue()
        self._closed = False

    async def run(self) -> None:
        """Monitor the provider until closed and cancelled, reconnecting after any error."""
        lost = False
        while not self._closed:  # a TaskGroup that fails during cancellation swallows the cancellation
            try:
                # A failed TaskGroup leaves its task marked as cancelled (before Python 3.13). In Python 3.11.2, the
                # next `asyncio.timeout` in that task would then end the monitor, so each step has its own task.
                await asyncio.create_task(self._wait_until_reachable() if lost else self._watch())
                lost = False
            except* IarnetError as errors:
                problem = str(errors.exceptions[0])
                log.warning("provider monitoring interrupted", provider=self.provider.info.id, problem=problem)
                lost = True
            except* Exception:
                log.exception("provider monitoring interrupted", provider=self.provider.info.id)
                lost = True
            if lost:
                await asyncio.sleep(_RECONNECT_INTERVAL_S)

    async def aclose(self) -> None:
        """End all `follow` streams. The caller must still cancel `run`."""
        async with self._batch_added:
            self._closed = True
            self._batch_added.notify_all()

    async def initialize(self) -> None:
        """Store an initial provider state, so that placement can use the provider.

        The last stored capacity is reused if possible: measuring takes a second and would delay resuming the previous
        process's work.
        """
        states = await self._store.providers.list_states()
        known = next((s for s in states if s.info.id == self.provider.info.id), None)
        if known and known.status == "active" and known.limits == self._limits:
            self._capacity, self._managed_usage = known.capacity, known.managed_usage
            await self._save_health(await self.provider.check_health())
        else:
            await self.measure()

    async def measure(self) -> None:
        """Check reachability, measure capacity and store the result."""
        health = await self.provider.check_health()
        if health.reachable:
            await self._measure_capacity()
        await self._save_health(health)
        # After the state is stored, so that the ledger does not grant the failed device again.
        for instance in self._device_holders.stranded if health.reachable else ():
            if await self._is_recorded(instance):
                await self._publish(
                    ProviderEvent(provider_id=self.provider.info.id, kind="unhealthy", instance=instance)
                )

    async def report_unreachable(self, health: ProviderHealth) -> None:
        """Store and publish that the provider is unreachable, without waiting for the grace period."""
        if self._status != "unreachable" or health != self._unreachable_health:
            await self._save_state("unreachable", health)
            self._unreachable_health = health
        if self._status != "unreachable":
            self._status = "unreachable"
            await self._publish(status="unreachable")

    async def follow(self, cursor: int) -> AsyncIterator[ProviderEventBatch]:
        """Yield the batches after `cursor`, then new ones, until the monitor is closed.

        Batches that accumulate while the consumer is busy are merged.
        """
        self._renumber_after(cursor)
        while True:
            async with self._batch_added:
                while not (fresh := [batch for batch in self._batches if batch.cursor > cursor]):
                    if self._closed:
                        return
                    await self._batch_added.wait()
            cursor = fresh[-1].cursor
            for batch in merge_event_batches(fresh):
                yield batch

    def _renumber_after(self, cursor: int) -> None:
        """Renumber all batches if `cursor` is ahead of ours, which means that the clock was set back.

        The consumer's last batch may be ahead of `cursor` too, but by less than the buffer size.
        """
        if cursor > self._cursor:
            offset = cursor + _MAX_BUFFERED_BATCHES - self._cursor + len(self._batches)
            numbered = [batch.model_copy(update={"cursor": batch.cursor + offset}) for batch in self._batches]
            self._batches = deque(numbered, maxlen=_MAX_BUFFERED_BATCHES)
            self._cursor += offset

    @asynccontextmanager
    async def expect_events(self, instance: str, expected: Collection[ProviderEventKind]) -> AsyncIterator[None]:
        """Buffer an instance's events while an operation acts on it, and publish them on exit.

        If the block succeeds, the `expected` events are dropped: the operation records its own result, and they need
        no reaction.
        """
        buffered = self._buffered_events.setdefault(instance, [])
        dropped: Collection[ProviderEventKind] = ()
        try:
            yield
            dropped = expected
        finally:
            self._buffered_events.pop(instance, None)
            for event in filter_unexpected_events(buffered, dropped):
                await self._dispatch(event)

    async def _watch(self) -> None:
        """Catch up on missed events, then process live ones. Raises if the provider is unreachable."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._consume_events())
            group.create_task(self._run_record_loop())
            await self.measure()
            await self._catch_up()
            if self._status != "active":
                self._status = "active"
                await self._publish(status="active")
            if self._is_self_healing:
                group.create_task(self._restarts.run(self._publish))
            else:
                group.create_task(self._prober.run(self._on_unhealthy))
            group.create_task(self._run_measure_loop())

    async def _consume_events(self) -> None:
        async for event in self.provider.events(self._owner):
            name = event.instance.name
            if is_task_app(event.instance.app) or is_volume_helper(name) or is_job_instance(name):
                continue  # its workflow follows it
            if self.provider.info.node_id and not await self._is_recorded(event.instance):
                continue
            if not self.provider.info.node_id and self._is_adopted(event.instance.app):
                continue
            if event.instance.name in self._buffered_events:
                self._buffered_events[event.instance.name].append(event)
                self._update_prober(event.instance)
            else:
                await self._dispatch(event)

    async def _is_recorded(self, instance: Instance) -> bool:
        """Return whether this node put the instance there. A peer could invent events for any application."""
        rows = await self._store.instances.list(provider_id=self.provider.info.id, names={instance.name})
        return any(row.app == instance.app for row in rows)

    async def _dispatch(self, event: ProviderEvent) -> None:
        """Redirect traffic first, then notify the watches. Only an exit with code 0 waits for the store."""
        # An instance may survive the kill of one of its processes. Otherwise `died` follows.
        is_failure = event.kind not in ("started", "oom")
        if is_failure and self._is_left_to_platform(event.instance):
            self._restarts.add_failure(event.instance)
        elif is_failure and not await self._prober.defer_event(event):
            await self._suspend_traffic(event)
            if not await self._is_completion(event):
                await self._publish(event)
        if event.kind in ("died", "oom", "removed", "started"):
            self._unrecorded.put_nowait(event)

    async def _is_completion(self, event: ProviderEvent) -> bool:
        """Check whether a one-off service has finished. A worker that is told to stop may exit with 0 as well."""
        if event.kind != "died" or event.was_signaled or event.instance.exit_code != 0:
            return False
        spec = await self._store.instances.get_spec(event.instance.name)
        return spec is not None and spec.is_completed_by(event.instance)

    def _is_left_to_platform(self, instance: Instance) -> bool:
        return self._is_self_healing and instance.is_restarting

    async def _run_record_loop(self) -> None:
        while True:
            event = await self._unrecorded.get()
            instance = event.instance
            if event.kind == "oom":
                await self._problems.report_memory_kill(instance)
                continue
            if event.kind == "died":
                instance = await self.provider.inspect(instance.name) or instance
            await self._record(instance)
            self._update_prober(instance)
            if event.kind == "died" and not event.was_signaled:
                # If it runs again, only the event describes the exit.
                await self._problems.report_exit(instance if instance.state == "exited" else event.instance)

    def _update_prober(self, instance: Instance) -> None:
        if not self._is_self_healing:
            self._prober.update_instance(instance)

    async def _catch_up(self) -> None:
        """Report instances that should be running but exited unobserved or could not be restarted."""
        actual = {i.name: i for i in await self.provider.list_instances(self._owner)}
        rows = await self._store.instances.list(provider_id=self.provider.info.id)
        if self._is_self_healing:
            await self._restarts.catch_up(rows, actual)
        for row in rows:
            current = actual.get(row.name)
            if current and current.oom_killed and not any(each.code == MEMORY_KILL for each in row.problems):
                await self._problems.report_memory_kill(current)
            if current and self._is_left_to_platform(current):
                continue
            if current and self._was_restarted_by_owner(row, current):
                await self._record(current)
                # The health watch finds it running, and admits it if its endpoint is still suspended.
                await self._publish(ProviderEvent(provider_id=self.provider.info.id, kind="died", instance=current))
            if (row.state in _STARTED_STATES or row.is_restarting) and (
                current is None or current.state != "running"
            ):
                gone = row.model_copy(update={"state": "lost"})
                await self._record(current or gone)
                kind = "died" if current else "removed"
                await self._publish(
                    ProviderEvent(provider_id=self.provider.info.id, kind=kind, instance=current or gone)
                )

    def _was_restarted_by_owner(self, row: Instance, current: Instance) -> bool:
        is_later_run = current.state == "running" and row.started_at not in (None, current.started_at)
        return bool(self.provider.info.node_id) and is_later_run

    async def _run_measure_loop(self) -> None:
        while True:
            await sleep_real_time(_CHECK_INTERVAL_S)  # other nodes judge this one by the age of the state
            if self._measure_at <= time.monotonic():
                await self.measure()
            else:
                await self._save_health(await self.provider.check_health())

    async def _measure_capacity(self) -> None:
        """Measure total and managed usage together; their difference is the usage of other workloads."""
        measured = await self.provider.capacity()
        usage = await self.provider.usage(self._owner)
        own = Resources(cpu_millis=sum(u.cpu_millis for u in usage), memory_bytes=sum(u.memory_bytes for u in usage))
        if not usage and measured.requested is not None:  # a cluster without metrics
            own = measured.requested
        if self._measure_borrowed:
            own += await self._measure_borrowed(self.provider.info.id)
        self.own_usage, self._managed_usage = own, own + self._sum_machine_usage()
        self._capacity = limit_capacity(measured, self._managed_usage, self._limits, self._system_reserve)
        self._measure_at = time.monotonic() + _MEASURE_INTERVAL_PER_INSTANCE_S * len(usage)
        await self._device_holders.refresh(measured.devices, usage)
        await self._usage_recorder.record(
            self.provider.info,
            measured,
            usage,
            interval_s=self._measure_interval_s,
            grants=self._device_holders.grants,
        )
        self._measure_interval_s = _CHECK_INTERVAL_S + _MEASURE_INTERVAL_PER_INSTANCE_S * len(usage)

    async def _wait_until_reachable(self) -> None:
        """Wait until the provider is reachable. Report it as unreachable only after a grace period."""
        deadline = loop_time() + _UNREACHABLE_GRACE_S
        while True:
            health = await self.provider.check_health()
            if health.reachable:
                return
            if loop_time() > deadline and self._status != "unreachable":
                await self.report_unreachable(health)
            await asyncio.sleep(_RECONNECT_INTERVAL_S)

    async def _save_health(self, health: ProviderHealth) -> None:
        # Before the write, which may complete although the same outage cancels this task.
        self._has_brief_outage |= not health.reachable and self._status == "active"
        await self._save_state("active" if health.reachable else "unreachable", health)
        if health.reachable and self._has_brief_outage:
            if self._status != "unreachable":
                await self._heal_waiting_apps()
            self._has_brief_outage = False

    async def _heal_waiting_apps(self) -> None:
        """Heal what a change has left, or may yet leave, waiting for this provider. No watch knows of the outage."""
        names = {each.app for each in await self._store.instances.list(provider_id=self.provider.info.id)}
        # In this order, because a change sets the status before it ends.
        changing = {each.app for each in await self._store.deployments.list_running()}
        for app in await self._store.apps.list():
            if self._request_healing and app.name in names and (app.status == "degraded" or app.name in changing):
                await self._request_healing(app.name)

    async def _save_state(self, status: ProviderStatus, health: ProviderHealth) -> None:
        info = self.provider.info
        if not info.node_id and (models := tuple(self._list_models())):
            info = info.model_copy(update={"supported_models": models})
        await self._store.providers.save_state(
            ProviderState(
                info=info,
                status=status,
                capacity=self._capacity,
                limits=self._limits,
                managed_usage=self._managed_usage,
                health=health,
                seen_at=self._clock(),
            )
        )

    async def _record(self, instance: Instance) -> None:
        """Store the instance's state, unless a change has deleted its record in the meantime."""
        await self._store.instances.record(instance)

    async def _on_unhealthy(self, event: ProviderEvent) -> None:
        await self._suspend_traffic(event)
        await self._publish(event)

    async def _suspend_traffic(self, event: ProviderEvent) -> None:
        """Stop routing traffic to a failed instance before it is restarted."""
        if event.kind in ("started", "healthy"):
            return
        try:
            await self._gateway.suspend_endpoint(event.instance.name)
        except IarnetError as error:
            log.warning("failed to suspend endpoint", instance=event.instance.name, problem=error.message)

    async def _publish(self, *events: ProviderEvent, status: ProviderStatus | None = None) -> None:
        async with self._batch_added:
            self._cursor += 1
            published_status = status if status != "draining" else None
            self._batches.append(
                ProviderEventBatch(
                    provider_id=self.provider.info.id, cursor=self._cursor, events=events, status=published_status
                )
            )
            self._batch_added.notify_all()


def filter_unexpected_events(
    events: Sequence[ProviderEvent], expected: Collection[ProviderEventKind]
) -> list[ProviderEvent]:
    """Return the events that an operation did not cause.

    If a start is expected, expected events are dropped only up to the last start. Later events come from the instance
    itself.
    """
    starts = [n for n, event in enumerate(events, 1) if event.kind == "started"]
    caused = starts[-1] if starts and "started" in expected else len(events)
    return [event for n, event in enumerate(events) if n >= caused or event.kind not in expected]


def merge_event_batches(batches: Sequence[ProviderEventBatch]) -> list[ProviderEventBatch]:
    """Merge consecutive event batches, because each costs a signal and two workflow tasks.

    Provider status changes stay in their own batches, in order.
    """
    merged: list[ProviderEventBatch] = []
    for batch in batches:
        previous = merged[-1] if merged else None
        if previous and not (previous.status or batch.status) and len(previous.events) < _MAX_BATCH_EVENTS:
            merged[-1] = batch.model_copy(update={"events": previous.events + batch.events})
        else:
            merged.append(batch)
    return merged
