"""Limits of the node and of registered providers bound what applications reserve."""

from pathlib import Path

from iarnet.models.resources import MIB
from tests.support.node.busybox import application, worker
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import run_node


def test_node_limits(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "capped", worker("one", resources="{memory: 64Mi, cpu: 0.25}"))
    with run_node(tmp_path / "node", docker_url, IARNET_MEMORY_LIMIT="256Mi", IARNET_CPU_LIMIT="0.6") as node:
        node.ok("deploy", source.url, "--name", "capped")
        state = node.api("GET", "/api/v1/providers/local-docker").json()
        assert (state["reserved"]["cpu_millis"], state["reserved"]["memory_bytes"]) == (250, 64 * MIB)
        listing = " ".join(node.ok("providers", "ls").out.split())
        assert "0.35 192Mi 0.25 cores, 64Mi" in listing

        error = expect_cli_error(node, "scale", "-a", "capped", "one=3", code="InsufficientCapacity", status=1)
        assert "cpu 0.75 requested, 0.6 free" in error["message"]
        assert node.api("GET", "/api/v1/apps/capped/settings").json()["values"] == {}

        wanted = ("--set", "one.replicas=3", "--set", "one.env.A=1", "--set", "one.cpu=0.1")
        expect_cli_error(
            node, "deploy", "capped", *wanted, "--set", "one.memory=1Gi", code="InsufficientCapacity", status=1
        )
        node.ok("retry", "capped", "--set", "one.memory=16Mi")
        assert len(node.instances("capped")) == 3
        assert node.api("GET", "/api/v1/apps/capped/settings").json()["values"]["one.env.A"] == "1"


def test_provider_limits(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "rented", worker("one", resources="{memory: 64Mi}"))
    with run_node(tmp_path / "node", docker_url, IARNET_DOCKER__HOST="none") as node:
        limits = ("--limit", "memory=100Mi", "--limit", "cpu=1.5")
        node.ok("providers", "create", "box", docker_url, "--config-value", "gateway=false", *limits)
        assert node.api("GET", "/api/v1/providers/box").json()["limits"]["cpu_millis"] == 1500
        node.ok("deploy", source.url, "--name", "rented")
        error = expect_cli_error(node, "scale", "-a", "rented", "one=2", code="InsufficientCapacity", status=1)
        assert "box: memory 128 MiB requested, 100 MiB free" in error["message"]
