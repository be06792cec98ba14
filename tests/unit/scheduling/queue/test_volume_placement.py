"""Where tasks that mount volumes and host directories start, and why they wait."""

from typing import Any

import pytest
from pydantic import ValidationError

from iarnet.errors import InsufficientCapacity
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.models.task import TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.models.task_volumes import HostDirectory, VolumeStatus
from iarnet.scheduling.placement.volumes import add_volume_locations
from iarnet.scheduling.queue.explanations import explain_placements
from iarnet.scheduling.queue.task_queue import QueueDecision, plan_dispatch, require_possible_fit
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks

WRITE = {"name": "corpus", "path": "/data"}
READ = WRITE | {"read_only": True}
PROVIDERS = tuple(build_provider(id, 100) for id in ("a", "b", "c"))


def build_snapshot(
    *specs: TaskSpec, providers: tuple[ProviderState, ...] = PROVIDERS, **status: Any
) -> QueueSnapshot:
    volumes = {"corpus": VolumeStatus(**{"provider_id": "b"} | status)}
    return QueueSnapshot(
        queued=tuple(build_tasks(*specs)),
        providers=providers,
        max_concurrent=10,
        volumes={"default": volumes},
        context=add_volume_locations(PlacementContext(), volumes),
    )


def decide(mount: dict[str, Any], count: int = 1, **fields: Any) -> list[QueueDecision]:
    return plan_dispatch(build_snapshot(build_spec(60, volumes=[mount], count=count), **fields))


def with_capabilities(state: ProviderState, **changes: Any) -> ProviderState:
    capabilities = state.info.capabilities.model_copy(update=changes)
    return state.model_copy(update={"info": state.info.model_copy(update={"capabilities": capabilities})})


def test_writers_run_only_where_the_volume_is() -> None:
    first, second = decide(WRITE, 2)
    assert (first.provider_id, second.provider_id) == ("b", "")
    assert "a: task writes to corpus, which is on b" in second.reason
    assert decide(WRITE, provider_id="c")[0].provider_id == "c"


def test_readers_prefer_the_volume_and_its_current_copies_but_run_anywhere() -> None:
    assert {each.provider_id for each in decide(READ, 2, copies={"a": False, "c": True})} == {"b", "c"}
    assert {each.provider_id for each in decide(READ, 3)} == {"a", "b", "c"}
    snapshot = build_snapshot(build_spec(volumes=[READ]))
    (explained,) = explain_placements(snapshot, plan_dispatch(snapshot)).values()
    assert [(each.provider_id, each.parts["data"]) for each in explained.scores] == [("b", 10), ("a", 0), ("c", 0)]


@pytest.mark.parametrize("mount", [READ, WRITE])
def test_work_waits_for_its_volume_without_holding_up_others(mount: dict[str, Any]) -> None:
    specs = build_spec(100, volumes=[mount]), build_spec(100, count=3)
    waiting, *others = plan_dispatch(build_snapshot(*specs, obstacle="is being moved"))
    assert waiting.reason == "Waiting for a volume: corpus is being moved."
    assert all(each.provider_id for each in others)
    reason = "Waiting for a volume: corpus is on b, which is unreachable."
    assert decide(mount, is_reachable=False)[0].reason == reason


def test_only_a_copy_can_be_read_while_the_volume_is_unreachable() -> None:
    down = {"providers": (PROVIDERS[0], PROVIDERS[2]), "is_reachable": False, "copies": {"c": False}}
    first, second = decide(READ, 2, **down)
    assert (first.provider_id, second.provider_id) == ("c", "")
    assert "a: task reads corpus, of which the provider has no copy" in second.reason
    assert not decide(WRITE, **down)[0].provider_id


def test_a_claim_in_another_namespace_can_be_read_but_not_written() -> None:
    cluster = [with_capabilities(PROVIDERS[1], shared_volumes=False)]
    volumes = {"corpus": VolumeStatus(provider_id="b")}
    require_possible_fit(build_spec(volumes=[READ]), cluster, volumes=volumes)
    with pytest.raises(InsufficientCapacity, match="in another namespace than the tasks"):
        require_possible_fit(build_spec(volumes=[WRITE]), cluster, volumes=volumes)


def test_host_directories_are_mounted_only_where_they_are_offered() -> None:
    offering = with_capabilities(PROVIDERS[2], host_directories=(HostDirectory(path="/srv/data"),))
    providers, mount = (*PROVIDERS[:2], offering), {"path": "/data", "read_only": True}
    assert decide(mount | {"host_path": "/srv/data//images/"}, providers=providers)[0].provider_id == "c"
    for path in ("/srv", "/srv/database"):
        with pytest.raises(InsufficientCapacity, match=f"{path}, which the provider does not offer"):
            require_possible_fit(build_spec(volumes=[mount | {"host_path": path}]), providers)


@pytest.mark.parametrize(
    ("volumes", "problem"),
    [
        ([WRITE, {"name": "other", "path": "/data/"}], "overlap"),
        ([WRITE, {"name": "other", "path": "/data/more"}], "overlap"),
        ([WRITE, READ | {"path": "/again"}], "mounted twice"),
        ([WRITE | {"path": "/iarnet/output"}], "at or below /iarnet"),
        ([WRITE | {"path": "/"}], "other than /"),
        ([WRITE | {"path": "data"}], "absolute path"),
        ([{"host_path": "/srv/data/../../etc", "path": "/data", "read_only": True}], "without '..'"),
        ([{"host_path": "/srv/data", "path": "/data"}], "only be mounted with read_only"),
        ([READ | {"host_path": "/srv/data"}], "either name or host_path"),
    ],
)
def test_invalid_mounts_are_refused(volumes: list[Any], problem: str) -> None:
    with pytest.raises(ValidationError, match=problem):
        build_spec(volumes=volumes)
