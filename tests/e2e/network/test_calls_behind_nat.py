"""Calls between members in network namespaces: two behind separate NAT routers, and one that both can dial."""

import asyncio
import multiprocessing
import signal
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path

import pytest

from iarnet.errors import IarnetError
from iarnet.models.network import Member
from iarnet.network.base import PeerStream
from iarnet.network.membership.certificates import decode_private_key
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import Enrollment
from tests.support.network.member_credentials import now
from tests.support.network.members import DEADLINE_S, RunningMember
from tests.support.network.network_credentials import InMemoryNetwork
from tests.support.node import node_fork
from tests.support.node.harness import until
from tests.support.node.hosts import Host, create_internet

PORT = 50051
# Below the 30 s after which the keepalives of gossip links would close a silent connection.
SILENCE_LIMIT_S = 25


@dataclass
class MemberProcess:
    """A member that advertises its host's own address, as a node does by default."""

    host: Host
    credentials: Credentials
    seed: Host
    log: Path

    def start(self) -> None:
        self.pipe, other_end = multiprocessing.Pipe()
        identity = self.credentials.tls.key, self.credentials.certificate, self.credentials.authority
        run = partial(run_member, self.host, self.seed, identity, other_end)
        self.process = node_fork.fork(run, {}, self.log.parent, self.log)
        other_end.close()

    def kill(self) -> None:
        self.process.send_signal(signal.SIGKILL)
        self.process.wait(DEADLINE_S)
        self.pipe.close()

    def ask(self, method: str, target: "MemberProcess") -> str:
        self.pipe.send((method, target.credentials.member.id))
        return self.read_answer()

    def read_answer(self) -> str:
        assert self.pipe.poll(DEADLINE_S), self.log.read_text()
        return str(self.pipe.recv())


def run_member(host: Host, seed: Host, identity: tuple[bytes, bytes, bytes], pipe: Connection) -> None:
    credentials = Credentials(
        decode_private_key(identity[0]), Enrollment(certificate=identity[1], authority=identity[2]), now
    )
    with host.enter():
        asyncio.run(answer_test(RunningMember(credentials, f"{host.ip}:{PORT}", [f"{seed.ip}:{PORT}"]), pipe))


async def answer_test(member: RunningMember, pipe: Connection) -> None:
    async def greet(caller: Member, *_: object) -> bytes:
        return f"{member.name} greets {caller.name}".encode()

    async def hold(_caller: Member, _provider_id: str, _payload: bytes, stream: PeerStream) -> None:
        await stream.receive()

    member.methods.add_call("greet", greet)
    member.methods.add_stream("hold", hold)
    await member.start()
    while True:
        method, node_id = await asyncio.to_thread(pipe.recv)
        try:
            if method == "greet":
                pipe.send((await member.calls.call(node_id, method)).decode())
                continue
            async with member.calls.open_stream(node_id, method) as stream, asyncio.timeout(SILENCE_LIMIT_S):
                pipe.send("open")
                await stream.receive()
        except (IarnetError, TimeoutError) as error:
            pipe.send(f"{type(error).__name__}: {error}")


@pytest.fixture
def members(tmp_path: Path) -> Iterator[list[MemberProcess]]:
    network = InMemoryNetwork()
    with create_internet() as internet, ExitStack() as stack:
        hosts = {"relay": internet.add_host()} | {name: internet.add_host_behind_nat() for name in ("home", "office")}
        started = []
        for name, host in hosts.items():
            started.append(MemberProcess(host, network.add_member(name), hosts["relay"], tmp_path / f"{name}.log"))
            started[-1].start()
            stack.callback(started[-1].kill)
        yield started


def wait_until_all_answer(members: list[MemberProcess]) -> None:
    for caller in members:
        for target in (member for member in members if member is not caller):
            expected = f"{target.credentials.member.name} greets {caller.credentials.member.name}"
            until(lambda c=caller, t=target, e=expected: c.ask("greet", t) == e, expected)


def test_calls_recover_from_crashes_and_silent_partitions(members: list[MemberProcess]) -> None:
    relay, home, office = members
    wait_until_all_answer(members)

    for crashed in (office, relay):
        assert home.ask("hold", office) == "open"
        crashed.kill()
        assert home.read_answer().startswith("NodeUnreachable: The connection to the node office was lost")
        assert home.ask("greet", office).startswith("NodeUnreachable: Cannot reach the node office")
        crashed.start()
        wait_until_all_answer(members)

    # Through the relay, over the target's own link, and directly.
    for caller, target in ((home, office), (relay, office)):
        assert caller.ask("hold", target) == "open"
    assert office.ask("hold", relay) == "open"
    relay.host.drop_packets_from(office.host)
    office.host.drop_packets_from(relay.host)
    for caller in members:
        assert caller.read_answer().startswith("NodeUnreachable: The connection to the node")
    assert home.ask("greet", relay) == "relay greets home"
    for member in members:
        member.host.accept_all_packets()
    wait_until_all_answer(members)
