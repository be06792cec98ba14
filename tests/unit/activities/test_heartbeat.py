"""The heartbeat interval grows with the load but stays well below the heartbeat timeout."""

from activities.heartbeat import heartbeat_interval_s
from activities.options import DEPLOY_OPTIONS
from iarnet.runtime.local_health import MAX_SLOWDOWN


def test_interval_grows_with_number_of_activities() -> None:
    assert heartbeat_interval_s(1) == heartbeat_interval_s(5) < heartbeat_interval_s(25)


def test_one_lost_heartbeat_is_tolerated_at_any_load() -> None:
    assert 2 * heartbeat_interval_s(10_000) < DEPLOY_OPTIONS["heartbeat_timeout"].total_seconds()


def test_heartbeats_of_an_overloaded_node_arrive_in_time() -> None:
    assert MAX_SLOWDOWN * heartbeat_interval_s(10_000) < DEPLOY_OPTIONS["heartbeat_timeout"].total_seconds()
