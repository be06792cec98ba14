"""The services of `docker-compose.temporal.yml` as local processes, for machines that cannot pull images.

The file's own commands and settings are used; only hosts, ports and paths are replaced.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, ClassVar

import yaml

from tests.conftest import skip_missing
from tests.support import postgres
from tests.support.node.harness import PROGRAMS, NodeProcess, list_tls_options, until
from tests.support.ports import find_free_port
from tests.support.processes import bind_to_parent
from tests.support.providers.docker_engine import sweeping_client
from tests.support.tiers import require

ROOT = Path(__file__).parents[3]
FILE = ROOT / "docker-compose.temporal.yml"
_UI_MODULE = "github.com/temporalio/ui-server/v2"
# The entrypoint needs `pipefail`, and the health check `nc -z`, as in Alpine.
_TEMPORAL_DOCKERFILE = """
FROM debian:bookworm-slim
RUN apt-get update && apt-get install --yes netcat-openbsd && ln -sf bash /bin/sh && useradd --uid 1000 temporal
COPY temporal-server temporal-sql-tool ui-server /usr/local/bin/
COPY entrypoint.sh /etc/temporal/
COPY docker.yaml /etc/temporal/config/
WORKDIR /etc/temporal
USER temporal
CMD ["ui-server", "--env", "docker", "start"]
"""
_PORTS = (
    "FRONTEND_HTTP",
    *(f"{service}_GRPC" for service in ("FRONTEND", "HISTORY", "MATCHING", "WORKER")),
    *(f"{service}_MEMBERSHIP" for service in ("FRONTEND", "HISTORY", "MATCHING", "WORKER")),
)


@dataclass
class FullProcess(NodeProcess):
    """`iarnet up` as one of several processes."""

    @property
    def token(self) -> str:
        return Path(self.extra["IARNET_TOKEN_FILE"]).read_text().strip()


@dataclass
class Api(FullProcess):
    command: ClassVar[str] = "node api"


@dataclass
class Worker(NodeProcess):
    """A worker has no API, so its log shows when it is up."""

    command: ClassVar[str] = "node worker"

    _known: int = 0

    def start(self) -> None:
        self._known = self._count_starts()
        super().start()

    @property
    def is_responding(self) -> bool:
        return self._count_starts() > self._known

    def _count_starts(self) -> int:
        return self.log.read_text(errors="replace").count("Running as worker node") if self.log.exists() else 0


@dataclass(frozen=True)
class Topology:
    """Shared servers. `shared` holds the settings that all IARNet processes have in common."""

    directory: Path
    docker_url: str
    temporal_address: str
    shared: Mapping[str, str]

    def isolated_settings(self, name: str) -> dict[str, str]:
        """Return the settings of a node with its own namespace and database on the shared servers."""
        server = self.shared["IARNET_DATABASE_URL"].rpartition("/")[0]
        postgres.execute_sql(server, f"CREATE DATABASE {name}")
        return {
            **{key: value for key, value in self.shared.items() if key.startswith("IARNET_TEMPORAL__")},
            "IARNET_TEMPORAL__NAMESPACE": name,
            "IARNET_DATABASE_URL": f"{server}/{name}",
        }

    def api(self, folder: str, beside: Worker | None = None) -> Api:
        """Create an API process; with `beside`, it can query that worker's engine."""
        made = Api(self.directory / folder, beside.docker_url if beside else "none", extra=dict(self.shared))
        return replace(made, name=beside.name) if beside else made

    def worker(self, folder: str, docker_url: str = "none", **extra: str) -> Worker:
        return Worker(self.directory / folder, docker_url, extra={**self.shared, **extra})

    def full(self, folder: str, docker_url: str = "none", **extra: str) -> FullProcess:
        return FullProcess(self.directory / folder, docker_url, extra={**self.shared, **extra})

    def query(self, statement: str) -> str:
        """Return the result of a query of the store, with a line for each row."""
        argv = [postgres.BIN / "psql", "-qXAt", self.shared["IARNET_DATABASE_URL"], "-c", statement]
        return subprocess.run(argv, capture_output=True, text=True, timeout=60, check=True).stdout.strip()

    def find_leader(self) -> str:
        """Return the name of the process that holds the lease, or ""."""
        return self.query("SELECT process::json->>'name' FROM node_processes JOIN leader_lease ON holder = id")

    def cli(self, *words: str) -> str:
        command = [str(PROGRAMS / "temporal"), *words, "--address", self.temporal_address, "--namespace", "iarnet"]
        command += list_tls_options(self.shared)
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout


def load_compose_file(credentials: Path = Path("/credentials")) -> dict[str, Any]:
    """Load the Compose file with its variable defaults, and with the credentials in another directory."""
    text = re.sub(r"\$\{\w+:-([^}]*)\}", r"\1", FILE.read_text())
    found: dict[str, Any] = yaml.safe_load(text.replace("$$", "$").replace("/credentials/", f"{credentials}/"))
    return found


