"""`simulate` agrees with what really happens afterwards, on random scenarios."""

import random
from collections import Counter
from contextlib import suppress
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from api.context import ApiContext
from api.views.simulation import simulate_scenario
from iarnet.errors import IarnetError, InsufficientCapacity
from iarnet.models.devices import Device
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.scheduler import POLICY_NAMES, ProviderAttributes
from iarnet.models.simulation import Scenario, SimulatedProvider, SimulationResult
from iarnet.models.task import Task, TaskSpec
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.scheduling.simulation import SimulatedProviders
from tests.support.node.busybox import worker
from tests.support.stores import new_store
from tests.support.task_service import add_task_service
from tests.unit.activities.test_failover import Cluster
from tests.unit.activities.test_planning import OWNER, clock
from tests.unit.scheduling.queue_harness import QueueHarness, describe_task, open_queue

MODELS = {"A100": 40 * GIB, "T4": 16 * GIB}


class Fate(NamedTuple):
    outcome: str
    target: str = ""
    devices: tuple[tuple[str, int], ...] = ()
    is_preempted: bool = False


def draw_task(rng: random.Random, *, is_plain: bool = False, **fields: Any) -> TaskSpec:
    gpus = rng.choice([0, 0, 0, 0.5, 1, 1, 2])
    placement = rng.choice([{}] * 6 + [{"labels": {"zone": "a"}}, {"anti_affinity": ["rival"]}, {"max_price": 0.4}])
    fields = {"priority": rng.choice([-5, 0, 0, 5]), "preemptible": rng.random() < 0.9} | fields
    if gpus and rng.random() < 0.3:
        fields["devices"] = {"gpu_models": [rng.choice([*MODELS])]}
    if not is_plain:
        fields |= {"retries": rng.choice([0, 1, 1])} | rng.choice([{}] * 5 + [{"count": 2, "gang": True}])
    return describe_task(rng.choice([1, 1, 2, 3]), gpus, placement=placement, **fields)


async def populate(queue: QueueHarness, rng: random.Random) -> None:
    """Create providers, and fill them with running and waiting work of all kinds."""
    for n in range(rng.randint(3, 4)):
        models = rng.choices([*MODELS], k=rng.choice([0, 2, 3]))
        attributes = ProviderAttributes(
            weight=rng.randint(1, 5),
            performance=rng.randint(1, 5),
            core_watts=rng.randint(5, 50),
            gpu_watts=rng.randint(50, 400),
            core_price=rng.randint(1, 9) / 10,
        )
        await queue.add_provider(
            f"p{n}",
            rng.randint(4, 9),
            (Device(id=f"gpu{k}", model=model, memory_bytes=MODELS[model]) for k, model in enumerate(models)),
            labels={"zone": rng.choice("ab")},
            region=rng.choice(["default", "far"]),
            attributes=attributes,
        )
    tasks: list[str] = []
    for _ in range(rng.randint(7, 12)):
        with suppress(InsufficientCapacity):
            match rng.randrange(8):
                case 0:
                    await queue.submit_claim(draw_task(rng, is_plain=True))
                case 1:
                    await queue.submit_allocation(draw_task(rng, is_plain=True))
                case 2 if tasks:
                    await queue.submit(draw_task(rng, depends_on=[rng.choice(tasks)]))
                case _:
                    tasks += await queue.submit(draw_task(rng, name=rng.choice([None, None, "rival"])))
    await queue.settle()
    await queue.start_instances()


def read_prediction(result: SimulationResult) -> dict[str, Fate]:
    seen, fates = Counter[str](), {}
    for each in result.workloads:
        seen[each.name] += 1
        devices = tuple((grant.device_id, grant.millis) for grant in each.devices)
        key = f"{each.name}-{seen[each.name]}" if each.is_hypothetical else each.id
        fates[key] = Fate(each.outcome, each.target, devices, bool(each.preempted_by))
    return fates


def observe(before: Task | None, after: Task) -> Fate | None:
    """Return what has really happened to a row, or None if nothing has."""
    old, new = before.active_attempt if before else None, after.active_attempt
    if (before and before.is_finished) or (old and new and old.number == new.number):
        return None
    is_preempted = any(each.preemption for each in after.attempts if old and each.number == old.number)
    if new is None:
        return Fate("lost" if after.is_finished else "waits", is_preempted=is_preempted)
    devices = tuple((grant.device_id, grant.millis) for grant in new.devices)
    return Fate("moves" if old else "starts", new.provider_id, devices, is_preempted)


