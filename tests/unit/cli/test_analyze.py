import json
import subprocess

import pytest

COMPOSE = """
services:
  cache:
    image: redis:7
    depends_on: [db]
  db:
    image: postgres:16
"""


@pytest.fixture
def repository(tmp_path):
    directory = tmp_path / "shop"
    directory.mkdir()
    (directory / "compose.yaml").write_text(COMPOSE)
    git(directory, "init", "-q", "-b", "main")
    git(directory, "add", ".")
    git(directory, "-c", "user.name=Ann", "-c", "user.email=ann@example.org", "commit", "-q", "-m", "first")
    return directory


def git(directory, *words):
    subprocess.run(["git", "-C", str(directory), *words], check=True)


def components(result):
    assert result.exit_code == 0, result.output
    return {c["id"]: c for c in json.loads(result.stdout)["components"]}


@pytest.mark.parametrize("what", ["./empty", "./shop/none"])
def test_rejects_empty_or_missing_directory(call, tmp_path, monkeypatch, what):
    (tmp_path / "empty").mkdir()
    monkeypatch.chdir(tmp_path)
    result = call("analyze", what, "--json")
    assert result.exit_code == 3
    assert "Traceback" not in result.output


def test_analyzes_git_head_without_node(call, repository, tmp_path):
    (repository / "compose.yaml").write_text(COMPOSE.replace("db:", "database:"))
    no_node = {"IARNET_DATA_DIR": str(tmp_path / "none")}
    assert sorted(components(call("analyze", str(repository), "--json", "--ref=HEAD", **no_node))) == ["cache", "db"]
    changed = call("analyze", str(repository), "--json", **no_node)
    assert changed.exit_code == 3
    (repository / "compose.yaml").write_text(COMPOSE.replace("db", "database"))
    changed = call("analyze", str(repository), "--json", **no_node)
    assert sorted(components(changed)) == ["cache", "database"]


def test_analyzes_bare_repository(call, repository, tmp_path):
    git(tmp_path, "clone", "-q", "--bare", str(repository), "shop.git")
    assert sorted(components(call("analyze", str(tmp_path / "shop.git"), "--json"))) == ["cache", "db"]


def test_analyzes_plain_directory_and_subdirectory(call, repository, tmp_path):
    plain = tmp_path / "plain"
    plain.mkdir()
    (plain / "compose.yaml").write_text(COMPOSE)
    assert sorted(components(call("analyze", str(plain), "--json"))) == ["cache", "db"]
    inner = repository / "inner"
    inner.mkdir()
    (inner / "compose.yaml").write_text("services: {only: {image: redis}}")
    git(repository, "add", ".")
    git(repository, "-c", "user.name=Ann", "-c", "user.email=ann@example.org", "commit", "-q", "-m", "second")
    assert list(components(call("analyze", str(inner), "--json"))) == ["only"]
    assert list(components(call("analyze", str(repository), "--subdir", "inner", "--json"))) == ["only"]


def test_prints_components_and_evidence(call, repository):
    shown = call("analyze", str(repository)).stdout
    assert all(word in shown for word in ("cache", "redis:7", "db", "postgres:16"))
    explained = call("analyze", str(repository), "--explain").stdout
    assert "compose.yaml:" in explained


def test_bare_name_is_an_app_with_hint_for_directory(call, tmp_path, monkeypatch):
    (tmp_path / "unknown").mkdir()
    monkeypatch.chdir(tmp_path)
    result = call("analyze", "unknown")
    assert result.exit_code == 4
    assert "use ./unknown" in result.stderr


def test_node_analyzes_remote_repository(call):
    url = "https://example.org/shop.git"
    assert list(components(call("analyze", url, "--ref", "next", "--json"))) == ["next"]
    assert "main" in call("analyze", url).stdout
    missing = call("analyze", url, "--credential", "none")
    assert (missing.exit_code, "Secret 'credentials/none' not found" in missing.stderr) == (4, True)


def test_analyzes_remote_repository_locally_without_node(call, repository, tmp_path):
    no_node = {"IARNET_DATA_DIR": str(tmp_path / "none"), "IARNET_GIT__ALLOW_FILE": "true"}
    assert sorted(components(call("analyze", repository.as_uri(), "--json", **no_node))) == ["cache", "db"]
    with_credential = call("analyze", repository.as_uri(), "--credential", "mine", **no_node)
    assert (with_credential.exit_code, "No local node is running" in with_credential.stderr) == (6, True)
