"""A named volume is filled, moved to a peer, backed up, restored and read back."""

import hashlib
import json
import socket
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import docker
import httpx
import pytest

from iarnet.cli.client import ApiClient
from iarnet.models.volume_helper import HELPER_COMPONENT
from tests.support.node.command_line import run_cli
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.ports import find_free_address
from tests.support.providers.docker_engine import engine_url

pytestmark = pytest.mark.timeout(600)

SIZE, CUT = 64 << 20, 40 << 20


@dataclass
class Proxy:
    """A loopback proxy that drops one connection, once it has forwarded `CUT` bytes in total."""

    target: tuple[str, int]
    forwarded: int = 0

    def serve(self, listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._connect, args=(listener.accept()[0],), daemon=True).start()

    def _connect(self, client: socket.socket) -> None:
        with client, socket.create_connection(self.target) as node:
            (back := threading.Thread(target=self._forward, args=(node, client), daemon=True)).start()
            self._forward(client, node)
            back.join()

    def _forward(self, source: socket.socket, target: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(data)
                self.forwarded += len(data)
                if self.forwarded - len(data) < CUT <= self.forwarded:
                    break
        for each in (source, target):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)


def copy_with_interruption(node: NodeProcess, source: str, destination: str) -> None:
    proxy = Proxy(("127.0.0.1", urlsplit(node.url).port or 0))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=proxy.serve, args=(listener,), daemon=True).start()
        server = {"IARNET_SERVER": f"http://127.0.0.1:{listener.getsockname()[1]}", "IARNET_TOKEN": node.token}
        done = run_cli(("volumes", "cp", source, destination), node.environment | server, node.directory, 300)
        listener.shutdown(socket.SHUT_RDWR)
    assert (done.code, "Resuming" in done.err) == (0, True), done.err + node.tail()
    assert SIZE < proxy.forwarded < SIZE + CUT


def describe(root: Path) -> dict[Path, object]:
    return {
        path.relative_to(root): path.readlink()
        if path.is_symlink()
        else path.is_dir() or hashlib.sha256(path.read_bytes()).digest()
        for path in root.rglob("*")
    }


def has_helper(node: NodeProcess) -> bool:
    with closing(docker.APIClient(base_url=node.docker_url, version="auto")) as engine:
        labels = [f"iarnet.owner={node.owner}", f"iarnet.component={HELPER_COMPONENT}"]
        return bool(engine.containers(all=True, filters={"label": labels}))


def get_error(node: NodeProcess, *words: str) -> str:
    return str(json.loads(node.cli("--json", *words).err)["error"]["code"])


@contextmanager
def run_network(directory: Path) -> Iterator[tuple[NodeProcess, NodeProcess]]:
    listening = {"IARNET_NETWORK__JOIN_LISTEN_ADDR": "127.0.0.1:0", "IARNET_PEER_LISTEN_ADDR": "127.0.0.1:0"}
    with run_node(directory / "node", engine_url(), **listening) as node:
        node.ok("network", "create")
        token = node.ok("--json", "network", "tokens", "create").json["token"]
        joining = {"IARNET_NETWORK__JOIN_TOKEN": token, "IARNET_PEER_LISTEN_ADDR": find_free_address()}
        with run_node(directory / "peer", engine_url(), IARNET_SHARING__IMAGES="*", **joining) as peer:
            until(lambda: peer.name in node.ok("providers").out, "the peer's provider is listed")
            yield node, peer


