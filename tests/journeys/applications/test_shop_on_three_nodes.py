"""An operator runs the shop on three nodes, one behind NAT, and updates it under load. Then its database crashes."""

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import httpx
import psutil
import pytest

from tests.support.node.harness import until
from tests.support.node.hosts import create_internet
from tests.support.node.load import generate_load
from tests.support.shop import keep_ordering
from tools.cluster.supervisor import LOCK_FILE
from workers.process.quickstart import CHECKOUT_DIR

pytestmark = pytest.mark.timeout(1800)

SHOP = "--filter=label=iarnet.app=shop"
PLACEMENT = [["redis", "web"], ["api", "postgres"], ["api", "worker"]]


@pytest.fixture
def directory(tmp_path: Path, docker_url: str) -> Iterator[Path]:
    with create_internet():  # skips without root
        yield tmp_path / "cluster"
        make_cluster("down", tmp_path / "cluster")


def test_shop_on_three_nodes(directory: Path) -> None:
    # `make cluster` deploys the shop, and prints the commands for each node. It can be repeated.
    output = make_cluster("up", directory)
    (url,) = re.findall(r"The shop: (\S+)", output)
    nodes = [shlex.split(line) for line in re.findall(r"Command line: +(.*) status", output)]
    engines = [shlex.split(line) for line in re.findall(r"Docker: +(.*) ps", output)]
    assert [line.split(", ") for line in re.findall(r"Runs: +(.*)", output)] == PLACEMENT
    for node in nodes:
        run(*node, "status")
    assert f"The shop: {url}\n" in make_cluster("up", directory)
    iarnet = nodes[0]

    # An update replaces only what has changed, and no request fails.
    before = list(map(list_containers, engines))
    with generate_load(httpx.URL(url).port or 80, per_s=20, path="/api/products") as load:
        until(lambda: load.count >= 20, "requests are answered")
        run(*iarnet, "deploy", "shop", "--set=api.env.RELEASE=2", "--set=web.env.RELEASE=2")
        answered = load.count
        until(lambda: load.count >= answered + 20, "the new instances answer")
    assert load.failures == []
    after = list(map(list_containers, engines))
    assert [sorted(each.values()) for each in after] == PLACEMENT
    replaced = [new[key] for old, new in zip(before, after, strict=True) for key in new if key not in old]
    assert replaced == ["web", "api", "api"]
    assert "Uvicorn running" in run(*iarnet, "logs", "shop", "-c", "api", "--search=Uvicorn")

    # The database on another node crashes while customers order. It returns with every confirmed order.
    with keep_ordering(url) as orders:
        run(*engines[1], "kill", *(key for key, component in after[1].items() if component == "postgres"))
    query = 'psql -U "${POSTGRES_USER:-postgres}" -d "$POSTGRES_DB" -Atc "SELECT id FROM orders"'
    assert set(map(int, run(*iarnet, "exec", "-a", "shop", "postgres", "--", "sh", "-c", query).split())) >= set(
        orders
    )

    # Deleting the shop empties every engine, and `make cluster-down` removes the rest.
    run(*iarnet, "apps", "rm", "shop", "--yes", "--delete-data")
    for listing in (("ps", "--all"), ("network", "ls"), ("volume", "ls")):
        assert [run(*engine, *listing, "--quiet", SHOP) for engine in engines] == ["", "", ""]
    processes = psutil.Process(int((directory / LOCK_FILE).read_text())).children(recursive=True)
    make_cluster("down", directory)
    until(lambda: not any(process.is_running() for process in processes), "all processes have ended")
    assert not directory.exists()
    assert not any(Path(engine[-1].removeprefix("unix://")).parent.exists() for engine in engines)
    assert make_cluster("down", directory) == "Nothing to remove.\n"


def make_cluster(command: str, directory: Path) -> str:
    return run(sys.executable, "-m", "tools.cluster", f"--directory={directory}", command)


def list_containers(engine: list[str]) -> dict[str, str]:
    """Return the component of each running container of the shop, by ID."""
    listing = run(*engine, "ps", SHOP, '--format={{.ID}} {{.Label "iarnet.component"}}')
    return dict(line.split() for line in listing.splitlines())


def run(*argv: str) -> str:
    done = subprocess.run(argv, cwd=CHECKOUT_DIR, capture_output=True, text=True, timeout=1200, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
