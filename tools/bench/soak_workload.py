"""The cycle of operations and faults that the soak benchmark repeats."""

import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import httpx

from tests.support.node.busybox import application, server
from tests.support.node.cluster import ClusterNode, start_nodes, wait_for_convergence
from tests.support.node.harness import until
from tests.support.node.repository import Repository, repository
from tests.support.node.tasks import describe_script, read_output, submit, wait_for_end
from tests.support.providers.docker_engine import IMAGE
from tools.bench.peer_network import has_active_providers
from tools.bench.soak_samples import find_process

_TIMEOUT_S = 240
_PARTITION_S = 10
_REQUESTS = 50
_LISTS = ("apps", "deployments", "tasks", "backups", "providers", "peers", "volumes", "usage", "alerts", "audit")
# `web` fetches its page from a component on the next node, so each request crosses both gateways.
_SITE_FILES = {
    "Dockerfile": f"FROM {IMAGE}\nCOPY . /site\n",
    "cgi-bin/backend": "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\n'\nwget -qO- http://backend:8080/\n",
    "index.html": "first",
}
_SITE_MANIFEST = """\
components:
  web:
    <<: &server
      kind: web
      dockerfile: Dockerfile
      command: httpd -f -v -p 8080 -h /site
      ports: [8080]
      health: {{type: tcp}}
      resources: {{memory: 64Mi}}
    publish: true
    needs: [backend]
    volumes: {{data: /data}}
    placement: {{provider: local-docker}}
  backend:
    <<: *server
    publish: false
    placement: {{provider: {peer}}}
"""


class Outcome(NamedTuple):
    """The result of one operation. `error` is empty if it did what it should."""

    operation: str
    duration_s: float
    error: str


