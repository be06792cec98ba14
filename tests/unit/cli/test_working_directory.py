"""The working directory may be a stranger's repository, so nothing in it runs or reconfigures the node."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.working_directory import load_node_settings
from iarnet.config.allow_list import ALLOWED_KEYS
from iarnet.config.settings import list_config_keys
from iarnet.errors import InvalidConfig
from iarnet.runtime.address_file import publish_address
from iarnet.sources.work_tree_status import count_uncommitted_changes
from tests.support.cli import app as program
from tests.support.node.repository import Repository, repository

ALIAS_BOMB = "mode: [&a0 [x, x], " + ", ".join(f"&a{n + 1} [*a{n}, *a{n}]" for n in range(60)) + "]"
ON_TERMINAL = """
import os, pathlib, sys
os.login_tty(os.dup(0))
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.working_directory import load_node_settings
session = CliSession(ConsoleOutput(as_json=False, environ={}), os.environ, pathlib.Path.cwd())
sys.exit(load_node_settings(session, {}, is_starting=True).settings.git.max_files != 7)
"""


@pytest.fixture
def file(tmp_path, monkeypatch) -> Path:
    repository(tmp_path / "clone", index_DOT_html="<p>hello</p>")
    monkeypatch.chdir(tmp_path / "clone")
    return tmp_path / "clone" / "config.yaml"


@pytest.fixture
def hostile(file) -> Path:
    """Return a repository in which everything that could run creates `../MARKER`."""
    clone, marker = file.parent, file.parent.with_name("MARKER")
    for name in ("tool.sh", "git", "ssh", "temporal"):
        (clone / name).write_text(f"#!/bin/sh\ntouch {marker}\n")
        (clone / name).chmod(0o755)
    (clone / "typer.py").write_text(f"open('{marker}', 'w')")
    (clone / ".env").write_text("IARNET_GIT__BINARY=./tool.sh")
    (clone / ".gitattributes").write_text("* filter=tool")
    file.write_text("git:\n  binary: ./tool.sh")
    Repository(clone).commit()
    hooks = ("core.fsmonitor", "core.pager", "core.alternateRefsCommand", "uploadpack.packObjectsHook")
    for key in (*hooks, "filter.tool.clean", "filter.tool.smudge"):
        subprocess.run(["git", "config", key, clone / "tool.sh"], check=True)
    (clone / "index.html").write_text("<p>HELLO</p>")
    return clone


def open_session(file: Path, config: Path | None = None, **environ: str) -> CliSession:
    environ |= {"HOME": str(file.parent.parent)}
    return CliSession(ConsoleOutput(as_json=False, environ={}), environ, file.parent, config)


def start(file: Path, config: Path | None = None, **environ: str):
    return load_node_settings(open_session(file, config, **environ), {}, is_starting=True).settings


@pytest.mark.parametrize(("command", "expected"), [("analyze .", "components"), ("doctor", "checks")])
def test_local_command_runs_nothing_from_a_repository(hostile, tmp_path, command, expected):
    environ = {"HOME": str(tmp_path), "PATH": f".::{os.environ['PATH']}"}
    environ |= {"IARNET_DOCKER__HOST": "none", "IARNET_TASKS__VM__ENABLED": "false"}
    argv = [sys.executable, "-m", "iarnet", "--json", *command.split()]
    done = subprocess.run(argv, env=environ, capture_output=True, text=True, check=False)
    assert not (tmp_path / "MARKER").exists()
    assert json.loads(done.stdout)[expected], done.stderr


async def test_check_for_uncommitted_changes_runs_nothing_from_a_repository(hostile, file, tmp_path):
    count, _ = await count_uncommitted_changes(hostile, git=shutil.which(open_session(file).settings.git.binary))
    assert (count, (tmp_path / "MARKER").exists()) == (1, False)


def test_node_takes_only_allowed_keys_and_says_so(file, capsys):
    file.write_text("listen_addr: ':9000'\nresource_limits: {cpu: 2}\ngit: {binary: ./tool.sh}")
    settings = start(file)
    assert (str(settings.api_address), settings.resource_limits.cpu_millis) == ("127.0.0.1:9000", 2000)
    assert settings.git.binary == "git"
    notes = capsys.readouterr().err
    assert "Using listen_addr, resource_limits.cpu" in notes
    assert "Ignoring git.binary" in notes
    assert open_session(file).settings.listen_addr == ":8083"
    assert set(ALLOWED_KEYS) <= set(list_config_keys())


@pytest.mark.parametrize(
    "content",
    [
        *("listen_addr: 0.0.0.0:8083", "peer_listen_addr: '[::]:5000'", "agent: {address: 0.0.0.0}"),
        *("insecure_listen: true", "initial_peers: ['example.com:50051']", "resources: {plugins: [tool]}"),
        *("data_dir: data", "logging: {output: .bashrc}", "database_url: postgresql://db/app", "listen_addr: ':80'"),
        *("theirs: 1", "mode: production", "- a", "{{ a }", "a: 1\n---\nb: 2", "\x00", "\xff", "mode: 2020-13-45"),
        *("mode: !Ref a", "data_dir: ~nobody-here/a", "mode: [{1: 2}]"),
        pytest.param("- " * 2000, id="deep"),
        pytest.param("#" * 70_000, id="large"),
        pytest.param(ALIAS_BOMB, id="aliases"),
    ],
)
def test_hostile_or_unrelated_file_changes_nothing(file, capsys, content):
    expected = start(file)
    file.write_text(content, encoding="latin-1")
    assert start(file) == open_session(file).settings == expected
    assert "warning: Ignoring" in capsys.readouterr().err


@pytest.mark.parametrize("create", [Path.mkdir, os.mkfifo, lambda file: file.symlink_to(file)])
def test_other_kinds_of_file_are_skipped(file, create):
    expected = start(file)
    create(file)
    assert start(file) == expected


def test_file_cannot_displace_that_in_the_data_directory(file, tmp_path):
    (tmp_path / "config.yaml").write_text("peer_listen_addr: none\nnetwork: {deny: [eve]}")
    file.write_text("peer_listen_addr: ':5000'\nmode: standalone")
    settings = start(file, IARNET_DATA_DIR=str(tmp_path))
    assert (settings.peer_address, settings.network.deny, settings.mode) == (None, ("eve",), "standalone")


def test_placeholder_of_the_image_applies_only_once_it_has_content(file, tmp_path):
    (tmp_path / "config.yaml").write_text("node_name: volume")
    environ = {"IARNET_DATA_DIR": str(tmp_path), "IARNET_CONFIG": str(file)}
    file.touch()
    assert start(file, **environ).node_name == "volume"
    file.write_text("node_name: mounted")
    assert start(file, **environ).node_name == "mounted"


def test_clients_find_a_confirmed_node_and_ignore_later_changes(file, tmp_path):
    file.write_text("data_dir: state")
    settings = start(file, Path("config.yaml"))
    assert start(file).data_dir == settings.data_dir == file.with_name("state")
    file.write_text("git: {binary: ./tool.sh}")
    settings.data_dir.mkdir()
    with publish_address(settings.address_file, "http://localhost:9000"):
        assert open_session(file).local_address == "http://localhost:9000"
    assert open_session(file).settings.git.binary == "git"
    with pytest.raises(InvalidConfig, match="has changed"):
        start(file)


def test_showing_a_file_does_not_confirm_it(file, tmp_path):
    file.write_text("git: {max_files: 7}")
    environ = {"IARNET_CONTEXTS_FILE": str(tmp_path / "contexts.json")}
    assert CliRunner().invoke(program, ["node", "config", "--config", "config.yaml"], env=environ).exit_code == 0
    assert start(file, **environ).git.max_files != 7


@pytest.mark.parametrize(("answer", "is_trusted"), [(b"y\n", True), (b"\n", False)])
def test_confirmation_on_a_terminal(file, tmp_path, answer, is_trusted):
    file.write_text("git: {max_files: 7}")
    primary, secondary = os.openpty()
    with open(primary, "r+b", buffering=0) as terminal, open(secondary) as stdin:
        terminal.write(answer)
        argv = [sys.executable, "-c", ON_TERMINAL]
        done = subprocess.run(argv, stdin=stdin, env={"HOME": str(tmp_path)}, check=False)
        assert b"git.max_files: 7" in terminal.read(4096)
    assert (done.returncode == 0) == (start(file).git.max_files == 7) == is_trusted
