"""A move ends with exactly one copy in use, and that copy has everything that was written."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client
from temporalio.exceptions import ApplicationError, CancelledError

from activities.moves import MoveActivities
from activities.options import SHARED_TASK_QUEUE
from iarnet.errors import Conflict, InsufficientCapacity, ProviderRefused
from iarnet.models.app import AppOverrides
from iarnet.models.component import PlacementConstraints
from iarnet.models.move import MoveRequest, OpenMoveInput
from iarnet.models.provider import ProviderStatus
from iarnet.models.volume_helper import HELPER_COMPONENT
from iarnet.models.workflow_io import ChangeRequest
from tests.support.providers.provider_harness import eventually
from tests.workflows.move_harness import APP, DirectoryProvider, MoveHarness, run_move_harness
from tests.workflows.release_harness import NAMES, instance_name, no_hook, wait_for_error


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[MoveHarness]:
    async with run_move_harness(client, tmp_path, db=PlacementConstraints(providers=("near",))) as harness:
        yield harness


def read_rows(site: DirectoryProvider) -> str | None:
    file = site.get_path("db/data") / "rows"
    return file.read_text() if file.exists() else None


async def heal(harness: MoveHarness, client: Client) -> None:
    """Restore the running revision, as the health watch does."""
    request = ChangeRequest(app=APP, cause="recover", revision=(await harness.store.apps.get(APP)).revision)
    handle = await client.start_workflow("DeployApp", request, id=f"change.{APP}", task_queue=SHARED_TASK_QUEUE)
    assert await wait_for_error(handle) is None


async def require_failure(harness: MoveHarness, code: str, *components: str) -> ApplicationError:
    error = await wait_for_error(await harness.start_move(*components or ("db",)))
    assert isinstance(error, ApplicationError)
    assert error.type == code, error
    return error


async def require_untouched_source(harness: MoveHarness, status: str) -> None:
    move = await harness.get_move()
    assert (move.status, move.is_switched, move.spare_copy) == (status, False, "")
    assert (harness.locate("db"), harness.locate(HELPER_COMPONENT)) == (["near"], [])
    assert (read_rows(harness.near), harness.far.volumes, harness.far.networks) == ("first", set(), set())
    await require_original_application(harness)


async def require_original_application(harness: MoveHarness) -> None:
    app = await harness.store.apps.get(APP)
    assert (app.status, app.revision, app.settings.values) == ("running", 1, {})


async def set_target_status(harness: MoveHarness, status: ProviderStatus) -> None:
    (state,) = (each for each in await harness.store.providers.list_states() if each.info.id == "far")
    await harness.store.providers.save_state(state.model_copy(update={"status": status}))


async def test_accepted_move_waits_for_its_target(harness: MoveHarness) -> None:
    async def is_retrying() -> bool:
        pending = (await handle.describe()).raw_description.pending_activities
        return any(each.attempt > 1 for each in pending)

    await set_target_status(harness, "unreachable")
    handle = await harness.start_move("db")
    await eventually(is_retrying, "planning is retried", 30)
    await set_target_status(harness, "active")
    assert await wait_for_error(handle) is None
    assert (harness.locate("db"), read_rows(harness.far)) == (["far"], "first")


async def test_refusal_of_a_resumed_move_restores_the_placement(harness: MoveHarness) -> None:
    request = MoveRequest(app=APP, components=("db",), to="far")
    opening = OpenMoveInput(request=request, run_id="0123456789ab", actor="ada")
    open_move = MoveActivities(harness.mover).open_move
    assert (await open_move(opening)).placement_change
    await set_target_status(harness, "draining")
    with pytest.raises(Conflict, match="far is draining"):
        await open_move(opening)
    await require_untouched_source(harness, "failed")
    await set_target_status(harness, "active")
    with pytest.raises(Conflict, match="has ended"):
        await open_move(opening)
    await require_original_application(harness)


async def test_failure_restores_an_earlier_override(harness: MoveHarness) -> None:
    overrides = AppOverrides(values={"db.placement.provider": "near", "web.replicas": "2"})
    await harness.store.apps.set_overrides(APP, overrides)
    harness.far.volumes.add(f"{APP}/db/data")
    await require_failure(harness, "Conflict")
    assert (await harness.store.apps.get(APP)).settings == overrides


async def test_last_write_arrives_and_later_changes_follow_the_data(client: Client, tmp_path: Path) -> None:
    async with run_move_harness(client, tmp_path, db=PlacementConstraints(providers=("near",))) as harness:

        async def write_while_stopping(step: str, name: str) -> None:
            assert len(harness.locate("db")) <= 1
            if (step, name) == ("remove", instance_name(APP, "db", 1)) and harness.locate("db") == ["near"]:
                assert read_rows(harness.far) == "first", "the bulk is copied while the component runs"
                (harness.near.get_path("db/data") / "rows").write_text("final")

        harness.before_step = write_while_stopping
        before = {*await harness.instances(APP)}
        assert await wait_for_error(await harness.start_move("db")) is None
        move = await harness.get_move()
        assert (move.status, move.spare_copy, move.is_switched) == ("awaiting-confirmation", "near", True)
        assert move.downtime_s
        assert (read_rows(harness.near), read_rows(harness.far)) == ("final", "final")
        assert {*await harness.instances(APP)} == before - {instance_name(APP, "db", 1)}
        assert (harness.locate(HELPER_COMPONENT), await harness.store.volume_helpers.list_helpers()) == ([], [])
        assert (await harness.store.apps.get(APP)).settings.values == {"db.placement.provider": "near,far"}

        harness.far.remove_externally(next(i.name for _, i in harness.far.snapshot()))
        await heal(harness, client)
        assert harness.locate("db") == ["far"]
        error = await wait_for_error(await harness.start_move("db", to="near"))
        assert f"iarnet volumes moves confirm -a {APP} {move.id}" in str(error)


async def test_stateless_component_overlaps_and_stays(harness: MoveHarness, client: Client) -> None:
    counts = []

    async def count(step: str, name: str) -> None:
        counts.append(len(harness.locate("web")))

    harness.before_step = count
    assert await wait_for_error(await harness.start_move("web")) is None
    assert ((await harness.get_move()).status, min(counts)) == ("completed", 2)
    await heal(harness, client)
    assert (harness.locate("web"), harness.locate("api")) == (["far", "far"], ["near"])


async def test_without_tunnels_only_the_whole_application_moves(client: Client, tmp_path: Path) -> None:
    async with run_move_harness(client, tmp_path, tunnels=False) as harness:
        assert "would have to move too" in (await require_failure(harness, "Conflict")).message
        await require_untouched_source(harness, "failed")
        assert await wait_for_error(await harness.start_move(*NAMES)) is None
        assert (harness.near.snapshot(), harness.near.networks, read_rows(harness.far)) == ([], set(), "first")


@pytest.mark.parametrize("failing_pass", [1, 2], ids=["while-running", "while-stopped"])
async def test_full_target_leaves_the_source_running(harness: MoveHarness, failing_pass: int) -> None:
    steps = []

    async def fail(step: str, name: str) -> None:
        steps.append(step)
        if step == "receive" and steps.count(step) == failing_pass:
            raise InsufficientCapacity("A volume on far has no space left.")

    harness.before_step = fail
    await require_failure(harness, "InsufficientCapacity")
    await require_untouched_source(harness, "failed")


async def test_corrupt_copy_is_never_used(harness: MoveHarness) -> None:
    async def corrupt(step: str, name: str) -> None:
        if step == "seal":
            (harness.far.get_path("db/data") / "rows").write_text("fIrst")

    harness.before_step = corrupt
    assert "differs from the original" in (await require_failure(harness, "Conflict")).message
    await require_untouched_source(harness, "failed")


async def test_foreign_volume_on_the_target_is_kept(harness: MoveHarness) -> None:
    harness.far.volumes.add(f"{APP}/db/data")
    assert "already has a volume" in (await require_failure(harness, "Conflict")).message
    assert harness.far.volumes == {f"{APP}/db/data"}


async def test_cancellation_before_the_switch_restarts_the_source(harness: MoveHarness) -> None:
    async def cancel(step: str, name: str) -> None:
        if step == "seal":
            await handle.cancel()
            await asyncio.Event().wait()

    harness.before_step = cancel
    handle = await harness.start_move("db")
    assert isinstance(await wait_for_error(handle), CancelledError)
    await require_untouched_source(harness, "cancelled")


async def test_target_that_never_starts_returns_to_the_source(harness: MoveHarness) -> None:
    harness.broken = {instance_name(APP, "db", 3)}
    await require_failure(harness, "ProviderRefused")
    move = await harness.get_move()
    assert (move.status, move.is_switched, move.spare_copy) == ("failed", False, "far")
    assert (harness.locate("db"), read_rows(harness.far)) == (["near"], "first")
    await require_original_application(harness)


async def test_target_that_was_healthy_keeps_the_data(harness: MoveHarness) -> None:
    async def fail_after_the_start(step: str, name: str) -> None:
        if step == "remove" and "-db-" in name and harness.locate("db") == ["far"]:
            harness.before_step = no_hook
            raise ProviderRefused("The removal failed.")

    harness.before_step = fail_after_the_start
    await require_failure(harness, "ProviderRefused")
    move = await harness.get_move()
    assert (move.is_switched, move.spare_copy, harness.locate("db")) == (True, "near", ["far"])
    assert (await harness.store.apps.get(APP)).settings.values == {"db.placement.provider": "near,far"}


@pytest.mark.parametrize(("last_step", "home"), [("seal", "near"), ("create", "far")])
async def test_recovery_after_termination_uses_one_copy(
    harness: MoveHarness, client: Client, last_step: str, home: str
) -> None:
    terminated = asyncio.Event()

    async def terminate(step: str, name: str) -> None:
        if step == last_step and "helper" not in name and not terminated.is_set():
            await handle.terminate()
            terminated.set()
            raise ProviderRefused("The worker is gone.")

    async def is_open(workflow_id: str, run_id: str | None) -> bool:
        return False

    harness.before_step = terminate
    handle = await harness.start_move("db")
    await asyncio.wait_for(terminated.wait(), 60)
    await heal(harness, client)
    await harness.helpers.remove_abandoned(is_open)
    await harness.mover.end_abandoned(is_open)
    move = await harness.get_move()
    assert (move.status, harness.locate("db"), harness.locate(HELPER_COMPONENT)) == ("failed", [home], [])
    assert (read_rows(harness.near), read_rows(harness.far)) == ("first", "first" if home == "far" else None)
    assert move.spare_copy == ("near" if home == "far" else "")
    if home == "near":
        await require_original_application(harness)
