"""Switches an installed node to another release, or back, before its service starts (decision 0347).

`server.sh` copies this file to `/opt/iarnet`, stores a request and restarts the service. systemd runs the file as
root before every start of the node, so whatever a kill or a power loss interrupts is settled before a node runs. It
uses only the system's Python, because neither release may be assumed to work.

    request -> copying -> trial -> committed -> upgraded
                  |         |
                  +---------+----> rolled-back

Each phase is on disk before its effects begin, and every effect can be repeated.
"""

import fcntl
import json
import os
import pwd
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, fields, replace
from pathlib import Path
from typing import Literal

UPGRADE_MARKER = "upgrading"
"""A node that finds this file in its data directory when it stops asks its peers to wait for it."""

_STATE, _REQUEST, _TRIAL_LOG = "upgrade.json", "upgrade-request.json", "trial.log"
# All that a trial may write. The other directories have large files, or belong to processes that keep running.
_PATTERNS = ("*", "network/*", "temporal/temporal.db*")
_LOCKS = ("node.lock", "migration.lock")
_RESERVE_BYTES = 128 << 20
_STOP_TIMEOUT_S = 60.0
_INTERRUPTED = "The upgrade was interrupted."


@dataclass(frozen=True)
class Upgrade:
    """An upgrade from the directory `previous` to the directory `release`. Other versions read it too.

    Attributes:
        program: The link that the service runs.
        unit: The service's unit file.
        store: The SQLite file of the store if it is configured, and otherwise "".
        files: The paths of the files in `snapshot`, once it is complete.
        problem: Why the upgrade is rolled back, unless it is committed.
    """

    release: str
    previous: str
    program: str
    unit: str
    data: str
    store: str
    snapshot: str
    trial_timeout_s: float = 600.0
    phase: Literal["copying", "trial", "committed", "upgraded", "rolled-back"] = "copying"
    files: tuple[str, ...] = ()
    problem: str = _INTERRUPTED


def main(directory: Path, arguments: list[str]) -> None:
    """Run a command on the files in `directory`. Raises `SystemExit` with the reason if it fails."""
    match arguments:
        case []:
            switch_release(directory)
        case ["request", release, previous, program, unit, data, store, snapshot]:
            request_upgrade(directory, Upgrade(release, previous, program, unit, data, store, snapshot))
        case ["revert"]:
            request_revert(directory)
        case ["is-settled"]:
            sys.exit(bool((directory / _REQUEST).exists() or _read_unsettled(directory)))
        case ["problem"]:
            print(upgrade.problem if (upgrade := _read(directory / _STATE)) else "")
        case _:
            sys.exit("Usage: release_switch.py revert")


def request_upgrade(directory: Path, upgrade: Upgrade) -> None:
    """Have the next start of the service carry out an upgrade. Raises `SystemExit` if the disk is too full."""
    # A migration may write as much as the snapshot takes.
    needed = 2 * _sum_sizes(_list_files(upgrade)) + _RESERVE_BYTES - _sum_sizes(Path(upgrade.snapshot).rglob("*"))
    parent = Path(upgrade.snapshot).parent
    if (free := shutil.disk_usage(parent).free) < needed:
        sys.exit(f"The upgrade needs {needed >> 20} MiB in {parent}, but {free >> 20} MiB are free.")
    _write(directory / _REQUEST, upgrade)
    Path(upgrade.data, UPGRADE_MARKER).touch()


def request_revert(directory: Path) -> None:
    """Have the next start of the service undo the last upgrade, and all that the node has recorded since."""
    upgrade = _read(directory / _STATE)
    if not (upgrade and upgrade.phase == "upgraded" and _has_snapshot(upgrade) and os.path.isdir(upgrade.previous)):
        sys.exit("There is no upgrade to revert, or its snapshot or its previous release is gone.")
    _write(directory / _STATE, replace(upgrade, phase="trial", problem="The upgrade was reverted."))
    print("Now run: systemctl restart iarnet@iarnet")