async def compare(context: ApiContext, directory: Path, seed: int) -> tuple[dict[str, Fate], dict[str, Fate]]:
    """Simulate a random scenario, then let it really happen. Return the predicted and the real fates."""
    rng, policy = random.Random(seed), POLICY_NAMES[seed % len(POLICY_NAMES)]
    async with open_queue(context, directory / str(seed)) as queue:
        await queue.store.scheduler.set_policy(context.node, rng.choice(POLICY_NAMES))
        if policy in ("random", "weighted"):  # their seed is the time of the last placement
            queue.clock.step = timedelta(0)
        await populate(queue, rng)
        lost = rng.sample(sorted(queue.providers), rng.choice([0, 1, 1, 1, 2]))
        specs = [draw_task(rng, name=f"new{n}", priority=rng.choice([0, 9])) for n in range(rng.randint(0, 2))]
        extra = SimulatedProvider(id="extra", cpu_millis=8000, memory_bytes=4 * GIB, gpus=1, gpu_model="T4")
        added = [extra] if rng.random() < 0.3 else []
        before, leases = await queue.read_rows(), await queue.store.ledger.list_leases()

        result = await queue.simulate(lose=lost, tasks=specs, add=added, policy=policy)
        assert (await queue.read_rows(), await queue.store.ledger.list_leases()) == (before, leases)

        await queue.store.scheduler.set_policy(context.node, policy)
        for id in lost:
            await queue.lose(id)
        if added:
            await queue.add_provider("extra", 4, [Device(id="gpu0", model="T4")], origin="external")
        keys, real = {}, dict[str, Fate]()
        for spec in specs:
            names = [f"{spec.name}-{n + 1}" for n in range(spec.count)]
            try:
                keys |= dict(zip(await queue.submit(spec), names, strict=True))
            except InsufficientCapacity:
                real |= dict.fromkeys(names, Fate("refused"))
        await queue.settle()
        rows = await queue.read_rows()
        real |= {keys.get(id, id): fate for id, row in rows.items() if (fate := observe(before.get(id), row))}
        return read_prediction(result), real


async def test_simulation_of_the_queue_agrees_on_a_few_scenarios(api_context: ApiContext, tmp_path: Path) -> None:
    for seed in range(3):
        predicted, real = await compare(api_context, tmp_path, seed)
        assert predicted == real, f"seed {seed}"


@pytest.mark.parametrize("first", [100, pytest.param(200, marks=pytest.mark.release)])
async def test_simulation_of_the_queue_agrees_under_every_policy(
    api_context: ApiContext, tmp_path: Path, first: int
) -> None:
    fates: list[Fate] = []
    for seed in range(first, first + 3 * len(POLICY_NAMES)):
        predicted, real = await compare(api_context, tmp_path, seed)
        assert predicted == real, f"seed {seed}"
        fates += real.values()
    assert {fate.outcome for fate in fates} == {"moves", "starts", "waits", "lost", "refused"}
    assert any(fate.is_preempted for fate in fates)
    assert any(fate.outcome == "moves" and fate.devices for fate in fates)


async def test_comparison_detects_a_simulation_that_never_frees_capacity(
    api_context: ApiContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(SimulatedProviders, "release", lambda *_: None)
    for seed in range(100, 133):
        predicted, real = await compare(api_context, tmp_path, seed)
        if predicted != real:
            return
    pytest.fail("No scenario has revealed the defect.")


@pytest.mark.usefixtures("instant_readiness")
async def test_simulated_migration_agrees_with_the_real_one(api_context: ApiContext, tmp_path: Path) -> None:
    outcomes = set()
    for seed in range(5):
        rng, directory = random.Random(seed), tmp_path / str(seed)
        cluster = Cluster(await new_store(directory / "apps.db", clock), directory)
        try:
            predicted, real = await compare_migration(api_context, cluster, directory, rng)
        finally:
            await cluster.store.aclose()
        assert predicted == real, f"seed {seed}"
        outcomes |= {fate.outcome for fate in real.values()}
    assert outcomes == {"moves", "waits"}


async def compare_migration(
    template: ApiContext, cluster: Cluster, directory: Path, rng: random.Random
) -> tuple[dict[str, Fate], dict[str, Fate]]:
    store = cluster.store
    for provider in cluster.providers.values():
        resize(provider, rng.choice([600, 900, 1500]) * MIB)
    await store.scheduler.set_policy(OWNER, rng.choice(["default", "bin-pack", "least-loaded", "first-fit"]))
    await cluster.set_provider_status(one="active", two="active", three="active")
    options = [{}, {"replicas": "2"}, {"replicas": "3", "placement": "{spread: true}"}]
    options += [{"singleton": "true"}, {"volumes": "['data:/data']"}]
    sizes = ["{memory: 100Mi}", "{memory: 150Mi}"]
    chosen = rng.sample(options, 3)
    await cluster.import_components(*(worker(f"c{n}", resources=rng.choice(sizes), **chosen[n]) for n in range(3)))
    await cluster.change()
    before = {(i.component, i.replica): i.provider_id for i in await store.instances.list(app="shop")}
    lost = rng.choice(sorted(set(before.values())))
    context = add_task_service(replace(template, store=store, node=OWNER, owner=OWNER), directory)
    assert context.tasks

    result = await simulate_scenario(context, context.tasks, Scenario(lose=(lost,)))

    assert [*result.lost_volumes] == [each for each in await store.volumes.list() if each.provider_id == lost]
    with suppress(IarnetError):
        await cluster.lose(lost)
    running = (i for id, provider in cluster.providers.items() if id != lost for _, i in provider.snapshot())
    after = {(i.component, i.replica): i.provider_id for i in running}
    real = {
        f"{name}/{replica}": Fate("moves", target) if (target := after.get((name, replica))) else Fate("waits")
        for (name, replica), source in before.items()
        if after.get((name, replica)) != source
    }
    return {f"{each.name}/{each.replica}": Fate(each.outcome, each.target) for each in result.workloads}, real


def resize(provider: MemoryProvider, memory_bytes: int) -> None:
    provider._total = Resources(cpu_millis=8000, memory_bytes=memory_bytes, storage_bytes=100 * GIB)
