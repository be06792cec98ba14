"""The dump, restore and rotation commands of the built-in resource types, in their images and without a node."""

import asyncio
import subprocess
import uuid
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.managed.probes import find_problem
from iarnet.models.component import Component
from iarnet.models.resource_type import ResourceType
from iarnet.models.resource_url import parse_resource_url
from iarnet.providers.docker.container_spec import OWNER_LABEL
from iarnet.resource_types.catalog import load_builtin_types
from iarnet.resource_types.templates import DECLARATION_FILE, render_binding_env, render_declaration
from tests.contract.docker_engine import engine_url, sweeping_client
from tests.e2e.harness import until
from tests.resource_client.image import CLIENT_IMAGE, build_client_image

pytestmark = [pytest.mark.docker, pytest.mark.slow]

FIRST_PASSWORD, SECOND_PASSWORD = "FirstPassword1", "SecondPassword2"


def run_docker(*arguments: str, stdin: bytes = b"", check: bool = True) -> subprocess.CompletedProcess[bytes]:
    argv = ["docker", "--host", engine_url(), *arguments]
    done = subprocess.run(argv, input=stdin, capture_output=True, timeout=280, check=False)
    assert not (check and done.returncode), (done.stdout + done.stderr).decode(errors="replace")[-3000:]
    return done


@dataclass
class Server:
    """A container with the component of a type, confined as the Docker provider confines it."""

    type: ResourceType
    name: str

    @property
    def component(self) -> Component:
        return analyze(InMemorySourceTree({DECLARATION_FILE: render_declaration(self.type, "main", {})})).components[
            0
        ]

    def start(self, password: str) -> None:
        """Start a container on the same volume as the previous one, and wait until it accepts the password."""
        component, label = self.component, f"{OWNER_LABEL}={self.name}"
        run_docker("stop", "--time=60", self.name, check=False)
        run_docker("rm", "--volumes", self.name, check=False)
        run_docker("volume", "create", "--label", label, self.name)
        options = ["--name", self.name, "--label", label, "--init", "--cap-drop=ALL"]
        options += ["--security-opt=no-new-privileges", f"--memory={component.resources.memory_bytes}"]
        options += [f"--cap-add={capability}" for capability in (*component.capabilities, "KILL")]
        options += [f"--env={each.name}={(each.value or '').replace('{secret}', password)}" for each in component.env]
        options += [f"--volume={self.name}:{volume.path}" for volume in component.volumes]
        run_docker("run", "--detach", *options, component.image or "", *component.command or ())
        until(lambda: self.is_ready(password), f"{self.type.name} accepts a client", within_s=200)

    def is_ready(self, password: str) -> bool:
        if run_docker("inspect", "--format={{.State.Running}}", self.name).stdout.strip() != b"true":
            logs = run_docker("logs", "--tail=40", self.name)
            pytest.fail((logs.stdout + logs.stderr).decode())
        health = self.component.health
        if health and health.command:
            return self.execute(health.command, check=False).returncode == 0
        port = f":{self.type.binding.port:04X} 0"
        sockets = self.execute(("cat", "/proc/net/tcp", "/proc/net/tcp6"), check=False).stdout.decode()
        return f"00000000{port}" in sockets and self.store(password, check=False) is not None

    def execute(
        self, command: tuple[str, ...], stdin: bytes = b"", *, check: bool = True
    ) -> subprocess.CompletedProcess[bytes]:
        return run_docker("exec", "--interactive", self.name, *command, stdin=stdin, check=check)

    def probe(self, scheme: str) -> str:
        """Return what the health check of an external resource with this scheme finds wrong with the server."""
        address = run_docker("inspect", "--format={{.NetworkSettings.IPAddress}}", self.name).stdout.decode().strip()
        url = parse_resource_url(f"{scheme}://{address}:{self.type.binding.port}")
        return asyncio.run(find_problem(url, allows_local=True))

    def store(self, password: str, *words: str, check: bool = True) -> list[str] | None:
        """Store words with a real client, and return all words, or None if the client fails."""
        # Not over loopback, where PostgreSQL asks for no password.
        address = run_docker("inspect", "--format={{.NetworkSettings.IPAddress}}", self.name).stdout.decode().strip()
        env = render_binding_env(self.type, "main", {}, host=address, password=password)
        options = ["--rm", f"--label={OWNER_LABEL}={self.name}", f"--network=container:{self.name}"]
        options += [f"--env={name}={value}" for name, value in env.items()]
        done = run_docker("run", *options, CLIENT_IMAGE, "python", "/client.py", self.type.name, *words, check=check)
        return None if done.returncode else done.stdout.decode().split()


