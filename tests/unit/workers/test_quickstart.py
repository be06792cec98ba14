"""`make up` and `make down`, with a program in the place of the node."""

from pathlib import Path
from typing import Any

import pytest

from workers.process import quickstart


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A checkout's `.iarnet`, as versions before this one have left it."""
    home = tmp_path / ".iarnet"
    home.mkdir(mode=0o755)
    for name, path in {"HOME": home, "DATA": home / "data", "LOG": home / "node.log"}.items():
        monkeypatch.setattr(quickstart, name, path)
    return home


def test_what_the_node_says_is_for_its_owner_only(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    program = home / "iarnet"
    program.write_text("#!/bin/sh\necho 'docs?token=hidden'\necho \"logs to $IARNET_LOGGING__OUTPUT\" >&2\n")
    program.chmod(0o700)
    monkeypatch.setattr(quickstart, "PROGRAM", program)
    log = home / "node.log"
    log.touch(mode=0o644)

    assert quickstart.main(["up"]) == 1
    assert log.read_text() == f"logs to {log}\n", "there the node rotates it"
    assert "logs to" in capsys.readouterr().err
    assert [path.stat().st_mode & 0o777 for path in (home, log)] == [0o700, 0o600]


class Node:
    """A node in its stead: the status of its applications, and what was done to them."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, **apps: str) -> None:
        self.apps, self.done, self.refuses = apps, list[tuple[str, ...]](), ""
        monkeypatch.setattr(quickstart, "_get", self._get)
        monkeypatch.setattr(quickstart, "_iarnet", self._iarnet)
        monkeypatch.setattr(quickstart, "_start", lambda: self.done.append(("up",)))
        monkeypatch.setattr(quickstart, "_answers", lambda: self.done != [])
        monkeypatch.setattr(quickstart, "_node", lambda: None)

    def _get(self, _path: str) -> Any:
        return {"apps": [{"name": name, "status": status} for name, status in self.apps.items()]}

    def _iarnet(self, verb: str, app: str) -> int:
        self.done.append((verb, app))
        if app == self.refuses:
            return 1
        self.apps[app] = {"cancel": "running", "stop": "stopped"}[verb]
        return 0


def test_down_stops_what_a_node_that_has_ended_left(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node(monkeypatch, shop="running", old="stopped")
    assert quickstart.main(["down"]) == 0
    assert node.done == [], "without data there was no node"
    (home / "data").mkdir()
    assert quickstart.main(["down"]) == 0
    assert node.done == [("up",), ("stop", "shop")]


def test_down_cancels_a_change_that_would_keep_it_from_stopping(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (home / "data").mkdir()
    node = Node(monkeypatch, shop="deploying")
    assert quickstart.main(["down"]) == 0
    assert node.done[1:] == [("cancel", "shop"), ("stop", "shop")]


def test_down_fails_when_something_is_not_stopped(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (home / "data").mkdir()
    node = Node(monkeypatch, shop="running", mail="running")
    node.refuses = "shop"
    assert quickstart.main(["down"]) == 1
    assert node.apps == {"shop": "running", "mail": "stopped"}
    assert "but shop may run" in capsys.readouterr().out
