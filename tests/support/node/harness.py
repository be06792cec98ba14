"""A node in its own process, with helpers for its CLI, API and Temporal server."""

import json
import os
import secrets
import signal
import subprocess
import sys
import time
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import Any, ClassVar, Protocol, TypeVar

import httpx
import psutil

from tests.support.node import node_fork
from tests.support.node.command_line import CommandResult, run_cli
from tests.support.processes import bind_to_parent
from tests.support.providers.docker_engine import sweeping_client
from workers.temporal.embedded_server import TemporalSockets, find_temporal_processes, open_temporal_sockets

PROGRAMS = Path(sys.executable).parent
# One connection per request. `verify=False` avoids loading the CA bundle, which takes 25 ms; no test here uses TLS.
HTTP = httpx.Client(verify=False, timeout=60, limits=httpx.Limits(max_keepalive_connections=0))
T = TypeVar("T")


def until(condition: Callable[[], T], description: str, within_s: float = 60.0) -> T:
    """Poll until `condition` returns a true value and return it; fail with the last value at the deadline.

    The interval grows, because fast polling takes CPU time from the node.
    """
    deadline = time.monotonic() + within_s
    pause = 0.03
    result = condition()
    while not result:
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {within_s:g} s: {description}; last: {result!r}")
        time.sleep(pause)
        pause = min(0.3, pause * 1.2)
        result = condition()
    return result


class Process(Protocol):
    """The part of `subprocess.Popen` that a node needs."""

    @property
    def pid(self) -> int: ...

    def poll(self) -> int | None: ...

    def wait(self, timeout: float) -> int: ...

    def send_signal(self, number: int) -> None: ...


def list_tls_options(settings: Mapping[str, str]) -> list[str]:
    """Return the options with which Temporal's CLI connects as a node with these variables does."""
    options = {"CA_FILE": "ca-path", "CERT_FILE": "cert-path", "KEY_FILE": "key-path", "SERVER_NAME": "server-name"}
    values = {option: settings.get(f"IARNET_TEMPORAL__TLS__{key}") for key, option in options.items()}
    return [f"--tls-{option}={value}" for option, value in values.items() if value]


