"""Testing, adding and editing providers through the documented form and the CLI."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from iarnet.providers.kubernetes.kubeconfig import parse_kubeconfig
from tests.e2e.providers.test_kubernetes_registration import create_account
from tests.e2e.providers.test_remote_provider import parse_error, without_engine
from tests.support.node.harness import NodeProcess
from tests.support.node.threaded_relay import run_relay
from tests.support.providers.kubernetes_cluster import KubernetesCluster
from tests.support.providers.remote_engine import CertificateAuthority, mutual_tls


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with without_engine(tmp_path_factory.mktemp("node"), docker_url, "none") as running:
        yield running


def list_resources(node: NodeProcess) -> dict[str, Any]:
    return {each["id"]: each for each in node.api("GET", "/api/resources").json()["resources"]}


def run_checks(node: NodeProcess, *words: str) -> dict[str, str]:
    done = node.cli("--json", "providers", "create", *words, "--dry-run")
    assert done.code == (0 if done.json["ok"] else 1)
    return {check["name"]: check["status"] for check in done.json["checks"]}


def test_dry_run_names_the_failed_check_and_keeps_nothing(node: NodeProcess, docker_url: str) -> None:
    assert run_checks(node, "box", docker_url) == dict.fromkeys(
        ("settings", "connection", "version", "capacity"), "passed"
    )
    assert [*run_checks(node, "box", "tcp://127.0.0.1:1").values()] == ["failed", "skipped", "skipped", "skipped"]
    unreachable = run_checks(node, "box", "ssh://me@127.0.0.1:1", "--config-value", "ssh_key=not-a-key")
    assert [*unreachable.values()] == ["passed", "failed", "skipped", "skipped"]
    assert list_resources(node) == {}
    assert "provider-" not in node.ok("env", "secrets", "ls").out


def test_engine_is_edited_and_uses_replaced_credentials(node: NodeProcess, docker_url: str, tmp_path: Path) -> None:
    authority = CertificateAuthority()
    certificate, key = authority.issue("first")

    def replace_credentials(issuer: CertificateAuthority) -> tuple[str, ...]:
        for name, text in zip(("cert.pem", "key.pem"), issuer.issue("next"), strict=True):
            (node.directory / name).write_text(text)
        return ("set", "rack-2", "--credential", "client_cert=@cert.pem", "--credential", "client_key=@key.pem")

    with run_relay(docker_url, mutual_tls(authority, tmp_path)) as relay:
        form = {"name": "Rack 2", "type": "docker", "url": f"tcp://127.0.0.1:{relay.port}", "token": key}
        config = {"ca_cert": authority.pem, "client_cert": certificate, "gateway": "false"}
        answer = node.api("POST", "/api/resources", form | {"config": config, "labels": {"a": "1", "b": "2"}})
        assert (answer.status_code, "PRIVATE KEY" in answer.text) == (201, False), answer.text
        added = answer.json()
        assert (added["status"], added["cpu"]["total"] > 0) == ("connected", True)

        node.ok("providers", "set", "rack-2", "--location", "Room 4", "--label", "c=3", "--remove-label", "a")
        assert node.api("GET", "/api/v1/providers/rack-2").json()["info"]["labels"] == {"b": "2", "c": "3"}

        refused = node.cli("--json", "providers", *replace_credentials(CertificateAuthority()), "--title", "Lost")
        assert parse_error(refused)["code"] == "ProviderUnavailable"
        node.ok("providers", *replace_credentials(authority))
        assert node.ok("env", "secrets", "ls").out.count("provider-rack-2/") == 1

        # After a restart, the stored key must match the stored certificate.
        node.down()
        node.up()
        edited = node.ok("--json", "providers", "refresh", "rack-2").json
        assert (edited["name"], edited["location"], edited["tags"]) == ("Rack 2", "Room 4", ["b=2", "c=3"])
        assert edited["lastUpdated"] > added["lastUpdated"] >= added["createdAt"] == edited["createdAt"]

    lost = node.cli("--json", "providers", "refresh", "rack-2")
    assert (lost.code, lost.json["status"], bool(lost.json["problem"])) == (1, "disconnected", True)
    node.ok("providers", "set", "rack-2", "--description", "Under repair")
    node.ok("providers", "rm", "rack-2", "--yes")
    assert "provider-" not in node.ok("env", "secrets", "ls").out


def test_cluster_is_checked_and_added_with_a_token(node: NodeProcess, kube: KubernetesCluster) -> None:
    limited = create_account(kube, without="jobs")
    checks = run_checks(node, "lab", "--kubeconfig", str(limited.kubeconfig))
    assert [checks[name] for name in ("connection", "permissions", "capacity")] == ["passed", "failed", "skipped"]
    assert set(run_checks(node, "lab", "--kubeconfig", str(kube.kubeconfig)).values()) <= {"passed", "warning"}

    account = create_account(kube)
    authority = parse_kubeconfig(account.kubeconfig.read_text()).decode("certificate-authority-data")
    form = {"name": "Lab", "type": "kubernetes", "url": kube.server, "token": account.token, "description": "CI"}
    config = {"ca_cert": authority, "namespace": account.namespace}
    added = node.api("POST", "/api/resources", form | {"config": config}).json()
    assert (added["status"], added["credentials"], "cpu" in added["unmeasured"]) == ("connected", ["token"], True)

    assert node.api("PATCH", "/api/v1/providers/lab", {"credentials": {"token": "wrong"}}).status_code == 503
    node.ok("providers", "test", "lab")
    assert node.api("PATCH", "/api/v1/providers/lab", {"credentials": {"token": account.token}}).is_success
    node.ok("providers", "rm", "lab", "--yes")
