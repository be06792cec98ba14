"""The members of a replicated PostgreSQL resource as plain containers on one network, without a node."""

import io
import ipaddress
import json
import subprocess
import tarfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from iarnet.data.resource_types.catalog import load_builtin_types
from iarnet.data.resource_types.templates import read_member_program
from iarnet.models.quantity import parse_size
from iarnet.models.replication import ReplicationStatus
from iarnet.providers.docker.container_spec import OWNER_LABEL
from tests.support.data.resource_client.image import analyze_server
from tests.support.node.harness import until
from tests.support.providers.docker_engine import engine_url, sweeping_client

POSTGRES = load_builtin_types()["postgres"]
assert POSTGRES.replication
REPLICATION = POSTGRES.replication
PASSWORD = "UserPassword1"


def run_docker(*arguments: str, stdin: bytes = b"", check: bool = True) -> subprocess.CompletedProcess[bytes]:
    argv = ["docker", "--host", engine_url(), *arguments]
    done = subprocess.run(argv, input=stdin, capture_output=True, timeout=280, check=False)
    assert not (check and done.returncode), (done.stdout + done.stderr).decode(errors="replace")[-3000:]
    return done


def build_member_image(base: str, tag: str) -> str:
    """Build the generated Dockerfile on `base`, and return the tag."""
    files = read_member_program(REPLICATION) | {"Dockerfile": REPLICATION.dockerfile.replace("{{image}}", base)}
    context = io.BytesIO()
    with tarfile.open(fileobj=context, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path, text in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    run_docker("build", "--force-rm", "--tag", tag, "-", stdin=context.getvalue())
    return tag


@dataclass
class Members:
    """Containers by number, confined as the Docker provider confines them.

    Number N up to 5 has the address of the name `member-N`. Higher numbers have addresses that no name leads to.
    """

    image: str
    owner: str
    subnet: ipaddress.IPv4Network
    size: int = 3
    env: dict[str, str] = field(default_factory=dict)
    former_logs: list[str] = field(default_factory=list)

    def start(
        self, *numbers: int, member: int | None = None, volume: str | None = None, is_plain: bool = False
    ) -> None:
        """Start new containers, by default each as the member with its number and on that member's volume."""
        component = analyze_server(POSTGRES)
        for number in numbers:
            self.remove(number)
            env = {each.name: (each.value or "").replace("{secret}", PASSWORD) for each in component.env}
            env |= {
                "IARNET_MEMBER": f"member-{member or number}",
                "IARNET_MEMBERS": ",".join(f"member-{each + 1}" for each in range(self.size)),
                "IARNET_SYNCHRONOUS": "true",
                "IARNET_CLUSTER_PASSWORD": "ClusterPassword1",
            }
            label, name = f"--label={OWNER_LABEL}={self.owner}", f"{self.owner}-{volume or number}"
            run_docker("volume", "create", label, name)
            memory = component.resources.memory_bytes + parse_size(REPLICATION.memory_overhead)
            options = [f"--name={self.owner}-{number}", label, f"--memory={memory}", f"--memory-swap={memory}"]
            options += ["--cap-drop=ALL", "--security-opt=no-new-privileges"]
            options += [f"--cap-add={capability}" for capability in component.capabilities]
            options += [f"--network={self.owner}", f"--ip={self.subnet[10 + number]}"]
            options += [f"--add-host=member-{each}:{self.subnet[10 + each]}" for each in range(1, 6)]
            options += [f"--env={key}={value}" for key, value in (env | self.env).items()]
            options += [f"--volume={name}:{component.volumes[0].path}"]
            command = component.command or () if is_plain else REPLICATION.command
            run_docker("run", "--detach", *options, self.image, *command)
            if is_plain:
                until(lambda n=number: self.try_sql(n, "SELECT 1"), "the single server accepts a client")

    def stop(self, *numbers: int) -> None:
        """Stop containers at the same time."""
        run_docker("stop", "--time=60", *(f"{self.owner}-{number}" for number in numbers))

    def remove(self, *numbers: int, with_volume: bool = False) -> None:
        """Kill and remove containers."""
        for number in numbers:
            self.former_logs.append(self.read_log(number))
            run_docker("rm", "--force", "--volumes", f"{self.owner}-{number}", check=False)
            if with_volume:
                run_docker("volume", "rm", f"{self.owner}-{number}")

    def execute(self, number: int, *command: str, user: str = "root") -> subprocess.CompletedProcess[bytes]:
        return run_docker("exec", f"--user={user}", f"{self.owner}-{number}", *command, check=False)

    def run(self, number: int, command: tuple[str, ...], timeout_s: int = 90) -> str:
        """Run a command of the type, and return the reason for its failure, or an empty string."""
        done = self.execute(number, *command, f"--timeout={timeout_s}")
        return done.stderr.decode().strip() or "failed" if done.returncode else ""

    def wait(self, number: int) -> ReplicationStatus:
        assert self.run(number, REPLICATION.wait) == ""
        return self.read_status(number)

    def read_status(self, number: int) -> ReplicationStatus:
        done = self.execute(number, *REPLICATION.status)
        assert done.returncode == 0, done.stderr.decode()
        return ReplicationStatus.model_validate_json(done.stdout)

    def find_primary(self, number: int) -> int:
        """Wait until a member reports that writes are accepted, and return the primary's number."""
        status = until(lambda: (each := self.read_status(number)).accepts_writes and each, "writes are accepted", 90)
        assert status.primary
        return int(status.primary.name.removeprefix("member-"))

    def try_sql(self, number: int, statement: str, timeout_s: int = 60) -> str | None:
        """Run a statement as a client would, with TLS and the password. Return None if it fails or times out."""
        url = f"postgresql://app:{PASSWORD}@{self.subnet[10 + number]}/app?sslmode=require"
        done = self.execute(number, "timeout", str(timeout_s), "psql", "-At", url, "--command", statement)
        return None if done.returncode else done.stdout.decode().strip()

    def sql(self, number: int, statement: str) -> str:
        result = self.try_sql(number, statement)
        assert result is not None, f"member {number} failed to run {statement}"
        return result

    def read_log(self, number: int, lines: int = 70) -> str:
        done = run_docker("logs", f"--tail={lines}", f"{self.owner}-{number}", check=False)
        return "" if done.returncode else f"--- container {number}\n{(done.stdout + done.stderr).decode()}"


@contextmanager
def create_members(image: str) -> Iterator[Members]:
    """Yield an empty network for members. At the end, print their logs and remove everything."""
    owner = f"test-{uuid.uuid4().hex[:8]}"
    create = ("network", "create", "--internal", f"--label={OWNER_LABEL}={owner}", owner)
    with sweeping_client(engine_url(), owner):
        # Fixed addresses need an explicit subnet, so the engine first chooses a free one.
        run_docker(*create)
        subnet = json.loads(run_docker("network", "inspect", owner).stdout)[0]["IPAM"]["Config"][0]["Subnet"]
        run_docker("network", "rm", owner)
        run_docker(*create, f"--subnet={subnet}")
        members = Members(image, owner, ipaddress.IPv4Network(subnet))
        try:
            yield members
        finally:
            print(*filter(None, [*members.former_logs, *map(members.read_log, range(1, 7))]), sep="\n")
