"""Runs discovery as a node does, and the real servers that it talks to.

Every test has its own network namespace, so the servers use their standard ports and reach nothing else.
"""

import asyncio
import functools
import json
import os
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any

import httpx

from iarnet.config.settings import Settings
from iarnet.models.network import NodeInfo
from iarnet.network.discovery import run_discovery
from tests.conftest import skip_missing
from tests.support.node.hosts import create_internet
from tests.support.processes import bind_to_parent
from tests.support.tiers import require
from tests.support.traffic.certificate_signer import Signer

MACHINE = Path(__file__).parents[4] / "tools" / "setup" / "machine.py"
WITHIN_S = 30.0
HTTP = httpx.Client(verify=False, timeout=10, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0))
Logs = Sequence[Any]


def isolated(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Run an async test on the first host, 10.130.0.1, of its `internet` fixture or of a new network.

    The test has its own event loop, so that no thread of the shared loop stays in the namespace.
    """

    @functools.wraps(test)
    def run(**fixtures: Any) -> None:
        with (
            nullcontext(fixtures["internet"]) if "internet" in fixtures else create_internet() as internet,
            internet.add_host().enter(),
            asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner,
        ):
            runner.run(test(**fixtures))

    return run


class DiscoveringNode:
    """Records what discovery reports to one node. Tests change `info` to change the node's description."""

    def __init__(self, info: NodeInfo) -> None:
        self.info = info
        self.reports: list[list[str]] = []

    async def describe(self) -> NodeInfo:
        return self.info

    def record(self, addresses: Sequence[str]) -> None:
        self.reports.append(list(addresses))

    def update(self, **fields: Any) -> None:
        self.info = self.info.model_copy(update=fields)

    @property
    def seen(self) -> set[str]:
        return {address for report in self.reports for address in report}

    async def wait_for(self, *addresses: str) -> None:
        """Wait for a new report of exactly these addresses."""
        start = len(self.reports)
        try:
            await eventually(lambda: set(addresses) in map(set, self.reports[start:]))
        except TimeoutError:
            raise AssertionError(f"expected {addresses}; the last reports were {self.reports[-3:]}") from None


@asynccontextmanager
async def run_node(
    name: str, address: str = "", *, initial_peers: Sequence[str] = (), listen: str = ":0", **discovery: Any
) -> AsyncIterator[DiscoveringNode]:
    """Run discovery with the given `discovery` section, and check that it runs until it is cancelled."""
    values = {"data_dir": "/unused", "initial_peers": initial_peers, "peer_listen_addr": listen}
    values |= {"discovery": {"interval_s": 0.3} | discovery}
    node = DiscoveringNode(NodeInfo(id=f"id-{name}", name=name, address=address))
    task = asyncio.create_task(run_discovery(Settings.model_validate(values), node.describe, node.record))
    try:
        yield node
    finally:
        task.cancel()
        await asyncio.wait([task])
    assert task.cancelled(), task.exception()


async def eventually(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(WITHIN_S):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.02)


def list_events(logs: Logs, level: str, containing: str = "") -> list[Any]:
    return [entry for entry in logs if entry["log_level"] == level and containing in entry["event"]]


@functools.cache
def find_program(name: str) -> Path:
    """Install a program if necessary. Call it before entering a namespace, which has no access to the registry."""
    require("third-party")
    done = subprocess.run([sys.executable, MACHINE, name], capture_output=True, text=True, check=False)
    if done.returncode:
        skip_missing(f"{name} ({done.stderr.strip()[-300:]})")
    return Path(done.stdout.splitlines()[-1]) / name


class Server:
    """A server process that can be killed and started again. It does not outlive the test run."""

    def __init__(self, argv: Sequence[str | Path], directory: Path, is_ready: Callable[[], object]) -> None:
        self._argv = argv
        self._log = directory / "server.log"
        self._is_ready = is_ready
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, *, wait: bool = True) -> None:
        with self._log.open("ab") as log:
            environment = {"PATH": os.environ["PATH"], "HOME": str(self._log.parent)}
            self._process = subprocess.Popen(
                bind_to_parent(*self._argv, signal="KILL"), stdout=log, stderr=log, env=environment
            )
        if wait:
            self.wait_until_ready()

    def wait_until_ready(self) -> None:
        deadline = time.monotonic() + WITHIN_S
        while self._process and self._process.poll() is None and time.monotonic() < deadline:
            with suppress(httpx.HTTPError):
                if self._is_ready():
                    return
            time.sleep(0.02)
        raise AssertionError(f"{self._argv[0]} did not start:\n{self._log.read_text()[-3000:]}")

    def kill(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    @contextmanager
    def run(self, *, wait: bool = True) -> Iterator["Server"]:
        try:
            self.start(wait=wait)
            yield self
        finally:
            self.kill()


def create_consul(program: Path, directory: Path, **configuration: Any) -> Server:
    """Return an agent on 127.0.0.1:8500 that keeps its state in memory."""
    file = directory / "consul.json"
    file.write_text(json.dumps({"disable_update_check": True, "connect": {"enabled": False}} | configuration))
    argv = [program, "agent", "-dev", "-bind=127.0.0.1", "-node=test", "-log-level=warn", "-config-file", file]
    return Server(argv, directory, lambda: ":8300" in HTTP.get("http://127.0.0.1:8500/v1/status/leader").text)


def write_tls_files(directory: Path) -> dict[str, str]:
    """Return the paths of a CA and of a certificate for `localhost`, by their keys in a `tls` section."""
    signer = Signer()
    contents = dict(zip(("ca_file", "cert_file", "key_file"), (signer.pem, *signer.sign("localhost")), strict=True))
    for name, content in contents.items():
        (directory / name).write_text(content)
    return {name: str(directory / name) for name in contents}
