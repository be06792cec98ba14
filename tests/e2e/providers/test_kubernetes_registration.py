"""The ways in which a node gets a cluster: registration, and the mode `k8s`."""

import json
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from iarnet.providers.kubernetes.kubeconfig import parse_kubeconfig
from iarnet.providers.kubernetes.permissions import RULES
from tests.e2e.providers.test_remote_provider import parse_error
from tests.integration.providers.test_kubernetes_access import to_manifests
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.providers.kubernetes_cluster import KubernetesCluster, ServiceAccount


def create_account(kube: KubernetesCluster, *, without: str = "") -> ServiceAccount:
    rules = [rule for rule in RULES if not rule.is_cluster_wide and rule.resource != without]
    return kube.create_service_account(kube.create_namespace(), rules=to_manifests(rules))


def list_providers(node: NodeProcess, key: str = "providers") -> list[Any]:
    return list(node.api("GET", "/api/v1/providers").json()[key])


def list_statuses(node: NodeProcess) -> dict[str, str]:
    return {state["info"]["id"]: state["status"] for state in list_providers(node)}


def test_registers_kubeconfig_and_documented_body(running: NodeProcess, kube: KubernetesCluster) -> None:
    running.ok("providers", "create", "admin", "--kubeconfig", str(kube.kubeconfig))
    account, server = create_account(kube), urlsplit(kube.server)
    config = {"kubeconfig": account.kubeconfig.read_text(), "namespace": account.namespace}
    body = {"name": "K8s Cluster", "type": "k8s", "host": server.hostname, "port": server.port, "config": config}
    answer = running.api("POST", "/resource/providers", body)
    assert answer.status_code == 201, answer.text
    assert {r["id"]: (r["url"], r["config"]) for r in list_providers(running, "registrations")} == {
        "admin": (kube.server, {"namespace": "default", "namespace_per_app": "true"}),
        "k8s-cluster": (kube.server, {"namespace": account.namespace, "namespace_per_app": "false"}),
    }
    assert (
        "missing: get, list, watch on nodes, cluster-wide (optional"
        in running.ok("providers", "test", "k8s-cluster").out
    )

    running.down()
    running.up()
    until(lambda: set(list_statuses(running).values()) == {"active"}, "all providers are restored")
    assert [
        path
        for path in running.directory.rglob("*")
        if path.is_file() and account.token.encode() in path.read_bytes()
    ] == []
    for provider in ("admin", "k8s-cluster"):
        running.ok("providers", "rm", provider, "--yes")
    assert "provider-" not in running.ok("env", "secrets", "ls").out


def test_reports_expired_token_and_uses_its_replacement(
    running: NodeProcess, kube: KubernetesCluster, tmp_path: Path
) -> None:
    account = create_account(kube)
    in_namespace = f"--namespace={account.namespace}"
    kube.kubectl("create", "secret", "generic", "binding", in_namespace)
    bound = ("--bound-object-kind=Secret", "--bound-object-name=binding")
    (tmp_path / "token").write_text(kube.kubectl("create", "token", account.name, in_namespace, *bound))
    (tmp_path / "ca.pem").write_text(
        parse_kubeconfig(account.kubeconfig.read_text()).decode("certificate-authority-data")
    )
    files = ("--token-file", str(tmp_path / "token"), "--config-value", f"ca_cert=@{tmp_path / 'ca.pem'}")
    running.ok("providers", "create", "token", kube.server, in_namespace, *files)

    kube.kubectl("delete", "secret", "binding", in_namespace)
    until(lambda: "has expired" in running.cli("providers", "test", "token").out, "the token is rejected")
    assert running.api("PUT", "/api/v1/secrets/credentials/provider-token/token", {"value": account.token}).is_success
    running.ok("providers", "test", "token")

    kube.kubectl("delete", "rolebinding", account.name, in_namespace)
    denied = until(lambda: (done := running.cli("providers", "test", "token")).code == 1 and done.out, "it is denied")
    assert f"missing: get on pods/log, in namespace {account.namespace}" in str(denied)
    running.ok("providers", "rm", "token", "--yes")


def test_refused_cluster_leaves_nothing_behind(running: NodeProcess, kube: KubernetesCluster, tmp_path: Path) -> None:
    kubeconfig = create_account(kube, without="jobs").kubeconfig
    for url, code, problem in (
        (kube.server, "ProviderRefused", "get, list, watch, create, patch, delete on jobs.batch"),
        ("https://127.0.0.1:1", "ProviderUnavailable", "at https://127.0.0.1:1 is unreachable"),
    ):
        error = parse_error(
            running.cli("--json", "providers", "create", "refused", url, "--kubeconfig", str(kubeconfig))
        )
        assert (error["code"], problem in error["message"]) == (code, True), error

    document = json.loads(kubeconfig.read_text())
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "touch", "args": [str(tmp_path / "ran")]}
    document["users"][0]["user"] = {"exec": plugin}
    body = {"name": "refused", "type": "k8s", "host": "", "port": 0, "config": {"kubeconfig": json.dumps(document)}}
    answer = running.api("POST", "/resource/providers", body)
    assert (answer.status_code, "credential plugin" in answer.text, (tmp_path / "ran").exists()) == (400, True, False)
    assert "refused" not in running.ok("env", "secrets", "ls").out + running.ok("providers", "ls").out


def test_detected_mode_prefers_the_cluster(kube: KubernetesCluster, tmp_path: Path, docker_url: str) -> None:
    settings = {"IARNET_KUBERNETES__KUBECONFIG": str(create_account(kube).kubeconfig)}
    with run_node(tmp_path, docker_url, DOCKER_HOST="", IARNET_DOCKER__HOST="", **settings) as node:
        until(lambda: list_statuses(node) == {"local-kubernetes": "active"}, "only the cluster is used")
        assert parse_error(node.cli("--json", "providers", "rm", "local-kubernetes", "--yes"))["code"] == "Conflict"
        assert f"at {kube.server}; may not read" in " ".join(node.cli("doctor").out.split())


def test_detected_mode_falls_back_to_docker(kube: KubernetesCluster, tmp_path: Path, docker_url: str) -> None:
    socket = tmp_path / ".docker" / "run" / "docker.sock"
    socket.parent.mkdir(parents=True)
    socket.symlink_to(docker_url.removeprefix("unix://"))
    settings = {"IARNET_KUBERNETES__KUBECONFIG": str(create_account(kube, without="jobs").kubeconfig)}
    with run_node(
        tmp_path, docker_url, HOME=str(tmp_path), DOCKER_HOST="", IARNET_DOCKER__HOST="", **settings
    ) as node:
        expected = {"local-kubernetes": "unreachable", "local-docker": "active"}
        until(lambda: list_statuses(node) == expected, "the engine replaces the cluster")
        assert "on jobs.batch" in node.cli("providers", "test", "local-kubernetes").out
