"""A user works inside the directories of a repository, without naming its applications."""

from pathlib import Path

import httpx

from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.command_line import CommandResult, run_cli
from tests.support.node.harness import NodeProcess
from tests.support.users import add_user_over_http


def test_commands_find_the_application_of_the_directory(running: NodeProcess, tmp_path: Path) -> None:
    root = tmp_path / "nearby"
    application(root, server(), **{"mail/iarnet.yaml": render_manifest(worker("sender"))})

    def run(line: str, directory: Path = root, code: int = 0) -> CommandResult:
        done = run_cli(line.split(), running.environment, directory, 120)
        assert done.code == code, done.err
        return done

    run("deploy . --ref HEAD")
    run("apps import . --ref HEAD --name nearby-mail --subdir mail")
    for line in ("scale nearby 3", "env set nearby FOO bar", "domains add nearby a.test"):
        assert "Leave out nearby" in run(line, code=2).err
    assert "Using nearby," in run("env set GREETING=hello").err
    assert "GREETING=hello" in run("exec -it web -- env").out
    assert httpx.get(run("open").out.strip(), timeout=60, trust_env=False).status_code < 500
    assert "nearby-mail has no HTTP address" in run("open", root / "mail", code=4).err

    run("environments create staging")
    assert "nearby, nearby-staging" in run("apps stop", code=2).err
    run("environments rm -a nearby staging --yes")
    assert "succeeded" in run("deployments show").out

    deployer = add_user_over_http(running.url, running.token, "nina")
    run("admin roles grant deployer --user nina --project default")
    assert "Forbidden" in run(f"--token {deployer} apps rm nearby --yes", code=3).err
    run(f"--token {deployer} apps rm nearby-mail --yes")
    run("status nearby-mail", code=4)
    run("apps rm nearby --yes")
