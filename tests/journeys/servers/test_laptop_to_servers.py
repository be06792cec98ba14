"""A developer installs three servers from a laptop, runs a directory across them, and upgrades them under load.

On the way, SSH and the power fail, and a broken build is rolled back.
"""

import json
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from iarnet import __version__
from iarnet.store.schema_upgrade import HEAD_REVISION
from tests.support.console.browser import launch_chromium
from tests.support.node.harness import until
from tests.support.node.load import generate_load
from tests.support.node.next_builds import BROKEN_API, NEXT_VERSION, build_next_wheel, read_installation
from tests.support.node.servers import ACME_OPTIONS, DOMAIN, SUDO_PASSWORD, Lab, Server, create_lab

pytestmark = pytest.mark.timeout(2400)

APP = "guestbook"
APP_URL = f"https://{APP}.{DOMAIN}"
VISIT_PATH = "/cgi-bin/visit"

DOCKERFILE = """FROM busybox:stable
COPY visit /www/cgi-bin/
EXPOSE 8000
STOPSIGNAL KILL
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
"""
# Each visit passes through all three servers, and stores a record. A failure prints no header, and so is an error.
VISIT_SCRIPT = """#!/bin/sh -e
{program}
echo Content-Type: text/plain
echo
echo "$answer"
"""
PROGRAMS = {
    "web": """
visits=$(wget -qO- http://api:8000/cgi-bin/visit)
answer="$APP_URL has had $visits"
""",
    "api": "answer=$(wget -qO- http://ledger:8000/cgi-bin/visit)",
    "ledger": """
id=$(cat /proc/sys/kernel/random/uuid)
echo $id >>/data/records
answer="$(wc -l </data/records) visits, and this one is $id"
""",
}
COMPOSE = """services:
  web:
    build: web
    ports: ["80:8000"]
    environment: {APP_URL: "http://localhost"}
    depends_on: [api]
  api:
    build: api
    depends_on: [ledger]
    environment: {ADMIN_PASSWORD: "${ADMIN_PASSWORD}", IS_WARM: "%s"}
    healthcheck: {test: 'test "$$IS_WARM" = yes -o -e /tmp/warm', interval: 2s, start_period: 30m}
  ledger:
    build: ledger
    volumes: ["records:/data"]
volumes: {records: {}}
"""
PLACEMENT = {"web": "local-docker", "api": "two", "ledger": "three"}


class Servers(NamedTuple):
    """The servers of the network. `one` is its admin node, and has the base domain."""

    one: Server
    two: Server
    three: Server


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with create_lab(tmp_path) as lab:
        yield lab


def test_laptop_to_servers(lab: Lab) -> None:
    one = lab.add_server("one")
    links = install_with_base_domain(lab, one)
    two = join_despite_lost_connection(lab)
    three = join_with_release_of(lab, one)
    servers = Servers(one, two, three)

    project = write_project(lab.home / APP)
    deploy_across_servers(lab, project, servers)
    visit_in_browser(lab, links)

    recover_from_power_failure(lab, one)

    broken = build_next_wheel(lab, "broken", BROKEN_API)
    fixed = build_next_wheel(lab, "fixed")
    with keep_visiting(lab, servers):
        with keep_deployment_open(lab, project, servers):
            roll_back_broken_upgrade(lab, broken, servers)
            upgrade(lab, fixed, servers)
        deploy_after_upgrade(lab, project)
    repeat_upgrade(lab, fixed)

    uninstall_and_keep_data(lab, three)


def install_with_base_domain(lab: Lab, server: Server) -> dict[str, str]:
    """Install the first node, which asks before it changes anything. Return the printed links by their labels."""
    lab.add_name("*", server.host)
    options = (f"--domain={DOMAIN}", *ACME_OPTIONS)
    output = lab.iarnet(
        "node", "install", f"ada@{server.name}", *options, on={"sudo password": SUDO_PASSWORD, "Continue?": "y"}
    )
    assert "can't bind" not in output
    return dict(re.findall(r"(Console|Temporal): +(\S+)", output))


