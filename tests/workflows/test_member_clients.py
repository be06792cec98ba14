"""The bindings and the password of a resource that gains, has and loses replicas."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities import bindings as binding_activities
from activities.bindings import BindingActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import SHARED_TASK_QUEUE
from iarnet.data.bindings.commands import Server
from iarnet.data.bindings.connections import describe_connection
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.models.resource_binding import BindingOptions, ResourceBinding, RotateRequest
from iarnet.models.source import GitSource
from tests.workflows.member_harness import CATALOG, MemberHarness, run_member_harness
from tests.workflows.move_harness import APP
from tests.workflows.release_harness import NODE, clock, wait_for_error
from workers.pools import ActivityGroups


@pytest.fixture
async def harness(client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[MemberHarness]:
    def add_activities(self: MemberHarness) -> ActivityGroups:
        groups, own = (
            build_activities(self),
            BindingActivities(self.store, self.secrets, self.providers, CATALOG, clock),
        )
        shared = (
            *(own.update_read_addresses, own.close_unused_paths, own.plan_binding_change),
            *(own.generate_password, own.finish_password_change, own.find_restart_obstacle),
            *(own.list_password_users, own.plan_password_restart),
            NodeSelectionActivities(NODE).select_node,
        )
        return replace(groups, shared=[*groups.shared, *shared], node_local=[*groups.node_local, own.switch_password])

    async def record_password(server: Server, command: Sequence[str], password: str) -> None:
        created.log.append(f"rotate {server.spec.component}")

    build_activities = MemberHarness._activities
    monkeypatch.setattr(MemberHarness, "_activities", add_activities)
    monkeypatch.setattr(binding_activities, "set_password", record_password)
    async with run_member_harness(client, tmp_path, "abc") as created:
        yield created


async def test_a_binding_keeps_its_variables_when_replicas_come_and_go(harness: MemberHarness) -> None:
    async def describe() -> tuple[str, list[int | None]]:
        [binding] = await store.resource_bindings.list_bindings("till")
        assert binding.access_port == original.access_port
        assert binding.env[: len(original.env)] == original.env
        reads = next((each.value or "" for each in binding.env if each.name == "DATABASE_READ_URL"), "")
        return reads.rpartition(":")[2], [rule.port for rule in await store.firewall.list_rules(APP)]

    store, options = harness.store, BindingOptions(resource=APP)
    assert await harness.create() is None
    await store.apps.create("till", GitSource(url="https://example.org/till.git"))
    fields = dict(options) | describe_connection(CATALOG, await store.resources.get(APP), options)
    origin = {"app": "till", "created_at": clock(), "created_by": "me"}
    original = await store.resource_bindings.add(ResourceBinding.model_validate(fields | origin))
    assert await describe() == ("", [5432])

    assert await harness.set(replicas=3) is None
    assert await describe() == ("{{shop.read_port}}/app", [5432, 5433])
    harness.primary = None
    assert await harness.set(replicas=1) is not None
    assert await describe() == ("{{shop.read_port}}/app", [5432, 5433])
    harness.primary = "member-1"
    assert await harness.set(replicas=1) is None
    assert await describe() == ("{{shop.port}}/app", [5432])


async def test_a_rotation_restarts_members_only_if_the_quorum_holds(harness: MemberHarness, client: Client) -> None:
    async def rotate() -> Any:
        await ReplicationMonitor(harness.store, harness.providers, CATALOG, clock).check(APP)
        harness.log.clear()
        handle = await client.start_workflow(
            "RotateCredentials", RotateRequest(resource=APP), id=f"rotate.{APP}", task_queue=SHARED_TASK_QUEUE
        )
        assert await wait_for_error(handle) is None
        return await handle.result()

    assert await harness.create(replicas=3) is None
    harness.primary = "member-2"
    assert (await rotate())["notes"] == []
    steps = [entry for entry in harness.log if entry.startswith(("rotate", "step-down", "remove", "start"))]
    # They restart in the reverse of the order in which they started, and they started concurrently.
    members = [entry.split()[1] for entry in steps if entry.startswith("step-down")]
    assert sorted(members) == ["member-1", "member-2", "member-3"]
    restarts = [f"{step} {member}" for member in members for step in ("step-down", "remove", "start")]
    assert steps == ["rotate member-2", *restarts]

    await harness.lose(harness.locations["member-3"])
    assert "member-3 is unreachable" in (await rotate())["notes"][0]
    assert harness.log == ["rotate member-2"]
