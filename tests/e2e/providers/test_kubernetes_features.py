"""Jobs, port forwarding, scaling by CPU and devices in a `restricted` namespace of a real cluster."""

import json
import os
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import pytest

from iarnet.providers.kubernetes.names import COMPONENT_LABEL, KIND_LABEL
from tests.support.node.harness import PROGRAMS, NodeProcess, until
from tests.support.node.kubernetes_node import list_objects, run_cluster_node
from tests.support.node.repository import repository
from tests.support.node.tasks import describe_script, get_task, submit, wait_for_end, wait_for_output
from tests.support.providers.kubernetes_cluster import KubernetesCluster

pytestmark = pytest.mark.timeout(600)

FPGA = "example.com/fpga"
COMMON = 'image: busybox:stable, user: "1000", stop_grace_period: 0s, resources: {cpu: 0.1}'
STALL = f"""
components:
  db: {{{COMMON}, kind: database, ports: [6000/tcp], volumes: {{data: /data}},
    command: "sh -c 'echo stock > /data/index.html && exec httpd -f -p 6000 -h /data'"}}
  echo: {{{COMMON}, kind: worker, replicas: 2, command: nc -ll -p 7000 -e cat, needs: [db],
    env: {{GREETING: hello}}, secrets: {{TOKEN: echo/token}},
    schedules: {{tick: {{cron: "* * * * *", command: echo tock}}}}}}
  busy: {{{COMMON}, kind: worker, command: "sh -c 'while :; do timeout 0.2 yes > /dev/null; sleep 1; done'"}}
"""
LEDGER = f'components: {{sum: {{{COMMON}, kind: worker, replicas: 0, schedules: {{sum: {{cron: "0 0 29 2 *"}}}},\
 command: echo 42}}}}'


@dataclass
class Site:
    node: NodeProcess
    cluster: KubernetesCluster
    namespace: str

    def list_run_objects(self, kinds: str = "jobs,pods,secrets,configmaps") -> list[Any]:
        """Return the objects of the one-off commands and scheduled runs of `db`."""
        found = list_objects(self.cluster, self.node, "stall", kinds)
        wanted = {KIND_LABEL: "job", COMPONENT_LABEL: "db"}
        return [each for each in found if wanted.items() <= each["metadata"]["labels"].items()]

    def start_run(self, component: str, script: str) -> str:
        words = ("--detach", "-a", "stall", component, "--", "sh", "-c", f"echo ready; {script}")
        task_id = self.node.ok("tasks", "jobs", "run", *words).out.strip()
        wait_for_output(self.node, task_id, "ready")
        return task_id


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory, kubernetes_cluster: KubernetesCluster) -> Iterator[Site]:
    with kubernetes_cluster.scope() as cluster:
        namespace = cluster.create_namespace()
        cluster.kubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
        settings = {
            "IARNET_KUBERNETES__NAMESPACE_PER_APP": "false",
            "IARNET_KUBERNETES__NAMESPACE": namespace,
            "IARNET_KUBERNETES__NETWORK_POLICIES": "true",
            "IARNET_KUBERNETES__DEVICE_RESOURCES": json.dumps({"fpga": FPGA}),
        }
        with run_cluster_node(tmp_path_factory.mktemp("node"), cluster, **settings) as node:
            source = repository(tmp_path_factory.mktemp("sources") / "stall", iarnet_DOT_yaml=STALL)
            node.ok("deploy", source.url, "--name", "stall")
            yield Site(node, cluster, namespace)


def test_command_has_the_variables_secrets_names_and_volumes_of_its_component(site: Site) -> None:
    node, instances = site.node, site.node.instances("stall")
    script = 'echo "$GREETING $TOKEN"; wget -qO- db:6000; exit 7'
    done = node.cli("tasks", "jobs", "run", "-a", "stall", "echo", "--", "sh", "-c", script)
    assert (done.code, done.out.split()) == (7, ["hello", "***", "stock"]), done.err
    assert node.ok("tasks", "jobs", "run", "-a", "stall", "db", "cat", "/data/index.html").out == "stock\n"
    until(lambda: not site.list_run_objects(), "the run has left nothing behind")
    assert node.instances("stall") == instances


def test_run_gets_no_traffic_is_not_repeated_and_is_stopped_by_a_change(site: Site) -> None:
    node, cluster = site.node, site.cluster
    evicted, on_volume = site.start_run("echo", "sleep 600"), site.start_run("db", "sleep 600")
    [run] = site.list_run_objects("pods")
    pods = list_objects(cluster, node, "stall", "pods")
    [holder] = [pod for pod in pods if pod["metadata"]["labels"][KIND_LABEL] == "database"]
    assert run["spec"]["nodeName"] == holder["spec"]["nodeName"]
    endpoints = json.dumps(cluster.get("endpointslices", "-n", site.namespace))
    assert (holder["metadata"]["name"] in endpoints, run["metadata"]["name"] in endpoints) == (True, False)
    [budget] = list_objects(cluster, node, "stall", "poddisruptionbudgets")
    assert (budget["status"]["expectedPods"], budget["status"]["disruptionsAllowed"]) == (2, 1), budget

    [name] = [pod["metadata"]["name"] for pod in pods if evicted in pod["metadata"]["name"]]
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    path = f"/api/v1/namespaces/{site.namespace}/pods/{name}/eviction"
    cluster.kubectl("create", "--raw", path, "-f-", stdin=json.dumps(eviction))
    assert wait_for_end(node, evicted)["state"] == "lost"
    created = cluster.get("events", "-n", site.namespace, "--field-selector=reason=SuccessfulCreate")["items"]
    assert sum(evicted in event["involvedObject"]["name"] for event in created) == 1

    node.ok("apps", "restart", "stall", "--component", "db")
    assert get_task(node, on_volume)["state"] == "stopped"
    until(lambda: not site.list_run_objects(), "the run has left nothing behind")


