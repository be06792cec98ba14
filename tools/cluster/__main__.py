"""`make cluster` and `make cluster-down`: three nodes on this machine, with the example shop across them."""

import argparse
import asyncio
import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpx
import psutil

from iarnet.errors import IarnetError
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tools.cluster import shop
from tools.cluster.engines import ensure_template
from tools.cluster.hosts import ClusterError, run_program
from tools.cluster.supervisor import (
    IARNET_EXECUTABLE,
    LOCK_FILE,
    NODE_NAMES,
    TOPOLOGY_FILE,
    Node,
    Topology,
    remove_node_settings,
)
from tools.setup.paths import Stopwatch, exclusive_lock, print_progress
from workers.process.quickstart import CHECKOUT_DIR, STATE_DIR, update_shop_repository
from workers.temporal.embedded_server import find_temporal_processes

_TIMEOUT_S = 180
_DEPLOY_TIMEOUT_S = 900


def main() -> int:
    """Run the command and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m tools.cluster", description=__doc__)
    parser.add_argument("command", choices=("up", "down"))
    parser.add_argument("--directory", type=Path, default=STATE_DIR / "cluster", help="the nodes' data and logs")
    arguments = parser.parse_args()
    cluster = LocalCluster(arguments.directory.resolve())
    try:
        with exclusive_lock("cluster"):
            cluster.up() if arguments.command == "up" else cluster.down()
    except (ClusterError, IarnetError, OSError, subprocess.SubprocessError, httpx.HTTPError) as error:
        print(f"{error}\nLogs are in {cluster.directory}. `make cluster-down` removes the cluster.", file=sys.stderr)
        return 1
    return 0


class LocalCluster:
    """The cluster whose state is in `directory`."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._environment = remove_node_settings(os.environ)

    def up(self) -> None:
        """Start whatever is not running yet, deploy the shop, and print how to use the cluster."""
        if os.geteuid() != 0:
            raise SystemExit("`make cluster` creates network namespaces and Docker engines. Run it as root.")
        watch = Stopwatch()
        self._create_directory()
        repository = update_shop_repository(self.directory / shop.APP)
        docker_url = os.environ.get("DOCKER_HOST") or "unix:///var/run/docker.sock"
        images = asyncio.run(shop.build_images(repository, docker_url, self._environment, print_progress))
        shop.pull_if_missing(docker_url, DEFAULT_BASE_IMAGE)  # it connects the members of a gang
        template = ensure_template(docker_url, {*images, DEFAULT_BASE_IMAGE})
        print_progress(f"images  {len(images)} ready for the hosts ({watch})")
        topology = self._find_running(template) or self._start(template)
        self._join(topology)
        print_progress(f"nodes   {len(topology.nodes)} have formed a network ({watch})")
        self._deploy(topology, repository)
        self._print_summary(topology)
        print_progress(f"\nFinished in {watch}. Run `make cluster-down` to remove the cluster and its data.")

    def down(self) -> None:
        """Stop everything and delete the data."""
        if not (self.directory / LOCK_FILE).exists():
            print_progress("Nothing to remove.")
            return
        self._stop()
        shutil.rmtree(self.directory)
        print_progress("The cluster has been removed.")

    def _create_directory(self) -> None:
        """Create the directory with the lock file, which also marks it as safe to delete."""
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        if not (self.directory / LOCK_FILE).exists() and any(self.directory.iterdir()):
            raise SystemExit(f"{self.directory} is not empty and does not hold a cluster. Choose another directory.")
        (self.directory / LOCK_FILE).touch()

    def _find_running(self, template: Path) -> Topology | None:
        """Return the topology if all nodes are running, with the current images."""
        if self._find_supervisor() is None or not (self.directory / TOPOLOGY_FILE).exists():
            return None
        topology = self._read_topology()
        return topology if topology.template == template and all(map(_is_up, topology.nodes)) else None

    def _start(self, template: Path) -> Topology:
        """Start a new cluster. An engine's data ends with its host, so the data of earlier nodes is of no use."""
        self._stop()
        if (self.directory / TOPOLOGY_FILE).exists():
            print_progress("nodes   the earlier cluster is incomplete or has other images; replacing it")
        for entry in self.directory.iterdir():
            if entry.name not in (shop.APP, LOCK_FILE):
                shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        log = self.directory / "supervisor.log"
        with log.open("ab") as output:
            supervisor = subprocess.Popen(
                [sys.executable, "-m", "tools.cluster.supervisor", self.directory, template],
                cwd=CHECKOUT_DIR,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        _wait_for(lambda: supervisor.poll() is not None or (self.directory / TOPOLOGY_FILE).exists(), "the hosts")
        if supervisor.poll() is not None:
            raise ClusterError(f"The hosts did not start:\n{log.read_text()}")
        topology = self._read_topology()
        for node in topology.nodes:
            _wait_for(partial(_is_up, node), node.name)
        return topology

    def _stop(self) -> None:
        if pid := self._find_supervisor():
            os.kill(pid, signal.SIGTERM)
            _wait_for(lambda: self._find_supervisor() is None, "the hosts to stop")
        # A node's Temporal server has a network namespace of its own, so it does not end with the host.
        for name in NODE_NAMES:
            for process in find_temporal_processes(self.directory / name):
                with suppress(psutil.NoSuchProcess):
                    process.kill()

    def _find_supervisor(self) -> int | None:
        with (self.directory / LOCK_FILE).open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return int(lock.read())
        return None

    def _read_topology(self) -> Topology:
        return Topology.model_validate_json((self.directory / TOPOLOGY_FILE).read_text())

    def _join(self, topology: Topology) -> None:
        """Form a network in which all nodes trust each other with secrets and know each other's providers."""
        admin = topology.nodes[0]
        for node in topology.nodes:
            if self._get(node, "network")["network_id"]:
                continue
            if node is admin:
                self._run_cli(admin, "network", "create")
            else:
                token = json.loads(self._run_cli(admin, "--json", "network", "tokens", "create"))["token"]
                self._run_cli(node, "network", "join", "-", stdin=token)
        names = {node.name for node in topology.nodes}
        for node in topology.nodes:
            self._run_cli(node, "network", "trust", "add", *sorted(names - {node.name}))
            _wait_for(partial(self._knows_providers, node, len(names) - 1), f"{node.name} to discover all providers")

    def _knows_providers(self, node: Node, count: int) -> bool:
        return len(self._get(node, "providers")["discovered"]) >= count

    def _deploy(self, topology: Topology, repository: Path) -> None:
        controller = topology.nodes[0]
        words = ["deploy", repository.as_uri(), "--name", shop.APP]
        words += [f"--set={override}" for override in (*shop.PLACEMENT, f"web.publish={topology.shop_port}")]
        done = subprocess.run(self._cli(controller, *words), env=self._environment, timeout=_DEPLOY_TIMEOUT_S)
        if done.returncode:
            raise ClusterError("The shop was not deployed.")
        url = f"http://127.0.0.1:{topology.shop_port}/status"
        _wait_for(lambda: _responds(url, timeout_s=30), "an order to pass through the shop")

    def _print_summary(self, topology: Topology) -> None:
        print(f"\nThe shop: http://127.0.0.1:{topology.shop_port}")
        for node in topology.nodes:
            place = node.ip if node.ip == node.public_ip else f"{node.ip}, behind NAT at {node.public_ip}"
            role = "; admin node, and controller of the shop" if node is topology.nodes[0] else ""
            labels = (f"--filter=label=iarnet.app={shop.APP}", '--format={{.Label "iarnet.component"}}')
            components = sorted(run_program("docker", "--host", node.docker_url, "ps", *labels).split())
            program, *options = self._cli(node)
            print(f"\n{node.name} ({place}{role})")
            print(f"  Runs:             {', '.join(components) or 'nothing'}")
            print(f"  Command line:     {_shorten(program)} {options[0]} {_shorten(options[1])} status")
            print(f"  Docker:           docker --host {node.docker_url} ps")
            print(f"  Temporal web UI:  {_shorten(program)} {options[0]} {_shorten(options[1])} temporal ui")

    def _get(self, node: Node, path: str) -> Any:
        token = (self.directory / node.name / "token").read_text().strip()
        url = f"http://127.0.0.1:{node.api_port}/api/v1/{path}"
        return httpx.get(url, headers={"Authorization": f"Bearer {token}"}, timeout=30).raise_for_status().json()

    def _run_cli(self, node: Node, *words: str, stdin: str = "") -> str:
        argv = self._cli(node, *words)
        done = subprocess.run(
            argv, env=self._environment, input=stdin, capture_output=True, text=True, timeout=_TIMEOUT_S
        )
        if done.returncode:
            raise ClusterError(f"`iarnet {' '.join(words)}` failed on {node.name}:\n{done.stderr}")
        return done.stdout

    def _cli(self, node: Node, *words: str) -> list[str]:
        return [str(IARNET_EXECUTABLE), "--data-dir", str(self.directory / node.name), *words]


def _is_up(node: Node) -> bool:
    return _responds(f"http://127.0.0.1:{node.api_port}/api/health", timeout_s=10)


def _responds(url: str, timeout_s: float) -> bool:
    with suppress(httpx.TransportError):
        return httpx.get(url, timeout=timeout_s, verify=False).is_success  # plain HTTP needs no CA bundle
    return False


def _wait_for(condition: Callable[[], bool], subject: str) -> None:
    deadline = time.monotonic() + _TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise ClusterError(f"Timed out after {_TIMEOUT_S} s waiting for {subject}.")
        time.sleep(0.2)


def _shorten(path: str) -> str:
    return path.removeprefix(f"{Path.cwd()}/")


if __name__ == "__main__":
    sys.exit(main())
