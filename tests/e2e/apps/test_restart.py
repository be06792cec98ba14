"""`iarnet apps restart` replaces the running instances without dropping a request."""

from pathlib import Path

import httpx
import pytest

from tests.support.node.busybox import application, component, server, worker
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import NodeProcess, until
from tests.support.node.load import generate_load
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE

SERVE_HOSTNAME = "sh -c 'mkdir -p /tmp/www && hostname > /tmp/www/index.html && exec httpd -f -p 8080 -h /tmp/www'"
COUNT_STARTS = "sh -c 'printf x >> /data/index.html && exec httpd -f -p 8080 -h /data'"


def restart_under_load(node: NodeProcess, app: str, *words: str) -> tuple[list[str], str]:
    """Restart while sending requests, none of which may fail. Return the distinct responses and the output."""
    with generate_load(httpx.URL(node.address(app)).port or 0, per_s=20) as load:
        until(lambda: load.count, "the old instance responds")
        output = node.ok("apps", "restart", app, *words).out
        until(lambda: len(load.answers) == 2, "the new instance responds")
    assert load.failures == []
    return list(load.answers), output


def list_deployments(node: NodeProcess, app: str) -> list[tuple[str, str]]:
    found = node.api("GET", f"/api/v1/apps/{app}/deployments").json()["deployments"]
    return [(each["cause"], each["status"]) for each in found]


@pytest.mark.main_path
def test_restart_of_a_single_replica_drops_no_request(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "single", server(command=SERVE_HOSTNAME), worker("other"))
    running.ok("deploy", source.url, "--name", "single")
    before = running.containers("single")
    _, output = restart_under_load(running, "single", "-c", "web")
    assert "single: restart succeeded" in output
    after = running.containers("single")
    assert (len(after["web"] - before["web"]), len(after["web"]), after["other"]) == (1, 1, before["other"])
    assert list_deployments(running, "single") == [("restart", "succeeded"), ("deploy", "succeeded")]


def test_requests_wait_for_a_component_that_stops_first(running: NodeProcess, repositories: Path) -> None:
    job = component("seed", "'true'", kind="job", health="none")
    source = application(repositories / "stateful", server(command=COUNT_STARTS, volumes="{data: /data}"), job)
    running.ok("deploy", source.url, "--name", "stateful")
    before = running.containers("stateful")
    responses, output = restart_under_load(running, "stateful")
    assert responses == ["x", "xx"], "the volume is kept"
    assert "the gateway holds new requests" in output
    assert running.containers("stateful")["seed"] == before["seed"], "a completed job does not run again"
    expect_cli_error(running, "apps", "restart", "stateful", "-c", "seed", code="Conflict", status=5)
    expect_cli_error(running, "apps", "restart", "stateful", "-c", "absent", code="NotFound", status=4)


def test_restart_applies_secrets_but_no_commit_and_keeps_the_rollback_target(
    running: NodeProcess, repositories: Path
) -> None:
    app = f"rotated-{running.name}"
    serve = "echo $(cat /version) $KEY > /tmp/index.html && exec httpd -f -p 8080 -h /tmp"
    dockerfile = f'FROM {IMAGE}\nCOPY version /\nCMD ["sh", "-c", "{serve}"]\n'
    compose = "services:\n  web: {build: ., ports: ['8080']}\n"
    source = repository(repositories / "rotated", compose_DOT_yaml=compose, Dockerfile=dockerfile, version="one")

    def set_secret(value: str) -> None:
        assert running.api("PUT", "/api/v1/secrets/rotated-key", {"value": value}).is_success

    def get_page() -> str:
        return httpx.get(running.address(app)).text.strip()

    set_secret("old-key")
    running.ok("deploy", source.url, "--name", app, "--secret", "web.env.KEY=rotated-key")
    source.write("version", "two").commit()
    running.ok("deploy", app)
    set_secret("new-key")
    running.ok("apps", "restart", app)
    assert get_page() == "two new-key"
    restarted = running.instances(app)
    running.ok("deploy", app)
    assert running.instances(app) == restarted, "the next deployment has nothing to replace"

    source.write("version", "three").commit()
    running.ok("apps", "import", source.url, "--name", app)
    assert "building" not in running.ok("apps", "restart", app).err
    assert get_page() == "two new-key"
    running.ok("rollback", app)
    assert get_page() == "one new-key"
    running.ok("apps", "rm", app, "--yes", "--delete-data")


def test_failed_restart_is_reported_and_keeps_the_old_instances(running: NodeProcess, repositories: Path) -> None:
    """`guest` starts only while `host` serves a file."""
    guest = worker("guest", "sh -c 'wget -O- http://host:8080/index.html && exec sleep 1000000'", needs="[host]")
    source = application(repositories / "refused", server("host"), guest)
    running.ok("deploy", source.url, "--name", "refused")
    running.ok("exec", "-a", "refused", "host", "mv", "/tmp/pages/index.html", "/tmp/index.html")
    before = running.instances("refused")
    expect_cli_error(running, "apps", "restart", "refused", "-c", "guest", code="InstanceExited", status=1)
    assert running.instances("refused") == before
    assert list_deployments(running, "refused")[0] == ("restart", "rolled-back")

    running.ok("exec", "-a", "refused", "host", "mv", "/tmp/index.html", "/tmp/pages/index.html")
    running.ok("retry", "refused")
    assert sorted(running.instances("refused")) == ["iarnet-refused-guest-r3-0", "iarnet-refused-host-r1-0"]

    run = running.ok("--json", "apps", "restart", "refused", "-c", "guest", "--detach").json
    until(lambda: running.api("GET", run["follow"]).json()["status"] == "succeeded", "the restart has ended")


def test_incomplete_deployment_is_not_restarted(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "partial", server())
    running.ok("deploy", source.url, "--name", "partial")
    broken = ("--set", "web.command=false", "--on-failure", "hold")
    expect_cli_error(running, "deploy", "partial", *broken, code="InstanceExited", status=1)
    assert (
        "iarnet rollback"
        in expect_cli_error(running, "apps", "restart", "partial", code="Conflict", status=5)["hint"]
    )
