"""A borrower's queue and runner against an owner that refuses, fails or lies, over gRPC and mTLS."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from iarnet.config.tasks import TaskSettings
from iarnet.errors import InsufficientCapacity, ProviderRefused, ProviderUnavailable
from iarnet.models.provider import ProviderHealth, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.task import Task, TaskNotice, TaskSpec
from iarnet.models.task_files import FileStorage
from iarnet.network.base import PeerMethod
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.peer.codec import encode_error, encode_result
from iarnet.providers.peer.methods import ReservationResult
from iarnet.providers.peer.reservations import PeerReservations
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import run_controllers
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from iarnet.tasks.dispatcher import TaskDispatcher
from iarnet.tasks.janitor import TaskJanitor
from iarnet.tasks.runner import TaskRunner
from tests.support.providers.peer_harness import BORROWER, PeerPair, create_peer_pair
from tests.support.providers.provider_harness import SingleImageSource
from tests.support.stores import new_store
from tests.workflows.owner_node import clock, until
from workers.adapters.tasks import create_task_policy

_LIMIT = Resources(cpu_millis=4000, memory_bytes=GIB)


class _IdleWorkflows:
    """The tests call the runner themselves."""

    async def notify(self, task: Task, notice: TaskNotice) -> None:
        pass

    async def list_open(self) -> set[str]:
        return set()


@dataclass
class Borrower:
    """A node with one queued task, whose only provider is `engine` on a peer."""

    pair: PeerPair
    engine: MemoryProvider
    store: SqlStore
    runner: TaskRunner
    task_id: str

    def forge(self, method: str, reply: bytes, after: asyncio.Event | None = None) -> list[object]:
        """Make the owner answer a method with `reply`, and return the list of the calls that it gets."""
        calls: list[object] = []

        async def answer(*arguments: object) -> bytes:
            calls.append(arguments)
            if after:
                await after.wait()
            return reply

        self.pair.lender.methods.calls[f"provider.{method}"] = PeerMethod(answer, needs_remote_access=True)
        return calls

    async def wait_for(self, state: str, message: str = "") -> Task:
        async def is_reached() -> bool:
            task = await self.store.tasks.get(self.task_id)
            return task.state == state and message in task.message

        await until(is_reached)
        return await self.store.tasks.get(self.task_id)

    async def assign(self) -> str:
        """Grant the reservation, and return the instance's name."""
        self.forge("reserve_task", encode_result(ReservationResult()))
        await self.runner.dispatcher.dispatch()
        return (await self.wait_for("starting")).attempts[0].instance


@pytest.fixture
async def borrower(tmp_path: Path) -> AsyncIterator[Borrower]:
    async with create_peer_pair() as pair, aclosing(await new_store(tmp_path / "iarnet.db", clock)) as store:
        engine, secrets = MemoryProvider(owner="scoped"), EncryptedSecretStore(store.secrets, b"k" * 32)
        provider = pair.lend("scoped", lambda: engine, home="here", peer_limit=_LIMIT)
        providers = ProviderRegistry(node="here", owner=BORROWER, secrets=secrets)
        providers.add(provider)
        capacity, health = Capacity(total=_LIMIT, used=Resources(), available=_LIMIT), ProviderHealth(reachable=True)
        await store.providers.save_state(
            ProviderState(info=provider.info, status="active", capacity=capacity, health=health, seen_at=clock())
        )
        policy = create_task_policy(TaskSettings(), node="here", owner=BORROWER)
        policy = replace(policy, files=FileStorage(tmp_path / "files", max_files=10))
        dispatcher = TaskDispatcher(store, _IdleWorkflows(), PeerReservations(pair.borrower.calls), policy, clock)
        (task,) = await store.tasks.submit(
            expand_submission([TaskSpec(image="work", cleanup=True)], "k", "", clock())
        )
        async with aclosing(TaskJanitor(store, providers, BORROWER)) as janitor:
            images = SingleImageSource("other", [])
            runner = TaskRunner(store, providers, images, secrets, dispatcher, janitor, policy, clock)
            yield Borrower(pair, engine, store, runner, task.id)


async def test_refused_task_waits_at_the_owner_without_asking_again(borrower: Borrower) -> None:
    has_room = asyncio.Event()
    refusals = borrower.forge("reserve_task", encode_error(InsufficientCapacity("It is full.")))
    borrower.forge("wait_for_capacity", encode_result(None), has_room)
    dispatching = asyncio.create_task(run_controllers(*borrower.runner.dispatcher.controllers))
    try:
        await borrower.wait_for("queued", "lender: It is full.")
        for _ in range(3):
            await borrower.runner.dispatcher.dispatch()
        assert (await borrower.store.tasks.get(borrower.task_id)).attempts == ()
        borrower.forge("reserve_task", encode_result(ReservationResult()))
        has_room.set()
        await borrower.wait_for("starting")
        assert len(refusals) == 1
    finally:
        dispatching.cancel()
        await asyncio.wait([dispatching])


async def test_outage_returns_a_task_to_the_queue_only_before_its_instance_was_requested(borrower: Borrower) -> None:
    await borrower.assign()
    borrower.engine.disconnect()
    task = await borrower.runner.run_attempt(borrower.task_id)
    assert (task.state, task.attempts, await borrower.store.ledger.list_leases()) == ("queued", (), [])

    borrower.engine.reconnect()
    borrower.runner.dispatcher.resume_provider("lender")
    await borrower.assign()
    borrower.forge("deploy", encode_error(ProviderUnavailable("The reply was lost.")))
    with pytest.raises(ProviderUnavailable):
        await borrower.runner.run_attempt(borrower.task_id)
    await borrower.wait_for("starting", "does not respond")


async def test_exit_code_that_a_shell_reads_as_success_is_replaced(borrower: Borrower) -> None:
    name = await borrower.assign()
    attempt = asyncio.create_task(borrower.runner.run_attempt(borrower.task_id))
    await borrower.wait_for("running")
    borrower.engine.exit_instance(name, 256)
    task = await attempt
    assert (task.state, task.exit_code) == ("failed", 255)


async def test_owner_cannot_keep_a_stopped_task_from_ending(
    borrower: Borrower, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.tasks.runner._PEER_LOG_LIMIT_S", 0.1)
    monkeypatch.setattr("iarnet.tasks.runner._PEER_FAILURE_LIMIT_S", 0.1)
    await borrower.assign()
    borrower.forge("stop", encode_result(False))
    borrower.forge("remove", encode_error(ProviderRefused("No.")))

    async def run_as_workflow() -> Task:
        while True:
            try:
                return await borrower.runner.run_attempt(borrower.task_id)
            except ProviderUnavailable:
                continue

    attempt = asyncio.create_task(run_as_workflow())
    await borrower.wait_for("running")
    await borrower.store.tasks.update(borrower.task_id, lambda task: request_stop(task, clock()))
    assert ((await attempt).state, await borrower.store.ledger.list_leases()) == ("stopped", [])


async def test_unexpected_error_at_the_start_fails_the_task(
    borrower: Borrower, monkeypatch: pytest.MonkeyPatch
) -> None:
    await borrower.assign()
    (state,) = await borrower.store.providers.list_states()
    monkeypatch.setattr(borrower.runner.providers.get(state.info.id), "ensure_image", None)
    task = await borrower.runner.run_attempt(borrower.task_id)
    assert task.error
    assert (task.state, task.error.code) == ("failed", "InstanceFailed")
    assert await borrower.store.ledger.list_leases() == []
