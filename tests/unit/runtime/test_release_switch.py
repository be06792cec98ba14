"""The switch between releases, on real files and processes. The releases are shell scripts."""

import fcntl
import json
import os
import signal
import subprocess
import sys
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

import pytest

from iarnet.runtime import release_switch
from iarnet.runtime.release_switch import Upgrade, request_revert, request_upgrade, switch_release

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="servers run Linux")

OLD = {"iarnet.db": "old", "temporal/temporal.db": "old", "format": "3", "backups/large": "kept"}
NEW = {"iarnet.db": "new", "temporal/temporal.db": "new", "iarnet.db-wal": "new", "backups/large": "kept"}
MIGRATE = "rm format; for file in iarnet.db iarnet.db-wal temporal/temporal.db; do printf new >$file; done"
# Runs the switch, and kills it before its n-th effect on a file or a process.
KILLED_SWITCH = """
import os, runpy, sys
script, directory, remaining = sys.argv[1], sys.argv[2], int(sys.argv[3])
program = runpy.run_path(script)
def count(event, arguments):
    global remaining
    is_write = event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)
    if is_write or event in ("os.rename", "os.remove", "os.symlink", "os.chown", "os.rmdir", "subprocess.Popen"):
        remaining -= 1
        if not remaining:
            os.kill(os.getpid(), 9)
sys.addaudithook(count)
program["main"](program["Path"](directory), [])
"""


@dataclass(frozen=True)
class Installation:
    directory: Path
    upgrade: Upgrade

    @property
    def state(self) -> tuple[str, dict[str, str]]:
        """The release that would start, and the data that it would find."""
        data = Path(self.upgrade.data)
        files = (file for file in data.rglob("*") if file.is_file() and file.name != "node.lock")
        release = Path(self.upgrade.program).resolve().parts[-3]
        return release, {str(file.relative_to(data)): file.read_text() for file in files}

    @property
    def problem(self) -> str:
        return str(json.loads((self.directory / "upgrade.json").read_text())["problem"])


def install(directory: Path, trial: str, **fields: float | str) -> Installation:
    """Create an installation, and request an upgrade to a release whose trial migrates and then runs `trial`."""
    files = {f"data/{name}": text for name, text in OLD.items()} | {"unit": "unit"}
    for name in ("old", "new"):
        files[f"{name}/share/iarnet/iarnet@.service"] = "unit"
        files[f"{name}/bin/iarnet"] = f"#!/bin/sh -e\ncd {directory}/data\n{MIGRATE}\n{trial}\n"
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
        (directory / name).chmod(0o700)
    (directory / "iarnet").symlink_to(directory / "old/bin/iarnet")
    new, old, program, unit, data, snapshot = (
        str(directory / name) for name in ("new", "old", "iarnet", "unit", "data", "snapshot")
    )
    upgrade = replace(Upgrade(new, old, program, unit, data, "", snapshot), **fields)  # type: ignore[arg-type]
    request_upgrade(directory, upgrade)
    return Installation(directory, upgrade)


@pytest.mark.parametrize(("trial", "outcomes"), [("true", {"old", "new"}), ("false", {"old"})])
def test_a_kill_before_any_effect_leaves_one_version_with_its_data(
    tmp_path: Path, trial: str, outcomes: set[str]
) -> None:
    seen, interrupted = set(), 0
    for step in count(1):
        node = install(tmp_path / str(step), trial)
        argv = [
            sys.executable,
            "-I",
            "-S",
            "-c",
            KILLED_SWITCH,
            release_switch.__file__,
            str(node.directory),
            str(step),
        ]
        status = subprocess.run(argv, check=False, timeout=60).returncode
        switch_release(node.directory)
        assert node.state in (("old", OLD), ("new", NEW)), step
        seen.add(node.state[0])
        interrupted += "interrupted" in node.problem
        if status != -signal.SIGKILL:
            break
    assert (status, seen) == (0, outcomes)
    assert interrupted > 10


def test_an_upgrade_is_committed_once_and_can_be_reverted(tmp_path: Path) -> None:
    node = install(tmp_path, "true")
    for _ in range(2):
        switch_release(tmp_path)
        assert (node.state, node.problem) == (("new", NEW), "")
    request_revert(tmp_path)
    switch_release(tmp_path)
    assert node.state == ("old", OLD)
    with pytest.raises(SystemExit, match="no upgrade to revert"):
        request_revert(tmp_path)


def test_a_failed_trial_is_rolled_back_once(tmp_path: Path) -> None:
    store = tmp_path / "elsewhere.db"
    store.write_text("old")
    node = install(tmp_path, f"printf new >{store}; echo no such table >&2; exit 3", store=str(store))
    switch_release(tmp_path)
    assert (node.state, store.read_text()) == (("old", OLD), "old")
    assert (tmp_path / "data/format").stat().st_mode & 0o777 == 0o700
    assert "status 3" in node.problem
    assert node.problem.endswith("no such table")
    store.write_text("later")
    switch_release(tmp_path)
    assert store.read_text() == "later"


def test_a_trial_that_hangs_is_rolled_back_and_its_temporal_is_stopped(tmp_path: Path) -> None:
    database = tmp_path / "data/temporal/temporal.db"
    server = f"sh -c 'while printf new >$1; do sleep 0.01; done' start-dev {database} & echo $! >../pid"
    node = install(tmp_path, f"{server}; exec sleep 60", trial_timeout_s=1)
    switch_release(tmp_path)
    command = Path("/proc", (tmp_path / "pid").read_text().strip(), "cmdline")
    assert not (command.exists() and command.read_bytes())
    assert node.state == ("old", OLD)
    assert "did not end within 1 s" in node.problem


def test_a_missing_snapshot_deletes_no_data(tmp_path: Path) -> None:
    node = install(tmp_path, "rm -r ../snapshot; false")
    switch_release(tmp_path)
    assert node.state == ("old", NEW)
    assert "No data was restored" in node.problem


def test_data_that_another_node_uses_is_left_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(release_switch, "_STOP_TIMEOUT_S", 0.1)
    node = install(tmp_path, "true")
    with (tmp_path / "data/node.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        switch_release(tmp_path)
    assert node.state == ("old", OLD)
    assert "Another process is using" in node.problem


def test_a_full_disk_is_found_before_the_node_stops(tmp_path: Path) -> None:
    node = install(tmp_path, "true")
    (tmp_path / "upgrade-request.json").unlink()
    os.truncate(tmp_path / "data/iarnet.db", 1 << 42)
    with pytest.raises(SystemExit, match="MiB are free"):
        request_upgrade(tmp_path, node.upgrade)
    assert not (tmp_path / "upgrade-request.json").exists()