@pytest.fixture(scope="module", autouse=True)
def client_image() -> None:
    build_client_image()


@pytest.fixture
def server(request: pytest.FixtureRequest) -> Iterator[Server]:
    server = Server(load_builtin_types()[request.param], f"test-{uuid.uuid4().hex[:8]}")
    with sweeping_client(engine_url(), server.name):
        server.start(FIRST_PASSWORD)
        yield server


@pytest.mark.parametrize("server", ["postgres", "mysql", "redis", "mongodb"], indirect=True)
def test_restore_replaces_the_data_and_keeps_the_password(server: Server) -> None:
    backup = server.type.backup
    assert backup is not None
    server.store(FIRST_PASSWORD, "kept")
    assert server.probe(server.type.name) == ""
    dump = server.execute(backup.dump).stdout
    server.store(FIRST_PASSWORD, "later")
    # A rotation is repeated if the node stops before it has recorded the result.
    for _ in range(2 if server.type.rotate else 0):
        server.execute(server.type.rotate or (), f"{SECOND_PASSWORD}\n".encode())
    server.start(SECOND_PASSWORD)

    for foreign in (b"", b"not a dump\nat all\n"):
        assert server.execute(backup.restore, foreign, check=False).returncode != 0
    assert server.store(SECOND_PASSWORD) == ["kept", "later"]
    assert server.execute(backup.restore, dump[:-30], check=False).returncode != 0

    server.execute(backup.restore, dump)
    assert server.store(SECOND_PASSWORD) == ["kept"]
    assert server.store(FIRST_PASSWORD, check=False) is None
    run_docker("kill", server.name)
    server.start(SECOND_PASSWORD)
    assert server.store(SECOND_PASSWORD) == ["kept"]


@pytest.mark.parametrize("server", ["postgres"], indirect=True)
def test_postgres_dump_has_every_database_and_role(server: Server) -> None:
    def query(database: str, *statements: str) -> str:
        commands = (f"--command={statement}" for statement in statements)
        return server.execute(("psql", "-At", "--username=app", f"--dbname={database}", *commands)).stdout.decode()

    backup = server.type.backup
    assert backup is not None
    query("app", "CREATE ROLE clerk LOGIN PASSWORD 'own'", 'CREATE DATABASE "odd name" OWNER clerk')
    # The row looks like a line that the restore leaves out.
    query("odd name", "CREATE TABLE notes AS SELECT 'CREATE ROLE app;' AS note")
    for database in ("postgres", "template1"):
        query(database, "CREATE TABLE extra AS SELECT 1")
    password = query("app", "SELECT rolpassword FROM pg_authid WHERE rolname = 'clerk'")
    dump = server.execute(backup.dump).stdout
    query("app", "CREATE DATABASE later", "ALTER ROLE clerk PASSWORD 'changed'")
    run_docker("exec", "--detach", server.name, "psql", "--username=app", "--command=SELECT pg_sleep(300)")
    until(lambda: "PgSleep" in query("postgres", "SELECT wait_event FROM pg_stat_activity"), "a client is connected")

    server.execute(backup.restore, dump)

    assert query("odd name", "TABLE notes") == "CREATE ROLE app;\n"
    assert query("postgres", "TABLE extra") == query("template1", "TABLE extra") == "1\n"
    assert query("app", "SELECT rolpassword FROM pg_authid WHERE rolname = 'clerk'") == password
    assert query("app", "SELECT count(*) FROM pg_database WHERE datname = 'later'") == "0\n"


@pytest.mark.parametrize(("server", "scheme"), [("rabbitmq", "amqp"), ("neo4j", "bolt")], indirect=["server"])
def test_health_check_of_external_resources_knows_the_protocol(server: Server, scheme: str) -> None:
    until(lambda: server.probe(scheme) == "", "the server answers the handshake")
    assert server.probe("postgresql") != ""
