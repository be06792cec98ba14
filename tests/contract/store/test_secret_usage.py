"""Masking by project, and how long a deleted value stays masked."""

from dataclasses import dataclass
from datetime import timedelta

import pytest

from iarnet.errors import QuotaExceeded
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app_log import LogSource, RetainedLine
from iarnet.models.task import TaskSpec
from iarnet.monitoring.retired_secrets import RetiredSecretCollector
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.secrets import masked_values
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.base import Clock
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, NAME, spec

KEY, VALUE = "@projects/blue/key", "CANARY-stored-value"


@dataclass
class Node:
    store: SqlStore
    clock: Clock

    async def start(self) -> None:
        self.secrets = EncryptedSecretStore(self.store.secrets, bytes(32), self.store.secret_usage)
        await self.secrets.check()

    async def run_instance(self, secret: str) -> None:
        versions = {secret: await self.secrets.get_version(secret)}
        await self.store.instances.record_intent(spec(secret_versions=versions), "box")

    async def is_masked_later(self) -> bool:
        await RetiredSecretCollector(self.store, self.secrets, lambda: self.clock() + timedelta(hours=1)).collect()
        for _ in range(2):
            await self.secrets.refresh_masking()
        return self.secrets.get_redactor("blue")(VALUE) == "***"


@pytest.fixture
async def node(store: SqlStore, clock: Clock) -> Node:
    for project, app in (("blue", "shop"), ("red", "rival")):
        await store.projects.create(project)
        await store.apps.create(app, GIT, project=project)
    await (started := Node(store, clock)).start()
    await started.secrets.put(KEY, VALUE)
    return started


async def test_a_project_is_masked_with_its_own_secrets_and_the_nodes(node: Node) -> None:
    foreign = ("@projects/red/a", "@projects/red/@registries/a/b", "apps/rival/a", "@alerts/red/a", "@backups/red/a")
    foreign += ("@webhooks/rival", "leases/a/b", "tls/example.org/a", "of-default")
    own = ("apps/shop/a", "@alerts/blue/a", "credentials/provider-a/token", "@signing-keys/a")
    for name in (*foreign, *own):
        await node.secrets.put(name, f"<{name}>")
    for _ in range(2):
        redact = node.secrets.get_redactor("blue")
        assert tuple(name for name in (*foreign, *own) if redact(f"<{name}>") == "***") == own
        assert {node.secrets.redact(f"<{name}>") for name in (*foreign, *own)} == {"***"}
        await node.start()


async def test_an_application_masks_what_it_has_received_from_anywhere(node: Node) -> None:
    other_process = node.secrets
    await node.start()
    await node.secrets.put("apps/shop/a", "generated-elsewhere")
    await node.secrets.put("apps/rival/a", "bound-by-an-administrator")
    await node.run_instance("apps/rival/a")
    await node.secrets.put("apps/rival/a", "rotated")
    redact = await other_process.load_app_redactor("shop")
    assert redact("generated-elsewhere bound-by-an-administrator") == "*** ***"


@pytest.mark.parametrize("is_replaced", [False, True])
async def test_former_value_is_masked_until_its_instance_is_gone(node: Node, is_replaced: bool) -> None:
    await node.run_instance(KEY)
    await (node.secrets.put(KEY, "another") if is_replaced else node.secrets.delete(KEY))
    await node.start()
    assert await node.secrets.names() == [KEY] * is_replaced
    assert node.secrets.redact(VALUE) == "***"
    assert await node.is_masked_later()
    await node.store.instances.delete(NAME)
    await node.store.instances.record_intent(spec(), "box")
    assert not await node.is_masked_later()
    assert (node.secrets.redact(VALUE), await node.store.secrets.list_names("@retired")) == (VALUE, [])
    assert (node.secrets.redact("another") == "***") == is_replaced


@pytest.mark.parametrize("holder", ["log", "build log", "task", "deployment"])
async def test_deleted_value_is_masked_while_something_can_show_it(node: Node, holder: str) -> None:
    store, now = node.store, node.clock()
    if holder == "log":
        await store.app_logs.append(LogSource("shop", "web", NAME), [RetainedLine(now, "stdout", VALUE)], 10_000)
    elif holder == "build log":
        await store.events.save_build_log("shop", "web", "web:1", (VALUE,))
    elif holder == "task":
        task = TaskSpec(image="busybox", command=("env",), secrets={"KEY": "key"})
        await store.tasks.submit(expand_submission([task], "key", "ann", now, "blue"))
    else:
        await store.deployments.begin(BeginChangeInput(app="shop", cause="deploy", workflow_id="w", run_id="r"))
    await node.secrets.delete(KEY)
    await node.start()
    assert await node.is_masked_later()


async def test_each_project_has_its_own_limit(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(masked_values, "MAX_PROJECT_PATTERNS", 12_400)
    await node.secrets.put(KEY, "\n".join(f"{n:020x}"[::-1] for n in range(12_400)))
    await node.secrets.delete(KEY)
    with pytest.raises(QuotaExceeded):
        await node.secrets.put(KEY, VALUE)
    await node.secrets.put("@projects/red/key", VALUE)
    assert not await node.is_masked_later()
    await node.secrets.put(KEY, VALUE)
