"""The provider monitor: initial state, event publishing and recovery from errors."""

import asyncio
import time
from collections.abc import Collection, Sequence
from typing import Any, Literal

import pytest

from iarnet.errors import ProviderUnavailable, StoreUnavailable
from iarnet.models.activity_io import ProviderEventBatch
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent, ProviderEventKind, ProviderState
from iarnet.models.resources import ProviderLimits, Resources
from iarnet.models.source import GitSource
from iarnet.monitoring.expected_events import EXPECTED_DEPLOY_EVENTS, EXPECTED_REMOVE_EVENTS, EXPECTED_RESTART_EVENTS
from iarnet.monitoring.provider_monitor import ProviderMonitor, filter_unexpected_events, merge_event_batches
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.contract.store.builders import spec
from tests.support.providers.provider_harness import eventually
from tests.unit.monitoring.conftest import clock

BEFORE, NOW = Resources(cpu_millis=1000, memory_bytes=2**30), Resources(cpu_millis=2000, memory_bytes=2**31)


def create_monitor(store: SqlStore, provider: MemoryProvider) -> ProviderMonitor:
    return ProviderMonitor(provider, store, "here", clock, NoopGateway())


async def stored_state(store: SqlStore) -> tuple[str, Resources]:
    state = (await store.providers.list_states())[0]
    return state.status, state.capacity.total


async def test_measures_new_provider(store: SqlStore) -> None:
    await create_monitor(store, MemoryProvider("one", total=BEFORE)).initialize()
    assert await stored_state(store) == ("active", BEFORE)


async def test_reuses_stored_capacity_until_measured(store: SqlStore) -> None:
    await create_monitor(store, MemoryProvider("one", total=BEFORE)).initialize()
    after = create_monitor(store, MemoryProvider("one", total=NOW))
    await after.initialize()
    assert await stored_state(store) == ("active", BEFORE)
    await after.measure()
    assert await stored_state(store) == ("active", NOW)


async def test_changed_limits_apply_at_startup(store: SqlStore) -> None:
    provider = MemoryProvider("one", total=NOW)
    await create_monitor(store, provider).initialize()
    limits = ProviderLimits(**dict(BEFORE))
    await ProviderMonitor(provider, store, "here", clock, NoopGateway(), limits).initialize()
    assert await stored_state(store) == ("active", BEFORE)


async def test_measures_previously_unreachable_provider(store: SqlStore) -> None:
    failing = MemoryProvider("one", total=BEFORE)
    failing.reachable = False
    await create_monitor(store, failing).initialize()
    assert (await stored_state(store))[0] == "unreachable"
    await create_monitor(store, MemoryProvider("one", total=NOW)).initialize()
    assert await stored_state(store) == ("active", NOW)


async def test_marks_provider_unreachable_at_startup(store: SqlStore) -> None:
    provider = MemoryProvider("one", total=BEFORE)
    await create_monitor(store, provider).initialize()
    provider.reachable = False
    await create_monitor(store, provider).initialize()
    assert (await stored_state(store))[0] == "unreachable"


async def test_publishes_events_after_clock_was_set_back(store: SqlStore) -> None:
    provider = MemoryProvider("one")
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    await anext(provider_monitor.follow(0))
    ahead = time.time_ns() // 1_000_000 + 3_600_000
    batches = provider_monitor.follow(ahead)
    began = await asyncio.wait_for(anext(batches), 10)
    assert began.status == "active", "published before the consumer connected"
    await provider.deploy(spec(name="web", owner="here", ports=()))
    provider.exit_instance("web")
    ended = await asyncio.wait_for(anext(batches), 10)
    assert [event.instance.name for event in ended.events] == ["web"]
    assert ahead < began.cursor < ended.cursor
    running.cancel()


async def test_drops_expected_events_unless_operation_fails(store: SqlStore) -> None:
    provider = MemoryProvider("one")
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    batches = provider_monitor.follow(0)
    assert (await anext(batches)).status == "active"
    names = ("removed", "failing", "other", "another")
    for name in names:
        await provider.deploy(spec(name=name, owner="here", ports=()))

    async def next_names() -> list[str]:
        return [event.instance.name for event in (await anext(batches)).events]

    async with provider_monitor.expect_events("removed", ("died", "removed")):
        await provider.remove("removed", 1)
        provider.exit_instance("other")
        assert await next_names() == ["other"]

    async def fail() -> None:
        async with provider_monitor.expect_events("failing", ("died", "removed")):
            provider.exit_instance("failing")
            provider.exit_instance("another")
            assert await next_names() == ["another"]
            raise ValueError("half-way")

    with pytest.raises(ValueError, match="half-way"):
        await fail()
    assert await next_names() == ["failing"]
    running.cancel()


async def test_publishes_exit_that_follows_restart(store: SqlStore) -> None:
    provider = MemoryProvider("one")
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    batches = provider_monitor.follow(0)
    assert (await anext(batches)).status == "active"
    for name in ("web", "other"):
        await provider.deploy(spec(name=name, owner="here", ports=()))

    async def sync_events() -> None:
        """Wait until all earlier events are processed; events arrive in order."""
        provider.exit_instance("other")
        assert [event.instance.name for event in (await anext(batches)).events] == ["other"]

    async with provider_monitor.expect_events("web", ("died", "started")):
        await provider.restart("web")
        provider.exit_instance("web")
        await sync_events()
    assert [(e.kind, e.instance.name) for e in (await anext(batches)).events] == [("died", "web")]
    running.cancel()


