"""Environments, promotions and previews, on a real engine and gateway."""

import subprocess
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.runtime.fault_injection import FAULT_POINTS
from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.leftovers import read_column
from tests.support.node.repository import Repository, repository
from tests.support.ports import find_free_port
from tests.support.providers.docker_engine import IMAGE
from tests.support.webhooks import DELETED, Webhook, build_pull_request, build_push

HTTP_PORT, HTTPS_PORT = find_free_port(), find_free_port()
DOCKERFILE = f"FROM {IMAGE}\nCOPY index.html /pages/index.html\n"


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    settings = {
        "IARNET_GATEWAY__HTTP_PORT": str(HTTP_PORT),
        "IARNET_GATEWAY__HTTPS_PORT": str(HTTPS_PORT),
        "IARNET_FAULTS": str(tmp_path_factory.mktemp("faults")),
    }
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made


def create_shop(directory: Path) -> Repository:
    """Create a repository with a built web server that depends on a component with a volume."""
    manifest = f"""\
components:
  web:
    kind: web
    build: {{dockerfile: Dockerfile}}
    command: httpd -f -p 8080 -h /pages
    ports: [8080]
    publish: true
    env: {{APP_URL: "http://localhost:8080"}}
    health: {{type: tcp, interval: 1s}}
    resources: {{memory: 64Mi}}
    stop_grace_period: 1s
    needs: [db]
  db:
    kind: worker
    image: {IMAGE}
    command: sleep 1000000
    volumes: {{data: /data}}
    health: none
    resources: {{memory: 16Mi}}
    stop_grace_period: 1s
"""
    return repository(directory, **{"iarnet.yaml": manifest, "Dockerfile": DOCKERFILE, "index.html": "one"})


def commit_page(source: Repository, branch: str, text: str) -> str:
    subprocess.run(["git", "checkout", "-q", "-B", branch], cwd=source.path, check=True)
    return source.write("index.html", text).commit()


def run_shell(node: NodeProcess, app: str, script: str, component: str = "web") -> str:
    return node.ok("exec", "-a", app, component, "sh", "-c", script).out.strip()


def get_image_ids(node: NodeProcess, app: str) -> set[str]:
    with closing(docker.APIClient(node.docker_url, version="auto")) as engine:
        return {engine.inspect_container(id)["Image"] for id in node.containers(app)["web"]}


def list_previews(node: NodeProcess, app: str) -> dict[str, Any]:
    found = node.api("GET", f"/api/v1/apps/{app}/environments").json()["environments"]
    return {each["app"]: each for each in found if each["kind"] == "preview"}


def read_page(host: str) -> str:
    return HTTP.get(f"http://127.0.0.1:{HTTP_PORT}/", headers={"host": host}).text


def list_event_kinds(node: NodeProcess, app: str) -> list[str]:
    kinds = (event["kind"] for event in node.api("GET", f"/api/v1/apps/{app}/events").json()["events"])
    return [kind for kind in kinds if kind.startswith("preview.")]


def deliver(node: NodeProcess, app: str, webhook: Webhook) -> str:
    """Send a webhook without a token, and return the message of its delivery once that has been handled."""
    response = HTTP.post(f"{node.url}/api/v1/webhooks?app={app}", headers=webhook.headers, content=webhook.body)
    assert response.status_code == 202, response.text

    def find_messages() -> list[str]:
        found = node.api("GET", f"/api/v1/apps/{app}/push/deliveries").json()["deliveries"]
        return [d["message"] for d in found if d["id"] == response.json()["id"] and d["status"] != "pending"]

    return until(find_messages, "the delivery is handled")[0]


def wait_for_page(node: NodeProcess, app: str, preview: str, text: str) -> None:
    def is_served() -> bool:
        is_running = list_previews(node, app).get(preview, {}).get("status") == "running"
        return is_running and read_page(f"{preview}.localhost") == text

    until(is_served, f"{preview} serves {text}", within_s=120)


