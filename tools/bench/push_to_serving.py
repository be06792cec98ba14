"""Benchmark: the time from a one-line commit until the new version serves, with a warm build cache."""

import asyncio
import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from secrets import token_hex

import httpx

from tests.support.node.harness import HTTP, InstalledNode, NodeProcess, run_node, until
from tests.support.node.load import generate_load
from tests.support.node.repository import Repository, repository
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE
from tests.support.webhooks import build_push
from tools.bench.docker_engine import ROOT, engine_url
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult

APP = "site"
GOAL = 0.7
_STATUS_GOAL_S = 0.25
_TIMEOUT_S = 300
_DOCKERFILE = f'FROM {IMAGE}\nCOPY index.html /pages/\nCMD ["httpd", "-f", "-p", "8080", "-h", "/pages"]\n'
_SERVICE = """  {name}:
    build: {name}
    init: true
    ports: ["127.0.0.1:{port}:8080"]
    healthcheck: {{test: "wget -q -O /dev/null http://127.0.0.1:8080/", interval: 1s, retries: 30}}
"""


@dataclass(frozen=True)
class Round:
    """Seconds from the commit until the first new response and until the tool has finished, and failed requests."""

    serving_s: float
    finished_s: float
    failures: int


async def run(generator: LoadGenerator, directory: Path, options: Options) -> list[BenchmarkResult]:
    """Alternate between a webhook and `docker compose up -d --build --wait`, then time `iarnet status`."""
    return await asyncio.to_thread(_measure, directory, options)


def _measure(directory: Path, options: Options) -> list[BenchmarkResult]:
    (ours, our_port), (theirs, their_port) = (_create_site(directory / name) for name in ("iarnet", "compose"))
    with run_node(directory / "node", engine_url(), kind=InstalledNode) as node, _open_compose(theirs) as compose_up:
        node.ok("deploy", ours.url, "--name", APP)
        secret = node.ok("deployments", "on-push", "set", APP, "--json").json["secret"]
        our_port = httpx.URL(node.address(APP, "web")).port or our_port
        pairs = [
            (_time_round(ours, our_port, partial(_push, node, secret)), _time_round(theirs, their_port, compose_up))
            for _ in range(options.rounds + 1)
        ][1:]  # the first round warms up
        status_s = statistics.median(_time_status(node) for _ in range(3 * options.rounds))
        node.ok("apps", "rm", APP, "--yes")
    iarnet, compose = (_summarize([pair[index] for pair in pairs]) for index in (0, 1))
    ratio = iarnet.serving_s / compose.finished_s
    return [
        BenchmarkResult(
            f"one-line commit to new version serving, warm cache, median of {options.rounds}",
            f"{iarnet.serving_s:.2f} s, {ratio:.2f}×; {iarnet.failures} failed requests;"
            f" finished after {iarnet.finished_s:.2f} s",
            f"≤ {GOAL}×, no failed request",
            f"docker compose up -d --build --wait: {compose.finished_s:.2f} s; {compose.failures} failed requests;"
            f" serving after {compose.serving_s:.2f} s",
            met=ratio <= GOAL and not iarnet.failures,
        ),
        BenchmarkResult(
            "`iarnet status APP`", f"{status_s:.2f} s", f"≤ {_STATUS_GOAL_S} s", met=status_s <= _STATUS_GOAL_S
        ),
    ]


def _create_site(directory: Path) -> tuple[Repository, int]:
    """Create a repository with two built services, and return it with the port of the one that changes."""
    ports = {"web": find_free_port(), "docs": find_free_port()}
    files = {f"{name}__Dockerfile": _DOCKERFILE for name in ports} | {f"{name}__index.html": name for name in ports}
    compose = "services:\n" + "".join(_SERVICE.format(name=name, port=port) for name, port in ports.items())
    return repository(directory, **{"compose.yaml": compose, **files}), ports["web"]


@contextmanager
def _open_compose(source: Repository) -> Iterator[Callable[[str], object]]:
    """Start the project with Compose, and yield a function that updates it."""
    install = [sys.executable, str(ROOT / "tools" / "setup" / "machine.py"), "docker-compose"]
    programs = subprocess.run(install, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()[-1]
    argv = [f"{programs}/docker-compose", "--project-name", f"iarnetbench{token_hex(3)}"]
    # Without buildx, Compose needs the engine's classic builder.
    environment = os.environ | {"DOCKER_HOST": engine_url(), "DOCKER_BUILDKIT": "0"}

    def call(*words: str) -> None:
        done = subprocess.run([*argv, *words], cwd=source.path, env=environment, capture_output=True, check=False)
        assert done.returncode == 0, done.stderr

    try:
        call("up", "-d", "--build", "--wait")
        yield lambda _: call("up", "-d", "--build", "--wait")
    finally:
        call("down", "--timeout", "1", "--rmi", "local")


def _time_round(source: Repository, port: int, deploy: Callable[[str], object]) -> Round:
    version = token_hex(8)
    commit = source.write("web/index.html", version).commit()
    with generate_load(port, per_s=20) as load, ThreadPoolExecutor(1) as pool:
        started_at = time.monotonic()
        serving_at = pool.submit(_wait_for_version, port, version)
        deploy(commit)
        finished_at = time.monotonic()
    return Round(serving_at.result() - started_at, finished_at - started_at, len(load.failures))


def _wait_for_version(port: int, version: str) -> float:
    deadline = time.monotonic() + _TIMEOUT_S
    while time.monotonic() < deadline:
        with suppress(httpx.TransportError):
            if HTTP.get(f"http://127.0.0.1:{port}/").text == version:
                return time.monotonic()
        time.sleep(0.025)
    raise TimeoutError(f"Port {port} does not serve the new version.")


def _push(node: NodeProcess, secret: str, commit: str) -> None:
    def find_result() -> str:
        newest = node.api("GET", f"/api/v1/apps/{APP}/push/deliveries?limit=1").json()["deliveries"][0]
        return "" if newest["status"] in ("pending", "deploying") else f"{newest['status']}: {newest['message']}"

    webhook = build_push("github", secret, commit)
    HTTP.post(
        f"{node.url}/api/v1/webhooks?app={APP}", headers=webhook.headers, content=webhook.body
    ).raise_for_status()
    result = until(find_result, "the deployment ends", _TIMEOUT_S)
    assert result.startswith("succeeded"), result


def _time_status(node: NodeProcess) -> float:
    """Time a new process with a user's environment, which does not have the node's settings."""
    environment = {name: value for name, value in node.environment.items() if not name.startswith("IARNET_")}
    environment["IARNET_DATA_DIR"] = str(node.data)
    argv = [str(Path(sys.executable).parent / "iarnet"), "status", APP]
    started_at = time.monotonic()
    subprocess.run(argv, env=environment, cwd=node.directory, capture_output=True, check=True)
    return time.monotonic() - started_at


def _summarize(rounds: list[Round]) -> Round:
    return Round(
        statistics.median(each.serving_s for each in rounds),
        statistics.median(each.finished_s for each in rounds),
        sum(each.failures for each in rounds),
    )