def test_application_without_instances_runs_its_job(site: Site, tmp_path_factory: pytest.TempPathFactory) -> None:
    node = site.node
    source = repository(tmp_path_factory.mktemp("sources") / "ledger", iarnet_DOT_yaml=LEDGER)
    node.ok("deploy", source.url, "--name", "daybook")
    assert node.ok("tasks", "jobs", "trigger", "-a", "daybook", "sum").out == "42\n"
    task_id = node.ok("tasks", "jobs", "run", "--detach", "-a", "daybook", "sum", "sleep", "600").out.strip()
    until(lambda: get_task(node, task_id)["state"] == "running", "the command runs")
    policies = list_objects(site.cluster, node, "daybook", "networkpolicies")
    assert {kind for each in policies for kind in each["spec"]["policyTypes"]} == {"Ingress", "Egress"}
    node.ok("apps", "rm", "daybook", "--yes")
    until(lambda: not list_objects(site.cluster, node, "daybook"), "the application has left nothing behind", 20)


def test_port_is_forwarded(site: Site) -> None:
    command = [str(PROGRAMS / "iarnet"), "--json", "apps", "port-forward", "-a", "stall", "echo", ":7000", ":7001"]
    pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, env=site.node.environment, text=True, **pipes) as process:
        try:
            assert process.stdout
            addresses = [json.loads(process.stdout.readline())["address"].rpartition(":") for _ in range(2)]
            echo, closed = ((host, int(port)) for host, _, port in addresses)
            with socket.create_connection(closed, timeout=60) as refused:
                assert refused.recv(1) == b""
            # More than all buffers on the way hold, so each direction has to wait for the other.
            data = os.urandom(32 * 1024**2)
            with socket.create_connection(echo, timeout=60) as connection, ThreadPoolExecutor() as pool:
                received = pool.submit(b"".join, iter(lambda: connection.recv(1024**2), b""))
                connection.sendall(data)
                connection.shutdown(socket.SHUT_WR)
                is_intact = received.result() == data
                assert is_intact, f"{len(received.result())} of {len(data)} bytes"
        finally:
            process.terminate()
        assert "does not accept connections on port 7001" in process.communicate(timeout=60)[1]


def test_device_is_an_extended_resource(site: Site) -> None:
    node, cluster = site.node, site.cluster
    name = cluster.get("nodes")["items"][-1]["metadata"]["name"]

    def advertise(amount: str | None) -> None:
        status = {"capacity": {FPGA: amount}, "allocatable": {FPGA: amount}}
        cluster.kubectl(
            "patch", "node", name, "--subresource=status", "--type=merge", "-p", json.dumps({"status": status})
        )

    advertise("1")
    try:
        until(lambda: FPGA in node.api("GET", "/api/v1/gpus").text, "the device is listed")
        small = {"user": "1000", "resources": {"cpu_millis": 50}, "devices": {"counts": {"fpga": 1}}}
        [first] = submit(node, describe_script("echo ready; sleep 600", **small))
        wait_for_output(node, first, "ready")
        [pod] = list_objects(cluster, node, "iarnet-tasks", "pods")
        assert (pod["spec"]["nodeName"], pod["spec"]["containers"][0]["resources"]["limits"][FPGA]) == (name, "1")
        [second] = submit(node, describe_script("true", **small))
        until(lambda: "fpga 1 requested" in get_task(node, second)["message"], "the second task waits for it")
        node.ok("tasks", "stop", first)
        assert wait_for_end(node, second)["state"] == "succeeded"
    finally:
        advertise(None)


def test_component_is_scaled_by_cpu(site: Site) -> None:
    node = site.node
    node.ok("apps", "autoscale", "set", "-a", "stall", "busy", "--max", "2", "--cpu", "50")
    try:
        until(lambda: sum("-busy-" in name for name in node.instances("stall")) == 2, "a replica is added", 120)
    finally:
        print(node.ok("apps", "autoscale", "ls", "stall").out)


def test_schedule_has_run(site: Site) -> None:
    def has_succeeded() -> bool:
        return "succeeded" in site.node.ok("tasks", "jobs", "history", "-a", "stall", "tick").out

    until(has_succeeded, "a tick has run", 120)
