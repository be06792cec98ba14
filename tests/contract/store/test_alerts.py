"""The evaluator and the dispatcher on a real database."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Any
from unittest.mock import AsyncMock

import pytest

from iarnet.errors import DeliveryFailed, NotFound
from iarnet.models.alert import Alert, Receiver, ReceiverRecord, Silence, receiver_secret_prefix
from iarnet.models.alert_rule import AlertRule, EventCondition
from iarnet.models.app import AppEvent
from iarnet.models.domains import Certificate, Domain
from iarnet.models.host import HostDisk, HostInfo, HostUsage
from iarnet.models.network import NodeInfo, Peer
from iarnet.models.node_process import NodeProcess
from iarnet.models.usage import TrafficReading, Usage, UsageReport
from iarnet.monitoring.alerts.delivery import MAX_ATTEMPTS, NotificationDispatcher, get_retry_time
from iarnet.monitoring.alerts.evaluator import AlertEvaluator
from iarnet.monitoring.alerts.samples import Observer
from iarnet.monitoring.alerts.sender import NotificationSender
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import COMMIT, GIT, NAME, ManualClock, instance, spec


class RecordingSender(NotificationSender):
    """Records messages. The real sender is tested in `tests/unit/monitoring/alerts` and end to end."""

    def __init__(self) -> None:
        self.is_up = True
        self.attempts = 0
        self.messages: list[str] = []

    async def send(self, receiver: Receiver, alerts: Sequence[Alert], now: datetime) -> None:
        self.attempts += 1
        if not self.is_up:
            raise DeliveryFailed("It is down.")
        self.messages.append(" ".join((alerts[0].state, *(alert.rule for alert in alerts))))


class Node:
    def __init__(self, store: SqlStore, clock: ManualClock) -> None:
        self.store, self.clock, self.sender, self.disk_percent = store, clock, RecordingSender(), 10.0
        self.evaluator = AlertEvaluator(
            store,
            Observer(store, "one", clock, measure_host=self._measure),
            EncryptedSecretStore(store.secrets, bytes(32)),
        )
        self.dispatcher = NotificationDispatcher(store, self.sender, "one", clock, group_wait_s=20)

    async def _measure(self) -> tuple[HostInfo, HostUsage]:
        disk = HostDisk.model_construct(path="/", percent=self.disk_percent)
        return HostInfo.model_construct(disks=(disk,)), HostUsage(measured_at=self.clock(), over_s=1)

    async def add_event(self, kind: str, **fields: Any) -> None:
        await self.store.events.add(AppEvent(time=self.clock(), app="shop", kind=kind, message="text", **fields))

    async def list_firing(self, after_s: float = 0) -> list[str]:
        self.clock.advance(after_s)
        await self.evaluator.evaluate()
        return sorted(r.alert.rule for r in await self.store.alerts.list_alerts() if r.alert.state == "firing")

    async def add_receiver(self, project: str = "default", scheme: str = "json", id: str = "r") -> None:
        secret = f"{receiver_secret_prefix(project)}/{id}"
        await self.store.secrets.put(f"{secret}/", b"sealed")
        await self.store.alert_receivers.save(
            Receiver(id=id, project=project, name="r", scheme=scheme, secret=secret)
        )

    async def deliver(self, after_s: float = 0) -> ReceiverRecord:
        self.clock.advance(after_s)
        await self.dispatcher.deliver(await self.store.alert_receivers.get("default", "r"))
        return await self.store.alert_receivers.get("default", "r")


@pytest.fixture
async def node(store: SqlStore, clock: ManualClock) -> Node:
    await store.apps.create("shop", GIT)
    await store.events.add(AppEvent(time=clock(), app="shop", kind="backup.failed", message="before the upgrade"))
    await store.alerts.load_state()
    return Node(store, clock)


async def test_notifications_wait_for_their_group(node: Node) -> None:
    await node.add_receiver()
    await node.add_event("change.failed")
    assert await node.list_firing() == ["deployment-failed"]
    assert (await node.deliver(after_s=19)).queued == 1
    await node.add_event("backup.failed")
    await node.list_firing()
    assert (await node.deliver(after_s=1)).queued == 0
    await Node(node.store, node.clock).list_firing()
    await node.deliver(after_s=60)
    assert node.sender.messages == ["firing deployment-failed backup-failed"]


async def test_retries_are_bounded_and_nothing_is_lost(node: Node) -> None:
    await node.add_receiver()
    await node.add_event("change.failed")
    await node.list_firing()
    node.sender.is_up = False
    assert get_retry_time(await node.deliver(after_s=20)) == node.clock() + timedelta(seconds=5)
    assert (await node.deliver(after_s=4)).status.failures == 1
    for _ in range(MAX_ATTEMPTS + 3):
        record = await node.deliver(after_s=600)
    assert (node.sender.attempts, get_retry_time(record), record.queued) == (MAX_ATTEMPTS, None, 1)

    node.sender.is_up = True
    await node.add_event("change.succeeded")
    assert await node.list_firing() == ["receiver-failing"]
    assert (await node.deliver(after_s=20)).queued == 0
    assert node.sender.messages == [
        "firing deployment-failed",
        "resolved deployment-failed",
        "firing receiver-failing",
    ]


async def test_alertmanager_gets_firing_alerts_again(node: Node) -> None:
    await node.add_receiver(scheme="alertmanager")
    await node.add_event("change.failed")
    await node.list_firing()
    for seconds in (0, 59, 1, 59):
        await node.deliver(after_s=seconds)
    assert node.sender.messages == ["firing deployment-failed"] * 2


async def test_one_of_two_nodes_wins(node: Node) -> None:
    alerts, receivers, until = node.store.alerts, node.store.alert_receivers, node.clock() + timedelta(minutes=1)
    state = await alerts.load_state()
    assert [await alerts.save_state(state, state.event_id, [], []) for _ in range(2)] == [True, False]
    await node.add_receiver()
    record = await receivers.get("default", "r")
    assert [await receivers.claim(record, name, until) for name in ("one", "two", "one")] == [True, False, True]
    node.clock.advance(61)
    assert await receivers.claim(record, "two", until)
    await receivers.finish(record, record.status.model_copy(update={"attempted_at": node.clock()}))
    assert not await receivers.claim(record, "one", until), "its view of the queue is outdated"


async def test_new_url_keeps_the_queue_and_drops_the_old_secret(node: Node) -> None:
    await node.add_receiver()
    await node.add_event("change.failed")
    await node.list_firing()
    await node.add_receiver(id="next")
    await node.list_firing()
    assert (await node.store.alert_receivers.get("default", "r")).queued == 1
    assert await node.store.secrets.list_names() == ["@alerts/default/next/"]


async def test_only_unplanned_stops_are_outages(node: Node) -> None:
    store = node.store
    await store.apps.set_running("shop", 1, COMMIT, 1)
    await store.instances.record_intent(spec(), "box")
    await store.instances.record(instance())
    await node.add_event("instance.restarted", instance=NAME, data={"planned": True})
    assert await node.list_firing() == []
    await store.instances.record(instance(state="exited"))
    await store.apps.set_status("shop", "deploying")
    assert await node.list_firing() == []
    await store.apps.set_status("shop", "running")
    assert await node.list_firing() == ["component-down"]


async def test_restart_between_two_evaluations_is_an_outage(node: Node) -> None:
    await node.store.apps.set_running("shop", 1, COMMIT, 1)
    await node.store.instances.record_intent(spec(), "box")
    await node.store.instances.record(instance())
    await node.add_event("instance.restarted", instance=NAME)
    assert [await node.list_firing(seconds) for seconds in (0, 10, 60)] == [["component-down"]] * 2 + [[]]


async def test_disk_peer_and_certificate(node: Node) -> None:
    store, now = node.store, node.clock()
    node.disk_percent = 90
    await store.peers.record("one", [Peer(info=NodeInfo(id="id", name="two"), status="dead", last_seen=now)])
    for host, kind in (("a.example.com", "uploaded"), ("short-lived.example.com", "acme")):
        await store.domains.put(Domain(host=host, app="shop", component="web", certificate=kind))
        period = {"not_before": now, "not_after": now + timedelta(days=6)}
        await store.domains.put_certificate(Certificate(host=host, chain="", key="", issuer="", **period))
    assert await node.list_firing() == ["certificate-expiring"]
    assert await node.list_firing(300) == ["certificate-expiring", "disk-filling", "node-lost"]


async def test_lost_process_fires_until_one_with_its_name_runs(node: Node) -> None:
    times = dict.fromkeys(("started_at", "heartbeat_at"), node.clock())
    process = NodeProcess(id="old", name="rack", role="worker", address="192.0.2.1:1", **times)
    table = await node.store.processes.heartbeat(process)
    # PostgreSQL has a clock of its own, so the heartbeat is aged in the result.
    lost = table.model_copy(update={"read_at": table.read_at + timedelta(minutes=1)})
    node.store.processes.read = AsyncMock(return_value=lost)
    assert [await node.list_firing(seconds) for seconds in (0, 30)] == [[], ["process-lost"]]
    successor = process.model_copy(update={"id": "new", "heartbeat_at": lost.read_at})
    node.store.processes.read.return_value = lost.model_copy(update={"processes": (*lost.processes, successor)})
    assert [await node.list_firing(seconds) for seconds in (1, 60)] == [["process-lost"], []]


async def test_latency_is_compared_with_its_history(node: Node) -> None:
    async def report(p95_s: float) -> None:
        node.clock.advance(300)
        traffic = (TrafficReading(app="shop", component="web", usage=Usage(requests_per_s=5, p95_s=p95_s)),)
        now = node.clock()
        await node.store.usage.record(
            UsageReport(kind="gateway", source="one", time=now, over_s=300, traffic=traffic)
        )

    for n in range(30):
        await report(0.1 + n % 3 / 100)
    firing = []
    for p95_s in (0.13, 0.9, 0.9, 0.9):
        await report(p95_s)
        firing.append(await node.list_firing())
    assert firing == [[], [], [], ["latency-anomaly"]]


async def test_deletions_remove_what_belongs_to_them(node: Node) -> None:
    store, condition = node.store, EventCondition(type="event", events=("a.b",))
    await store.projects.create("team")
    with pytest.raises(NotFound):
        await store.alerts.save_rule(AlertRule(name="r", project="team", app="shop", condition=condition))
    for project, app in (("team", None), ("default", "shop")):
        await store.alerts.save_rule(AlertRule(name="r", project=project, app=app, condition=condition))
        ends_at = node.clock() + timedelta(hours=1)
        await store.alerts.add_silence(
            Silence(id=f"{len(project):012}", project=project, app=app, actor="", ends_at=ends_at)
        )
    await node.add_receiver("team")
    await node.add_event("a.b")
    assert await node.list_firing() == ["r"]

    await store.apps.delete("shop")
    await store.projects.delete("team")
    assert await node.list_firing() == []
    assert await store.alerts.list_alerts(is_open=False) == []
    assert (await store.alerts.list_rules(), await store.alerts.list_silences()) == ([], [])
    assert (await store.alert_receivers.list_receivers(), await store.secrets.list_names()) == ([], [])