def join_despite_lost_connection(lab: Lab) -> Server:
    """Add the second server. Its installation loses the connection halfway, and is repeated."""
    server = lab.add_server("two")

    def disconnect() -> None:
        requirements = "upper/opt/iarnet/releases/*/requirements-2.txt"
        until(lambda: any(server.directory.glob(requirements)), "pip is running")
        server.run("pkill", "-f", "^sshd: root")

    join = ("node", "install", f"root@{server.name}", "--join", "--yes")
    interrupted = lab.iarnet(*join, on={"==> Install IARNet": disconnect}, fails=True)
    assert "connection was lost" in interrupted

    lab.iarnet(*join)
    return server


def join_with_release_of(lab: Lab, installed: Server) -> Server:
    """Add the third server. It starts with a copy of another server's release, which saves a minute of pip."""
    server = lab.add_server("three", opt=installed.directory / "upper/opt")
    lab.iarnet("node", "install", f"root@{server.name}", "--join", "--yes")
    return server


def write_project(project: Path) -> Path:
    """Write the application into a directory that is in no repository."""
    for name, program in PROGRAMS.items():
        (project / name).mkdir(parents=True)
        (project / name / "Dockerfile").write_text(DOCKERFILE)
        (project / name / "visit").write_text(VISIT_SCRIPT.format(program=program))
        (project / name / "visit").chmod(0o755)
    (project / "compose.yaml").write_text(COMPOSE % "yes")
    return project


def deploy_across_servers(lab: Lab, project: Path, servers: Servers) -> None:
    """Deploy the directory with one component on each server."""
    placement = [f"--set={name}.placement.provider={provider}" for name, provider in PLACEMENT.items()]
    output = lab.iarnet("deploy", "--env=ADMIN_PASSWORD=for-two-only", *placement, cwd=project)
    assert re.findall(r"web  (http\S+)", output) == [APP_URL], output

    listing = ("docker", "ps", '--format={{.Label "iarnet.component"}}')
    assert [server.run(*listing).split() for server in servers] == [["web"], ["api"], ["ledger"]]


def visit_in_browser(lab: Lab, links: dict[str, str]) -> None:
    """Open the application, the console and Temporal's UI. Each needs a certificate that the browser trusts."""
    with lab.host.enter(), launch_chromium(program=str(lab.home / "bin/chromium")) as browser:
        page = browser.new_page()
        page.goto(f"{APP_URL}{VISIT_PATH}")
        expect(page.get_by_text(f"{APP_URL} has had 1 visits")).to_be_visible()

        page.goto(links["Console"])
        page.get_by_role("link", name="Applications").first.wait_for()
        page.goto(f"http://console.{DOMAIN}/ui/apps/{APP}")
        expect(page.locator(f'a[href="{APP_URL}"]').first).to_be_visible()

        page.goto(links["Temporal"])
        expect(page.get_by_text(f"change.{APP}").first).to_be_visible()


def recover_from_power_failure(lab: Lab, server: Server) -> None:
    """Cut the power of the admin node's server, and wait until systemd has brought everything back."""
    server.power_off()
    server.boot()
    until(lambda: "has had 2 visits" in lab.fetch(f"{APP_URL}{VISIT_PATH}"), "the application answers", 180)

    # The application may answer before the node has finished its recovery.
    until(lambda: lab.fetch(f"https://console.{DOMAIN}:8083/api/health"), "the API answers", 180)
    until(lambda: [peer["status"] for peer in list_peers(lab)] == ["alive"] * 2, "both peers are alive", 180)

    def is_settled() -> bool:
        app = read_app(lab)
        return bool(app["status"] == "running" and app["deployment"]["status"] != "running")

    until(is_settled, "the application is running, and no repair is open", 180)


@contextmanager
def keep_visiting(lab: Lab, servers: Servers) -> Iterator[None]:
    """Visit the published port during the block. Check that no visit fails, and that each one is stored once."""
    (web,) = (component for component in read_app(lab)["components"] if component["name"] == "web")
    (address,) = (address for address in web["addresses"] if address.startswith("http://"))
    port = urlsplit(address).port
    assert port
    earlier_records = read_records(servers.three)

    with ExitStack() as stack:
        # The load's thread stays on the laptop's host.
        with lab.host.enter():
            load = stack.enter_context(generate_load(port, per_s=5, path=VISIT_PATH, host=servers.one.host.ip))
        yield

    assert load.failures == []
    assert load.count > 100
    confirmed_records = re.findall(r"[\w-]{36}", " ".join(load.answers))
    records = read_records(servers.three)
    assert sorted(records) == sorted(earlier_records + confirmed_records)
    assert len(records) == len(earlier_records) + load.count


