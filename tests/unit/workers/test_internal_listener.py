"""The address of the internal listener, and what `iarnet doctor` says about a node's processes."""

import socket
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from iarnet.cli.doctor.node_processes import review_processes
from iarnet.config.backups import BackupSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig, PortTaken
from iarnet.models.node_process import LeaderLease, NodeProcess, NodeRecord, ProcessTable
from tests.support.ports import find_free_port
from workers.process.internal_address import bind_internal_listener
from workers.process.shared_directories import identify_directories

NOW = datetime(2026, 1, 1, tzinfo=UTC)
FOREIGN_HOST = "203.0.113.9"


def test_default_address_is_the_one_that_reaches_the_database(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as database:
        url = f"postgresql://iarnet@localhost:{database.getsockname()[1]}/iarnet"
        listener, address = bind_internal_listener(Settings(data_dir=tmp_path, database_url=url))
        with listener, database.accept()[0] as probe:
            assert address == listener.getsockname() == (probe.getpeername()[0], address.port)
            with pytest.raises(PortTaken, match="internal listener"):
                bind_internal_listener(Settings(data_dir=tmp_path, internal_listen_addr=str(address)))


def test_foreign_host_is_advertised_only_with_a_port_that_it_can_forward(tmp_path: Path) -> None:
    port = find_free_port()
    listener, address = bind_internal_listener(
        Settings(data_dir=tmp_path, internal_listen_addr=f"{FOREIGN_HOST}:{port}")
    )
    with listener:
        assert (address, listener.getsockname()) == ((FOREIGN_HOST, port), ("0.0.0.0", port))
    with pytest.raises(InvalidConfig, match=FOREIGN_HOST):
        bind_internal_listener(Settings(data_dir=tmp_path, internal_listen_addr=f"{FOREIGN_HOST}:0"))


def test_doctor_reports_the_leader_lost_processes_and_unshared_directories(tmp_path: Path) -> None:
    def create(name: str, **fields: Any) -> NodeProcess:
        settings = Settings(data_dir=tmp_path / name, backups=BackupSettings(directory=tmp_path / "backups"))
        fields = {"heartbeat_at": NOW, "directory_ids": identify_directories(settings), **fields}
        return NodeProcess(id=name, name=name, role="worker", started_at=NOW, **fields)

    def review(*processes: NodeProcess) -> dict[str, tuple[str, str]]:
        table = ProcessTable(node=NodeRecord(), lease=LeaderLease(epoch=7), processes=processes, read_at=NOW)
        return {each.name: (each.state, each.message) for each in review_processes(table)}

    with socket.create_server(("127.0.0.1", 0)) as listener:
        one = create("one", address=f"127.0.0.1:{listener.getsockname()[1]}", is_leader=True)
        two = create("two", address=f"127.0.0.1:{find_free_port()}")
        lost = create("three", heartbeat_at=NOW - timedelta(minutes=1))
        found = review(one, two, lost)
    assert found.pop("leader") == ("ok", "one, epoch 7")
    assert {name: state for name, (state, _) in found.items()} == {
        "process one": "ok",
        "process two": "warn",
        "process three": "warn",
        "tasks.directory": "warn",
    }
    assert review(two, lost.model_copy(update={"is_leader": True}))["leader"][0] == "fail"