async def test_publishes_exit_before_inspecting_instance(store: SqlStore, monkeypatch: pytest.MonkeyPatch) -> None:
    provider, inspect_allowed = MemoryProvider("one"), asyncio.Event()
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    batches = provider_monitor.follow(0)
    assert (await anext(batches)).status == "active"
    intended = spec(name="web", owner="here", ports=())
    await store.apps.create(intended.app, GitSource(url="https://example.org/shop.git"))
    await store.instances.record_intent(intended, "one")
    await provider.deploy(intended)
    inspect = provider.inspect

    async def inspect_later(name: str) -> Instance | None:
        await inspect_allowed.wait()
        found = await inspect(name)
        return found and found.model_copy(update={"message": "why"})

    monkeypatch.setattr(provider, "inspect", inspect_later)
    provider.exit_instance("web")
    assert [(e.kind, e.instance.name) for e in (await anext(batches)).events] == [("died", "web")]
    inspect_allowed.set()

    async def is_known() -> bool:
        return (await store.instances.list())[0].message == "why"

    await eventually(is_known, "how it ended is recorded")
    running.cancel()


def make_events(*kinds: ProviderEventKind) -> list[ProviderEvent]:
    return [event.model_copy(update={"kind": kind}) for kind in kinds for event in batch(1, "a").events]


@pytest.mark.parametrize(
    ("expected", "events", "published"),
    [
        (EXPECTED_RESTART_EVENTS, ["died", "started"], []),
        (EXPECTED_RESTART_EVENTS, ["died"], []),
        (EXPECTED_RESTART_EVENTS, ["died", "started", "died"], ["died"]),
        (EXPECTED_RESTART_EVENTS, ["died", "started", "oom", "died"], ["oom", "died"]),
        (EXPECTED_DEPLOY_EVENTS, ["started", "died"], ["died"]),
        (EXPECTED_REMOVE_EVENTS, ["died", "removed"], []),
        (EXPECTED_REMOVE_EVENTS, ["started", "died", "removed"], ["started"]),
        ((), ["died", "started", "died"], ["died", "started", "died"]),
    ],
)
def test_filter_unexpected_events(
    expected: Collection[ProviderEventKind],
    events: Sequence[ProviderEventKind],
    published: Sequence[ProviderEventKind],
) -> None:
    assert [event.kind for event in filter_unexpected_events(make_events(*events), expected)] == published


