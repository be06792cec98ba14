"""A shop takes orders on three hosts. The one with the database's primary and the controller loses power."""

import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.data.replicated_shop import APP, DATABASE, open_shop, run_in_member
from tests.support.node.cluster import create_cluster, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.three_hosts import is_controller

pytestmark = pytest.mark.timeout(1800)


def test_database_host_dies(tmp_path: Path, docker_url: str, record_property: Callable[[str, object], None]) -> None:
    with create_cluster(tmp_path / "nodes") as cluster, open_shop(cluster, tmp_path) as shop:
        n1, n2, n3 = shop.nodes
        if shop.wait_until_replicated() is not n1:
            run_in_member(n1, "iarnet-member", "promote")
        assert shop.wait_until_replicated() is n1
        assert is_controller(n1, APP)
        assert is_controller(n1, DATABASE)
        until(lambda: not n1.api("GET", f"/api/v1/apps/{APP}").json()["single_points_of_failure"], "it is redundant")

        with shop.keep_ordering():
            shop.wait_for_orders(n1, n2, n3)
            began = time.monotonic()
            n1.kill_host()
            lost = time.monotonic()

            # Nobody runs a command.
            shop.wait_for_orders(n2, n3)
            record_property("pause_s", round(shop.measure_pause_s(began), 1))
            assert shop.list_missing_orders(n2) == set()

            # The standby has taken over, and tells the operator what is missing.
            until(lambda: is_controller(n2, APP) and is_controller(n2, DATABASE), "n2 is the controller", 180)
            words = ("degraded", "primary", "unreachable")
            until(lambda: all(word in n2.cli("status", DATABASE).out for word in words), "status has the roles", 120)

            # The host returns, and its member follows the new primary.
            n1.restart_host()
            wait_for_convergence(n1, n2, n3)
            assert shop.wait_until_replicated() is not n1
            shop.wait_for_orders(n1, n2, n3)

        assert shop.list_missing_orders(n1) == set()
        n2.ok("backups", "create", DATABASE)
        # Neither the adoption nor the host's return has interrupted the others.
        assert shop.list_failures_after_resuming(lost, n2, n3) == []
