"""Two users deploy to their own projects through the CLI, and see nothing of each other."""

import json
from pathlib import Path

import httpx

from tests.support.node.busybox import application, server
from tests.support.node.error_assertions import expect_cli_error
from tests.support.node.harness import NodeProcess
from tests.support.providers.docker_engine import IMAGE
from tests.support.users import add_user_over_http, bearer


def test_two_users_deploy_to_their_own_projects(running: NodeProcess, repositories: Path) -> None:
    tokens, sources = {}, {}
    for user, project in (("ada", "vision"), ("bob", "speech")):
        tokens[user] = add_user_over_http(running.url, running.token, user)
        sources[user] = application(repositories / project, server())
        running.ok("admin", "projects", "create", project)
        running.ok("admin", "roles", "grant", "operator", "--user", user, "--project", project)
        running.ok("--token", tokens[user], "deploy", sources[user].url, "--name", f"{project}-site")
        assert httpx.get(running.address(f"{project}-site"), timeout=60, trust_env=False).status_code < 500
    ada, bob = (("--token", tokens[user]) for user in ("ada", "bob"))

    assert "project: vision" in running.ok(*ada, "status", "vision-site").out
    apps = json.loads(running.ok(*ada, "apps", "--json").out)["apps"]
    assert [(app["name"], app["project"], app["deployment"]["actor"]) for app in apps] == [
        ("vision-site", "vision", "ada")
    ]
    lists = ("apps metrics", "volumes", "domains routes", "providers")
    for command in ("logs vision-site", "deployments why vision-site", *lists):
        assert "speech" not in running.ok(*ada, *command.split()).out
    for command in ("status", "logs", "apps stop"):
        assert "App 'speech-site' not found" in running.cli(*ada, *command.split(), "speech-site").err
    assert "hello" in running.ok(*ada, "run", IMAGE, "echo", "hello").out
    assert json.loads(running.ok(*bob, "tasks", "ls", "--json").out)["tasks"] == []
    port = running.address("speech-site").rpartition(":")[2]
    words = (*ada, "deploy", "vision-site", "--set", f"web.publish={port}")
    assert "another project" in expect_cli_error(running, *words, code="PortTaken", status=5)["message"]

    run_id = running.api("GET", "/api/v1/apps/speech-site").json()["deployment"]["run_id"]

    def get_run(user: str, app: str) -> int:
        url = f"{running.url}/api/v1/runs/change.{app}/{run_id}"
        return httpx.get(url, headers=bearer(tokens[user]), timeout=60, trust_env=False).status_code

    assert get_run("bob", "speech-site") == 200
    assert get_run("ada", "speech-site") == get_run("ada", "vision-site") == 404

    # The name passes to the other project, without its runs.
    assert "still holds" in running.cli("admin", "projects", "rm", "speech", "--yes").err
    running.ok(*bob, "apps", "rm", "speech-site", "--yes")
    reuse = (*ada, "apps", "import", sources["ada"].url, "--name", "speech-site")
    expect_cli_error(running, *reuse, code="AlreadyExists", status=5)
    running.ok("admin", "projects", "rm", "speech", "--yes")
    running.ok(*reuse)
    assert get_run("ada", "speech-site") == 404
    assert "bob" not in running.ok(*ada, "apps", "events", "speech-site", "--json").out
    running.ok(*ada, "apps", "rm", "vision-site", "--yes")
