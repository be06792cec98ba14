"""Groups among members with real stores, queues, ledgers, gossip and mTLS. Tasks are assigned, but not run."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path
from secrets import token_hex
from typing import Any

import pytest

from iarnet.config.settings import Settings
from iarnet.config.tasks import TaskSettings
from iarnet.errors import AlreadyExists, Conflict, Forbidden, InvalidInput, NodeUnreachable, NotFound, PayloadTooLarge
from iarnet.federation.groups import records
from iarnet.federation.groups.base import GroupTiming
from iarnet.federation.groups.service import MAX_INVITATIONS_PER_NODE, GroupService
from iarnet.federation.sharing.controllers import ControlTable
from iarnet.federation.sharing.leases import LeaseService
from iarnet.federation.sharing.partitions import Partitions
from iarnet.federation.sharing.scoped_provider import MemberScopes
from iarnet.models.group import INVITE_TO_GROUP, JOIN_GROUP, UPDATE_GROUP, GroupQueueEntry, GroupUpdate
from iarnet.models.network import NodeInfo, Peer
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import MIB, Capacity, Resources
from iarnet.models.task import ACTIVE_STATES, Task, TaskSpec
from iarnet.network.base import NodeCredentials
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.peer.dispatcher import register_provider_methods
from iarnet.providers.peer.reservations import PeerReservations
from iarnet.providers.registry import ProviderRegistry
from iarnet.runtime.controllers import ControllerRunner
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from iarnet.tasks.dispatcher import TaskDispatcher
from tests.support.network.member_credentials import now
from tests.support.network.members import RunningMember, create_members, wait_until
from tests.support.stores import new_store
from tests.workflows.owner_node import until
from workers.adapters.sharing import create_sharing_policy
from workers.adapters.tasks import create_task_policy

TIMING = GroupTiming(tick_s=0.05, heartbeat_s=0.5, election_delay_s=0.05, silence_s=60)
TASK_BYTES = 256 * MIB


class _Engine(MemoryProvider):
    """A provider on which peers can reserve capacity."""

    def create_partition(self, owner: str, *_: object) -> MemoryProvider:
        return MemoryProvider(self.info.id, owner=owner)


class _IdleWorkflows:
    async def notify(self, *_: object) -> None:
        """Leave the task as it is."""


class Node:
    """A member with a queue and groups. It is its own `GroupHost`, and can cut itself off from groups' messages.

    Attributes:
        unreachable: The IDs of the nodes that it cannot send a group's messages to.
        presumed_dead: The IDs of the nodes that its failure detector reports as dead.
    """

    def __init__(self, member: RunningMember, store: SqlStore) -> None:
        self.member, self.store, self.id, self.name = member, store, member.id, member.name
        self.unreachable: set[str] = set()
        self.presumed_dead: set[str] = set()
        self._running = AsyncExitStack()

    async def start(self, timing: GroupTiming = TIMING, leaderless_s: float = 600) -> None:
        """Start like a new process, with only the store."""
        policy = create_task_policy(TaskSettings(), node=self.name, owner=self.name)
        policy, reservations = replace(policy, leaderless_s=leaderless_s), PeerReservations(self.member.calls)
        self.dispatcher = TaskDispatcher(self.store, _IdleWorkflows(), reservations, policy, now)
        self.groups = GroupService(self.store, self.dispatcher, self, self, self._reconcile, clock=now, timing=timing)
        await self.groups.table.load()
        self.groups.register(self.member.methods)
        await self._running.enter_async_context(
            ControllerRunner().run(*self.dispatcher.controllers, *self.groups.controllers)
        )

    async def stop(self) -> None:
        await self._running.aclose()
        for method in (INVITE_TO_GROUP, JOIN_GROUP, UPDATE_GROUP):
            self.member.methods.calls.pop(method, None)

    def get_credentials(self) -> NodeCredentials:
        return self.member.credentials

    def list_peers(self) -> Sequence[Peer]:
        peers = self.member.mode.list_peers()
        return [p.model_copy(update={"status": "dead"}) if p.info.id in self.presumed_dead else p for p in peers]

    async def call(self, node_id: str, *arguments: Any, **options: Any) -> bytes:
        if node_id in self.unreachable:
            raise NodeUnreachable("The network is partitioned.")
        return await self.member.calls.call(node_id, *arguments, **options)

    async def invite(self, other: "Node", group: str = "lab") -> None:
        await self.groups.invite(group, NodeInfo(id=other.id, name=other.name))

    async def submit(self, **fields: Any) -> str:
        spec = TaskSpec(image="work", placement={"group": "lab"}, **fields)
        tasks = await self.store.tasks.submit(expand_submission([spec], token_hex(8), "tester", now()))
        self.dispatcher.wake()
        return tasks[0].id

    async def wait_for_task(self, task_id: str, condition: Callable[[Task], object]) -> Task:
        async def is_reached() -> object:
            return condition(await self.store.tasks.get(task_id))

        await until(is_reached)
        return await self.store.tasks.get(task_id)

    def describe(self) -> tuple[str, int, list[str]]:
        """Return the leader, the term and the members of `lab`."""
        group = self.groups.get("lab")
        return group.leader, group.term, [member.name for member in group.members]

    async def _reconcile(self, group_id: str) -> None:
        await self.groups.reconcile(group_id)


AddNode = Callable[[str], Awaitable[Node]]


@pytest.fixture
async def add_node(tmp_path: Path) -> AsyncIterator[AddNode]:
    async with create_members() as members, AsyncExitStack() as stack:

        async def add(name: str) -> Node:
            store = await new_store(tmp_path / name / "iarnet.db", now)
            stack.push_async_callback(store.aclose)
            node = Node(await members.add(name), store)
            stack.push_async_callback(node.stop)
            await node.start()
            return node

        yield add


async def form_group(add_node: AddNode, *names: str, max_members: int = 10) -> list[Node]:
    founder, *others = nodes = [await add_node(name) for name in names]
    await founder.groups.create("lab", max_members)
    for node in others:
        await founder.invite(node)
        await node.groups.join("lab")
    await wait_until(lambda: all(node.describe() == (names[0], 1, [*names]) for node in nodes))
    return nodes


async def lend_engine(owner: Node, *borrowers: Node, tasks: int) -> LeaseService:
    """Give the owner a provider with room for some tasks. Each borrower believes that all of it is free."""
    total = Resources(cpu_millis=64_000, memory_bytes=tasks * TASK_BYTES)
    engine, secrets = _Engine("engine", home=owner.name), EncryptedSecretStore(owner.store.secrets, b"k" * 32)
    providers = ProviderRegistry(node=owner.name, owner=owner.name, secrets=secrets)
    providers.add(engine)
    policy = replace(create_sharing_policy(Settings(data_dir=Path("unused"), node_name=owner.name)), resources=total)
    partitions = Partitions(providers, secrets, owner.name, policy)
    leases = LeaseService(owner.store, secrets, partitions, policy, now, _IdleWorkflows().notify)
    scopes = MemberScopes(leases, ControlTable(owner.store.controls, owner.name))
    register_provider_methods(owner.member.methods, scopes)
    capacity, health = Capacity(total=total, used=Resources(), available=total), ProviderHealth(reachable=True)
    state = ProviderState(info=engine.info, status="active", capacity=capacity, health=health, seen_at=now())
    await owner.store.providers.save_state(state)
    remote = {"type": "peer", "node_id": owner.id, "remote_id": "engine", "peer_limit": total}
    for node in borrowers:
        info = ProviderInfo(id=owner.name, name=owner.name, home=node.name, **remote)
        await node.store.providers.save_state(state.model_copy(update={"info": info}))
    return leases


def partition(one: Sequence[Node], other: Sequence[Node], *, is_detected: bool = True) -> None:
    for side, beyond in ((one, other), (other, one)):
        for node in side:
            node.unreachable = {each.id for each in beyond}
            node.presumed_dead = node.unreachable if is_detected else set()


def heal(*nodes: Node) -> None:
    for node in nodes:
        node.unreachable, node.presumed_dead = set(), set()


async def test_two_leaders_never_oversubscribe_an_owner(add_node: AddNode) -> None:
    ann, bob, owner = nodes = await form_group(add_node, "ann", "bob", "owner")
    await lend_engine(owner, ann, bob, tasks=3)
    partition([ann, owner], [bob])
    await wait_until(lambda: bob.describe()[:2] == ("bob", 2))
    assert ann.describe()[:2] == ("ann", 1)

    await asyncio.gather(ann.submit(count=3), bob.submit(count=3))

    async def are_the_rest_refused() -> bool:
        queued = [task for node in (ann, bob) for task in await node.store.tasks.list_tasks(["queued"])]
        return len(queued) <= 3 and all(task.message.startswith("Waiting for capacity") for task in queued)

    await until(are_the_rest_refused)
    assert sum([len(await node.store.tasks.list_tasks(ACTIVE_STATES)) for node in (ann, bob)]) == 3
    assert [entry.resources.memory_bytes for entry in await owner.store.ledger.list_leases()] == [TASK_BYTES] * 3

    heal(*nodes)
    await wait_until(lambda: all(node.describe()[:2] == ("bob", 2) for node in nodes))


async def test_concurrent_joins_keep_the_limit(add_node: AddNode) -> None:
    (founder,) = await form_group(add_node, "ann", max_members=3)
    invited = [await add_node(name) for name in ("bob", "cat", "dan")]
    with pytest.raises(NotFound, match="has no invitation"):
        await invited[0].groups.join("lab")
    for node in invited:
        await founder.invite(node)

    results = await asyncio.gather(*(node.groups.join("lab") for node in invited), return_exceptions=True)
    ((refused, error),) = [(n, r) for n, r in zip(invited, results, strict=True) if isinstance(r, Exception)]
    assert isinstance(error, Conflict)
    assert "is full" in error.message
    with pytest.raises(Conflict, match="is full"):
        await founder.invite(refused)

    await founder.groups.leave("lab")
    members = [node for node in invited if node is not refused]
    await wait_until(lambda: members[0].describe() == members[1].describe() and members[0].describe()[1] == 2)
    await members[0].invite(refused)
    assert len((await refused.groups.join("lab")).members) == 3


async def test_work_waits_for_its_turn_across_a_restart_of_the_leader(add_node: AddNode) -> None:
    ann, bob, owner = await form_group(add_node, "ann", "bob", "owner")
    await lend_engine(owner, ann, bob, tasks=2)
    await bob.wait_for_task(await bob.submit(), lambda task: task.active_attempt)
    large = await bob.submit(resources={"memory_bytes": 2 * TASK_BYTES})
    await wait_until(lambda: [each.task_id for each in ann.groups.get("lab").queue] == [large])
    small = await ann.submit()

    await ann.stop()
    await ann.start()
    await wait_until(lambda: [each.task_id for each in ann.groups.get("lab").queue] == [large, small])
    waiting = await ann.wait_for_task(small, lambda task: task.message)
    assert (waiting.state, waiting.message[:33]) == ("queued", "Waiting for its turn in group lab")
    assert ann.describe() == ("ann", 1, ["ann", "bob", "owner"])

    await bob.groups.leave("lab")
    stopped = await bob.store.tasks.get(large)
    assert stopped.error
    assert (stopped.state, "no longer a member" in stopped.error.message) == ("stopped", True)
    await ann.wait_for_task(small, lambda task: task.active_attempt)


async def test_work_starts_although_a_live_leader_does_not_answer(add_node: AddNode) -> None:
    ann, bob = await form_group(add_node, "ann", "bob")
    await lend_engine(bob, tasks=1)
    partition([ann], [bob], is_detected=False)
    await bob.stop()
    await bob.start(leaderless_s=0.1)
    del bob.member.methods.calls[UPDATE_GROUP]  # an update from before the partition may still be in transit
    await bob.wait_for_task(await bob.submit(), lambda task: task.active_attempt)
    assert (bob.describe()[0], bob.groups.get("lab").is_ordered) == ("ann", False)


async def test_departure_reaches_a_member_that_missed_it(add_node: AddNode) -> None:
    ann, bob = await form_group(add_node, "ann", "bob")
    await lend_engine(ann, bob, tasks=1)
    await bob.wait_for_task(id := await bob.submit(), lambda task: task.active_attempt)
    partition([ann], [bob], is_detected=False)
    await ann.groups.leave("lab")
    assert await ann.store.groups.list_entries() == []

    heal(ann, bob)
    await wait_until(lambda: bob.describe() == ("bob", 2, ["bob"]))
    assert [state.groups for state in await bob.store.providers.list_states()] == [()]
    evicted = await bob.wait_for_task(id, lambda task: task.attempts[0].outcome)
    assert evicted.attempts[0].outcome == "lost"


async def test_last_to_join_loses_its_seat_when_two_leaders_have_exceeded_the_limit(add_node: AddNode) -> None:
    ann, bob = await form_group(add_node, "ann", "bob", max_members=3)
    cat, dan = await add_node("cat"), await add_node("dan")
    partition([ann, cat], [bob, dan])
    await wait_until(lambda: bob.describe()[0] == "bob")
    for leader, node in ((ann, cat), (bob, dan)):
        await leader.invite(node)
        await node.groups.join("lab")

    heal(ann, bob, cat, dan)
    kept, removed = sorted((cat, dan), key=lambda node: node.id)
    await wait_until(lambda: not removed.groups.list_groups())
    await wait_until(lambda: all(n.describe() == ("bob", 2, ["ann", "bob", kept.name]) for n in (ann, bob, kept)))


async def test_hostile_messages_change_nothing(add_node: AddNode) -> None:
    ann, bob = await form_group(add_node, "ann", "bob")
    eve, (entry,) = await add_node("eve"), ann.groups.table.entries.values()
    for method in (INVITE_TO_GROUP, JOIN_GROUP, UPDATE_GROUP):
        with pytest.raises(InvalidInput):
            await bob.call(ann.id, method, b'{"group_id": []}')
        with pytest.raises(PayloadTooLarge):
            await bob.call(ann.id, method, b" " * MIB)

    head = GroupQueueEntry(node_id=eve.id, task_id="eve", priority=1000, submitted_at=now(), waiting=1)
    update = GroupUpdate(group_id=entry.id, digest="", queue=(head,))
    with pytest.raises(InvalidInput):
        await ann.call(bob.id, UPDATE_GROUP, encode(update, queue=(head,) * 65))
    for node in (ann, bob):
        assert b"seats" not in await eve.call(node.id, UPDATE_GROUP, encode(update))
        assert node.groups.get("lab").queue == ()
        with pytest.raises(Forbidden):
            await eve.call(node.id, UPDATE_GROUP, encode(update, record=records.begin_term(entry.record, eve.id)))
    with pytest.raises(Forbidden):
        await eve.call(ann.id, JOIN_GROUP, entry.record.seats[1].model_dump_json().encode())
    assert ann.describe() == bob.describe() == ("ann", 1, ["ann", "bob"])

    names = ["lab", *(f"spam-{number}" for number in range(MAX_INVITATIONS_PER_NODE))]
    *accepted, excess = [(await eve.groups.create(name, 2)).id for name in names]
    for id in accepted:
        await eve.invite(ann, id)
    with pytest.raises(Conflict, match="too many open invitations"):
        await eve.invite(ann, excess)
    assert ann.groups.get("lab").id == entry.id, "an invitation does not hide the group with its name"
    for group in (accepted[0], "lab"):
        with pytest.raises(AlreadyExists):
            await ann.groups.join(group)
    await ann.groups.leave(accepted[0])
    await eve.invite(ann, excess)


def encode(update: GroupUpdate, **changes: object) -> bytes:
    return update.model_copy(update=changes).model_dump_json().encode()
