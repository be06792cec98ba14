"""Engine faults: a private Docker engine is killed. Its successor stops the containers and the node restarts them."""

import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from random import Random

import docker
import requests

from tests.support.node.harness import NodeProcess, until
from tests.support.processes import bind_to_parent
from tests.support.providers.docker_engine import IMAGE, engine_url, sweeping_client
from tools.chaos.environments import RECOVERY_TIMEOUT_S, DockerEnvironment, is_provider_reachable
from tools.chaos.process_faults import Fault, kill_node

LOCAL = "local-docker"
BRIDGE_ADDRESS = "10.198.0.1/24"
NETWORK_POOL = "10.199.0.0/16"
"""Network pool for the private engine, distinct from that of this machine's main engine."""
_CONTAINERD = """version = 2
root = "{directory}/containerd"
state = "{directory}/state"
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[grpc]
address = "{directory}/containerd.sock"
"""


class PrivateDockerd:
    """A private dockerd that leaves this machine's firewall and networks to the main engine.

    As in a service installation, containerd runs separately, so containers survive dockerd until its successor stops
    them.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._containerd: subprocess.Popen[bytes] | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._bridge = f"ice{directory.name[-8:]}"
        self.url = f"unix://{directory}/docker.sock"

    def start(self) -> None:
        if self._containerd is None:
            # Without its own bridge, dockerd would remove the default one, which belongs to the main engine.
            for args in (("add", self._bridge, "type", "bridge"), ("set", self._bridge, "up")):
                subprocess.run(["ip", "link", *args], check=True)
            subprocess.run(["ip", "address", "add", BRIDGE_ADDRESS, "dev", self._bridge], check=True)
            config = self._directory / "containerd.toml"
            config.write_text(_CONTAINERD.format(directory=self._directory))
            self._containerd = self._launch("containerd", "--config", str(config))
        # dockerd refuses to start if the old PID has been reused by any process.
        (self._directory / "pid").unlink(missing_ok=True)
        self._process = self._launch(
            *("dockerd", "--data-root", f"{self._directory}/data", "--exec-root", f"{self._directory}/exec"),
            *(
                "--host",
                self.url,
                "--pidfile",
                f"{self._directory}/pid",
                "--containerd",
                f"{self._directory}/containerd.sock",
            ),
            *(f"--bridge={self._bridge}", "--iptables=false", "--ip-masq=false"),
        )
        until(self._is_responding, f"dockerd responds, see {self._directory}/log", RECOVERY_TIMEOUT_S)

    def kill(self) -> None:
        assert self._process
        self._process.kill()
        self._process.wait(10)

    def stop(self) -> None:
        """Terminate both daemons and remove their bridge and mounts, including those of killed daemons."""
        for process in (self._process, self._containerd):
            if process:
                process.terminate()
                process.wait(60)
        subprocess.run(["ip", "link", "delete", self._bridge], check=False)
        mounts = [line.split()[4] for line in Path("/proc/self/mountinfo").read_text().splitlines()]
        for mount in sorted((each for each in mounts if each.startswith(f"{self._directory}/")), reverse=True):
            subprocess.run(["umount", "--lazy", mount], check=False)

    def _launch(self, *argv: str) -> subprocess.Popen[bytes]:
        with (self._directory / "log").open("ab") as log:
            return subprocess.Popen(bind_to_parent(*argv), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _is_responding(self) -> bool:
        assert self._process
        assert self._process.poll() is None, (self._directory / "log").read_text()[-3000:]
        try:
            client = docker.APIClient(base_url=self.url, version="auto")
            client.close()
        except (docker.errors.DockerException, requests.RequestException):
            return False
        return True


@contextmanager
def private_engine_environment(directory: Path) -> Iterator[DockerEnvironment]:
    with tempfile.TemporaryDirectory(prefix="ice-") as short_directory:
        daemon = PrivateDockerd(Path(short_directory))
        try:
            daemon.start()
            _copy_image(engine_url(), daemon.url)
            process = NodeProcess(directory / "node", daemon.url, extra={"IARNET_DOCKER__NETWORK_POOL": NETWORK_POOL})
            with sweeping_client(daemon.url, process.name) as engine:
                try:
                    process.up()
                    yield DockerEnvironment(
                        process, engine, _faults(process, daemon), name="dockerd", pause_s=(1.0, 8.0)
                    )
                finally:
                    process.cleanup()
        finally:
            daemon.stop()


def _faults(process: NodeProcess, daemon: PrivateDockerd) -> tuple[Fault, ...]:
    return (
        Fault("dockerd", 3, partial(_kill_dockerd, process, daemon)),
        Fault("node", 1, partial(kill_node, process)),
        Fault("dockerd and node", 1, partial(_kill_dockerd_and_node, process, daemon)),
    )


def _kill_dockerd(process: NodeProcess, daemon: PrivateDockerd, random: Random) -> float:
    """Kill and restart dockerd. Return the seconds until the node reaches it again."""
    started = time.monotonic()
    daemon.kill()
    daemon.start()
    until(
        lambda: is_provider_reachable(process, LOCAL),
        f"the engine is reachable again:\n{process.tail()}",
        RECOVERY_TIMEOUT_S,
    )
    return time.monotonic() - started


def _kill_dockerd_and_node(process: NodeProcess, daemon: PrivateDockerd, random: Random) -> float:
    process.kill()
    daemon.kill()
    started = time.monotonic()
    daemon.start()
    process.up()
    return time.monotonic() - started


def _copy_image(source: str, target: str) -> None:
    source_client, target_client = (docker.APIClient(base_url=url, version="auto") for url in (source, target))
    target_client.load_image(b"".join(source_client.get_image(IMAGE)))  # type: ignore[no-untyped-call]
    source_client.close()
    target_client.close()