class Workload:
    """Gives each node a site, and lets the nodes take turns. Only the last node's processes are killed."""

    def __init__(self, nodes: Sequence[ClusterNode], directory: Path) -> None:
        self._nodes = nodes
        self._directory = directory
        self._peers = {node.name: peer for node, peer in zip(nodes, (*nodes[1:], nodes[0]), strict=True)}
        self._sites = {name: _create_site(directory / name, peer) for name, peer in self._peers.items()}
        self._backups: dict[str, str] = {}

    def deploy_sites(self) -> None:
        """Deploy the applications that stay for the whole run."""
        self._wait_for_network()
        for node in self._nodes:
            node.ok("deploy", self._sites[node.name].url, "--name", _name_site(node))
        self._wait_for_recovery()

    def run_cycle(self, cycle: int) -> list[Outcome]:
        """Run each operation once on one node, and then one fault. Failures are returned, not raised."""
        node, victim = self._nodes[cycle % len(self._nodes)], self._nodes[-1]
        faults: dict[str, Callable[[], None]] = {
            "killed container": partial(self._kill_container, node),
            "partition": partial(self._partition, node),
            "killed Envoy": partial(_kill_server, victim, "envoy"),
            "killed Temporal": partial(_kill_server, victim, "temporal"),
            "killed node": partial(_kill_node, victim),
        }
        fault = list(faults)[cycle % len(faults)]
        operations: dict[str, Callable[[], None]] = {
            "requests": self._send_requests,
            "new commit": partial(self._deploy_commit, node, cycle),
            "temporary application": partial(self._deploy_and_delete, node, cycle),
            "tasks": partial(self._run_tasks, node, cycle),
            "backup": partial(self._replace_backup, node),
            fault: partial(self._inject, faults[fault]),
        }
        return [_attempt(name, operation) for name, operation in operations.items()]

    def _send_requests(self) -> None:
        for node in self._nodes:
            self._check_site(node, _REQUESTS)
            for path in _LISTS:
                node.api("GET", f"/api/v1/{path}").raise_for_status()

    def _check_site(self, node: ClusterNode, requests: int = 1) -> None:
        expected = (self._sites[node.name].path / "index.html").read_text()
        url = f"{node.address(_name_site(node), 'web').rstrip('/')}/cgi-bin/backend"
        for _ in range(requests):
            response = node.get(url, 30)
            assert response.text == expected, f"{node.name}: {response.status_code} {response.text!r}"

    def _deploy_commit(self, node: ClusterNode, cycle: int) -> None:
        self._sites[node.name].write("index.html", f"cycle {cycle}").commit()
        _run(node, "POST", f"apps/{_name_site(node)}/deploy", {"fetch": True})
        self._check_site(node)

    def _deploy_and_delete(self, node: ClusterNode, cycle: int) -> None:
        name, peer = f"temporary-{cycle}", self._peers[node.name]
        web = server(volumes="{data: /data}", placement="{provider: local-docker}")
        backend = server("backend", publish="false", placement=f"{{provider: {peer.name}}}")
        _run(node, "POST", "apps", {"url": application(self._directory / name, web, backend).url, "name": name})
        try:
            _run(node, "POST", f"apps/{name}/deploy", {})
            assert node.get(node.address(name), 30).text == "ok\n"
        finally:
            _run(node, "DELETE", f"apps/{name}?keep_data=false")
        assert not (left := node.list_containers(name, stopped=True) + peer.list_containers(name, stopped=True)), left

    def _run_tasks(self, node: ClusterNode, cycle: int) -> None:
        script = f"echo {cycle} | tee $IARNET_OUTPUT_DIR/result"
        providers = ("local-docker", self._peers[node.name].name)
        specs = (describe_script(script, placement={"providers": [each]}, outputs=True) for each in providers)
        for task_id in submit(node, *specs):
            assert (task := wait_for_end(node, task_id, _TIMEOUT_S))["state"] == "succeeded", task
            assert (output := read_output(node, task_id)) == [str(cycle)], output

    def _replace_backup(self, node: ClusterNode) -> None:
        site = _name_site(node)
        node.ok("exec", "-a", site, "web", "--", "dd", "if=/dev/urandom", "of=/data/file", "bs=64k", "count=1")
        backup = node.ok("--json", "backups", "create", site).json
        assert backup["status"] == "succeeded", backup
        previous, self._backups[site] = self._backups.get(site), backup["id"]
        if previous:
            node.api("DELETE", f"/api/v1/backups/{previous}").raise_for_status()

    def _kill_container(self, node: ClusterNode) -> None:
        (container,) = node.containers(_name_site(node))["backend"]
        self._peers[node.name].engine.docker("kill", container)

    def _partition(self, node: ClusterNode) -> None:
        node.host.drop_packets_from(*(other.host for other in self._nodes if other is not node))
        try:
            time.sleep(_PARTITION_S)
        finally:
            node.host.accept_all_packets()

    def _inject(self, fault: Callable[[], None]) -> None:
        fault()
        self._wait_for_recovery()

    def _wait_for_recovery(self) -> None:
        self._wait_for_network()
        for node in self._nodes:
            until(
                partial(_succeeds, partial(self._check_site, node)), f"the site of {node.name} responds", _TIMEOUT_S
            )

    def _wait_for_network(self) -> None:
        wait_for_convergence(*self._nodes)
        for node in self._nodes:
            is_ready = partial(has_active_providers, node, len(self._nodes) - 1)
            until(is_ready, f"the providers of {node.name} are active", _TIMEOUT_S)


def _create_site(directory: Path, peer: ClusterNode) -> Repository:
    site = repository(directory, **_SITE_FILES, **{"iarnet.yaml": _SITE_MANIFEST.format(peer=peer.name)})
    (directory / "cgi-bin/backend").chmod(0o755)
    site.commit()
    return site


def _name_site(node: ClusterNode) -> str:
    return f"site-{node.name}"


def _attempt(name: str, operation: Callable[[], None]) -> Outcome:
    started_at, error = time.monotonic(), ""
    try:
        operation()
    except Exception as failure:  # the report counts it, and the run continues
        error = f"{type(failure).__name__}: {failure}"
    return Outcome(name, round(time.monotonic() - started_at, 1), error)


def _succeeds(check: Callable[[], None]) -> bool:
    try:
        check()
    except (AssertionError, httpx.HTTPError):
        return False
    return True


def _run(node: ClusterNode, method: str, path: str, body: Any = None) -> None:
    progress = node.wait_for_run(node.api(method, f"/api/v1/{path}", body), _TIMEOUT_S)
    assert progress["status"] == "succeeded", progress


def _kill_server(node: ClusterNode, name: str) -> None:
    killed = find_process(node, name)
    assert killed, f"{name} is not running"
    killed.kill()
    until(
        lambda: find_process(node, name) not in (None, killed) and node.is_responding, f"{name} is back", _TIMEOUT_S
    )


def _kill_node(node: ClusterNode) -> None:
    node.kill()
    start_nodes(node)
