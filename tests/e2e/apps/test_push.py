"""Deploy on push and the visible import, on a real node."""

import socket
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import httpx
import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.harness import HTTP, NodeProcess, run_node, until
from tests.support.node.repository import repository
from tests.support.node.topology import Topology
from tests.support.providers.docker_engine import IMAGE
from tests.support.webhooks import Webhook, build_push

WITHIN_S = 180
DOCKERFILE = f'FROM {IMAGE}\nCOPY index.html /pages/\nCMD ["httpd", "-f", "-p", "8080", "-h", "/pages"]\n'
COMPONENT = """  {name}:
    build: {name}
    dockerfile: Dockerfile
    kind: web
    ports: [8080]
    publish: true
    stop_grace_period: 1s
    health: {{type: tcp, interval: 1s}}
    resources: {{memory: 32Mi}}
"""


@pytest.fixture(scope="module")
def node(
    tmp_path_factory: pytest.TempPathFactory, docker_url: str, servers: Topology | None
) -> Iterator[NodeProcess]:
    settings = (servers.isolated_settings("push") if servers else {}) | {
        "IARNET_FAULTS": str(tmp_path_factory.mktemp("faults")),
        "IARNET_GIT__ALLOW_HTTP": "true",
        "IARNET_GIT__ALLOW_PRIVATE_HOSTS": "true",
    }
    with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
        yield made


def read(node: NodeProcess, app: str, path: str) -> list[dict[str, Any]]:
    return list(node.api("GET", f"/api/v1/apps/{app}/{path}").json()[path.rpartition("/")[2]])


def send(node: NodeProcess, app: str, webhook: Webhook) -> int:
    url = f"{node.url}/api/v1/webhooks?app={app}"
    return HTTP.post(url, headers=webhook.headers, content=webhook.body).status_code


def wait_for_deliveries(node: NodeProcess, app: str) -> list[dict[str, Any]]:
    def is_settled() -> bool:
        return not any(each["status"] in ("pending", "deploying") for each in read(node, app, "push/deliveries"))

    until(is_settled, "all deliveries have finished", WITHIN_S)
    return read(node, app, "push/deliveries")


def list_pushed_commits(node: NodeProcess, app: str) -> list[tuple[str, str]]:
    pushed = [each for each in reversed(read(node, app, "deployments")) if each["actor"].startswith("push:")]
    return [(each["status"], each["progress"]["commit"]) for each in pushed]


def test_five_pushes_deploy_the_newest_commit_once(node: NodeProcess, repositories: Path) -> None:
    names = ("web", "docs")
    files = {f"{name}__Dockerfile": DOCKERFILE for name in names} | {f"{name}__index.html": name for name in names}
    manifest = "components:\n" + "".join(COMPONENT.format(name=name) for name in names)
    source = repository(repositories / "site", **{"iarnet.yaml": manifest, **files})
    node.ok("deploy", source.url, "--name", "site")
    secret = node.ok("deployments", "on-push", "set", "site", "--json").json["secret"]
    before = node.containers("site")

    commits = [source.write("web/index.html", f"version {number}").commit() for number in range(5)]
    pushes = [build_push("github", secret, commit) for commit in commits]
    assert send(node, "site", build_push("github", "guessed", commits[4])) == 401
    assert {send(node, "site", pushes[index]) for index in (2, 4, 2, 0, 3, 4, 1, 0, 3, 1)} == {202}
    deliveries = [each for each in wait_for_deliveries(node, "site") if each["status"] != "rejected"]
    assert list_pushed_commits(node, "site") == [("succeeded", commits[4])]
    assert [each["duplicates"] for each in deliveries] == [1] * 5
    assert [each["deployment_id"] for each in deliveries if each["status"] == "succeeded"] == ["site.2"]
    assert HTTP.get(node.address("site", "web")).text == "version 4"
    assert f"Deployed commit {commits[4][:12]}." in node.ok("deployments", "on-push", "deliveries", "site").out

    operations = read(node, "site", "deployments")[0]["progress"]["timeline"]["operations"]
    assert [each["component"] for each in operations if each["kind"] == "build"] == ["web"]
    after = node.containers("site")
    assert (after["docs"] == before["docs"], after["web"] == before["web"]) == (True, False)

    # A force push, during which the node dies between starting the deployment and recording that.
    source.reset(commits[0])
    (Path(node.extra["IARNET_FAULTS"]) / "push.started").touch()
    with suppress(httpx.TransportError):  # the delivery is stored before the response is sent
        send(node, "site", build_push("gitlab", secret, commits[0]))
    until(lambda: node.is_dead, "the node dies", WITHIN_S)
    node.up(WITHIN_S)
    assert send(node, "site", pushes[4]) == 202
    assert wait_for_deliveries(node, "site")[0]["deployment_id"] == "site.3"
    assert list_pushed_commits(node, "site") == [("succeeded", commits[4]), ("succeeded", commits[0])]
    assert HTTP.get(node.address("site", "web")).text == "version 0"

    node.ok("apps", "rm", "site", "--yes")
    assert send(node, "site", pushes[0]) == 401


def test_polling_deploys_a_commit_and_reports_a_broken_one(node: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "polled", worker("one", stop_grace_period="1s"))
    node.ok("deploy", source.url, "--name", "polled")
    assert "every 5 s" in node.ok("deployments", "on-push", "set", "polled", "--poll", "5", "--no-webhook").out

    def has_delivery(status: str, commit: str) -> bool:
        return (status, commit) in [(d["status"], d["commit"]) for d in read(node, "polled", "push/deliveries")]

    good = source.replace("iarnet.yaml", "sleep 1000000", "sleep 2000000").commit()
    until(lambda: has_delivery("succeeded", good), "the commit is deployed", WITHIN_S)
    running = node.containers("polled")
    broken = source.write("iarnet.yaml", "components: [").commit()
    until(lambda: has_delivery("failed", broken), "the failure is recorded", WITHIN_S)
    until(lambda: "push.failed" in node.ok("apps", "events", "polled").out, "the failure is reported", WITHIN_S)
    assert node.containers("polled") == running
    assert node.api("GET", "/api/v1/apps/polled").json()["commit"] == good
    assert "is not deployed on push" in node.ok("deployments", "on-push", "rm", "polled").out


def test_a_hanging_import_is_visible_and_can_be_cancelled(node: NodeProcess) -> None:
    def list_event_kinds() -> list[str]:
        return [each["kind"] for each in read(node, "hang", "events")]

    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(WITHIN_S)
        address = f"127.0.0.1:{server.getsockname()[1]}"
        run = node.api("POST", "/api/v1/apps", {"url": f"http://{address}/team/hang.git"})
        server.accept()[0].close()
        with server.accept()[0] as held:
            until(lambda: list_event_kinds().count("import.started") > 1, "the second attempt starts")
            assert list_event_kinds()[:3] == ["import.started", "import.retrying", "import.started"]
            assert f"{address}/team/hang.git" in read(node, "hang", "events")[1]["message"]
            assert "hang  importing" in node.ok("status", "hang").out

            node.ok("deployments", "cancel", "hang")
            assert node.wait_for_run(run)["status"] == "cancelled"
            held.settimeout(WITHIN_S)
            while held.recv(65536):  # it ends when Git has been killed
                pass
    assert list_event_kinds()[-1] == "import.cancelled"
    assert node.api("GET", "/api/v1/apps/hang").status_code == 404
