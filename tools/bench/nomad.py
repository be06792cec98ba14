"""A Nomad cluster on isolated hosts: one server, and clients that each have their own Docker engine."""

import json
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import httpx

from tests.support.node.harness import HTTP, until
from tools.bench.docker_engine import ROOT
from tools.cluster.engines import Engine, create_engine
from tools.cluster.hosts import Host, Internet

_CLOUD_FINGERPRINTS = "env_aws,env_azure,env_digitalocean,env_gce"


class NomadCluster:
    """Starts the agents without waiting for them. They end with `stack`. All timing settings are Nomad's defaults."""

    def __init__(
        self, stack: ExitStack, internet: Internet, directory: Path, template: Path, clients: int = 2
    ) -> None:
        self._stack = stack
        self._directory = directory
        self._program = _install_nomad()
        self.server = internet.add_host()
        stack.callback(self.server.kill_processes)
        self._start_agent(self.server, {"server": {"enabled": True, "bootstrap_expect": 1}})
        self.engines = [stack.enter_context(create_engine(internet.add_host(), template)) for _ in range(clients)]
        for engine in self.engines:
            self.start_client(engine)

    def start_client(self, engine: Engine) -> None:
        """Start a host's engine and agent, with the data that they had before."""
        engine.host.power_on()
        engine.start()
        engine.wait_until_up()
        client = {
            "enabled": True,
            "servers": [self.server.ip],
            "network_interface": "eth0",
            # The engine's control groups are removed with it.
            "cgroup_parent": f"/{engine.directory.name}/nomad",
            "options": {"fingerprint.denylist": _CLOUD_FINGERPRINTS, "driver.allowlist": "docker"},
        }
        # The hosts reach no registry, so an unused image must stay.
        docker = {"config": [{"endpoint": engine.url, "gc": [{"image": False}]}]}
        # A client moves the PIDs that the engine reports into control groups. Outside, these are other processes.
        self._start_agent(engine.host, {"client": client, "plugin": [{"docker": [docker]}]}, *engine.enter_command)

    def run_job(self, name: str, image: str, command: list[str], *, port: int, host_port: int) -> None:
        """Submit a service with one container, once all clients are ready."""
        self.wait_until_ready()
        config = {"image": image, "args": command, "ports": ["http"], "init": True}
        task = {"Name": name, "Driver": "docker", "Config": config, "Resources": {"MemoryMB": 128}}
        network = {"ReservedPorts": [{"Label": "http", "Value": host_port, "To": port}]}
        job = {"ID": name, "Type": "service", "TaskGroups": [{"Name": name, "Networks": [network], "Tasks": [task]}]}
        self.call("POST", "jobs", {"Job": job})

    def run_batch_job(self, name: str, image: str, command: list[str]) -> None:
        """Submit a batch job with one container."""
        config = {"image": image, "args": command, "init": True}
        task = {"Name": "main", "Driver": "docker", "Config": config, "Resources": {"MemoryMB": 32}}
        job = {"ID": name, "Type": "batch", "TaskGroups": [{"Name": "main", "Tasks": [task]}]}
        self.call("POST", "jobs", {"Job": job})

    def wait_until_ready(self) -> None:
        """Wait until all clients are ready."""
        until(lambda: list(self.list_statuses().values()) == ["ready"] * len(self.engines), "Nomad is ready")

    def list_statuses(self) -> dict[str, str]:
        """Return the status of each client by its IP address, or nothing while the server is starting."""
        with suppress(httpx.HTTPError):
            return {node["Address"]: node["Status"] for node in self.call("GET", "nodes")}
        return {}

    def call(self, method: str, path: str, body: Any = None) -> Any:
        """Call the server's HTTP API."""
        with self.server.enter():
            return (
                HTTP.request(method, f"http://{self.server.ip}:4646/v1/{path}", json=body).raise_for_status().json()
            )

    def _start_agent(self, host: Host, role: dict[str, Any], *prefix: str) -> None:
        directory = self._directory / host.ip
        directory.mkdir(parents=True, exist_ok=True)
        settings = {"name": host.ip, "data_dir": str(directory), "bind_addr": host.ip, "disable_update_check": True}
        (directory / "agent.json").write_text(json.dumps(settings | role))
        # A client mounts a tmpfs for each task. In a namespace of its own, these mounts end with it.
        argv = [*prefix, "unshare", "--mount-proc", str(self._program), "agent", f"-config={directory}/agent.json"]
        with host.enter(), (directory / "agent.log").open("ab") as log:
            agent = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self._stack.enter_context(agent)
        self._stack.callback(agent.kill)


def _install_nomad() -> Path:
    argv = [sys.executable, str(ROOT / "tools" / "setup" / "machine.py"), "nomad"]
    output = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True).stdout
    return Path(output.splitlines()[-1]) / "nomad"
