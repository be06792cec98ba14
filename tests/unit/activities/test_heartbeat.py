"""Many activities beat less often, and never so rarely that they are taken for dead."""

from activities.heartbeat import pause_s
from activities.options import DEPLOY


def test_many_beat_less_often_than_few() -> None:
    assert pause_s(1) == pause_s(5) < pause_s(25)


def test_one_heartbeat_may_be_lost_however_many_run() -> None:
    assert 2 * pause_s(10_000) < DEPLOY["heartbeat_timeout"].total_seconds()
