"""The `projects` and `roles` commands."""

import json

from tests.unit.cli.conftest import RunningNode


def test_project_and_its_members(node: RunningNode) -> None:
    def succeed(*words: str) -> str:
        result = node.call(*words, COLUMNS="200")
        assert result.exit_code == 0, result.output
        return result.stdout

    succeed("projects", "create", "vision")
    succeed("projects", "edit", "vision", "--description", "Cameras")
    assert "Cameras" in succeed("projects")
    assert "app.read" in succeed("roles")
    group = ("--group", "/lab/vision")
    succeed("roles", "grant", "deployer", *group, "--project", "vision", "--permission", "app.exec")
    succeed("roles", "grant", "viewer", *group, "--all-projects")
    bindings = json.loads(succeed("roles", "bindings", "--json"))["bindings"]
    assert [(each["subject"], each["project"], each["role"], each["permissions"]) for each in bindings] == [
        ("/lab/vision", None, "viewer", []),
        ("/lab/vision", "vision", "deployer", ["app.exec"]),
    ]
    assert "(all)" in succeed("roles", "bindings")
    succeed("roles", "revoke", *group, "--all-projects")
    succeed("projects", "rm", "vision", "--yes")
    assert "Nobody has a role" in succeed("roles", "bindings")


def test_grant_needs_one_subject_and_one_place(node: RunningNode) -> None:
    for words, where in (
        (["--all-projects"], "--user"),
        (["--user", "ada", "--group", "lab", "--all-projects"], "--user"),
        (["--group", "lab"], "--project"),
        (["--group", "lab", "--project", "default", "--all-projects"], "--project"),
    ):
        result = node.call("--json", "roles", "grant", "viewer", *words)
        assert json.loads(result.stderr)["error"]["where"] == where