@contextmanager
def keep_deployment_open(lab: Lab, project: Path, servers: Servers) -> Iterator[None]:
    """Run the block while a new instance of `api` warms up. Check that its deployment then succeeds."""
    (project / "compose.yaml").write_text(COMPOSE % "no")
    serving = list_containers(servers.two)

    with ThreadPoolExecutor(1) as pool, ExitStack() as stack:
        deployment = pool.submit(lab.iarnet, "deploy", cwd=project)
        stack.callback(warm_up, servers.two)  # after a failure, the pool would wait for the deployment
        until(lambda: list_containers(servers.two) - serving or deployment.done(), "the new instance runs", 120)
        containers = {server.name: list_containers(server) for server in servers}

        yield

        # Nothing was moved or restarted.
        assert {server.name: list_containers(server) for server in servers} == containers
        assert not deployment.done(), deployment.result()

        # The command that follows the deployment has reconnected, and sees it succeed.
        warm_up(servers.two)
        assert "Connection lost" in deployment.result(180)
        assert list_containers(servers.two) == containers[servers.two.name] - serving


def roll_back_broken_upgrade(lab: Lab, wheel: str, servers: Servers) -> None:
    """Try a build that does not start. The first node finds that out, and the others never get it."""
    output = lab.iarnet(
        "node", "upgrade", f"--package={wheel}", "--yes", on={"sudo password": SUDO_PASSWORD}, fails=True
    )
    assert f"three was rolled back. It runs {__version__}-" in output
    assert "this build is broken" in output
    assert [read_installation(server) for server in servers] == [(__version__, HEAD_REVISION, False)] * 3


def upgrade(lab: Lab, wheel: str, servers: Servers) -> None:
    """Upgrade the members, and then the admin node."""
    output = lab.iarnet(
        "node", "upgrade", f"--package={wheel}", on={"sudo password": SUDO_PASSWORD, "Continue?": "y"}
    )
    assert re.findall(r"==> (\w+): Stop the node", output) == ["three", "two", "one"]

    next_revision = str(int(HEAD_REVISION[:4]) + 1)
    assert [read_installation(server) for server in servers] == [(NEXT_VERSION, next_revision, False)] * 3
    assert [(peer["status"], peer["info"]["version"]) for peer in list_peers(lab)] == [("alive", NEXT_VERSION)] * 2


def deploy_after_upgrade(lab: Lab, project: Path) -> None:
    """Replace `api` once more, in a deployment that only the new version runs."""
    (project / "compose.yaml").write_text(COMPOSE % "yes")
    lab.iarnet("deploy", cwd=project)


def repeat_upgrade(lab: Lab, wheel: str) -> None:
    """Check that the same upgrade skips every node."""
    output = lab.iarnet("node", "upgrade", f"--package={wheel}", on={"sudo password": SUDO_PASSWORD})
    assert output.count("already has") == 3


def uninstall_and_keep_data(lab: Lab, server: Server) -> None:
    """Remove the node from the ledger's server, and check that the records stay."""
    records = read_records(server)
    lab.iarnet("node", "uninstall", f"grace@{server.name}", "--yes")

    assert "iarnet" not in server.run("ps", "-eo", "user")
    assert "iarnet" not in server.run("ls", "/opt", "/usr/local/bin")
    assert read_records(server) == records


def read_app(lab: Lab) -> Any:
    return json.loads(lab.iarnet("status", APP, "--json"))


def list_peers(lab: Lab) -> Any:
    return json.loads(lab.iarnet("network", "peers", "ls", "--json"))["peers"]


def read_records(server: Server) -> list[str]:
    return server.run("sh", "-c", "cat /var/lib/docker/volumes/*/_data/records").split()


def list_containers(server: Server) -> set[str]:
    return {*server.run("docker", "ps", "--quiet", "--filter=label=iarnet.component").split()}


def warm_up(server: Server) -> None:
    for container in list_containers(server):
        server.run("docker", "exec", container, "touch", "/tmp/warm")
