"""The real queue on in-memory providers: service, dispatcher, runner, store and ledger, driven step by step."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import patch

from api.context import ApiContext
from api.views.placements import explain_task
from api.views.simulation import simulate_scenario
from iarnet.models.allocation import ALLOCATION_IMAGE, AllocationTerms
from iarnet.models.claim import ClaimSpec
from iarnet.models.devices import Device
from iarnet.models.explanation import TaskExplanation
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.simulation import Scenario, SimulationResult
from iarnet.models.task import ACTIVE_STATES, Task, TaskError, TaskSpec, TaskSubmission
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.scheduling.queue.claim_lifecycle import build_claim_row, evict_attempt
from iarnet.tasks.runner import TaskRunner
from tests.support.stores import new_store
from tests.support.task_service import add_task_service

_TIMEOUT_S = 3600
_DEADLINE_S = 120


def describe_task(gib: float = 1, gpus: float = 0, **fields: Any) -> TaskSpec:
    resources = {"cpu_millis": 500, "memory_bytes": int(gib * GIB), "gpu_millis": int(gpus * 1000)}
    return TaskSpec.model_validate({"image": "busybox", "resources": resources} | fields)


class StepClock:
    """Advances by `step` with each reading."""

    def __init__(self) -> None:
        self.now, self.step = datetime(2030, 1, 1, tzinfo=UTC), timedelta(milliseconds=1)

    def __call__(self) -> datetime:
        self.now += self.step
        return self.now


class QueueHarness:
    """A node without Temporal. `settle` does what the workflows would."""

    def __init__(self, context: ApiContext, registry: ProviderRegistry, clock: StepClock) -> None:
        assert context.tasks
        self.context, self.store, self.service, self.clock = context, context.store, context.tasks, clock
        self.providers: dict[str, MemoryProvider] = {}
        self._registry = registry
        service, images = self.service, UnavailableImageBuilder()
        parts = (self.store, registry, images, context.secrets, service.dispatcher, service.janitor, service.policy)
        self.runner = TaskRunner(*parts, clock)
        self._overdue_runner = TaskRunner(*parts, lambda: clock() + timedelta(seconds=2 * _TIMEOUT_S))

    async def add_provider(self, id: str, gib: int, devices: Iterable[Device] = (), **info: Any) -> None:
        devices = tuple(devices)
        total = Resources(cpu_millis=8000, memory_bytes=gib * GIB, gpu_millis=1000 * len(devices))
        provider = self.providers[id] = MemoryProvider(id, home=self.context.node, total=total)
        provider.info = provider.info.model_copy(update=info)
        self._registry.add(provider)
        capacity = Capacity(total=total, used=Resources(), available=total, devices=devices)
        health = ProviderHealth(reachable=True)
        await self.store.providers.save_state(
            ProviderState(info=provider.info, status="active", capacity=capacity, health=health, seen_at=self.clock())
        )

    async def submit(self, *specs: TaskSpec) -> list[str]:
        limited = tuple(spec.model_copy(update={"timeout_s": _TIMEOUT_S}) for spec in specs)
        key = f"tasks-{len(await self.store.tasks.list_tasks())}"
        return [t.id for t in await self.service.submit(TaskSubmission(tasks=limited), "test", key=key)]

    async def submit_claim(self, spec: TaskSpec) -> str:
        key = str(len(await self.store.tasks.list_tasks()))
        row = build_claim_row(ClaimSpec(container=spec), key, "test", self.clock())
        return (await self.service.enqueue([spec], [row]))[0].id

    async def submit_allocation(self, spec: TaskSpec) -> str:
        key = str(len(await self.store.tasks.list_tasks()))
        terms = AllocationTerms(request_id=key, timeout_s=10**6, duration_s=10**6, waiting_since=self.clock())
        spec = spec.model_copy(update={"image": ALLOCATION_IMAGE})
        return (await self.service.submit_allocation(spec, terms, "test")).id

    async def settle(self) -> None:
        """Dispatch and run attempts until the queue is at rest."""
        rows, quiet_passes = await self.store.tasks.list_tasks(), 0
        # Victims are marked in the second pass that chooses them.
        while quiet_passes < 2:
            while ending := [task for task in await self.store.tasks.list_tasks(ACTIVE_STATES) if task.is_ending]:
                await self.runner.run_attempt(ending[0].id)
            await self.service.dispatcher.dispatch()
            before, rows = rows, await self.store.tasks.list_tasks()
            quiet_passes = quiet_passes + 1 if rows == before else 0

    async def start_instances(self) -> None:
        """Let each assigned attempt start. A runner can be interrupted at any time, so none is left running."""
        for task in await self.store.tasks.list_tasks(["starting"]):
            attempt = asyncio.create_task(self.runner.run_attempt(task.id))
            async with asyncio.timeout(_DEADLINE_S):
                while (await self.store.tasks.get(task.id)).state != "running":
                    assert not attempt.done(), attempt.result()
            attempt.cancel()
            await asyncio.wait([attempt])

    async def lose(self, provider_id: str) -> None:
        """Disconnect a provider, and let the work on it be given up."""
        self.providers[provider_id].disconnect()
        state = next(s for s in await self.store.providers.list_states() if s.info.id == provider_id)
        await self.store.providers.save_state(state.model_copy(update={"status": "unreachable"}))
        cause = TaskError(code="ProviderUnavailable", message="The provider is unreachable.")
        for task in reversed(await self.store.tasks.list_tasks(ACTIVE_STATES)):
            if (attempt := task.attempts[-1]).provider_id == provider_id:
                if task.claim:
                    await self.store.tasks.update(task.id, partial(evict_attempt, number=attempt.number, cause=cause))
                await self._overdue_runner.run_attempt(task.id)

    async def simulate(self, **fields: Any) -> SimulationResult:
        return await simulate_scenario(self.context, self.service, Scenario(**fields))

    async def explain(self, task_id: str) -> TaskExplanation:
        return await explain_task(self.store, self.service.dispatcher, task_id)

    async def read_rows(self) -> dict[str, Task]:
        return {task.id: task for task in await self.store.tasks.list_tasks()}


@asynccontextmanager
async def open_queue(template: ApiContext, directory: Path) -> AsyncIterator[QueueHarness]:
    """Yield a queue with a new store in `directory`."""
    clock = StepClock()
    store = await new_store(directory / "queue.db", clock)
    registry = ProviderRegistry(node=template.node, owner=template.owner, secrets=template.secrets)
    context = add_task_service(replace(template, store=store, providers=registry, clock=clock), directory)
    with (
        patch("iarnet.tasks.runner._MIN_TICK_S", 0.001),
        patch("iarnet.tasks.runner._TICK_PER_ATTEMPT_S", 0),
        patch("iarnet.tasks.allocation_holder._OUTAGE_LIMIT_S", 0),
    ):
        try:
            yield QueueHarness(context, registry, clock)
        finally:
            assert context.tasks
            await context.tasks.janitor.aclose()
            await store.aclose()
