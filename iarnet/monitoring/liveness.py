"""Liveness probes, which detect running instances that no longer respond."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from math import inf

from iarnet.errors import GatewayUnavailable, NotFound
from iarnet.models.component import HealthCheck
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.provider import ProviderEvent
from iarnet.providers.base import Provider
from iarnet.runtime.local_health import loop_time
from iarnet.store.base import Clock, Store
from iarnet.traffic.gateway.base import Gateway

_ROUND_INTERVAL_S = 1.0
# Adopted instances, which started before the monitor did, produce no event.
_RELOAD_INTERVAL_S = 10.0
# Probing all instances at once would starve a node that has just started.
_INITIAL_PROBES_PER_S = 100

PublishEvent = Callable[[ProviderEvent], Awaitable[None]]


@dataclass(eq=False)
class _ProbeTarget:
    """Probe state of an instance from one start to its exit.

    `failures` is None until the first success or the end of the start period. `fails_image_check` is the engine's
    result for an instance without a check of its own. `restart_at` is set while it is unready.
    """

    instance: Instance
    spec: InstanceSpec | None = None
    failures: int | None = None
    due: float = 0.0
    fails_image_check: bool = False
    restart_at: float | None = None

    @property
    def check(self) -> HealthCheck | None:
        health = self.spec.health if self.spec else None
        return health if health and health.type != "none" else None

    @property
    def is_ready(self) -> bool:
        return (self.failures or 0) < self.check.retries if self.check else not self.fails_image_check


class LivenessProber:
    """Probes each running instance at its own interval, and reports those that stay unready for `restart_after_s`.

    Failures of an instance that has never responded are ignored during its start period. Instances that the gateway
    already checks are not probed again.
    """

    def __init__(self, provider: Provider, store: Store, gateway: Gateway, clock: Clock) -> None:
        self._provider = provider
        self._store = store
        self._gateway = gateway
        self._clock = clock
        self._targets: dict[str, _ProbeTarget] = {}
        self._updates: list[Instance] = []
        self._reload_at = 0.0

    def update_instance(self, instance: Instance) -> None:
        """Queue an instance's new state for the next probe round."""
        self._updates.append(instance)

    async def defer_event(self, event: ProviderEvent) -> bool:
        """Take the result of an image's `HEALTHCHECK`. Return whether it is a failure that must last to count."""
        target = self._targets.get(event.instance.name)
        if event.kind not in ("healthy", "unhealthy") or not (target and (spec := await self._load_spec(target))):
            return False
        target.fails_image_check = event.kind == "unhealthy" and spec.restart_after_s > 0
        return target.fails_image_check

    async def run(self, publish: PublishEvent) -> None:
        """Probe instances and publish `unhealthy` events until cancelled."""
        self._reload_at = 0.0
        probes: dict[_ProbeTarget, asyncio.Task[None]] = {}
        try:
            while True:
                await self._run_round(probes, publish)
                await asyncio.sleep(_ROUND_INTERVAL_S)
        finally:
            for task in probes.values():
                task.cancel()
            await asyncio.gather(*probes.values(), return_exceptions=True)

    async def _run_round(self, probes: dict[_ProbeTarget, asyncio.Task[None]], publish: PublishEvent) -> None:
        """Start the probes that are due, without waiting: one instance's check may hang until its timeout."""
        await self._sync_targets()
        for target, task in list(probes.items()):
            if task.done():
                del probes[target]
                if not task.cancelled():
                    task.result()
            elif self._targets.get(target.instance.name) is not target:
                task.cancel()
        gateway_results = await self._get_gateway_results()
        now = loop_time()
        for name, target in self._targets.items():
            if name not in gateway_results and target.due <= now and target not in probes:
                probes[target] = asyncio.create_task(self._probe_target(target))
        expired = [
            target.instance
            for name, target in list(self._targets.items())
            if await self._is_restart_due(target, is_ready=gateway_results.get(name, target.is_ready))
        ]
        await asyncio.gather(*(self._publish(instance, publish) for instance in expired))

    async def _is_restart_due(self, target: _ProbeTarget, *, is_ready: bool) -> bool:
        """Track how long an instance has been unready. Return True once for each time that this is too long."""
        if is_ready or (spec := await self._load_spec(target)) is None:
            target.restart_at = None
            return False
        if target.restart_at is None:
            target.restart_at = loop_time() + spec.restart_after_s
        if is_due := target.restart_at <= loop_time():
            target.restart_at = inf
        return is_due

    async def _sync_targets(self) -> None:
        """Apply the queued updates. A full reload is rare, because its cost grows with the number of instances."""
        if self._reload_at <= loop_time():
            self._updates.clear()  # already stored; updates that arrive during the read are newer
            rows = await self._store.instances.list(provider_id=self._provider.info.id)
            for name in self._targets.keys() - {row.name for row in rows}:
                del self._targets[name]
            now = loop_time()
            for number, row in enumerate(rows):
                self._track(row, due=now + number / _INITIAL_PROBES_PER_S)
            self._reload_at = now + _RELOAD_INTERVAL_S
        for instance in self._updates:
            self._track(instance)
        self._updates.clear()

    def _track(self, instance: Instance, due: float = 0.0) -> None:
        known = self._targets.get(instance.name)
        if instance.state != "running":
            self._targets.pop(instance.name, None)
        elif known and known.instance.started_at == instance.started_at:
            known.instance = instance
        else:
            self._targets[instance.name] = _ProbeTarget(instance, due=due)

    async def _get_gateway_results(self) -> dict[str, bool]:
        """Return the gateway's health check results, or none if it is unavailable."""
        try:
            return await self._gateway.health_check_results()
        except GatewayUnavailable:
            return {}

    async def _probe_target(self, target: _ProbeTarget) -> None:
        await self._load_spec(target)
        if (check := target.check) is None:
            target.due = inf
            return
        target.due = loop_time() + check.interval_s
        if (is_live := await self._is_live(target.instance, check.periodic)) is None:
            return
        if is_live:
            target.failures = 0
        elif target.failures is not None or self._is_past_start_period(target.instance, check):
            target.failures = (target.failures or 0) + 1

    async def _load_spec(self, target: _ProbeTarget) -> InstanceSpec | None:
        """Load the spec once; it never changes for a given instance name."""
        target.spec = target.spec or await self._store.instances.get_spec(target.instance.name)
        if target.spec is None:
            self._targets.pop(target.instance.name, None)
        return target.spec

    async def _publish(self, instance: Instance, publish: PublishEvent) -> None:
        await publish(ProviderEvent(provider_id=self._provider.info.id, kind="unhealthy", instance=instance))

    def _is_past_start_period(self, instance: Instance, check: HealthCheck) -> bool:
        started_at = instance.started_at
        return started_at is not None and (self._clock() - started_at).total_seconds() > check.start_period_s

    async def _is_live(self, instance: Instance, check: HealthCheck) -> bool | None:
        """Probe an instance, or return None if it is frozen. A removed one passes: its removal has its own event."""
        try:
            result = await self._provider.probe(instance.name, check)
        except NotFound:
            return True
        return None if result.frozen else result.ready
