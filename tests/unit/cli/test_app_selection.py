"""The working directory selects an application, but is not trusted."""

import json
import os
import subprocess

import pytest

from iarnet.cli.checkout import find_checkout

NOTE = "Using shop, the application of this directory."


def git(*words):
    subprocess.run(["git", "-c", "user.name=a", "-c", "user.email=a@b", *words], check=True, capture_output=True)


@pytest.fixture(autouse=True)
def checkout(tmp_path, monkeypatch):
    (tmp_path / "clone" / "src").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "clone" / "src")
    git("init", "..")
    git("remote", "add", "origin", "https://example.org/shop.git")
    return tmp_path / "clone"


@pytest.mark.parametrize(
    "origin", ["https://ada:token@Example.org/shop/", "git@example.org:shop.git", "ssh://git@example.org:22/shop"]
)
def test_origin_selects_the_application_by_any_protocol(call, origin):
    git("remote", "set-url", "origin", origin)
    result = call("status", "--json")
    assert (json.loads(result.stdout)["name"], result.stderr.strip()) == ("shop", NOTE)


@pytest.mark.parametrize("origin", ["https://example.com/shop.git", "https://example.org/fork/shop.git"])
def test_other_repository_selects_nothing(call, origin):
    git("remote", "set-url", "origin", origin)
    assert "No application is deployed from this directory" in call("apps", "stop").stderr


def test_linked_work_tree_selects_the_application(call, tmp_path, monkeypatch):
    git("commit", "--allow-empty", "-m", "first")
    git("worktree", "add", str(tmp_path / "linked"))
    monkeypatch.chdir(tmp_path / "linked")
    assert NOTE in call("env").stderr


def test_options_override_the_directory(call):
    assert json.loads(call("status", "-a", "idle", "--json").stdout)["name"] == "idle"
    assert "apps" in json.loads(call("status", "-A", "--json").stdout)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["apps", "rm", "--yes"], "Pass -a shop"),
        (["apps", "stop", ""], "is empty"),
        (["apps", "stop", "-a", ""], "is empty"),
        (["apps", "stop", "idle", "-a", "shop"], "only once"),
        (["env", "rm", "idle", "TOKEN"], "-a idle"),
        (["exec", "web", "reset-database", "-a", "idle"], "-a idle"),
        (["environments", "rm", "shop"], "Leave out shop"),
        (["environments", "rm", "-a", "shop", "shop"], "no additional environment"),
    ],
)
def test_directory_never_decides_a_doubtful_command(call, words, message):
    result = call(*words)
    assert result.exit_code in (2, 3, 4)
    assert message in result.stderr


def test_git_configuration_runs_nothing_and_includes_nothing(call, checkout):
    os.mkfifo(checkout / "pipe")
    git("config", "core.fsmonitor", f"touch {checkout}/ran")
    git("config", "include.path", str(checkout / "pipe"))
    assert NOTE in call("status").stderr
    assert not (checkout / "ran").exists()


def test_endless_configuration_is_not_read(checkout):
    (checkout / ".git" / "config").unlink()
    (checkout / ".git" / "config").symlink_to("/dev/zero")
    assert find_checkout(checkout).origin == ""


def test_checkout_of_another_user_is_ignored(checkout, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: checkout.stat().st_uid + 1)
    assert find_checkout(checkout) is None


def test_last_deployment_is_shown(call):
    last = json.loads(call("deployments", "show", "--json").stdout)
    assert f"r{last['revision']}" in call("deployments", "show", last["id"]).stdout
    assert call("deployments", "show", last["id"], "-a", "idle").exit_code == 4