def test_a_promotion_releases_the_same_image_with_the_targets_settings(
    running: NodeProcess, repositories: Path
) -> None:
    app, staging, port = "envshop", "envshop-staging", find_free_port()
    source = create_shop(repositories / app)
    (secrets := repositories / "secrets.env").write_text("DSN=shared\nPAYMENT_KEY=live\n")
    options = ("--env", "TITLE=Shop", "--env", "STAGE=production", "--secret-env-file", str(secrets))
    running.ok("deploy", source.url, "--name", app, "--ref", "main", "--set", f"web.publish={port}", *options)
    run_shell(running, app, "echo order > /data/orders", "db")
    commit_page(source, "develop", "two")

    inherited = ("--inherit-variable", "*", "--inherit-secret", "DSN")
    running.ok("environments", "create", "-a", app, "staging", "--ref", "develop", *inherited)
    assert "never been deployed" in running.cli("environments", "promote", staging).err
    running.ok("deploy", staging, "--env", "STAGE=staging")
    show = 'echo "$(cat /pages/index.html) $TITLE $STAGE $DSN ${PAYMENT_KEY-unset}"'
    assert run_shell(running, staging, show) == "two Shop staging shared unset"
    assert run_shell(running, staging, "ls /data", "db") == ""
    assert f":{port}" not in running.address(staging)
    image = get_image_ids(running, staging)
    assert image != get_image_ids(running, app)

    commit_page(source, "develop", "untested")
    result = running.ok("--json", "environments", "promote", staging).json
    assert get_image_ids(running, app) == image
    assert "build" not in {operation["kind"] for operation in result["progress"]["timeline"]["operations"]}
    assert run_shell(running, app, show) == "two Shop production shared live"
    assert run_shell(running, app, "cat /data/orders", "db") == "order"
    assert HTTP.get(f"http://127.0.0.1:{port}").text == "two"
    assert f"from {staging} r1" in running.ok("environments", "ls", staging).out

    running.ok("env", "set", "-a", app, "TITLE=Store")
    assert get_image_ids(running, app) == image, "a change of variables builds nothing"
    assert "is inherited" in running.cli("env", "rm", "-a", staging, "TITLE").err
    running.ok("env", "rm", "-a", staging, "STAGE")
    assert run_shell(running, staging, show) == "two Shop production shared unset"
    variables = {each["name"]: each for each in running.ok("--json", "env", "ls", staging).json["variables"]}
    assert [variables["TITLE"][key] for key in ("value", "state", "inherited")] == ["Store", "pending", True]

    running.ok("apps", "stop", app)
    running.ok("apps", "rm", staging, "--yes", "--delete-data")
    running.ok("apps", "start", app)
    assert get_image_ids(running, app) == image, "the image outlives the environment that built it"
    running.ok("apps", "rm", app, "--yes", "--delete-data")
    with closing(docker.APIClient(running.docker_url, version="auto")) as engine:
        assert engine.images(filters={"label": f"iarnet.app={staging}"}) == []


def test_a_preview_that_expires_while_the_node_is_down_is_deleted_with_its_data(
    running: NodeProcess, repositories: Path
) -> None:
    app, preview = "ttlshop", "ttlshop-br-search"
    source = create_shop(repositories / app)
    running.ok("deploy", source.url, "--name", app, "--ref", "main")
    run_shell(running, app, "echo order > /data/orders", "db")
    commit_page(source, "other", "other")
    commit_page(source, "search", "search")
    running.ok("environments", "preview-policy", "set", app, "--limit", "1", "--domain", "preview.localhost")

    assert "has no branch" in running.cli("environments", "previews", "create", "-a", app, "refs/pull/1/head").err
    url = f"https://{preview}.preview.localhost:{HTTPS_PORT}"
    assert url in running.ok("environments", "previews", "create", "-a", app, "search").out
    until(lambda: f"{url} -> web  ready" in running.ok("status", preview).out, "the certificate is issued")
    host = f"{preview}.preview.localhost"
    page = HTTP.get(f"https://127.0.0.1:{HTTPS_PORT}", headers={"host": host}, extensions={"sni_hostname": host})
    assert page.text == "search"
    assert run_shell(running, preview, "echo $APP_URL") == url
    assert run_shell(running, preview, "ls /data; echo test > /data/orders", "db") == ""
    assert "limit of previews (1)" in running.cli("environments", "previews", "create", "-a", app, "other").err
    production = list_engine_objects(running.docker_url, app)
    assert any("data" in name for name in list_engine_objects(running.docker_url, preview))

    # The restarted node is killed again, between finding the preview expired and starting its deletion.
    # `test_preview_databases.py` has the first one.
    assert [p for p in FAULT_POINTS if p.startswith("preview.")] == ["preview.databases_created", "preview.expired"]
    (fault := Path(running.extra["IARNET_FAULTS"]) / "preview.expired").touch()
    changed = running.api("PATCH", f"/api/v1/apps/{app}/previews/{preview}", {"ttl_s": 10}).json()
    running.kill()
    until(lambda: datetime.now(UTC) > datetime.fromisoformat(changed["expires_at"]), "the TTL ends")
    assert fault.exists()
    running.start()
    until(lambda: running.is_dead, "the restarted node finds the preview expired", within_s=120)
    assert not fault.exists()
    running.up(within_s=120)

    until(lambda: running.api("GET", f"/api/v1/apps/{preview}").status_code == 404, "the preview is gone", 120)
    assert list_engine_objects(running.docker_url, preview) == []
    assert running.ok("--json", "domains").json["domains"] == []
    assert preview not in running.api("GET", "/api/v1/volumes").text
    assert list_engine_objects(running.docker_url, app) == production
    assert run_shell(running, app, "cat /data/orders", "db") == "order"
    assert list_event_kinds(running, app) == ["preview.created", "preview.expired"]
    running.ok("apps", "rm", app, "--yes", "--delete-data")


