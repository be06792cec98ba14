"""A developer installs two servers from a laptop, and runs a directory across them. SSH and the power fail."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import expect

from tests.support.console.browser import launch_chromium
from tests.support.node.harness import until
from tests.support.node.servers import ACME_OPTIONS, DOMAIN, SUDO_PASSWORD, Lab, create_lab

pytestmark = pytest.mark.timeout(1800)

DOCKERFILE = """FROM busybox:stable
COPY visit /www/cgi-bin/
EXPOSE 8000
STOPSIGNAL KILL
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
"""
PROGRAMS = {
    "web": 'echo "$APP_URL has had $(wget -qO- http://counter:8000/cgi-bin/visit) visits"',
    "counter": "echo >>/data/visits; sync /data/visits; wc -l </data/visits",
}
COMPOSE = """services:
  web:
    build: web
    ports: ["80:8000"]
    environment: {APP_URL: "http://localhost"}
    depends_on: [counter]
  counter:
    build: counter
    environment: {ADMIN_PASSWORD: "${ADMIN_PASSWORD}"}
    volumes: ["visits:/data"]
volumes: {visits: {}}
"""


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[Lab]:
    with create_lab(tmp_path) as lab:
        yield lab


def test_laptop_to_servers(lab: Lab) -> None:
    one, two = lab.add_server("one"), lab.add_server("two")
    lab.add_name("*", one.host)
    project = write_project(lab.home / "guestbook")

    # The first command. It shows its plan, and asks before it changes anything.
    answers = {"sudo password": SUDO_PASSWORD, "Continue?": "y"}
    installed = lab.iarnet("node", "install", f"ada@{one.name}", f"--domain={DOMAIN}", *ACME_OPTIONS, on={**answers})
    assert "can't bind" not in installed
    links = dict(re.findall(r"(Console|Temporal): +(\S+)", installed))

    # The second one loses its connection halfway, and is repeated.
    def disconnect() -> None:
        until(lambda: any(two.directory.glob("upper/opt/iarnet/releases/*/requirements-2.txt")), "pip is running")
        two.run("pkill", "-f", "^sshd: root")

    join = ("node", "install", f"root@{two.name}", "--join", "--yes")
    assert "connection was lost" in lab.iarnet(*join, on={"==> Install IARNet": disconnect}, fails=True)
    lab.iarnet(*join)

    # The third one deploys a directory that is in no repository.
    placement = ("--set=web.placement.provider=local-docker", "--set=counter.placement.provider=two")
    deployed = lab.iarnet("deploy", "--env=ADMIN_PASSWORD=for-two-only", *placement, cwd=project)
    (url,) = re.findall(r"web  (http\S+)", deployed)
    assert url == f"https://guestbook.{DOMAIN}", deployed
    listing = ("docker", "ps", '--format={{.Label "iarnet.component"}}')
    assert [server.run(*listing).split() for server in (one, two)] == [["web"], ["counter"]]

    with lab.host.enter(), launch_chromium(program=str(lab.home / "bin/chromium")) as browser:
        page = browser.new_page()
        page.goto(f"{url}/cgi-bin/visit")
        expect(page.get_by_text(f"{url} has had 1 visits")).to_be_visible()
        page.goto(links["Console"])
        page.get_by_role("link", name="Applications").first.wait_for()
        page.goto(f"http://console.{DOMAIN}/ui/apps/guestbook")
        expect(page.locator(f'a[href="{url}"]').first).to_be_visible()
        page.goto(links["Temporal"])
        expect(page.get_by_text("change.guestbook").first).to_be_visible()

    # After a power failure, systemd brings everything back.
    one.power_off()
    one.boot()
    until(lambda: "2 visits" in lab.fetch(f"{url}/cgi-bin/visit"), "the application answers", 180)

    # Uninstalling keeps the data.
    lab.iarnet("node", "uninstall", f"grace@{two.name}", "--yes")
    assert "iarnet" not in two.run("ps", "-eo", "user") + two.run("ls", "/opt", "/usr/local/bin")
    assert two.run("sh", "-c", "cat /var/lib/docker/volumes/*/_data/visits") == "\n\n"


def write_project(project: Path) -> Path:
    for name, program in PROGRAMS.items():
        (project / name).mkdir(parents=True)
        (project / name / "Dockerfile").write_text(DOCKERFILE)
        (project / name / "visit").write_text(f"#!/bin/sh\necho Content-Type: text/plain\necho\n{program}\n")
        (project / name / "visit").chmod(0o755)
    (project / "compose.yaml").write_text(COMPOSE)
    return project
