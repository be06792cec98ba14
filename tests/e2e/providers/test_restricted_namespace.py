"""A namespace that someone else runs: Pod Security `restricted`, a ResourceQuota and a LimitRange.

The refusals are in `tests/integration/providers/test_kubernetes_namespace_rules.py`.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from iarnet.providers.kubernetes.names import APP_LABEL
from tests.e2e.data.test_backups import back_up, query, run_script
from tests.support.archives import unpack_files
from tests.support.data.backups import require_restic
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import get_when_routed
from tests.support.node.repository import repository
from tests.support.node.tasks import submit, upload, wait_for_end
from tests.support.providers.docker_engine import IMAGE
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(600)

SMALL = f"""
components:
  web:
    image: {IMAGE}
    user: "1000"
    command: "mkdir /tmp/w; echo ok > /tmp/w/index.html; trap 'exit 0' TERM; httpd -f -p 8000 -h /tmp/w & wait"
    ports: 8000
    publish: true
    replicas: 2
    health: /index.html
    drain_timeout: 0s
    resources: {{cpu: 0.1, memory: 32Mi}}
    placement: {{provider: shared}}
"""
SERVER = """
from http.server import HTTPServer, SimpleHTTPRequestHandler
HTTPServer(("0.0.0.0", 8000), SimpleHTTPRequestHandler).serve_forever()
"""
GENERATED = """
components:
  web: {root: ., command: python app.py, ports: 8000, drain_timeout: 0s, placement: {provider: shared}}
"""
# Each component has another user. The image of `second` names its own.
TWO_USERS = """
components:
  first: {build: first, user: "1000:1000", volumes: {data: /data}, stop_grace_period: 0s}
  second: {build: second, volumes: {data: /data}, stop_grace_period: 0s}
"""
DOCKERFILE = f'FROM {IMAGE}\nRUN mkdir -m 700 /data && chown {{0}} /data\nUSER {{0}}\nCMD ["sleep", "3600"]\n'
WRITE_FILES = "cd /data; mkdir d; echo one > d/key; chmod 400 d/key; chmod 500 d; echo two > open; ln -s open link"
LIST_FILES = "cd /data; stat -c '%n %u %a' . d d/key open link; cat d/key link"


@dataclass
class Site:
    node: NodeProcess
    cluster: KubernetesCluster
    namespace: str

    def register(self, id: str, namespace: str, **options: str) -> None:
        values = (f"--config-value={key}={value}" for key, value in options.items())
        kubeconfig = str(self.cluster.kubeconfig)
        self.node.ok("providers", "create", id, "--kubeconfig", kubeconfig, "--namespace", namespace, *values)

    def list_pods(self, app: str) -> list[Any]:
        pods = self.cluster.get("pods", "-n", self.namespace, f"--selector={APP_LABEL}={app}")["items"]
        return [pod["spec"] for pod in pods if "deletionTimestamp" not in pod["metadata"]]

    def read_error(self, *words: str) -> str:
        result = self.node.cli(*words)
        assert result.code, result.out
        return " ".join((result.out + result.err).split())


@pytest.fixture(scope="module")
def site(
    tmp_path_factory: pytest.TempPathFactory, kubernetes_cluster: KubernetesCluster, docker_url: str
) -> Iterator[Site]:
    require_restic()
    with kubernetes_cluster.scope() as cluster:
        name = cluster.create_namespace()
        cluster.push_image(IMAGE)
        cluster.kubectl("label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted")
        cluster.kubectl("create", "serviceaccount", "workload", "-n", name)
        cluster.delete_later("priorityclass", name)
        cluster.kubectl("create", "priorityclass", name, "--value=10")
        hard = "requests.cpu=4,limits.cpu=12,requests.memory=6Gi,limits.memory=6Gi"
        cluster.kubectl("create", "quota", "team", "-n", name, f"--hard={hard}")
        limits = {"limits": [{"type": "Container", "max": {"cpu": "500m"}}]}
        metadata = {"name": "small", "namespace": name}
        cluster.apply({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": limits})
        with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_BUILDS__REGISTRY=cluster.registry) as node:
            site = Site(node, cluster, name)
            site.register(
                "shared",
                name,
                storage_class=cluster.create_volumes(24),
                service_account="workload",
                priority_class=name,
                zone_spread="preferred",
            )
            yield site


def test_limits_follow_the_namespace_and_pods_have_the_operators_settings(site: Site, tmp_path: Path) -> None:
    node, source = site.node, repository(tmp_path / "fitted", **{"iarnet.yaml": SMALL})
    node.ok("deploy", source.url, "--name", "fitted")
    assert get_when_routed(node.address("fitted")).text == "ok\n"
    pods = site.list_pods("fitted")
    assert [pod["containers"][0]["resources"]["limits"]["cpu"] for pod in pods] == ["300m"] * 2
    for pod in pods:
        assert (pod["serviceAccountName"], pod["priority"]) == ("workload", 10)
        assert pod["topologySpreadConstraints"][0]["topologyKey"] == "topology.kubernetes.io/zone"

    # The namespace's rules are checked during planning, before anything is changed.
    assert "LimitRange small allows at most 500m" in site.read_error("plan", "fitted", "--set=web.cpu_limit=0.8")


def test_generated_image_uses_a_managed_database_that_moves_in_and_out(site: Site, tmp_path: Path) -> None:
    node, database = site.node, "tenant-db"
    node.ok("resources", "create", "postgres", database, "--set=version=15", "--provider=local-docker")
    query(node, database, "CREATE TABLE notes AS SELECT 'docker' AS text")
    node.ok("apps", "move", "-a", database, "server", "--to=shared")
    assert site.list_pods(database)[0]["containers"][0]["securityContext"]["runAsUser"] == 999
    query(node, database, "INSERT INTO notes VALUES ('cluster')")

    backup = back_up(node, database)
    query(node, database, "DELETE FROM notes")
    node.ok("backups", "restore", backup, "--yes")
    assert query(node, database, "SELECT text FROM notes").split() == ["docker", "cluster"]

    files = {"iarnet.yaml": GENERATED, "app.py": SERVER, "requirements.txt": ""}
    node.ok("deploy", repository(tmp_path / "guest-client", **files).url, "--name", "guest-client")
    node.ok("resources", "bind", "-a", "guest-client", database)
    # A server answers the request for TLS with one byte.
    script = """python -c "