def test_volume_is_copied_moved_backed_up_and_restored(tmp_path: Path) -> None:
    (data := tmp_path / "data").joinpath("small").mkdir(parents=True)
    (data / "weights").write_bytes(hashlib.shake_128().digest(SIZE))
    (data / "small/link").symlink_to("../weights")
    for number in range(1500):
        (data / "small" / str(number)).write_text(str(number))
    with run_network(tmp_path) as (node, peer):
        assert "not backed up" in node.ok("volumes", "create", "corpus", "--provider", "local-docker").err
        assert node.ok("volumes", "ls").out.splitlines()[1].split()[:4] == [
            "corpus",
            "named",
            "volume",
            "local-docker",
        ]
        copy_with_interruption(node, str(data), "corpus:v1")
        assert node.ok("--json", "volumes", "cp", f"{data}/.", "corpus:v1").json["sent_bytes"] == 0
        assert not has_helper(node)
        assert get_error(node, "volumes", "cp", "corpus:../..", "out") == "InvalidInput"
        assert get_error(node, "volumes", "cp", "corpus:absent", "out") == "NotFound"
        assert get_error(node, "volumes", "cp", "absent:", "out") == "NotFound"

        with (tmp_path / "huge").open("wb") as huge:
            huge.truncate(15 << 40)
        assert get_error(node, "volumes", "cp", huge.name, "corpus:v1/weights") == "InsufficientCapacity"

        # The move ends a transfer that is waiting for its files.
        route = ("volumes", "corpus", "server", "data", "copy")
        with ApiClient(node.url, node.token).open_websocket(*route, direction="upload") as waiting:
            until(lambda: has_helper(node), "the helper runs")
            node.ok("apps", "move", "-a", "corpus", "--to", peer.name)
            assert b'"code"' in waiting.recv(60, decode=False)
        node.ok("volumes", "cp", str(data / "small/7"), "corpus:only-on-peer")
        node.ok("volumes", "moves", "confirm", "-a", "corpus", "--yes")
        read = node.ok(
            "run",
            "-v",
            "corpus:/data:ro",
            "--provider",
            "local-docker",
            "busybox:stable",
            "cat",
            "/data/only-on-peer",
        )
        assert (read.out.strip(), "cache of corpus" in node.ok("volumes", "ls").out) == ("7", True)
        backup = node.ok("--json", "backups", "create", "corpus").json["id"]

        files = f"{node.url}/api/v1/volumes/corpus/server/data"
        with httpx.Client(base_url=files, headers={"Authorization": f"Bearer {node.token}"}, timeout=120) as client:
            stored = client.put("/content?path=v1/weights", content=bytes(2 << 20)).raise_for_status().json()
            assert stored["sha256"] == hashlib.sha256(client.get("/content?path=v1/weights").content).hexdigest()
            assert [each["name"] for each in client.get("/files").json()["files"]] == ["only-on-peer", "v1"]
            assert client.get("/content?path=absent").status_code == 404

        node.ok("backups", "restore", backup, "--yes")
        copy_with_interruption(node, "corpus:v1", str(tmp_path / "copy"))
        assert describe(tmp_path / "copy") == describe(data)
        assert node.ok("--json", "backups", "schedules", "ls").json["schedules"] == []
        records = node.api("GET", "/api/v1/audit?action=resource.bind").json()["records"]
        details = [each["details"] for each in records]
        assert {(each.get("direction"), each.get("path")) for each in details} >= {
            ("upload", "v1"),
            ("download", "v1"),
        }

        assert get_error(node, "volumes", "rm", "corpus") == "InvalidInput"
        node.ok("volumes", "rm", "corpus", "--yes")
        assert "corpus" not in node.ok("volumes", "ls").out


def test_home_of_a_stopped_claim_gets_files_that_its_user_owns(tmp_path: Path) -> None:
    (notes := tmp_path / "notes").mkdir(0o700)
    (notes / "todo").write_text("train\n")
    with run_node(tmp_path / "node", engine_url()) as node:
        container = {
            "image": "busybox:stable",
            "command": ["sleep", "3600"],
            "user": "1234",
            "stop_grace_period_s": 0,
        }
        claim = node.api("POST", "/api/v1/claims", {"spec": {"container": container}}).raise_for_status().json()["id"]
        until(lambda: node.api("GET", f"/api/v1/tasks/{claim}").json()["state"] == "running", "the claim runs")
        node.ok("claims", "stop", claim)
        assert node.ok("volumes", "ls").out.splitlines()[1].split()[:3] == [claim, "claim", claim]
        node.ok("volumes", "cp", str(notes), f"{claim}:")
        assert get_error(node, "volumes", "rm", claim, "--yes") == "InvalidInput"
        node.ok("claims", "start", claim)
        command = {"command": ["sh", "-c", "cd && echo evaluate >> notes/todo"]}
        assert node.api("POST", f"/api/v1/tasks/{claim}/exec", command).json()["exit_code"] == 0
        node.ok("volumes", "cp", f"{claim}:notes/todo", str(notes))
        assert (notes / "todo").read_text() == "train\nevaluate\n"