def switch_release(directory: Path) -> None:
    """Settle an interrupted upgrade, and carry out a requested one. The node must be stopped."""
    _settle(directory)
    if upgrade := _read(directory / _REQUEST):
        Path(upgrade.data, UPGRADE_MARKER).unlink(missing_ok=True)
        (directory / _REQUEST).replace(directory / _STATE)
        _sync(directory)
        _attempt(directory, upgrade)
        _settle(directory)


def _attempt(directory: Path, upgrade: Upgrade) -> None:
    """Take the snapshot and run the trial. Record the commit, or the reason against it."""
    try:
        with _lock_data(upgrade):
            files = _take_snapshot(upgrade)
        _write(directory / _STATE, upgrade := replace(upgrade, phase="trial", files=files))
        if not (problem := _run_trial(upgrade, directory / _TRIAL_LOG)):
            with _lock_data(upgrade):
                written = _list_files(upgrade)
                _sync(*written, *{file.parent for file in written})
    except OSError as error:
        problem = str(error)
    _write(directory / _STATE, replace(upgrade, phase=upgrade.phase if problem else "committed", problem=problem))


def _settle(directory: Path) -> None:
    """Complete a committed upgrade, and roll back any other."""
    if not (upgrade := _read_unsettled(directory)):
        return
    if upgrade.phase == "committed":
        _select_release(upgrade, Path(upgrade.release))
        _write(directory / _STATE, replace(upgrade, phase="upgraded"))
        return
    if upgrade.phase == "copying":
        shutil.rmtree(upgrade.snapshot, ignore_errors=True)
    elif _has_snapshot(upgrade):
        with _lock_data(upgrade):
            _restore_snapshot(upgrade)
    else:
        upgrade = replace(upgrade, problem=f"{upgrade.problem}\nNo data was restored: the snapshot is incomplete.")
    _select_release(upgrade, Path(upgrade.previous))
    _write(directory / _STATE, replace(upgrade, phase="rolled-back"))


@contextmanager
def _lock_data(upgrade: Upgrade) -> Iterator[None]:
    """Hold the node's lock, and end a trial and a Temporal server, which outlive a parent that is killed."""
    data, deadline = Path(upgrade.data), time.monotonic() + _STOP_TIMEOUT_S
    owner, temporal = data.stat(), (data / "temporal").resolve()
    with (data / _LOCKS[0]).open("a") as lock:
        os.fchown(lock.fileno(), owner.st_uid, owner.st_gid)
        while True:
            with suppress(BlockingIOError):
                if not _kill_processes(owner.st_uid, *_build_trial_command(upgrade)):
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    if not _kill_processes(owner.st_uid, "start-dev", str(temporal / "temporal.db")):
                        break
            if time.monotonic() > deadline:
                raise TimeoutError(f"Another process is using {data}.")
            time.sleep(0.05)
        yield


def _kill_processes(uid: int, *words: str) -> bool:
    """Kill a user's processes that have all these arguments, and return whether there were any."""
    wanted, found = {*map(os.fsencode, words)}, False
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if wanted <= {*(process / "cmdline").read_bytes().split(b"\0")} and process.stat().st_uid == uid:
                os.kill(int(process.name), signal.SIGKILL)
                found = True
    return found


def _take_snapshot(upgrade: Upgrade) -> tuple[str, ...]:
    snapshot, files = Path(upgrade.snapshot), _list_files(upgrade)
    if snapshot.exists():
        shutil.rmtree(snapshot)
    snapshot.mkdir(mode=0o700)
    for file in files:
        _copy(file, _locate_copy(upgrade, file))
    _sync(*snapshot.glob("**/"), snapshot.parent)
    return tuple(map(str, files))


def _has_snapshot(upgrade: Upgrade) -> bool:
    return all(_locate_copy(upgrade, Path(file)).is_file() for file in upgrade.files)


