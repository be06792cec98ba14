"""`make up` and `make down`, with a stub in place of the node."""

from pathlib import Path
from typing import Any

import pytest

from workers.process import quickstart


@pytest.fixture(autouse=True)
def state_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An existing, world-readable `.iarnet` directory, as earlier versions left it."""
    state_dir = tmp_path / ".iarnet"
    state_dir.mkdir(mode=0o755)
    monkeypatch.setattr(quickstart, "STATE_DIR", state_dir)
    return state_dir


def test_node_log_is_private_and_omits_token(
    state_dir: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    program = state_dir / "iarnet"
    program.write_text("#!/bin/sh\necho 'docs?token=hidden'\necho \"logs to $IARNET_LOGGING__OUTPUT\" >&2\n")
    program.chmod(0o700)
    monkeypatch.setattr(quickstart, "IARNET_EXECUTABLE", program)
    log = state_dir / "node.log"
    log.touch(mode=0o644)

    assert quickstart.main(["up"]) == 1
    assert log.read_text() == f"logs to {log}\n", "the node logs to this file, so that it rotates it"
    assert "logs to" in capsys.readouterr().err
    assert [path.stat().st_mode & 0o777 for path in (state_dir, log)] == [0o700, 0o600]


class FakeNode:
    """A node stub that tracks application statuses and records the CLI commands."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, **apps: str) -> None:
        self.apps, self.commands, self.failing_app = apps, list[tuple[str, ...]](), ""
        monkeypatch.setattr(quickstart.Quickstart, "_api_get", self._get)
        monkeypatch.setattr(quickstart.Quickstart, "_run_cli", self._iarnet)
        monkeypatch.setattr(quickstart.Quickstart, "_start_node", lambda _: self.commands.append(("up",)))
        monkeypatch.setattr(quickstart.Quickstart, "_is_api_up", lambda _: self.commands != [])
        monkeypatch.setattr(quickstart.Quickstart, "_find_node_process", lambda _: None)

    def _get(self, _path: str) -> Any:
        return {"apps": [{"name": name, "status": status, "controller": ""} for name, status in self.apps.items()]}

    def _iarnet(self, group: str, verb: str, app: str) -> int:
        self.commands.append((group, verb, app))
        if app == self.failing_app:
            return 1
        self.apps[app] = {"cancel": "running", "stop": "stopped"}[verb]
        return 0


def test_down_stops_apps_of_exited_node(state_dir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node = FakeNode(monkeypatch, shop="running", old="stopped")
    assert quickstart.main(["down"]) == 0
    assert node.commands == [], "without a data directory, no node is started"
    (state_dir / "data").mkdir()
    assert quickstart.main(["down"]) == 0
    assert node.commands == [("up",), ("apps", "stop", "shop")]


def test_down_cancels_running_deployment_first(state_dir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (state_dir / "data").mkdir()
    node = FakeNode(monkeypatch, shop="deploying")
    assert quickstart.main(["down"]) == 0
    assert node.commands[1:] == [("deployments", "cancel", "shop"), ("apps", "stop", "shop")]


def test_down_fails_if_an_app_does_not_stop(
    state_dir: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (state_dir / "data").mkdir()
    node = FakeNode(monkeypatch, shop="running", mail="running")
    node.failing_app = "shop"
    assert quickstart.main(["down"]) == 1
    assert node.apps == {"shop": "running", "mail": "stopped"}
    assert "but shop may still be running" in capsys.readouterr().out


@pytest.mark.parametrize("command", ["up", "down"])
def test_old_data_directory_is_rejected_untouched(
    state_dir: Path, command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    (state_dir / "data").mkdir()
    for name in ("node.lock", "address"):
        (state_dir / "data" / name).write_text("17")

    assert quickstart.main([command]) == 1
    error = capsys.readouterr().err
    assert ("pre-release version" in error, "mv .iarnet/data" in error, "--data-dir" in error) == (True, True, False)
    assert {path.name for path in state_dir.rglob("*")} == {"data", "node.lock", "address"}