def test_a_pull_request_has_a_preview_until_it_is_closed(running: NodeProcess, repositories: Path) -> None:
    app, preview = "prshop", "prshop-pr-12"
    source = create_shop(repositories / app)
    running.ok("apps", "import", source.url, "--name", app, "--ref", "main")
    secret = running.api("PUT", f"/api/v1/apps/{app}/push", {}).json()["secret"]
    running.ok("environments", "preview-policy", "set", app, "--pull-requests", "--certificate", "none")
    commit_page(source, "feature", "first")

    def send(action: str, minute: int, *, is_fork: bool = False) -> str:
        return deliver(running, app, build_pull_request("github", secret, action, minute=minute, is_fork=is_fork))

    assert "comes from a fork" in send("opened", 0, is_fork=True), "although the repository has a branch of that name"
    assert list_previews(running, app) == {}

    assert preview in send("opened", 1)
    wait_for_page(running, app, preview, "first")
    assert set(running.containers(preview)) == {"web", "db"}
    run_shell(running, preview, "echo kept > /data/file", "db")
    expires_at = list_previews(running, app)[preview]["expires_at"]

    commit_page(source, "feature", "second")
    send("updated", 3)
    wait_for_page(running, app, preview, "second")
    assert run_shell(running, preview, "cat /data/file", "db") == "kept"
    assert list_previews(running, app)[preview]["expires_at"] > expires_at
    send("updated", 4)
    deliver(running, app, build_push("github", secret, DELETED, "feature"))  # late: the branch exists again
    assert list_previews(running, app)[preview]["status"] == "running"
    assert len(running.api("GET", f"/api/v1/apps/{preview}/deployments").json()["deployments"]) == 2

    assert "is deleted" in send("closed", 5)
    assert "newer event" in send("updated", 2)
    until(lambda: not list_previews(running, app), "the preview is gone", within_s=120)
    assert list_engine_objects(running.docker_url, preview) == []
    assert list_event_kinds(running, app) == ["preview.created", "preview.closed"]
    assert running.instances(app) == {}, "nothing was deployed to the base application"
    running.ok("apps", "rm", app, "--yes")


def test_polling_previews_new_branches_until_they_are_deleted(running: NodeProcess, repositories: Path) -> None:
    app, preview = "pollshop", "pollshop-br-try-new"
    source = create_shop(repositories / app)
    running.ok("deploy", source.url, "--name", app, "--ref", "main")
    commit_page(source, "try-old", "old")
    running.ok("environments", "preview-policy", "set", app, "--branch", "try-*", "--certificate", "none")
    assert running.api("PUT", f"/api/v1/apps/{app}/push", {"webhook": False, "poll_interval_s": 5}).is_success
    until(lambda: any(read_column(running, "preview_policies", "polled_heads", app)), "the first poll")

    commit_page(source, "unmatched", "unmatched")
    commit_page(source, "try-new", "new")
    wait_for_page(running, app, preview, "new")
    assert set(list_previews(running, app)) == {preview}

    commit_page(source, "unmatched", "unmatched")
    subprocess.run(["git", "branch", "-q", "-D", "try-new"], cwd=source.path, check=True)
    until(lambda: not list_previews(running, app), "the preview is gone", within_s=120)
    assert list_engine_objects(running.docker_url, preview) == []
    running.ok("apps", "rm", app, "--yes", "--delete-data")