@dataclass
class NodeProcess:
    """`iarnet up` with its own data directory, name, ports and networks. `run` replaces the command."""

    directory: Path
    docker_url: str
    name: str = field(default_factory=lambda: f"t{secrets.token_hex(4)}")
    extra: dict[str, str] = field(default_factory=dict)
    run: Callable[[], None] | None = None
    process: Process | None = None
    command: ClassVar[str] = "up"
    _sockets: dict[int, TemporalSockets] = field(default_factory=dict, init=False)
    _resources: ExitStack = field(default_factory=ExitStack, init=False)

    @property
    def data(self) -> Path:
        return self.directory / "data"

    @property
    def log(self) -> Path:
        return self.directory / "node.log"

    @property
    def environment(self) -> dict[str, str]:
        # Keep bytecode; otherwise every start compiles all modules again.
        ours = ("IARNET_", "PYTHONDONTWRITEBYTECODE")
        clean = {k: v for k, v in os.environ.items() if not k.startswith(ours)}
        # Below the kernel's ephemeral port range.
        first = 10_000 + zlib.crc32(self.name.encode()) % 4096 * 5
        return clean | {
            "IARNET_DATA_DIR": str(self.data),
            "IARNET_CONTEXTS_FILE": str(self.directory / "contexts.json"),
            "IARNET_NODE_NAME": self.name,
            "IARNET_LISTEN_ADDR": "127.0.0.1:0",
            "IARNET_PEER_LISTEN_ADDR": "none",
            "IARNET_TEMPORAL__PORT": "0",
            "IARNET_TEMPORAL__UI_PORT": "0",
            "IARNET_DOCKER__HOST": self.docker_url,
            "IARNET_DOCKER__PUBLISH_PORTS": f"{first}-{first + 20}",
            "IARNET_GIT__ALLOW_FILE": "true",
            "IARNET_GIT__SHARED_DIRECTORY": "/",
            "IARNET_TASKS__PROCESS__ENABLED": "false",
            "IARNET_TASKS__VM__ENABLED": "false",
            "NO_COLOR": "1",
            **self.extra,
        }

    def up(self, within_s: float = 60.0) -> float:
        """Start the node and return the seconds until its API responds."""
        began = time.monotonic()
        self.start()
        until(self._is_up, f"{self.name} is up: {self.tail()}", within_s)
        return time.monotonic() - began

    def start(self) -> None:
        """Start the node without waiting for it."""
        self.directory.mkdir(parents=True, exist_ok=True)
        (self.data / "address").unlink(missing_ok=True)
        self.process = self.launch()

    def launch(self) -> Process:
        run = self.run or partial(node_fork.run_command, self.command)
        # No respawn, so that a test can inspect the state after a kill.
        return node_fork.fork(run, {"IARNET_RESPAWN": "false"} | self.environment, self.directory, self.log)

    @property
    def is_dead(self) -> bool:
        assert self.process
        return self.process.poll() is not None

    @property
    def is_responding(self) -> bool:
        try:
            return HTTP.get(f"{self.url}/api/health", timeout=2).status_code == 200
        except (httpx.HTTPError, FileNotFoundError, ValueError):
            return False

    def _is_up(self) -> bool:
        assert not self.is_dead, f"the node ended:\n{self.tail()}"
        return self.is_responding

    def tail(self, lines: int = 30) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:]) if self.log.exists() else ""

    @property
    def pid(self) -> int:
        """The pid of the node itself, not of its supervisor."""
        return int((self.data / "node.lock").read_text())

    def kill(self) -> None:
        """Send SIGKILL. The embedded Temporal server survives."""
        assert self.process
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(10)

    def down(self) -> int:
        """Send SIGTERM and return the exit status."""
        assert self.process
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(30)

    def cleanup(self) -> None:
        """Stop the node and its servers, whatever state they are in."""
        if self.process and self.process.poll() is None:
            self.down()
        self._resources.close()
        self._sockets.clear()
        for process in find_temporal_processes(self.data):
            with suppress(psutil.NoSuchProcess):
                process.kill()
        for name in ("gateway/process.json", "relay/process.json", "services/process.json"):
            record = self.data / name
            if record.exists():
                server = json.loads(record.read_text())
                with suppress(psutil.NoSuchProcess):
                    process = psutil.Process(server["pid"])
                    if abs(process.create_time() - server["created"]) < 1:  # otherwise the pid has been reused
                        process.terminate()

    @property
    def url(self) -> str:
        address = (self.data / "address").read_text().strip()
        if not address:
            raise ValueError("no address yet")
        return address

    @cached_property
    def owner(self) -> str:
        """The owner label of this node's engine objects."""
        return str(self.api("GET", "/api/v1/node").json()["owner"])

    @property
    def token(self) -> str:
        return (self.data / "token").read_text().strip()

    def cli(self, *words: str, timeout_s: float = 300.0) -> CommandResult:
        return run_cli(words, self.environment, self.directory, timeout_s)

    def ok(self, *words: str, timeout_s: float = 300.0) -> CommandResult:
        done = self.cli(*words, timeout_s=timeout_s)
        assert done.code == 0, f"iarnet {' '.join(words)}: {done.code}\n{done.out}\n{done.err}\n{self.tail(10)}"
        return done

    @property
    def temporal_address(self) -> str:
        if address := self.extra.get("IARNET_TEMPORAL__ADDRESS"):
            return address
        return f"unix://{self.temporal_sockets.grpc}"

    @property
    def temporal_sockets(self) -> TemporalSockets:
        """The sockets of the embedded server. Their paths are valid until `cleanup`, also while the node is dead."""
        key = self.data.stat().st_ino  # a test may replace the directory
        if key not in self._sockets:
            self._sockets[key] = self._resources.enter_context(open_temporal_sockets(self.data))
        return self._sockets[key]

    @property
    def namespace(self) -> str:
        return self.extra.get("IARNET_TEMPORAL__NAMESPACE", "iarnet")

    def temporal(self, *words: str, timeout_s: float = 60.0) -> CommandResult:
        """Run the Temporal CLI against this node's server."""
        words = (*words, *list_tls_options(self.extra))
        done = subprocess.run(
            [PROGRAMS / "temporal", *words, "--address", self.temporal_address, "--namespace", self.namespace],
            # The developer's own profile must not apply.
            env=os.environ | {"TEMPORAL_CONFIG_FILE": os.devnull},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout_s,
            check=False,
        )
        return CommandResult(done.returncode, done.stdout, done.stderr)

    def api(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> httpx.Response:
        return HTTP.request(method, f"{self.url}{path}", json=body, headers=self._headers | (headers or {}))

    @property
    def _headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"}

    def wait_for_run(self, answer: httpx.Response, within_s: float = 300.0) -> Any:
        """Wait for an accepted run to end and return its final progress."""
        assert answer.status_code == 202, answer.text
        follow = answer.json()["follow"]
        deadline = time.monotonic() + within_s
        with HTTP.stream("GET", f"{self.url}{follow}/events", headers=self._headers) as stream:
            assert stream.status_code == 200, stream.read()
            event = ""
            for line in stream.iter_lines():  # a keep-alive comment arrives at least every 15 s
                key, _, value = line.partition(": ")
                if key == "data" and event == "done":
                    return json.loads(value)["progress"]
                event = value if key == "event" else event
                assert time.monotonic() < deadline, f"not within {within_s:g} s: {follow} ends"
        raise AssertionError(f"the event stream of {follow} ended early: {event}")

    def instances(self, app: str) -> dict[str, str]:
        """Name of each instance -> the engine's ID of its container."""
        found = self.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
        return {i["name"]: i["id"] for i in found}

    def containers(self, app: str) -> dict[str, set[str]]:
        """Component -> the engine's IDs of its containers."""
        found = self.api("GET", f"/api/v1/apps/{app}/instances").json()["instances"]
        return {i["component"]: {j["id"] for j in found if j["component"] == i["component"]} for i in found}

    def address(self, app: str, component: str = "") -> str:
        """Return a component's published URL; `component` is optional if there is only one."""
        found = self.api("GET", f"/api/v1/apps/{app}").json()["addresses"]
        assert component in found or len(found) == 1, found
        return str(found[component] if component else next(iter(found.values())))


class InstalledNode(NodeProcess):
    """A node started from the installed `iarnet` program, without preloading."""

    def launch(self) -> Process:
        with self.log.open("ab") as log:
            return subprocess.Popen(
                bind_to_parent(PROGRAMS / "iarnet", *self.command.split()),
                env=self.environment,
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )


@contextmanager
def run_node(
    directory: Path, docker_url: str, *, kind: type[NodeProcess] = NodeProcess, **extra: str
) -> Iterator[NodeProcess]:
    """Run a node, and afterwards remove its processes, containers, networks and volumes."""
    process = kind(directory, docker_url, extra=extra)
    with sweeping_client(docker_url, process.name):
        try:
            process.up()
            yield process
            assert "\x1b" not in process.log.read_text(errors="replace"), (
                "a library bypassed the logger and wrote color codes"
            )
        finally:
            process.cleanup()
