"""The identity of a node passes from one leader to the next through the store, and followers forward its ports."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pytest

from iarnet.config.sections import SocketAddress
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.models.node_process import LeaderLease, NodeProcess, NodeRecord, ProcessRole, ProcessTable
from iarnet.network.membership.state import MembershipFiles
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.tunnels.identity import KEY_FILE, load_identity
from tests.support.stores import new_store
from workers.adapters.identity import NodeIdentity
from workers.process.port_forwarding import find_forwarding_host, forward_ports, list_member_addresses, owns_peer_port

now = partial(datetime.now, UTC)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    opened = await new_store(tmp_path / "iarnet.db", now)
    await opened.installation.get_or_create_owner("one-1")
    yield opened
    await opened.aclose()


async def lead(store: SqlStore, directory: Path, key: bytes = b"k" * 32) -> tuple[NodeIdentity, MembershipFiles]:
    directory.mkdir(exist_ok=True)
    identity = NodeIdentity(directory, store.installation, EncryptedSecretStore(store.secrets, key))
    await identity.load()
    files = MembershipFiles(directory / "network")
    await identity.save()
    return identity, files


async def test_each_leader_continues_with_the_files_of_the_last(store: SqlStore, tmp_path: Path) -> None:
    one, other = tmp_path / "one", tmp_path / "other"
    identity, first = await lead(store, one)
    (one / "gateway" / "rack").mkdir(parents=True)
    keys = {name: load_identity(one / name / KEY_FILE) for name in ("gateway", "gateway/rack")}
    await identity.save()
    first.update(spent_tokens=("refused by the fence",))

    identity, second = await lead(store, other)
    assert (second.key.public_key(), second.state.spent_tokens) == (first.key.public_key(), ())
    assert {name: load_identity(other / name / KEY_FILE) for name in keys} == keys
    assert not any(path.stat().st_mode & 0o077 for path in other.rglob("*"))
    assert (await lead(store, one))[1].state.spent_tokens == ()

    assert b"PRIVATE" not in (await store.installation.get_identity() or b"PRIVATE")
    assert await store.secrets.list_names() == []
    with pytest.raises(InvalidConfig, match="different key"):
        await lead(store, other, b"x" * 32)


async def test_only_the_stopped_leader_can_discard_the_identity(store: SqlStore, tmp_path: Path) -> None:
    one, other = tmp_path / "one", tmp_path / "other"
    identity, first = await lead(store, one)
    shutil.rmtree(one / "network")
    await identity.save()
    assert (await lead(store, other))[1].key.public_key() == first.key.public_key()
    assert (await lead(store, one))[1].key.public_key() == first.key.public_key()

    shutil.rmtree(one / "network")
    renewed = (await lead(store, one))[1].key.public_key()
    assert first.key.public_key() != renewed == (await lead(store, other))[1].key.public_key()


def test_follower_forwards_only_from_a_machine_of_its_own(tmp_path: Path) -> None:
    def describe(id: str, host: str) -> NodeProcess:
        return NodeProcess(id=id, name=id, role="node", address=f"{host}:1", started_at=now(), heartbeat_at=now())

    processes = describe("leader", "10.0.0.1"), describe("beside", "10.0.0.1"), describe("far", "10.0.0.2")
    table = ProcessTable(node=NodeRecord(), lease=LeaderLease(holder="leader"), processes=processes, read_at=now())
    assert [find_forwarding_host(each, table) for each in processes[1:]] == ["", "10.0.0.1"]
    assert [each.port for each in list_member_addresses(Settings(data_dir=tmp_path))] == [50051, 50052]
    assert list_member_addresses(Settings(data_dir=tmp_path, peer_listen_addr="10.0.0.2:50051")) == []


def test_one_process_on_each_machine_gets_the_peer_port() -> None:
    def describe(id: str, host: str, role: ProcessRole, port: int = 50051) -> NodeProcess:
        return NodeProcess(
            id=id, name=id, role=role, address=f"{host}:1", peer_port=port, started_at=now(), heartbeat_at=now()
        )

    processes = (
        *(describe("leader", "a", "worker"), describe("beside", "a", "node"), describe("own", "a", "api", 5)),
        *(describe("candidate", "b", "node"), describe("front", "b", "api")),
        *(describe("first", "c", "api"), describe("second", "c", "api"), describe("standby", "c", "worker")),
    )
    table = ProcessTable(node=NodeRecord(), lease=LeaderLease(holder="leader"), processes=processes, read_at=now())
    owners = [each.id for each in processes if each.role != "worker" and owns_peer_port(each, table)]
    assert owners == ["own", "candidate", "second"]


async def test_forwarded_connection_ends_with_the_forwarding() -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write((await reader.readline()).upper())
        await reader.read()
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as leader, asyncio.timeout(30):
        address = SocketAddress("127.0.0.2", leader.sockets[0].getsockname()[1])
        async with forward_ports([address], "127.0.0.1"):
            reader, writer = await asyncio.open_connection(*address)
            writer.write(b"hello\n")
            assert await reader.readline() == b"HELLO\n"
        assert await reader.read() == b""
        writer.close()
        with pytest.raises(ConnectionRefusedError):
            await asyncio.open_connection(*address)
