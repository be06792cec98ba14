"""Every deployment reports the commit that it deploys."""

from pathlib import Path

from tests.support.node.busybox import application, render_manifest, worker
from tests.support.node.harness import NodeProcess


def test_deployments_print_their_commit(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "pinned-commit", worker("one"))
    deployed = running.ok("deploy", source.url, "--name", "pinned-commit")
    first = running.api("GET", "/api/v1/apps/pinned-commit").json()["commit"][:12]
    assert f"(commit {first})" in deployed.out

    second = source.write("iarnet.yaml", render_manifest(worker("one", resources="{memory: 900Gi}"))).commit()[:12]
    assert f"deployment of commit {second}: failed" in running.cli("deploy", "pinned-commit").err
    assert f"(commit {first})" in running.ok("scale", "-a", "pinned-commit", "one=2").out
    history = running.ok("deployments", "ls", "pinned-commit").out
    assert (history.count(first), history.count(second)) == (2, 1)
    running.ok("apps", "rm", "pinned-commit", "--yes")
