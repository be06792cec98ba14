"""Administrators reach Temporal with its own tools."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.e2e.command_line import run_cli
from tests.e2e.harness import PROGRAMS, NodeProcess
from tests.e2e.repository import repository

pytestmark = [pytest.mark.e2e, pytest.mark.docker]

APP = """
components:
  web: {kind: web, image: busybox:stable, command: httpd -f -p 8081 -h /etc, ports: [8081]}
"""


@pytest.fixture(scope="module")
def source_url(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Deploy the application `vault`, and return its Git URL."""
    url = repository(tmp_path_factory.mktemp("vault") / "vault", iarnet_DOT_yaml=APP).url
    running.ok("deploy", url, "--name", "vault")
    return url


def test_setup_lets_the_temporal_cli_use_plain_json(running: NodeProcess, source_url: str, tmp_path: Path) -> None:
    file = tmp_path / "temporal.toml"
    file.write_text('[profile.cloud]\naddress = "elsewhere.example:7233"\n')
    environment = running.environment | {"TEMPORAL_CONFIG_FILE": str(file)}
    for _ in range(2):
        done = run_cli(["temporal", "setup"], environment, tmp_path, 60)
        assert done.code == 0, done.err
    assert running.token not in done.out
    assert file.stat().st_mode & 0o077 == 0
    refused = run_cli(["temporal", "setup", "--profile", "cloud"], environment, tmp_path, 60)
    assert (refused.code != 0, "--profile" in refused.err) == (True, True)
    assert "elsewhere.example" in file.read_text()

    request = json.dumps({"app": "by-hand", "git": {"url": source_url}})
    start = ["--type", "ImportApp", "--task-queue", "iarnet", "--workflow-id", "import.by-hand.1", "--input", request]
    command = [str(PROGRAMS / "temporal"), "workflow", "execute", *start, "--output", "json"]
    executed = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=True)
    assert json.loads(executed.stdout)["result"]["changed"] is True
