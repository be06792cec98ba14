"""The `projects` and `roles` commands."""

import json

from tests.unit.cli.conftest import RunningNode


def test_project_and_its_members(node: RunningNode) -> None:
    def succeed(*words: str) -> str:
        result = node.call(*words, COLUMNS="200")
        assert result.exit_code == 0, result.output
        return result.stdout

    succeed("admin", "projects", "create", "vision")
    succeed("admin", "projects", "set", "vision", "--description", "Cameras")
    assert "Cameras" in succeed("admin", "projects")
    assert "app.read" in succeed("admin", "roles")
    group = ("--team", "/lab/vision")
    succeed("admin", "roles", "grant", "deployer", *group, "--project", "vision", "--permission", "app.exec")
    succeed("admin", "roles", "grant", "viewer", *group, "--all-projects")
    bindings = json.loads(succeed("admin", "roles", "grants", "--json"))["bindings"]
    assert [(each["subject"], each["project"], each["role"], each["permissions"]) for each in bindings] == [
        ("/lab/vision", None, "viewer", []),
        ("/lab/vision", "vision", "deployer", ["app.exec"]),
    ]
    assert "(all)" in succeed("admin", "roles", "grants")
    succeed("admin", "roles", "revoke", *group, "--all-projects")
    succeed("admin", "projects", "rm", "vision", "--yes")
    assert "Nobody has a role" in succeed("admin", "roles", "grants")


def test_grant_needs_one_subject_and_one_place(node: RunningNode) -> None:
    for words, where in (
        (["--all-projects"], "--user"),
        (["--user", "ada", "--team", "lab", "--all-projects"], "--user"),
        (["--team", "lab"], "--project"),
        (["--team", "lab", "--project", "default", "--all-projects"], "--project"),
    ):
        result = node.call("--json", "admin", "roles", "grant", "viewer", *words)
        assert json.loads(result.stderr)["error"]["where"] == where