def _restore_snapshot(upgrade: Upgrade) -> None:
    # This includes what the trial has added: its write-ahead log would corrupt the restored database.
    for file in (removed := _list_files(upgrade)):
        file.unlink()
    for file in (restored := [*map(Path, upgrade.files)]):
        _copy(_locate_copy(upgrade, file), file)
    _sync(*{file.parent for file in (*removed, *restored)})


def _list_files(upgrade: Upgrade) -> list[Path]:
    """Return the real paths of the files to save and to restore. Links are left as they are."""
    data = Path(upgrade.data)
    store = Path(upgrade.store or data / "iarnet.db").resolve()
    found = [store.with_name(store.name + suffix) for suffix in ("", "-wal", "-shm", "-journal")]
    found += [file for pattern in _PATTERNS for file in data.glob(pattern) if file.name not in _LOCKS]
    return sorted({file.resolve() for file in found if file.is_file() and not file.is_symlink()})


def _locate_copy(upgrade: Upgrade, file: Path) -> Path:
    return Path(upgrade.snapshot, file.relative_to("/"))


def _run_trial(upgrade: Upgrade, log: Path) -> str:
    """Run the new release's trial as the node's user, and return why it has failed, or ""."""
    user = pwd.getpwuid(Path(upgrade.data).stat().st_uid)
    is_other = user.pw_uid != os.geteuid()
    with open(log, "w+", errors="replace", opener=_open_private) as output:
        try:
            status = subprocess.run(
                _build_trial_command(upgrade),
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                user=user.pw_uid,
                group=user.pw_gid if is_other else None,
                extra_groups=os.getgrouplist(user.pw_name, user.pw_gid) if is_other else None,
                timeout=upgrade.trial_timeout_s,
                check=False,
            ).returncode
            ending = f"ended with status {status}" if status else ""
        except subprocess.TimeoutExpired:
            ending = f"did not end within {upgrade.trial_timeout_s:g} s"
        output.seek(0)
        last = [line[:500] for line in output.read().splitlines()[-10:]]
    return ending and "\n".join([f"The trial {ending}. The end of {log}:", *last])


def _build_trial_command(upgrade: Upgrade) -> list[str]:
    return [f"{upgrade.release}/bin/iarnet", "up", "--trial"]


def _select_release(upgrade: Upgrade, release: Path) -> None:
    program, unit = Path(upgrade.program), Path(upgrade.unit)
    draft = program.with_name(f".{program.name}.new")
    draft.unlink(missing_ok=True)
    draft.symlink_to(release / "bin/iarnet")
    draft.replace(program)
    _sync(program.parent)
    if (text := (release / "share/iarnet/iarnet@.service").read_text()) != unit.read_text():
        _replace_text(unit, text)
        subprocess.run(["systemctl", "daemon-reload"], timeout=_STOP_TIMEOUT_S, check=False)


def _read_unsettled(directory: Path) -> Upgrade | None:
    upgrade = _read(directory / _STATE)
    return upgrade if upgrade and upgrade.phase not in ("upgraded", "rolled-back") else None


def _read(file: Path) -> Upgrade | None:
    if not file.exists():
        return None
    known = {field.name for field in fields(Upgrade)}
    return Upgrade(**{name: value for name, value in json.loads(file.read_text()).items() if name in known})


def _write(file: Path, upgrade: Upgrade) -> None:
    _replace_text(file, json.dumps(asdict(upgrade), indent=1))


def _replace_text(file: Path, text: str) -> None:
    draft = file.with_name(f".{file.name}.new")
    draft.write_text(text)
    _sync(draft)
    draft.replace(file)
    _sync(file.parent)


def _copy(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    target.touch(mode=0o600)
    shutil.copy2(source, target)
    os.chown(target, source.stat().st_uid, source.stat().st_gid)
    _sync(target)


def _sync(*paths: Path) -> None:
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _sum_sizes(paths: Iterable[Path]) -> int:
    total = 0
    for path in paths:
        with suppress(FileNotFoundError):  # the node is still running
            total += path.stat().st_size
    return total


if __name__ == "__main__":
    main(Path(__file__).parent, sys.argv[1:])
