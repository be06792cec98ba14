"""The dump, restore and rotation commands of the built-in resource types, in their images and without a node."""

import asyncio
import json
import subprocess
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from urllib.parse import quote

import grpc
import pytest

from iarnet.data.resource_types.catalog import load_builtin_types
from iarnet.data.resource_types.templates import render_binding_env
from iarnet.data.resources.probes import find_problem
from iarnet.models.component import Component
from iarnet.models.resource_type import ResourceType
from iarnet.models.resource_url import parse_resource_url
from iarnet.providers.docker.container_spec import OWNER_LABEL
from tests.support.data.resource_client.image import (
    CLIENT_IMAGE,
    analyze_server,
    build_client_image,
    require_server_image,
)
from tests.support.node.harness import until
from tests.support.providers.docker_engine import engine_url, sweeping_client

pytestmark = [pytest.mark.needs("docker"), pytest.mark.release]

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
        return analyze_server(self.type)

    @property
    def address(self) -> str:
        return run_docker("inspect", "--format={{.NetworkSettings.IPAddress}}", self.name).stdout.decode().strip()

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

    def probe(self, scheme: str, login: str = "") -> str:
        """Return what the health check of an external resource with this scheme finds wrong with the server."""
        url = parse_resource_url(f"{scheme}://{login}{self.address}:{self.type.binding.port}")
        return asyncio.run(find_problem(url, allows_local=True))

    def store(self, password: str, *words: str, check: bool = True) -> list[str] | None:
        """Store words with a real client, and return all words, or None if the client fails."""
        # Not over loopback, where PostgreSQL asks for no password.
        env = render_binding_env(self.type, "main", {}, host=self.address, password=password)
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
    require_server_image(server.type)
    with sweeping_client(engine_url(), server.name):
        server.start(FIRST_PASSWORD)
        yield server


@pytest.mark.parametrize("server", ["postgres", "mysql", "mariadb", "redis", "mongodb"], indirect=True)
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


@pytest.mark.parametrize("server", ["mysql"], indirect=True)
def test_mysql_dump_has_the_persisted_variables(server: Server) -> None:
    backup, file = server.type.backup, "/var/lib/mysql/mysqld-auto.cnf"
    assert backup is not None
    # The user of a resource may not run SET PERSIST, so the test writes its file.
    variable = {"Value": "77", "Metadata": {"Host": "", "User": "root", "Timestamp": 1798584330217195}}
    content = json.dumps({"Version": 2, "mysql_dynamic_parse_early_variables": {"max_connections": variable}})
    server.execute(("tee", file), content.encode())
    dump = server.execute(backup.dump).stdout
    server.execute(("rm", file))
    server.execute(("env", "IARNET_RESTORE_SETTINGS=1", *backup.restore), dump)
    assert server.execute(("cat", file)).stdout.decode() == content
    server.start(FIRST_PASSWORD)
    query = ("mysql", "-h127.0.0.1", "-uapp", f"-p{FIRST_PASSWORD}", "-Ne", "SELECT @@max_connections")
    assert server.execute(query).stdout == b"77\n"


@pytest.mark.parametrize("server", ["rabbitmq"], indirect=True)
def test_health_check_of_external_resources_knows_amqp(server: Server) -> None:
    until(lambda: server.probe("amqp") == "", "the server answers the handshake")
    assert server.probe("postgresql") != ""


@pytest.mark.parametrize("server", ["neo4j"], indirect=True)
def test_new_password_of_neo4j_keeps_the_graph_and_the_other_users(server: Server) -> None:
    def query(user: str, password: str, statement: str) -> str:
        return server.execute(("cypher-shell", "-u", user, "-p", password, statement)).stdout.decode()

    assert server.probe("bolt") == ""
    server.store(FIRST_PASSWORD, "kept")
    query("neo4j", FIRST_PASSWORD, "CREATE USER clerk SET PASSWORD 'OwnPassword' CHANGE NOT REQUIRED")

    server.start(SECOND_PASSWORD)

    assert "kept" in query("clerk", "OwnPassword", "MATCH (w:Word) RETURN w.text")
    assert server.store(FIRST_PASSWORD, check=False) is None


@pytest.mark.parametrize("server", ["s3"], indirect=True)
def test_only_the_s3_api_of_seaweedfs_serves_the_network(server: Server) -> None:
    table = server.execute(("cat", "/proc/net/tcp", "/proc/net/tcp6"), check=False).stdout.decode()
    listeners = [row[1].split(":") for row in map(str.split, table.splitlines()) if row[3] == "0A"]
    assert {int(port, 16) for host, port in listeners if not host.endswith("0100007F")} == {8333, 18333}

    with grpc.insecure_channel(f"{server.address}:18333", [("grpc.enable_http_proxy", 0)]) as channel:
        put_identity = channel.unary_unary("/messaging_pb.SeaweedS3IamCache/PutIdentity")
        with pytest.raises(grpc.RpcError) as refusal:
            put_identity(b"", timeout=30)
    assert refusal.value.code() == grpc.StatusCode.UNAVAILABLE


@pytest.mark.parametrize(("server", "user"), [("postgres", "app"), ("redis", "")], indirect=["server"])
def test_health_check_of_external_resources_notices_a_wrong_password(server: Server, user: str) -> None:
    assert server.probe(server.type.name, f"{user}:{quote(FIRST_PASSWORD, safe='')}@") == ""
    assert "denies the login" in server.probe(server.type.name, f"{user}:wrong@")
