"""Stored placement decisions, explanations of waiting work, and the details of simulations, on the real queue."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from api.context import ApiContext
from api.views.placements import list_placements
from iarnet.errors import AlreadyExists, InvalidInput, NotFound
from iarnet.models.devices import Device
from iarnet.models.explanation import WaitExplanation
from iarnet.models.resources import GIB, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.simulation import SimulatedProvider
from iarnet.scheduling.queue.explanations import MAX_STORED_PROVIDERS
from iarnet.scheduling.queue.task_lifecycle import withdraw_attempt
from tests.unit.scheduling.queue_harness import QueueHarness, describe_task, open_queue


@pytest.fixture
async def queue(api_context: ApiContext, tmp_path: Path) -> AsyncIterator[QueueHarness]:
    async with open_queue(api_context, tmp_path) as opened:
        yield opened


async def explain_wait(queue: QueueHarness, task_id: str) -> WaitExplanation:
    waiting = (await queue.explain(task_id)).waiting
    assert waiting
    return waiting


async def test_decision_names_the_runner_up_the_rejections_the_quote_and_the_devices(queue: QueueHarness) -> None:
    gpus = [Device(id="t4", model="T4"), *(Device(id=id, model="A100") for id in "ab")]
    await queue.add_provider("cheap", 8, gpus, attributes=ProviderAttributes(gpu_price=1))
    await queue.add_provider("costly", 8, gpus, attributes=ProviderAttributes(gpu_price=3))
    await queue.add_provider("plain", 8)
    spec = describe_task(gpus=1, count=3, devices={"gpu_models": ["A100"]}, placement={"max_price": 5})
    _, second, third = await queue.submit(spec)
    await queue.settle()

    (record,) = (await queue.explain(second)).placements
    assert (record.provider_ids, record.policy, record.quote) == (("cheap",), "cost", 1)
    assert record.reason == "the best score; costly came second"
    assert [(s.provider_id, s.quote, [*s.parts]) for s in record.scores] == [
        ("cheap", 1, ["price"]),
        ("costly", 3, ["price"]),
    ]
    assert [(r.provider_id, r.filter) for r in record.rejections] == [("plain", "resources")]
    options = {option.device_id: option.rejection for option in record.device_options}
    assert options == {"t4": "another model", "a": "in use", "b": ""}
    assert [grant.device_id for grant in record.devices] == ["b"]
    (record,) = (await queue.explain(third)).placements
    assert (record.provider_ids, record.reason) == (("costly",), "the only eligible provider")
    assert {rejection.provider_id for rejection in record.rejections} == {"cheap", "plain"}


async def test_decision_is_bounded_and_lives_as_long_as_its_attempt(queue: QueueHarness) -> None:
    for n in range(16):
        await queue.add_provider(f"p{n}", 1 + n % 2)
    (id,) = await queue.submit(describe_task(2))
    await queue.settle()
    (record,) = await list_placements(queue.store, "task", 10)
    assert (len(record.scores), len(record.rejections)) == (MAX_STORED_PROVIDERS, MAX_STORED_PROVIDERS)
    assert await list_placements(queue.store, "claim", 10) == []
    await queue.store.tasks.update(id, lambda task: withdraw_attempt(task, "", queue.clock()))
    assert await list_placements(queue.store, None, 10) == []
    await queue.settle()
    await queue.service.stop(id)
    await queue.settle()
    assert [each.attempt for each in (await queue.explain(id)).placements] == [1]
    await queue.service.remove(id)
    assert await list_placements(queue.store, None, 10) == []


async def test_decision_names_the_victims(queue: QueueHarness) -> None:
    await queue.add_provider("only", 2)
    victims = await queue.submit(describe_task(count=2))
    await queue.settle()
    await queue.start_instances()
    claim = await queue.submit_claim(describe_task(2, priority=1))
    await queue.settle()
    (record,) = (await queue.explain(claim)).placements
    assert (record.kind, sorted(record.victims)) == ("claim", sorted(victims))
    assert (await queue.store.tasks.get(claim)).victims == ()


async def test_waiting_work_is_told_its_position_each_reason_and_what_would_help(queue: QueueHarness) -> None:
    await queue.add_provider("near", 4, labels={"zone": "a"})
    await queue.add_provider("far", 1)
    zone = {"labels": {"zone": "a"}}
    (holder,) = await queue.submit(describe_task(3))
    await queue.settle()
    large, small = await queue.submit(describe_task(4), describe_task(1, placement=zone))
    (dependent,) = await queue.submit(describe_task(depends_on=[large]))
    await queue.settle()

    first = await explain_wait(queue, large)
    assert (first.position, first.queue_length, first.ahead) == (1, 2, ())
    assert first.remedies == (
        f"near has room for it after the end of {holder}.",
        f"With priority 1, it would start on near by preempting {holder}.",
    )
    second = await explain_wait(queue, small)
    assert (second.position, [entry.id for entry in second.ahead]) == (2, [large])
    assert {r.provider_id: r.filter for r in second.rejections} == {"near": "queue", "far": "labels"}
    assert second.remedies == (
        "With priority 1, it would start on near.",
        "Without placement.labels, it would start on far.",
    )
    third = await explain_wait(queue, dependent)
    assert (third.position, large in third.remedies[0]) == (None, True)


async def test_gang_that_is_preempting_needs_no_remedy(queue: QueueHarness) -> None:
    await queue.add_provider("only", 2)
    await queue.submit(describe_task(2))
    await queue.settle()
    for member in await queue.submit(describe_task(count=2, gang=True, priority=1)):
        waiting = await explain_wait(queue, member)
        assert ("preempt" in waiting.reason.lower(), waiting.remedies) == (True, ())


async def test_waiting_work_is_told_of_an_unreachable_provider(queue: QueueHarness) -> None:
    await queue.add_provider("only", 4)
    await queue.lose("only")
    (id,) = await queue.submit(describe_task())
    remedy = "It would start on only, if that provider were not unreachable."
    assert (await explain_wait(queue, id)).remedies == (remedy,)


async def test_losing_a_node_loses_its_providers_and_the_tasks_without_retries(queue: QueueHarness) -> None:
    await queue.add_provider("one", 4)
    await queue.add_provider("two", 4)
    once, again = await queue.submit(describe_task(), describe_task(retries=1))
    await queue.settle()
    await queue.start_instances()
    spare = SimulatedProvider(id="spare", cpu_millis=1000, memory_bytes=GIB)
    result = await queue.simulate(lose=["here"], add=[spare])
    assert result.lost_providers == ("one", "two")
    fates = {each.id: (each.outcome, each.target) for each in result.workloads}
    assert fates == {once: ("lost", ""), again: ("moves", "spare")}
    assert "no retries" in result.workloads[0].reason
    assert "this node" in result.notes[0]


async def test_members_follow_their_allocation(queue: QueueHarness) -> None:
    await queue.add_provider("one", 4)
    allocation = await queue.submit_allocation(describe_task(2))
    await queue.settle()
    await queue.start_instances()
    (member,) = await queue.submit(describe_task(allocation=allocation, retries=1))
    await queue.settle()
    assert allocation in (await queue.explain(member)).placements[0].reason
    await queue.add_provider("two", 4)
    result = await queue.simulate(lose=["one"])
    assert {each.id: each.target for each in result.workloads} == {allocation: "two", member: "two"}


async def test_simulation_does_not_count_on_a_peer_that_reported_no_room(queue: QueueHarness) -> None:
    limit = Resources(cpu_millis=8000, memory_bytes=4 * GIB)
    await queue.add_provider("peer", 4, node_id="id", origin="discovered", peer_limit=limit)
    (state,) = await queue.store.providers.list_states()
    capacity = state.capacity.model_copy(update={"used": Resources(memory_bytes=3 * GIB)})
    await queue.store.providers.save_state(state.model_copy(update={"capacity": capacity}))
    result = await queue.simulate(tasks=[describe_task(count=2)])
    assert [(each.outcome, each.target) for each in result.workloads] == [("starts", "peer"), ("waits", "")]


async def test_invalid_scenario_is_refused(queue: QueueHarness) -> None:
    await queue.add_provider("rack-2", 4)
    with pytest.raises(NotFound, match="'rack2' not found") as unknown:
        await queue.simulate(lose=["rack2"])
    assert "Did you mean rack-2?" in unknown.value.hint
    with pytest.raises(AlreadyExists):
        await queue.simulate(add=[SimulatedProvider(id="rack-2", cpu_millis=1, memory_bytes=1)])
    with pytest.raises(NotFound, match="Pool"):
        await queue.simulate(tasks=[describe_task(placement={"pool": "absent"})])
    with pytest.raises(InvalidInput):
        await queue.simulate(tasks=[describe_task(depends_on=["other"])])
