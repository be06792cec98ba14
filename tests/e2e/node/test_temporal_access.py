"""Administrators reach Temporal with its own tools."""

import json
from functools import partial
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from tests.support.node.harness import HTTP, NodeProcess, run_node
from tests.support.node.repository import repository
from tests.support.node.temporal_cli import Workstation
from tests.support.providers.remote_engine import CertificateAuthority
from tests.support.users import PASSWORD, add_user_over_http

APP = """
components:
  web: {kind: web, image: busybox:stable, command: httpd -f -p 8081 -h /etc, ports: [8081]}
"""


@pytest.fixture(scope="module")
def source_url(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Deploy the application `vault`, and return its Git URL."""
    url = repository(tmp_path_factory.mktemp("vault") / "vault", iarnet_DOT_yaml=APP).url
    running.ok("deploy", url, "--name", "vault")
    return url


@pytest.fixture
def workstation(tmp_path: Path) -> Workstation:
    return Workstation(tmp_path)


def describe_start(kind: str, workflow_id: str, **request: object) -> tuple[str, ...]:
    return "--type", kind, "--task-queue", "iarnet", "--workflow-id", workflow_id, "--input", json.dumps(request)


@pytest.mark.main_path
def test_setup_keeps_other_profiles_and_stores_no_token(running: NodeProcess, workstation: Workstation) -> None:
    file = workstation.profiles
    file.parent.mkdir(parents=True)
    file.write_text('[profile.cloud]\naddress = "elsewhere.example:7233"\nnamespace = "iarnet"\n')
    for _ in range(2):
        workstation.set_up(running.url, running.token)
    assert running.token not in file.read_text()
    assert file.stat().st_mode & 0o077 == 0
    refused = workstation.iarnet(
        "--server", running.url, "--token", running.token, "node", "temporal", "setup", "--profile", "cloud"
    )
    assert (refused.code != 0, "--profile" in refused.err) == (True, True)
    assert "elsewhere.example" in file.read_text()


@pytest.mark.main_path
def test_signed_in_administrator_uses_the_cli(
    running: NodeProcess, source_url: str, workstation: Workstation
) -> None:
    add_user_over_http(running.url, running.token, "ada", "administrator", None)
    login = workstation.run("iarnet", "login", running.url, "--username", "ada", stdin=PASSWORD)
    assert login.code == 0, login.err
    assert workstation.iarnet("node", "temporal", "setup").code == 0
    workflow = partial(workstation.temporal, "workflow")

    assert "change.vault" in workflow("list", "--query", 'IarnetApp = "vault"').out
    start = describe_start("ImportApp", "import.by-hand.1", app="by-hand", git={"url": source_url})
    assert workflow("execute", *start, "--output", "json").json["result"]["changed"] is True
    workflow("reset", "-w", "import.by-hand.1", "--type", "FirstWorkflowTask", "--reason", "again")
    assert "succeeded" in workflow("query", "-w", "change.vault", "--type", "progress").out
    workflow("signal", "-w", "watch.vault", "--name", "end")
    assert "COMPLETED" in workflow("result", "-w", "watch.vault").out

    task = describe_start(
        "RunTask", "task.nap", id="nap", spec={"image": "busybox:stable", "command": ["sleep", "600"]}
    )
    # The CLI finds the run that exists in the status details of the second start.
    first, second = (workflow("start", *task, "--output", "json").json["runId"] for _ in range(2))
    assert first == second
    workflow("cancel", "-w", "task.nap")
    assert "CANCELED" in workstation.run("temporal", "workflow", "result", "-w", "task.nap").out

    records = running.api("GET", "/api/v1/audit?actor=ada&action=workflow").json()["records"]
    assert sorted((each["action"], each["target"], each["outcome"]) for each in records) == [
        ("workflow.cancel", "task.nap", "succeeded"),
        ("workflow.reset", "import.by-hand.1", "succeeded"),
        ("workflow.signal", "watch.vault", "succeeded"),
        ("workflow.start", "import.by-hand.1", "succeeded"),
        ("workflow.start", "task.nap", "failed"),
        ("workflow.start", "task.nap", "succeeded"),
    ]
    assert "iarnet_temporal_" not in running.log.read_text()
    assert workstation.iarnet("logout").code == 0
    assert "iarnet node temporal setup" in workstation.read_refusal("workflow", "list")


@pytest.mark.main_path
def test_calls_that_could_disable_the_node_are_refused(running: NodeProcess, workstation: Workstation) -> None:
    workstation.set_up(running.url, running.token)
    for command in (
        "operator namespace update --namespace iarnet --retention 24h",
        "operator namespace delete --namespace iarnet --yes",
        "operator search-attribute remove --name IarnetApp --yes",
        "activity complete --workflow-id change.vault --activity-id 1 --result 1",
    ):
        assert "does not forward" in workstation.read_refusal(*command.split())
    assert "own namespace" in workstation.read_refusal("workflow", "list", "--namespace", "temporal-system")
    assert "expired or revoked" in workstation.read_refusal("workflow", "list", "--api-key", running.token)
    assert "IarnetApp" in workstation.temporal("operator", "search-attribute", "list").out


@pytest.mark.main_path
def test_profile_and_link_survive_a_restart(running: NodeProcess, workstation: Workstation) -> None:
    workstation.set_up(running.url, running.token)
    link = urlsplit(running.ok("node", "temporal", "ui").out.strip())
    assert running.down() == 0
    running.up()
    workstation.temporal("workflow", "list")
    key = parse_qs(link.fragment)["key"][0]
    assert HTTP.get(f"http://{link.netloc}/api/v1/namespaces/iarnet/workflows", auth=("", key)).status_code == 200


def test_both_proxies_use_the_certificate_of_the_api(
    docker_url: str, workstation: Workstation, tmp_path: Path
) -> None:
    authority = CertificateAuthority()
    for name, text in zip(("ca", "cert", "key"), (authority.pem, *authority.issue("node")), strict=True):
        (tmp_path / name).write_text(text)
    tls = {"IARNET_TLS__CERT_FILE": str(tmp_path / "cert"), "IARNET_TLS__KEY_FILE": str(tmp_path / "key")}
    with run_node(tmp_path / "node", docker_url, IARNET_TLS__ENABLED="true", **tls) as node:
        url = node.url.replace("localhost", "127.0.0.1")
        login = workstation.run("iarnet", "login", url, "--token", "-", "--ca-file", "ca", stdin=node.token)
        assert login.code == 0, login.err
        assert workstation.iarnet("node", "temporal", "setup").code == 0
        workstation.temporal("workflow", "list")
        link = workstation.iarnet("node", "temporal", "ui").out.strip()
        assert link.startswith("https://127.0.0.1:")
        assert HTTP.get(link).status_code == 200
