"""The timeouts of activities fit together. `tests/unit/docs/test_timeouts.py` checks that every wait has one."""

from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities import options
from activities.options import with_rollback_deadline
from iarnet.config.settings import load_settings
from iarnet.errors import InvalidConfig
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.workflows.test_saga import FakeChangeActivities
from workers.pools import ActivityGroups, create_workers, run_workers

OPTIONS: dict[str, Any] = {k: v for k, v in vars(options).items() if k.isupper() and isinstance(v, dict)}


def test_unreachable_node_is_detected_quickly() -> None:
    """The schedule-to-start timeout is the same for all activities."""
    key = "schedule_to_start_timeout"
    assert {found[key].total_seconds() for found in OPTIONS.values() if key in found} == {15}


async def test_busy_node_is_not_mistaken_for_unreachable(client: Client, tmp_path: Path) -> None:
    secrets = EncryptedSecretStore.open(MemoryCiphertextStore(), tmp_path / "key")
    activities = FakeChangeActivities().all()
    pool = create_workers(
        client,
        "busy",
        ActivityGroups(shared=activities, node_local=[], watches=activities, builds=activities),
        secrets,
    )
    async with run_workers(pool):
        assert all((worker.config()["max_concurrent_activities"] or 0) >= 100 for worker in pool)


@pytest.mark.parametrize(
    ("key", "within"), [("builds.timeout_s", "BUILD_OPTIONS"), ("git.timeout_s", "SOURCE_OPTIONS")]
)
def test_configured_timeout_must_be_below_activity_timeout(tmp_path: Path, key: str, within: str) -> None:
    """An activity timeout causes a retry, whereas a configured timeout fails with a clear error."""
    name = f"IARNET_{key.upper().replace('.', '__')}"
    given = f"{OPTIONS[within]['start_to_close_timeout'].total_seconds():g}"
    with pytest.raises(InvalidConfig, match=rf"{key}.* must be less than or equal to \d+, not .*{given}"):
        load_settings(None, {"HOME": str(tmp_path), name: given}, {})


@pytest.mark.parametrize("name", ["BUILD_OPTIONS", "DEPLOY_OPTIONS", "REMOVE_OPTIONS", "PREPARE_OPTIONS"])
def test_rollback_has_one_deadline_for_all_attempts(name: str) -> None:
    rollback = with_rollback_deadline(OPTIONS[name])
    assert (
        rollback["schedule_to_close_timeout"]
        > rollback["start_to_close_timeout"]
        == OPTIONS[name]["start_to_close_timeout"]
    )
    assert rollback["retry_policy"].maximum_attempts == 0
    assert rollback["cancellation_type"] == OPTIONS[name]["cancellation_type"]
