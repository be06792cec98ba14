"""The analysis, the transitions and the routes of rollouts."""

from datetime import timedelta

import pytest

from iarnet.apps.rollouts.analysis import judge_responses
from iarnet.apps.rollouts.lifecycle import abort_rollout, advance_rollout, is_dropped_candidate, promote_rollout
from iarnet.errors import Conflict
from iarnet.models.deployment import Deployment
from iarnet.models.rollout import Rollout, RolloutSide
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.traffic import ResponseCounts, Route, RouteBackend
from iarnet.planning.rollout_routes import add_rollout_routes
from tests.support.rollouts import START, build_rollout

CANARY = RolloutStrategy(strategy="canary")


def count(requests: int, errors: int = 0, ms: int = 10) -> ResponseCounts:
    return ResponseCounts(requests=requests, errors=errors, latencies={ms: requests})


def advance(rollout: Rollout, after_s: float, stable: ResponseCounts, candidate: ResponseCounts) -> Rollout:
    return advance_rollout(rollout, {"web": {1: stable, 2: candidate}}, START + timedelta(seconds=after_s))


def list_weights(route: Route) -> dict[tuple[str, int | None], int]:
    return {(backend.component, backend.revision): backend.weight for backend in route.to}


@pytest.mark.parametrize(
    ("stable", "candidate", "verdict"),
    [
        (count(1800), count(200, 10), "fail"),
        (count(100), count(10, 10), "fail"),
        (count(1800), count(200, ms=100), "fail"),
        (count(1800), count(200, ms=40), "pass"),
        (count(1800, 90), count(200, 10), "pass"),
        (count(1800, 36), count(200, 7), "inconclusive"),
        (count(1800), count(199), "inconclusive"),
        (count(0), count(5000), "inconclusive"),
        (count(1800), ResponseCounts(requests=5000), "inconclusive"),
    ],
)
def test_verdict(stable: ResponseCounts, candidate: ResponseCounts, verdict: str) -> None:
    assert judge_responses(stable, candidate, CANARY, is_warm=True)[0] == verdict


def test_each_step_needs_its_own_time_and_traffic() -> None:
    early = advance(build_rollout(), 59, count(1800), count(200))
    second = advance(early, 60, count(1800), count(200))
    idle = advance(second, 200, count(1800), count(200))
    assert [(r.status, r.step) for r in (early, second, idle)] == [("progressing", n) for n in (0, 1, 1)]
    assert advance(idle, 205, count(2000), count(400)).status == "promoting"


def test_missing_statistics_never_pass_and_end_in_a_rollback() -> None:
    passing = advance(build_rollout(), 30, count(1800), count(200))
    blind = advance_rollout(passing, None, START + timedelta(seconds=1859))
    assert (blind.status, blind.step) == ("progressing", 0)
    assert advance_rollout(blind, None, START + timedelta(seconds=1860)).status == "rolling-back"


def test_counts_survive_a_reset_of_the_gateway() -> None:
    rollout = build_rollout()
    for requests in (100, 5, 25):
        rollout = advance(rollout, 1, count(requests), count(requests))
    assert rollout.components[0].candidate.responses == count(120)


def test_approval_follows_the_last_step_and_errors_still_roll_back() -> None:
    strategy = RolloutStrategy(strategy="canary", steps=(20,), approval=True)
    with pytest.raises(Conflict, match="not passed"):
        promote_rollout(build_rollout(strategy), "ada", START)
    waiting = advance(build_rollout(strategy), 60, count(800), count(200))
    assert advance(waiting, 86_400, count(800), count(200)).status == "awaiting-approval"
    assert advance(waiting, 70, count(1600), count(400, 40)).status == "rolling-back"
    with pytest.raises(Conflict, match="cannot be aborted"):
        abort_rollout(promote_rollout(waiting, "ada", START), "", START)


def test_blue_green_switches_back_on_errors_until_the_stable_revision_is_removed() -> None:
    waiting = advance(build_rollout(RolloutStrategy(strategy="blue-green")), 0, count(500), count(0))
    switched = promote_rollout(waiting, "ada", START)
    assert advance(switched, 599, count(500), count(500)).status == "switched"
    assert advance(switched, 600, count(500), count(500)).status == "promoting"
    assert advance(switched, 10, count(500), count(500, 25)).status == "rolling-back"


def test_stable_share_is_divided_among_its_revision_numbers() -> None:
    (web,) = build_rollout().components
    web = web.model_copy(update={"stable": RolloutSide(instances={"a": 1, "b": 3, "c": 3})})
    default, preview = add_rollout_routes((), build_rollout(components=(web,)))
    assert list_weights(default) == {("web", 1): 3000, ("web", 3): 6000, ("web", 2): 1000}
    assert (preview.hosts, list_weights(preview)["web", 2]) == (("preview.localhost",), 10_000)


def test_routes_of_users_do_not_bypass_the_rollout() -> None:
    backends = (RouteBackend(component="web"), RouteBackend(component="other"))
    route = Route(id="half", app="shop", component="web", to=backends)
    divided, _, beta = add_rollout_routes([route], build_rollout(RolloutStrategy(strategy="ab", header="X-Beta=a=b")))
    assert list_weights(divided) == {("web", 1): 5000, ("web", 2): 0, ("other", None): 5000}
    assert (beta.headers, list_weights(beta)["web", 2]) == ({"X-Beta": "a=b"}, 5000)


@pytest.mark.parametrize(("status", "revision"), [("starting", 1), ("rolling-back", 1), ("promoting", 2)])
def test_one_revision_has_all_requests_while_instances_start_or_stop(status: str, revision: int) -> None:
    (route,) = add_rollout_routes((), build_rollout(status=status))
    assert list_weights(route)["web", revision] == 10_000


def test_a_dropped_revision_counts_as_released_when_it_is_deployed_again() -> None:
    end = START + timedelta(minutes=1)
    dropped, promoted = (build_rollout().with_status(status, "", end) for status in ("rolled-back", "promoted"))
    first = Deployment(
        id=dropped.id,
        app=dropped.app,
        number=2,
        epoch=2,
        cause="deploy",
        workflow_id="workflow",
        run_id="run",
        revision=dropped.revision,
        started_at=START - timedelta(seconds=5),
    )
    repair, again = (
        first.model_copy(update={"id": f"{dropped.app}.{number}", "started_at": end + timedelta(seconds=after_s)})
        for number, after_s in ((3, -30), (5, 30))
    )
    assert [is_dropped_candidate(each, [dropped]) for each in (first, repair, again)] == [True, True, False]
    assert not is_dropped_candidate(first, [promoted])