@pytest.fixture
def no_delays(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("iarnet.monitoring.provider_monitor._RECONNECT_INTERVAL_S", 0.01)
    monkeypatch.setattr("iarnet.monitoring.provider_monitor._UNREACHABLE_GRACE_S", 0.0)


class FailingCall:
    """An async callable that always raises the given error."""

    def __init__(self, error: Exception) -> None:
        self.called = asyncio.Event()
        self.call_count = 0
        self._error = error

    async def __call__(self, *args: object) -> Any:
        self.call_count += 1
        self.called.set()
        raise self._error


@pytest.mark.usefixtures("no_delays")
async def test_survives_a_health_check_that_times_out_after_the_event_stream_failed(
    store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    provider = MemoryProvider("one")
    monitor, check_health = create_monitor(store, provider), provider.check_health
    is_lost = asyncio.Event()

    async def fail_events(owner: str) -> Any:
        await is_lost.wait()
        raise ProviderUnavailable("lost")
        yield

    async def time_out() -> Any:
        try:
            async with asyncio.timeout(0):
                await asyncio.Event().wait()
        except TimeoutError:
            return (await check_health()).model_copy(update={"reachable": False})

    monkeypatch.setattr(provider, "events", fail_events)
    running, batches = asyncio.create_task(monitor.run()), monitor.follow(0)
    try:
        assert (await asyncio.wait_for(anext(batches), 10)).status == "active"
        monkeypatch.setattr(provider, "check_health", time_out)
        is_lost.set()
        assert (await asyncio.wait_for(anext(batches), 10)).status == "unreachable"
    finally:
        await monitor.aclose()
        running.cancel()
        await asyncio.wait([running])


@pytest.mark.usefixtures("no_delays")
async def test_recovers_from_simultaneous_provider_and_store_outage(
    store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    provider, failing = MemoryProvider("one"), FailingCall(StoreUnavailable("no answer"))
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    batches = provider_monitor.follow(0)
    assert (await anext(batches)).status == "active"
    with monkeypatch.context() as patch:
        patch.setattr(store.providers, "save_state", failing)
        provider.disconnect()
        await asyncio.wait_for(failing.called.wait(), 10)
    assert (await asyncio.wait_for(anext(batches), 10)).status == "unreachable"
    assert (await stored_state(store))[0] == "unreachable"
    provider.reconnect()
    assert (await asyncio.wait_for(anext(batches), 10)).status == "active"
    running.cancel()


@pytest.mark.usefixtures("no_delays")
async def test_survives_unexpected_exception(store: SqlStore, monkeypatch: pytest.MonkeyPatch) -> None:
    provider, bug = MemoryProvider("one"), FailingCall(ValueError("a mistake"))
    provider_monitor = create_monitor(store, provider)
    with monkeypatch.context() as patch:
        patch.setattr(provider, "list_instances", bug)
        running = asyncio.create_task(provider_monitor.run())
        await asyncio.wait_for(bug.called.wait(), 10)
    assert (await asyncio.wait_for(anext(provider_monitor.follow(0)), 10)).status == "active"
    running.cancel()


async def test_backs_off_while_store_is_unavailable(store: SqlStore, monkeypatch: pytest.MonkeyPatch) -> None:
    failing = FailingCall(StoreUnavailable("no answer"))
    monkeypatch.setattr(store.providers, "save_state", failing)
    running = asyncio.create_task(create_monitor(store, MemoryProvider("one")).run())
    await asyncio.wait_for(failing.called.wait(), 10)
    for _ in range(1000):
        await asyncio.sleep(0)
    assert failing.call_count == 1
    running.cancel()


def batch(cursor: int, *names: str, status: Literal["active", "unreachable"] | None = None) -> ProviderEventBatch:
    gone = [Instance(name=n, app="shop", component=n, provider_id="one", spec_hash="", state="exited") for n in names]
    events = tuple(ProviderEvent(provider_id="one", kind="died", instance=instance) for instance in gone)
    return ProviderEventBatch(provider_id="one", cursor=cursor, events=events, status=status)


def test_merges_batches_in_order() -> None:
    (published,) = merge_event_batches([batch(1, "a"), batch(2, "b"), batch(3, "a")])
    assert published == batch(3, "a", "b", "a")


def test_does_not_merge_across_status_changes() -> None:
    batches = [batch(1, "a"), batch(2, status="unreachable"), batch(3, "b"), batch(4, status="active")]
    assert merge_event_batches(batches) == batches


def test_merged_batches_fit_into_a_signal() -> None:
    published = merge_event_batches([batch(n, f"i{n}") for n in range(1000)])
    assert [event.instance.name for each in published for event in each.events] == [f"i{n}" for n in range(1000)]
    assert max(len(each.model_dump_json()) for each in published) < 200_000


async def test_ignores_a_peers_events_about_unrecorded_instances(store: SqlStore) -> None:
    provider = MemoryProvider("one")
    provider.info = provider.info.model_copy(update={"node_id": "peer"})
    provider_monitor = create_monitor(store, provider)
    running = asyncio.create_task(provider_monitor.run())
    batches = provider_monitor.follow(0)
    assert (await anext(batches)).status == "active"
    invented, recorded = (spec(name=name, owner="here", ports=()) for name in ("invented", "recorded"))
    await store.apps.create(recorded.app, GitSource(url="https://example.org/shop.git"))
    await store.instances.record_intent(recorded, "one")
    for each in (invented, recorded):
        await provider.deploy(each)
        provider.exit_instance(each.name)
    assert [event.instance.name for event in (await anext(batches)).events] == ["recorded"]
    running.cancel()


async def test_heals_a_degraded_application_after_an_outage_that_was_not_published(store: SqlStore) -> None:
    provider, healed = MemoryProvider("one"), list[str]()

    async def heal(app: str) -> None:
        healed.append(app)

    await store.apps.create("shop", GitSource(url="https://example.com/shop"))
    await store.instances.record_intent(spec(app="shop"), "one")
    monitor = ProviderMonitor(provider, store, "here", clock, NoopGateway(), request_healing=heal)
    running = asyncio.create_task(monitor.run())
    await anext(monitor.follow(0))
    for status in ("running", "degraded"):
        provider.reachable = False
        await monitor.measure()
        await store.apps.set_status("shop", status)
        provider.reachable = True
        await monitor.measure()
        await monitor.measure()
    running.cancel()
    assert healed == ["shop"]


async def test_heals_after_an_outage_that_cancels_the_write_of_the_state(
    store: SqlStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    provider, healed, save_state = MemoryProvider("one"), list[str](), store.providers.save_state

    async def heal(app: str) -> None:
        healed.append(app)

    async def save_and_cancel(state: ProviderState) -> None:
        await save_state(state)
        if state.status == "unreachable":
            raise asyncio.CancelledError

    await store.apps.create("shop", GitSource(url="https://example.com/shop"))
    await store.instances.record_intent(spec(app="shop"), "one")
    monitor = ProviderMonitor(provider, store, "here", clock, NoopGateway(), request_healing=heal)
    running = asyncio.create_task(monitor.run())
    await anext(monitor.follow(0))
    monkeypatch.setattr(store.providers, "save_state", save_and_cancel)
    provider.reachable = False
    with pytest.raises(asyncio.CancelledError):
        await monitor.measure()
    await store.apps.set_status("shop", "degraded")
    provider.reachable = True
    await monitor.measure()
    running.cancel()
    assert healed == ["shop"]