@contextmanager
def run_topology(directory: Path, docker_url: str, host: str = "127.0.0.1") -> Iterator[Topology]:
    """Start PostgreSQL and Temporal on an address of this machine. Skips if they are unavailable, except in CI."""
    (credentials := directory / "credentials").mkdir(parents=True)
    services, programs = load_compose_file(credentials)["services"], _programs("temporal")
    _run_to_completion(
        ["/bin/sh", str(ROOT / "deploy/temporal/create-credentials.sh"), str(credentials)], programs, {}
    )
    tls = {key: value for key, value in services["api"]["environment"].items() if "TEMPORAL__TLS" in key}
    with postgres.temporary_cluster(host) as url, ExitStack() as stack:
        port = url.rsplit(":", 1)[1]
        schema = services["temporal-schema"]
        _run_to_completion(
            [*schema["entrypoint"], *schema["command"]],
            programs,
            {**schema["environment"], "SQL_HOST": host, "SQL_PORT": port},
        )
        ports = {f"{name}_PORT": find_free_port() for name in _PORTS}
        settings = {
            **services["temporal"]["environment"],
            **ports,
            "POSTGRES_SEEDS": host,
            "DB_PORT": port,
            "BIND_ON_IP": host,
            "DYNAMIC_CONFIG_FILE_PATH": _mounted(services["temporal"]),
        }
        address = f"{host}:{ports['FRONTEND_GRPC_PORT']}"
        server = [programs / "temporal-server", "start"]
        stack.enter_context(_running(server, directory / "temporal.log", settings, lambda: _is_healthy(address, tls)))
        postgres.execute_sql(url, "CREATE DATABASE iarnet")
        yield Topology(
            directory,
            docker_url,
            address,
            {
                "IARNET_TEMPORAL__ADDRESS": address,
                **tls,
                "IARNET_DATABASE_URL": f"{url}/iarnet",
                "IARNET_SECRETS__KEY_FILE": str(directory / "secrets.key"),
                "IARNET_TOKEN_FILE": str(directory / "token"),
            },
        )


@contextmanager
def run_ui_server(directory: Path, port: int, proxy_address: str) -> Iterator[None]:
    """Run the service `temporal-ui`, with the configuration template that its image contains."""
    program = _programs("temporal-ui") / "ui-server"
    root = _find_sources("temporal-ui", _UI_MODULE)
    settings = load_compose_file()["services"]["temporal-ui"]["environment"]
    settings |= {"TEMPORAL_ADDRESS": proxy_address, "TEMPORAL_UI_PORT": port}
    argv, log = [program, "--root", root, "--env", "docker", "start"], directory / "ui.log"
    with _running(argv, log, settings, lambda: "server started" in log.read_text()):
        yield


def build_temporal_image(directory: Path, docker_url: str) -> str:
    """Build a substitute for the file's three `temporalio` images, with their user and files, and return its name."""
    name = "iarnet-test:temporal"
    directory.mkdir()
    for file in (
        *_programs("temporal").iterdir(),
        _programs("temporal-ui") / "ui-server",
        _find_sources("temporal", "go.temporal.io/server") / "docker/scripts/sh/entrypoint.sh",
        _find_sources("temporal-ui", _UI_MODULE) / "config/docker.yaml",
    ):
        shutil.copyfile(file, directory / file.name).chmod(0o755)
    (directory / "Dockerfile").write_text(_TEMPORAL_DOCKERFILE)
    subprocess.run(["docker", "--host", docker_url, "build", "--tag", name, directory], timeout=600, check=True)
    return name


@contextmanager
def run_processes(docker_url: str, *processes: NodeProcess) -> Iterator[None]:
    """Start the first process alone, because it creates the shared files, then the others; clean up afterwards."""
    first, *others = processes
    with sweeping_client(docker_url, first.name):
        try:
            first.up()
            for process in others:
                process.start()
            for process in others:
                until(process._is_up, f"{process.name} is up: {process.tail()}")
            yield
        finally:
            for process in processes:
                process.cleanup()


def _programs(name: str) -> Path:
    # This variable runs the end-to-end tests of any tier on these servers.
    if os.environ.get("IARNET_TEST_SERVERS") != "postgresql":
        require("third-party")
    command = [sys.executable, str(ROOT / "tools" / "setup" / "machine.py"), name]
    done = subprocess.run(command, capture_output=True, text=True, timeout=1800, check=False)
    if done.returncode:
        skip_missing(f"Temporal's server: {done.stderr.strip()}")
    return Path(done.stdout.splitlines()[-1])


def _find_sources(name: str, module: str) -> Path:
    """Return the directory of the Go module from which the named programs are built."""
    command = ["go", "mod", "download", "-json", module]
    return Path(json.loads(subprocess.check_output(command, cwd=ROOT / "tools" / "setup" / name, timeout=600))["Dir"])


def _mounted(service: Mapping[str, Any]) -> str:
    """Return the repository file that the service mounts as its dynamic configuration."""
    wanted = service["environment"]["DYNAMIC_CONFIG_FILE_PATH"]
    source, target, _ = service["volumes"][0].split(":")
    assert wanted.startswith(f"{target}/")
    return str(ROOT / source / wanted.removeprefix(f"{target}/"))


def _environment(programs: Path, settings: Mapping[str, Any]) -> dict[str, str]:
    inherited = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": os.environ.get("HOME", "/")}
    return inherited | {key: str(value) for key, value in settings.items()}


def _run_to_completion(argv: list[str], programs: Path, settings: Mapping[str, Any]) -> None:
    done = subprocess.run(
        argv, env=_environment(programs, settings), capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]


@contextmanager
def _running(
    argv: list[Any], log: Path, settings: Mapping[str, Any], is_healthy: Callable[[], bool]
) -> Iterator[None]:
    with log.open("ab") as output:
        process = subprocess.Popen(
            bind_to_parent(*argv),
            env=_environment(argv[0].parent, settings),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )

    def answers() -> bool:
        assert process.poll() is None, log.read_text()[-3000:]
        return is_healthy()

    try:
        until(answers, f"Temporal answers, see {log}")
        yield
    finally:
        process.terminate()
        process.wait(30)


def _is_healthy(address: str, tls: Mapping[str, str]) -> bool:
    command = [
        str(PROGRAMS / "temporal"),
        "operator",
        "cluster",
        "health",
        "--address",
        address,
        *list_tls_options(tls),
    ]
    return subprocess.run(command, capture_output=True, timeout=60, check=False).returncode == 0
