"""`CertificateWatch` with a real store and the internal CA. A failing CA is faked."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from temporalio.api.enums.v1 import EventType
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowHandle
from temporalio.testing import ActivityEnvironment
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from activities.certificates import CertificateActivities, ensure_certificate_watch
from activities.errors import ActivityFailureInterceptor
from activities.node_selection import NodeSelectionActivities
from activities.options import SHARED_TASK_QUEUE, node_task_queue
from iarnet.errors import AuthorityRefused, GatewayUnavailable, NotFound, RateLimited
from iarnet.models.activity_io import CertificateStatus
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.models.source import GitSource
from iarnet.models.traffic import Service
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.certificates.base import IssuedCertificate, PublishChallenge
from iarnet.traffic.certificates.internal_ca import InternalCA
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.stores import new_store
from workers.node import utc_now
from workflows.registry import WORKFLOWS
from workflows.runtime.interceptor import WorkflowFailureInterceptor

HOST = "shop.example.org"
NODE = "here"
WITHIN_S = 30.0
DAY_S = 86_400


class FakeGateway(NoopGateway):
    """Counts refreshes, and fails them while `broken`."""

    def __init__(self) -> None:
        self.refreshes = 0
        self.broken = False

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        self.refreshes += 1
        if self.broken:
            raise GatewayUnavailable("Envoy is unreachable")


class FakeIssuer:
    """Issuer that publishes a challenge and then delegates to `act`."""

    def __init__(self, act: Callable[[], Awaitable[IssuedCertificate]]) -> None:
        self.act = act
        self.calls = 0

    async def issue(self, host: str, publish_challenge: PublishChallenge) -> IssuedCertificate:
        self.calls += 1
        await publish_challenge(AcmeChallenge(host=host, token="t", answer="t.a"))
        return await self.act()


class CertificateHarness:
    def __init__(self, store: SqlStore, client: Client) -> None:
        self.store = store
        self.client = client
        self.secrets = EncryptedSecretStore(store.secrets, bytes(32))
        self.gateway = FakeGateway()
        self.internal_ca = InternalCA(self.secrets, NODE, utc_now, [HOST])
        self.acme = FakeIssuer(self.sign)
        issuers = {"internal": self.internal_ca, "acme": self.acme}
        self.activities = CertificateActivities(store, self.secrets, self.gateway, issuers, utc_now)

    async def sign(self) -> IssuedCertificate:
        async def skip_challenge(challenge: AcmeChallenge) -> None: ...

        return await self.internal_ca.issue(HOST, skip_challenge)

    async def add(self, kind: Any, **values: Any) -> None:
        await self.store.domains.put(Domain(host=HOST, app="shop", component="web", certificate=kind, **values))

    async def remove(self) -> None:
        await self.store.domains.delete(HOST)
        await self.signal_changed()

    async def signal_changed(self) -> None:
        await ensure_certificate_watch(self.client, HOST, changed=True)

    @property
    def watch(self) -> WorkflowHandle[Any, Any]:
        return self.client.get_workflow_handle(f"certificate.{HOST}")

    async def certificate(self, unlike: Certificate | None = None) -> Certificate:
        """Wait until a certificate other than `unlike` is in use."""
        refreshes = self.gateway.refreshes

        async def new() -> Certificate | None:
            found = await self.store.domains.get_certificate(HOST)
            return found if found != unlike and self.gateway.refreshes >= refreshes else None

        return await until(new)

    async def problem(self) -> str:
        async def current() -> str:
            return (await self.store.domains.get(HOST)).problem

        return await until(current)

    async def wait_until_no_problem(self) -> None:
        async def is_cleared() -> bool:
            return not (await self.store.domains.get(HOST)).problem

        await until(is_cleared)

    async def keys(self) -> list[str]:
        return await self.secrets.names("tls")

    async def events(self, kind: str) -> list[str]:
        return [event.message for event in await self.store.events.list("shop") if event.kind == kind]

    async def timers(self) -> list[float]:
        """Return the durations of the timers that the workflow has started."""
        events = (await self.watch.fetch_history()).events
        started = [
            e.timer_started_event_attributes for e in events if e.event_type == EventType.EVENT_TYPE_TIMER_STARTED
        ]
        return [timer.start_to_fire_timeout.ToTimedelta().total_seconds() for timer in started]


async def until(probe: Callable[[], Awaitable[Any]]) -> Any:
    async with asyncio.timeout(WITHIN_S):
        while True:
            if found := await probe():
                return found
            await asyncio.sleep(0.02)


@pytest.fixture
async def harness(tmp_path: Path, client: Client) -> AsyncIterator[CertificateHarness]:
    async with _start_harness(tmp_path, client) as harness:
        yield harness


@asynccontextmanager
async def _start_harness(tmp_path: Path, client: Client) -> AsyncIterator[CertificateHarness]:
    store = await new_store(tmp_path / "iarnet.db", utc_now)
    await store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    harness = CertificateHarness(store, client)
    async with run_workers(harness):
        yield harness
        if await store.domains.list():
            await harness.remove()
        await asyncio.wait_for(harness.watch.result(), WITHIN_S)
        assert await harness.keys() == []
    await store.aclose()


@asynccontextmanager
async def run_workers(harness: CertificateHarness) -> AsyncIterator[None]:
    activities = harness.activities
    anywhere = [
        activities.get_certificate_status,
        activities.set_domain_error,
        activities.delete_certificate_keys,
        NodeSelectionActivities(NODE).select_node,
    ]
    failures = ActivityFailureInterceptor(harness.secrets)
    async with (
        Worker(
            harness.client,
            task_queue=SHARED_TASK_QUEUE,
            workflows=WORKFLOWS,
            activities=anywhere,
            workflow_runner=UnsandboxedWorkflowRunner(),
            interceptors=[failures, WorkflowFailureInterceptor()],
        ),
        Worker(
            harness.client,
            task_queue=node_task_queue(NODE),
            activities=[activities.issue_certificate],
            interceptors=[failures],
        ),
    ):
        yield


async def test_acme_is_left_to_a_cluster_until_the_application_leaves_it(harness: CertificateHarness) -> None:
    async def move(provider_id: str, *, is_native: bool) -> None:
        place = {"provider_id": provider_id, "address": "10.0.0.1", "subnet": "10.0.0.0/24", "is_native": is_native}
        service = Service.model_validate({"app": "shop", "component": "web", "port": 80} | place)
        await harness.store.traffic.set_services("shop", provider_id, [service])

    async def count_checks() -> int:
        history = await harness.watch.fetch_history()
        return sum(event.HasField("timer_started_event_attributes") for event in history.events)

    await move("cluster", is_native=True)
    await harness.add("acme", problem="an earlier failure")
    await ensure_certificate_watch(harness.client, HOST)
    assert await until(harness.timers) == [30]
    await harness.wait_until_no_problem()

    async def has_checked_again() -> bool:
        return await count_checks() > 1

    await harness.store.traffic.set_services("shop", "cluster", [])  # stopped
    await harness.signal_changed()
    await until(has_checked_again)
    assert harness.acme.calls == 0

    await move("docker", is_native=False)
    await harness.signal_changed()
    assert (await harness.certificate()).from_acme
    assert harness.acme.calls == 1


async def test_domain_has_certificate_until_removed(harness: CertificateHarness) -> None:
    await harness.add("internal")
    await ensure_certificate_watch(harness.client, HOST)
    issued = await harness.certificate()
    assert await harness.keys() == [issued.key]
    assert "BEGIN PRIVATE KEY" in await harness.secrets.get(issued.key)
    assert "IARNet authority of here" in issued.issuer
    [message] = await until(lambda: harness.events("certificate.issued"))
    assert message.startswith(f"certificate for {HOST} issued by {issued.issuer}, valid until ")
    assert await until(harness.timers) == [DAY_S]
    await harness.remove()
    await asyncio.wait_for(harness.watch.result(), WITHIN_S)
    assert (await harness.watch.describe()).status == WorkflowExecutionStatus.COMPLETED


async def test_renews_after_two_thirds_of_lifetime(harness: CertificateHarness) -> None:
    await harness.add("internal")
    await ensure_certificate_watch(harness.client, HOST)
    first = await harness.certificate()
    await until(harness.timers)
    due_soon = {"not_before": utc_now() - timedelta(days=60), "not_after": utc_now() + timedelta(days=30, seconds=6)}
    await harness.store.domains.put_certificate(first.model_copy(update=due_soon))
    await harness.signal_changed()
    await until(lambda: has_several(harness.timers))
    aged = await harness.store.domains.get_certificate(HOST)
    second = await harness.certificate(unlike=aged)
    assert second.key != first.key
    await until(lambda: equals(harness.keys, [second.key]))
    assert (await harness.timers())[1] < 6
    assert len(await harness.events("certificate.issued")) == 2


async def test_renewal_time_is_based_on_full_lifetime(harness: CertificateHarness) -> None:
    await harness.add("internal")
    await ensure_certificate_watch(harness.client, HOST)
    issued = await harness.certificate()
    status: CertificateStatus = await ActivityEnvironment().run(harness.activities.get_certificate_status, HOST)
    assert status.renew_at
    assert (status.renew_at - issued.not_before) / (issued.not_after - issued.not_before) == pytest.approx(2 / 3)
    assert status.expires_at == issued.not_after


async def has_several(probe: Callable[[], Awaitable[list[Any]]]) -> bool:
    return len(await probe()) > 1


async def equals(probe: Callable[[], Awaitable[Any]], wanted: Any) -> bool:
    return bool(await probe() == wanted)


async def test_ca_error_is_recorded_once_and_retried_on_signal(harness: CertificateHarness) -> None:
    async def refuse() -> IssuedCertificate:
        raise AuthorityRefused("example.com says: connection refused", hint="Open port 80.")

    harness.acme.act = refuse
    await harness.add("acme")
    await ensure_certificate_watch(harness.client, HOST)
    assert await harness.problem() == "example.com says: connection refused. Open port 80."
    await until(harness.timers)
    await harness.signal_changed()
    await until(lambda: has_several(harness.timers))
    assert harness.acme.calls == 2
    assert await harness.timers() == [pytest.approx(60, abs=5), pytest.approx(180, abs=5)]
    assert len(await harness.events("certificate.failed")) == 1
    assert await harness.store.domains.list_challenges() == []
    harness.acme.act = harness.sign
    await harness.signal_changed()
    await harness.certificate()
    await harness.wait_until_no_problem()


async def test_respects_ca_rate_limit(harness: CertificateHarness) -> None:
    async def limit() -> IssuedCertificate:
        limited = RateLimited("example.com says: too many")
        limited.retry_after_s = 12_345
        raise limited

    harness.acme.act = limit
    await harness.add("acme")
    await ensure_certificate_watch(harness.client, HOST)
    assert await harness.problem() == "example.com says: too many"
    assert await until(harness.timers) == [pytest.approx(12_345, abs=5)]


async def test_keeps_current_certificate_while_issuance_fails(harness: CertificateHarness) -> None:
    await harness.add("internal")
    await ensure_certificate_watch(harness.client, HOST)
    first = await harness.certificate()

    async def refuse() -> IssuedCertificate:
        raise AuthorityRefused("no")

    harness.acme.act = refuse
    await harness.add("acme")
    await harness.signal_changed()
    assert (
        await harness.problem() == f"no. The current certificate is valid until {first.not_after:%Y-%m-%d %H:%M} UTC."
    )
    assert await harness.store.domains.get_certificate(HOST) == first
    assert await harness.keys() == [first.key]


async def test_certificate_uploaded_during_issuance_is_not_replaced(harness: CertificateHarness) -> None:
    began, go = asyncio.Event(), asyncio.Event()

    async def slow() -> IssuedCertificate:
        began.set()
        await go.wait()
        return await harness.sign()

    harness.acme.act = slow
    await harness.add("acme")
    await ensure_certificate_watch(harness.client, HOST)
    await asyncio.wait_for(began.wait(), WITHIN_S)
    uploaded = (await harness.sign()).certificate
    await harness.add("uploaded")
    await harness.store.domains.put_certificate(uploaded)
    await harness.signal_changed()
    go.set()
    assert await until(harness.timers) == [DAY_S]
    assert await harness.store.domains.get_certificate(HOST) == uploaded
    assert (await harness.store.domains.get(HOST)).problem == ""


async def test_reports_expired_uploaded_certificate(harness: CertificateHarness) -> None:
    await harness.add("uploaded")
    old = (await harness.sign()).certificate
    await harness.store.domains.put_certificate(old.model_copy(update={"not_after": utc_now() - timedelta(days=1)}))
    await ensure_certificate_watch(harness.client, HOST)
    assert "expired on" in await harness.problem()


async def test_unreachable_gateway_does_not_cause_reissuance(harness: CertificateHarness) -> None:
    harness.gateway.broken = True
    await harness.add("internal")
    await ensure_certificate_watch(harness.client, HOST)
    assert await harness.problem() == "Envoy is unreachable"
    await until(harness.timers)
    first = await harness.certificate()
    harness.gateway.broken = False
    await harness.signal_changed()
    await until(lambda: has_several(harness.timers))
    assert await harness.store.domains.get_certificate(HOST) == first


async def test_a_domain_without_certificate_has_no_watch(harness: CertificateHarness) -> None:
    await harness.add("none")
    await ensure_certificate_watch(harness.client, HOST)
    await asyncio.wait_for(harness.watch.result(), WITHIN_S)
    await harness.add("internal")
    await harness.signal_changed()
    await harness.certificate()


async def test_deletes_keys_of_removed_domain(harness: CertificateHarness) -> None:
    await harness.secrets.put(f"tls/{HOST}/0", "left over")
    await harness.signal_changed()
    await asyncio.wait_for(harness.watch.result(), WITHIN_S)
    with pytest.raises(NotFound):
        await harness.secrets.get(f"tls/{HOST}/0")


async def test_retry_signal_survives_continue_as_new(tmp_path: Path, continue_as_new_client: Client) -> None:
    async def refuse() -> IssuedCertificate:
        raise AuthorityRefused("no")

    async with _start_harness(tmp_path, continue_as_new_client) as harness:
        harness.acme.act = refuse
        await harness.add("acme")
        await ensure_certificate_watch(continue_as_new_client, HOST)
        await until(harness.timers)
        await harness.signal_changed()

        async def asked_again() -> bool:
            return harness.acme.calls == 2

        await until(asked_again)
