"""A gang stays on providers that reach each other, and its members are told how."""

from typing import Any

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.gang import DIRECT_ZONE, MachineRoute
from iarnet.models.provider import MACHINE_POOL_LABEL, ProviderCapabilities, ProviderState
from iarnet.models.task import TaskSpec
from iarnet.models.task_queue import QueueSnapshot
from iarnet.scheduling.queue.explanations import explain_placements
from iarnet.scheduling.queue.task_lifecycle import begin_attempt, build_task_instance
from iarnet.scheduling.queue.task_queue import plan_dispatch, require_possible_fit
from iarnet.scheduling.wait_explanation import explain_wait
from tests.unit.scheduling.queue.test_preemption import fill, start
from tests.unit.scheduling.queue.test_task_queue import NOW, build_provider, build_spec, build_tasks, plan

_ROUTES = {id: MachineRoute(zone=DIRECT_ZONE, address=f"192.0.2.{n}") for n, id in enumerate("ab", 1)}
_ROUTES["nat"] = MachineRoute(obstacle="nat is behind NAT")


def take_snapshot(count: int, *, nat_mib: int, **fields: Any) -> QueueSnapshot:
    """Return a gang of members with 50Mi, of which `a` and `b` have room for one each."""
    states = (build_provider("nat", nat_mib), build_provider("a", 50), build_provider("b", 50))
    queued = tuple(build_tasks(build_spec(50, count=count, gang=True, **fields)))
    return QueueSnapshot(queued=queued, providers=states, routes=_ROUTES, max_concurrent=100)


def list_providers(snapshot: QueueSnapshot) -> list[str]:
    return sorted(each.provider_id for each in plan_dispatch(snapshot))


def change_info(state: ProviderState, **changes: object) -> ProviderState:
    return state.model_copy(update={"info": state.info.model_copy(update=changes)})


def test_machine_behind_nat_runs_a_whole_gang_or_none_of_it() -> None:
    assert list_providers(take_snapshot(2, nat_mib=99)) == ["a", "b"]
    assert list_providers(take_snapshot(3, nat_mib=150)) == ["nat"] * 3
    assert list_providers(take_snapshot(2, nat_mib=1000, placement={"spread": "node"})) == ["a", "b"]


def test_decision_and_wait_name_the_machine_that_cannot_be_reached() -> None:
    started = take_snapshot(2, nat_mib=99)
    decision = explain_placements(started, plan_dispatch(started))[started.queued[0].id]
    assert [(each.provider_id, each.filter) for each in decision.rejections] == [("nat", "network")]

    waiting = take_snapshot(3, nat_mib=99)
    assert not any(each.provider_id or each.held for each in plan_dispatch(waiting))
    for member in waiting.queued:
        explanation = explain_wait(waiting, member)
        (rejection,) = explanation.rejections
        assert (rejection.provider_id, rejection.filter) == ("nat", "network")
        assert rejection.reason.endswith("because nat is behind NAT")
        assert rejection.reason in explanation.reason
        assert "2 of 3 members fit" in explanation.reason


@pytest.mark.parametrize(("other", "victims"), [("b", 2), ("nat", 0)])
def test_gang_preempts_only_on_machines_that_reach_each_other(other: str, victims: int) -> None:
    active = [*start(build_spec(50), on="a"), *start(build_spec(50), on=other)]
    queued = build_tasks(build_spec(50, count=2, gang=True, priority=1))
    decisions = plan(queued, [fill(id, 50, active) for id in ("a", other)], active=active, routes=_ROUTES)
    assert len(decisions[0].victims) == victims


@pytest.mark.parametrize(
    "changes", [{"capabilities": ProviderCapabilities(overlays=False)}, {"labels": {MACHINE_POOL_LABEL: "pool"}}]
)
def test_gang_that_would_mix_a_cluster_or_a_cloud_machine_with_another_provider_is_refused(changes: Any) -> None:
    states = [build_provider("a", 50), change_info(build_provider("b", 100), **changes)]
    require_possible_fit(build_spec(50, count=2, gang=True), states)
    with pytest.raises(InsufficientCapacity, match="that can reach each other have room for 2 of its 3 members"):
        require_possible_fit(build_spec(50, count=3, gang=True), states)


def read_variables(spec: TaskSpec, addresses: tuple[str, ...] = ()) -> dict[str, str | None]:
    member = begin_attempt(build_tasks(spec)[1], "a", NOW).update_attempt(gang_addresses=addresses)
    return {each.name: each.value for each in build_task_instance(member, "owner", 2).env}


def test_members_get_only_variables_that_work_and_their_own_take_precedence() -> None:
    spec = build_spec(count=2, gang=True, env={"MASTER_PORT": "1234"})
    together, apart = read_variables(spec), read_variables(spec, ("192.0.2.1", "192.0.2.2"))
    expected = {
        "RANK": "1",
        "PET_NODE_RANK": "1",
        "WORLD_SIZE": "2",
        "MASTER_PORT": "1234",
        "PET_MASTER_PORT": "1234",
    }
    assert expected.items() <= together.items() <= apart.items()
    assert (together.get("GLOO_SOCKET_IFNAME"), apart["GLOO_SOCKET_IFNAME"]) == (None, "gang0")

    process = read_variables(TaskSpec(type="process", command=("true",), count=2, gang=True))
    assert process["IARNET_GANG_RANK"] == "1"
    assert not process.keys() & {"MASTER_ADDR", "RANK", "IARNET_GANG_HOSTS"}
