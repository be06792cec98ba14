"""`iarnet apps branches` and `iarnet apps export` with real Git repositories."""

import subprocess
from pathlib import Path

import pytest

from tests.support.node.harness import NodeProcess
from tests.support.node.repository import example, repository


@pytest.mark.main_path
def test_branches_lists_branches_and_tags(running: NodeProcess, tmp_path: Path) -> None:
    source = repository(tmp_path / "source", README="text")
    for words in (("branch", "-m", "trunk"), ("branch", "feature/cart"), ("tag", "v1")):
        subprocess.run(["git", "-C", source.path, *words], check=True, timeout=60)
    rows = [
        line.split(maxsplit=1) for line in map(str.strip, running.ok("apps", "branches", source.url).out.splitlines())
    ]
    assert rows[1:] == [["feature/cart", "branch"], ["trunk", "default branch"], ["v1", "tag"]]
    found = running.ok("--json", "apps", "branches", str(source.path)).json
    assert found == {"default_branch": "trunk", "branches": ["feature/cart", "trunk"], "tags": ["v1"]}
    assert "[RepositoryNotFound]" in running.cli("apps", "branches", f"{source.url}-missing").err


def test_export_names_the_overrides_that_the_file_does_not_replace(running: NodeProcess, tmp_path: Path) -> None:
    source = example("shop", tmp_path)
    running.ok("apps", "import", source.url, "--name", "exported")
    try:
        assert running.ok("apps", "export", "exported", "--set", "api.replicas=2").err == ""
        done = running.ok("apps", "export", "exported", "--set", "api.replicas=2", "--set", "redis.remove=true")
        assert "keep them: redis.remove." in " ".join(done.err.split())
        assert "Did you mean 'redis'?" in running.cli("plan", "exported", "--set", "reddis.remove=true").err
    finally:
        running.ok("apps", "rm", "exported", "--yes")
