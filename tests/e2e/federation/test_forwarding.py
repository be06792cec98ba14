"""An admin node shows and changes the application of another controller."""

import json
from pathlib import Path

import httpx

from tests.support.node.admin_pair import run_admin_pair
from tests.support.node.busybox import application, server, worker
from tests.support.node.harness import until

TICKER = "sh -c 'while :; do echo tick-$MODE; sleep 1; done'"


def test_application_is_managed_from_another_admin_node(tmp_path: Path, docker_url: str) -> None:
    with run_admin_pair(tmp_path, docker_url) as (controller, admin):
        app, quick = f"net-{controller.name}", {"stop_grace_period": "1s"}
        source = application(tmp_path / "source", server(**quick), worker("ticker", TICKER, **quick))
        controller.ok("deploy", source.url, "--name", app)

        def list_apps() -> list[tuple[str, str, str]]:
            return [(a["name"], a["controller"], a["status"]) for a in admin.ok("--json", "apps").json["apps"]]

        def read_status() -> str:
            return " ".join(admin.ok("status", app).out.split())

        # Reading needs no setting.
        until(lambda: list_apps() == [(app, controller.name, "running")], "the application is listed")
        assert controller.name in admin.ok("apps").out
        assert f"controller: {controller.name} running r1" in read_status()
        assert httpx.get(admin.address(app)).text == "ok\n"
        assert "tick-" in admin.ok("logs", app).out
        assert "change.succeeded" in admin.ok("apps", "events", app).out
        headers = {"Authorization": f"Bearer {admin.token}"}
        url = f"{admin.url}/api/v1/apps/{app}/logs?follow=true&tail=0"
        with httpx.stream("GET", url, headers=headers, timeout=60) as response:
            first = next(line for line in response.iter_lines() if line.startswith("data:") and "tick-" in line)
        assert json.loads(first.removeprefix("data:"))["component"] == "ticker"

        # The command that first deployed it does not create a second one here.
        repeated = admin.cli("deploy", source.url, "--name", app)
        assert f"{controller.name} controls it" in " ".join(repeated.err.split())

        # A change is refused until the printed command has run on the controller.
        refusal = " ".join(admin.cli("scale", "-a", app, "ticker=2").err.split())
        assert f"on {controller.name}, or run `iarnet network trust add {admin.name}` there" in refusal
        controller.ok("network", "trust", "add", admin.name)
        admin.ok("scale", "-a", app, "ticker=2")
        assert "2/2" in read_status()
        admin.ok("env", "set", "-a", app, "-c", "ticker", "MODE=new")
        until(lambda: "tick-new" in admin.ok("logs", app).out, "the variable applies")
        admin.ok("rollback", app)
        admin.ok("deploy", app)
        last = controller.ok("--json", "status", app).json
        assert (last["controller"], last["deployment"]["actor"]) == ("", f"local-admin via {admin.name}")
        for words in (("env", "set", "-a", app, "--sensitive", "KEY=hunter2"), ("exec", "-a", app, "web", "true")):
            refused = admin.cli(*words)
            assert (refused.code != 0, controller.name in refused.err) == (True, True), refused.err

        controller.kill()
        until(lambda: f"`iarnet apps adopt {app}`" in read_status(), "the controller is lost")
        assert list_apps() == [(app, controller.name, "unknown")]
        assert "apps adopt" in " ".join(admin.cli("logs", app).err.split())

        controller.up()
        until(lambda: admin.cli("apps", "stop", app).code == 0, "the application is stopped")
        assert list_apps() == [(app, controller.name, "stopped")]
        admin.ok("apps", "rm", app, "--yes")
        until(lambda: list_apps() == [], "the application is gone")
        assert controller.ok("--json", "apps").json["apps"] == []

        # An admin node also sees an application of which it runs nothing.
        admin.ok("deploy", source.url, "--name", "own")
        until(lambda: f"controller: {admin.name}" in controller.cli("status", "own").out, "the record has arrived")
        until(lambda: "tick-" in controller.ok("logs", "own").out, "its logs are forwarded")
