"""Redeployments that change the port of a component."""

from pathlib import Path

import pytest

from tests.support.node.busybox import SERVE, application, render_manifest, server
from tests.support.node.harness import HTTP, NodeProcess

pytestmark = pytest.mark.main_path


def test_redeployment_changes_the_container_port(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "moved", server(health="{type: http, path: /}"))
    running.ok("deploy", source.url, "--name", "moved")

    command = SERVE.replace("8080", "9090").replace("echo ok", "echo moved")
    changed = server(command=command, ports="[9090]", health="{type: http, path: /}")
    source.write("iarnet.yaml", render_manifest(changed)).commit()
    running.ok("deploy", "moved")

    assert HTTP.get(running.address("moved")).text == "moved\n"
