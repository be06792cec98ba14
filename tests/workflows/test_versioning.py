"""Worker Versioning on a real Temporal server: a run finishes on the version it started on."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

from temporalio.api.enums.v1 import EventType
from temporalio.client import Client, WorkflowHandle
from temporalio.common import PinnedVersioningOverride, VersioningOverride, WorkerDeploymentVersion

from activities.options import SHARED_TASK_QUEUE
from iarnet.models.source import GitSource
from iarnet.models.watch_state import HealthWatchState
from iarnet.models.workflow_io import ChangeRequest
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.workflows.test_saga import NODE, FakeChangeActivities
from workers.payload_converter import DATA_CONVERTER
from workers.pools import ActivityGroups, create_workers, run_workers
from workers.temporal import versioning
from workers.temporal.version_unpinning import unpin_orphaned_runs


async def test_new_runs_use_new_version_while_old_runs_stay_pinned(isolated_client: Client, tmp_path: Path) -> None:
    old, new = FakeChangeActivities(held="finish"), FakeChangeActivities()
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(run_build(isolated_client, old, "1.9", secrets))
        await versioning.set_current_worker_version(isolated_client, "1.9")
        old_run = await start_deployment(isolated_client, "began")
        watch = await isolated_client.start_workflow(
            "HealthWatch", HealthWatchState(app="w"), id="watch.w", task_queue=SHARED_TASK_QUEUE
        )
        await old.reached.wait()
        await watch.query("state")

        await stack.enter_async_context(run_build(isolated_client, new, "1.10", secrets))
        await versioning.set_current_worker_version(isolated_client, "1.10")
        new_run = await start_deployment(isolated_client, "fresh")
        await new_run.result()
        await watch.signal("end")
        await watch.result()
        old.go.set()
        await old_run.result()
        assert await list_builds(old_run) == {"1.9"}
        assert await list_builds(new_run) == {"1.10"}
        assert await list_builds(watch) == {"1.9", "1.10"}, "watches upgrade automatically"


async def test_run_without_workers_continues_on_current_build(isolated_client: Client, tmp_path: Path) -> None:
    """Otherwise it would wait forever, even after a cancellation."""
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    async with run_build(isolated_client, FakeChangeActivities(), "1", secrets):
        await versioning.set_current_worker_version(isolated_client, "1")
        # Any task queue registers the version, but a run can be pinned only to one that has polled for workflows.
        await (await start_deployment(isolated_client, "first")).result()
    orphaned = await start_deployment(
        isolated_client,
        "left",
        PinnedVersioningOverride(WorkerDeploymentVersion(versioning.WORKER_DEPLOYMENT_NAME, "1")),
    )
    async with run_build(isolated_client, FakeChangeActivities(), "2", secrets), asyncio.timeout(40):
        await versioning.set_current_worker_version(isolated_client, "2")
        result = asyncio.create_task(orphaned.result())
        while not (await asyncio.wait([result], timeout=0.1))[0]:
            await unpin_orphaned_runs(isolated_client, "2")
        await result
        assert await list_builds(orphaned) == {"2"}


async def test_leader_without_a_build_gets_new_runs(isolated_client: Client, tmp_path: Path) -> None:
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    assert not await versioning.is_versioned(isolated_client)
    async with run_build(isolated_client, FakeChangeActivities(), "1", secrets):
        await versioning.set_current_worker_version(isolated_client, "1")
    async with run_build(isolated_client, FakeChangeActivities(), "", secrets), asyncio.timeout(40):
        assert await versioning.is_versioned(isolated_client)
        await versioning.set_current_worker_version(isolated_client, "")
        await (await start_deployment(isolated_client, "plain")).result()


@asynccontextmanager
async def run_build(
    client: Client, activities: FakeChangeActivities, build: str, secrets: EncryptedSecretStore
) -> AsyncIterator[None]:
    """Run the workers of one build. All builds belong to the same node and share its task queues."""
    all_activities = activities.all()
    groups = ActivityGroups(shared=all_activities, node_local=[], watches=all_activities, builds=all_activities)
    # A separate client, as in a separate process: a client allows only one worker per task queue.
    own_client = await Client.connect(
        client.service_client.config.target_host, namespace=client.namespace, data_converter=DATA_CONVERTER
    )
    async with run_workers(create_workers(own_client, NODE, groups, secrets, build)):
        yield


async def start_deployment(
    client: Client, app: str, override: VersioningOverride | None = None
) -> WorkflowHandle[Any, Any]:
    change = ChangeRequest(app=app, git=GitSource(url="https://example.org/shop.git"))
    return await client.start_workflow(
        "DeployApp", change, id=f"change.{app}", task_queue=SHARED_TASK_QUEUE, versioning_override=override
    )


async def list_builds(handle: WorkflowHandle[Any, Any]) -> set[str]:
    """Return the builds that completed workflow tasks of the run."""
    return {
        event.workflow_task_completed_event_attributes.deployment_version.build_id
        async for event in handle.fetch_history_events()
        if event.event_type == EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED
    }