import os, socket
s = socket.create_connection((os.environ['PGHOST'], int(os.environ['PGPORT'])), 5)
s.sendall(bytes.fromhex('0000000804d2162f')); print(os.getuid(), s.recv(1).decode())" || true"""
    until(lambda: run_script(node, "guest-client", script, "web") == "10001 S", "the client reaches the database")
    node.ok("resources", "unbind", "-a", "guest-client", database)

    node.ok("volumes", "moves", "confirm", "-a", database, "--yes")
    node.ok("apps", "move", "-a", database, "server", "--to=local-docker")
    assert query(node, database, "SELECT text FROM notes").split() == ["docker", "cluster"]


def test_volumes_of_two_users_move_in_are_restored_and_move_out(site: Site, tmp_path: Path) -> None:
    def list_files() -> list[str]:
        return [run_script(node, "two-users", LIST_FILES, name) for name in names]

    node, names = site.node, ("first", "second")
    files = {"first__Dockerfile": DOCKERFILE.format(1000), "second__Dockerfile": DOCKERFILE.format(2000)}
    source = repository(tmp_path / "two-users", **files, **{"iarnet.yaml": TWO_USERS})
    node.ok("deploy", source.url, "--name=two-users", *(f"--set={n}.placement.provider=local-docker" for n in names))
    for name in names:
        run_script(node, "two-users", WRITE_FILES, name)
    before = list_files()
    assert "d/key 2000 400" in before[1]
    node.ok("apps", "move", "-a", "two-users", *names, "--to=shared")
    assert list_files() == before

    backup = back_up(node, "two-users")
    for name in names:
        run_script(node, "two-users", "cd /data; rm open; mkdir new; touch new/file; chmod 500 new", name)
    node.ok("backups", "restore", backup, "--yes")
    assert list_files() == before

    node.ok("volumes", "moves", "confirm", "-a", "two-users", "--yes")
    node.ok("apps", "move", "-a", "two-users", *names, "--to=local-docker")
    assert list_files() == before


@pytest.mark.release  # a second third-party image that starts as its server's user, after PostgreSQL
def test_cache_starts_with_its_defaults(site: Site) -> None:
    site.node.ok("resources", "create", "redis", "tenant-cache", "--provider=shared")
    assert run_script(site.node, "tenant-cache", "id -u; redis-cli save", "server").split() == ["999", "OK"]


def test_task_with_files_has_default_resources(site: Site) -> None:
    node = site.node
    inputs = [{"name": "in", "upload": upload(node, b"hello").json()["id"]}]
    command = ["sh", "-c", 'umask 077; cp "$IARNET_INPUT_DIR/in" "$IARNET_OUTPUT_DIR/out"']
    spec = {"image": IMAGE, "command": command, "inputs": inputs, "outputs": True}
    spec |= {"placement": {"providers": ["shared"]}}
    copier, root = submit(node, spec | {"user": "1000"}, spec)
    assert (task := wait_for_end(node, copier))["state"] == "succeeded", task
    assert unpack_files(node.api("GET", f"/api/v1/tasks/{copier}/download").content) == {"out": b"hello"}
    assert "--user 1000" in wait_for_end(node, root)["error"]["hint"]
