"""`make cluster` and `make cluster-down`."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import httpx
import psutil
import pytest

from tests.support.node.harness import until
from tests.support.node.hosts import create_internet
from tools.cluster.supervisor import LOCK_FILE, TOPOLOGY_FILE, Topology
from workers.process.quickstart import CHECKOUT_DIR

pytestmark = [pytest.mark.e2e, pytest.mark.slow]


def run(*argv: str) -> str:
    done = subprocess.run(argv, cwd=CHECKOUT_DIR, capture_output=True, text=True, timeout=280, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.usefixtures("docker_url")
@pytest.mark.timeout(900)  # starts the cluster twice, and each start has its own limit
def test_starts_and_removes_the_cluster_repeatedly(tmp_path: Path) -> None:
    directory = tmp_path / "cluster"
    command = (sys.executable, "-m", "tools.cluster", f"--directory={directory}")
    with create_internet():  # skips without root
        try:
            output = run(*command, "up")
            assert re.findall(r"Runs: +(.*)", output) == ["redis, web", "api, postgres", "api, worker"]
            (url,) = re.findall(r"The shop: (\S+)", output)
            assert all(httpx.get(f"{url}/status", timeout=40).json().values())
            for line in re.findall(r"(?:Command line|Docker): +(.*)", output):
                run(*shlex.split(line))

            assert f"The shop: {url}\n" in run(*command, "up")

            topology = Topology.model_validate_json((directory / TOPOLOGY_FILE).read_text())
            processes = psutil.Process(int((directory / LOCK_FILE).read_text())).children(recursive=True)
        finally:
            run(*command, "down")

    until(lambda: not any(process.is_running() for process in processes), "all processes have ended")
    assert not directory.exists()
    assert not any(Path(node.docker_url.removeprefix("unix://")).parent.exists() for node in topology.nodes)
    assert run(*command, "down") == "Nothing to remove.\n"
