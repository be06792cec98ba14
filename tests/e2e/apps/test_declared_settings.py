"""The settings in `iarnet.yaml` on a node: crashes, permissions, previews and databases."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.apps.test_environments import run_shell
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.ports import find_free_port

pytestmark = pytest.mark.timeout(600)

WEB = """\
components:
  web: {image: "busybox:stable", command: httpd -f -p 80, ports: 80, health: {type: tcp}, stop_grace_period: 0s}
"""
COMPOSE = """
services:
  web:
    image: postgres:15
    entrypoint: [sleep, "1000"]
    stop_grace_period: 0s
    environment: {DATABASE_URL: "postgresql://app:secret@db:5432/app"}
  db:
    image: postgres:15
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: secret}
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    directory = tmp_path_factory.mktemp("node")
    ports: dict[str, Any] = {f"IARNET_GATEWAY__{name}_PORT": str(find_free_port()) for name in ("HTTP", "HTTPS")}
    with run_node(directory, docker_url, IARNET_FAULTS=str(directory), **ports) as made:
        yield made


def get(node: NodeProcess, path: str) -> Any:
    return node.api("GET", f"/api/v1/{path}").raise_for_status().json()


def wait_for_deployment(node: NodeProcess, app: str, number: int) -> Any:
    def find() -> Any:
        found = get(node, f"apps/{app}")["deployment"]
        return found and found["id"] == f"{app}.{number}" and found["status"] != "running" and found

    return until(find, f"deployment {number} ends", 180)


def test_deployment_survives_a_crash_and_a_failed_one_is_reverted(node: NodeProcess, tmp_path: Path) -> None:
    settings = "resources: {media: {type: files}}\nbindings: [{resource: media, path: /media}]\n"
    source = repository(tmp_path / "album", iarnet_DOT_yaml=WEB + settings)
    (node.directory / "setting.stored").touch()
    node.cli("deploy", source.url, "--detach")
    until(lambda: node.is_dead, "the node is killed")
    node.up()
    assert wait_for_deployment(node, "album", 1)["status"] == "succeeded"
    run_shell(node, "album", "echo sunset > /media/photo")

    rules = "firewall_rules: [{kind: deny-egress}, {kind: restrict-sources, sources: [127.0.0.1]}]\n"
    changed = WEB + settings.replace("/media", "/photos") + rules
    source.write("iarnet.yaml", changed.replace("httpd -f -p 80", "/bin/false")).commit()
    node.cli("deploy", "album")
    assert wait_for_deployment(node, "album", 2)["status"] == "rolled-back"
    assert get(node, "apps/album/firewall")["rules"] == []
    node.ok("apps", "restart", "album")
    assert run_shell(node, "album", "cat /media/photo") == "sunset"

    source.write("iarnet.yaml", changed).commit()
    node.ok("deploy", "album")
    assert run_shell(node, "album", "cat /photos/photo") == "sunset"
    until(lambda: [r["state"] for r in get(node, "apps/album/firewall")["rules"]] == ["enforced"] * 2, "rules apply")

    source.write("iarnet.yaml", WEB + "rollout: {strategy: canary}").commit()
    operations = node.ok("--json", "plan", "album").json["operations"]
    assert "remove" in {each["kind"] for each in operations}, "no instance outlives its binding"


def test_pushes_tokens_and_branches_gain_no_permission(node: NodeProcess, tmp_path: Path) -> None:
    polled = WEB + "push: {webhook: false, poll_interval_s: 5}\n"
    source = repository(tmp_path / "blog", iarnet_DOT_yaml=polled)
    node.ok("deploy", source.url)
    source.write("iarnet.yaml", polled + "domains: [{host: blog.test, component: web}]\n").commit()
    failure = wait_for_deployment(node, "blog", 2)["failure"]
    assert (failure["code"], failure["where"]) == ("Forbidden", "iarnet.yaml:4")

    node.api("POST", "/api/v1/users", {"name": "ann", "password": "correct horse battery"}).raise_for_status()
    node.ok("admin", "roles", "grant", "deployer", "--user", "ann", "--project", "default")
    body = {"description": "ci", "user": "ann", "scope": {"projects": ["default"], "role": "deployer"}}
    token = node.api("POST", "/api/v1/tokens", body).raise_for_status().json()["token"]
    node.api("POST", "/api/v1/apps/blog/retry", {}, {"Authorization": f"Bearer {token}"}).raise_for_status()
    assert wait_for_deployment(node, "blog", 3)["failure"]["code"] == "Forbidden"
    assert get(node, "communication/domains?app=blog")["domains"] == []

    node.ok("retry", "blog")
    until(lambda: get(node, "communication/domains?app=blog")["domains"][0]["issuer"], "a certificate is issued")
    records = get(node, "audit?action=traffic.write")["records"]
    assert [each["outcome"] for each in records] == ["succeeded", "denied", "denied"]
    source.write("README", "A push may repeat what an operator has deployed.").commit()
    assert wait_for_deployment(node, "blog", 5)["status"] == "succeeded"

    node.api("DELETE", "/api/v1/apps/blog/push").raise_for_status()
    source.create_branch("next")
    greedy = "resources: {loot: {type: files}}\nbindings: [{resource: loot}]\nbackup_schedule: {}\n"
    source.write("iarnet.yaml", WEB + greedy + "domains: [{host: login.example.org, component: web}]").commit()
    created = node.ok("environments", "previews", "create", "-a", "blog", "next")
    assert "applies only to blog" in " ".join((created.out + created.err).split())
    assert "loot" not in str(get(node, "resources"))
    assert "login.example.org" not in str(get(node, "communication/domains"))
    assert get(node, "backup-schedules?app=blog-br-next")["schedules"] == []


def test_resource_replaces_a_compose_service_and_follows_its_settings(node: NodeProcess, tmp_path: Path) -> None:
    settings = "resources: {sales: {type: postgres, settings: {version: 15}}}\n"
    settings += "bindings: [{resource: sales, components: [web]}]\n"
    source = repository(tmp_path / "till", compose_DOT_yaml=COMPOSE)
    node.ok("init", str(tmp_path / "till"))
    assert "already exists" in node.cli("init", str(tmp_path / "till")).err
    source.write("iarnet.yaml", settings).commit()
    assert "add `replaces: db`" in " ".join(node.cli("deploy", source.url).err.split())
    source.replace("iarnet.yaml", "resource: sales", "resource: sales, replaces: db").commit()
    node.ok("deploy", "till")
    run_shell(node, "till", 'psql "$DATABASE_URL" -c "CREATE TABLE orders AS SELECT 7"')

    source.replace("iarnet.yaml", "version: 15", "memory: 300Mi").commit()
    node.ok("deploy", "till")
    assert get(node, "resources/sales")["config"]["memory"] == "300Mi"
    assert node.ok("--json", "plan", "till").json["settings"] == []
    node.ok("backups", "schedules", "set", "sales", "--every", "6")
    assert "lacks the backup schedule of sales" in " ".join(node.ok("apps", "export", "till").err.split())
    source.write("iarnet.yaml", "").commit()
    node.ok("deploy", "till")
    assert node.containers("till").keys() == {"web"}
    assert run_shell(node, "till", 'psql "$DATABASE_URL" -Atc "TABLE orders"') == "7"
    done = node.ok("rollback", "till")
    assert "bindings.sales. A rollback does not restore it" in " ".join((done.out + done.err).split())
