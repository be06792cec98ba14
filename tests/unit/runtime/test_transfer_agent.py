"""The program of a transfer's helper, as a process, with the client's end or a hostile one."""

import hashlib
import io
import json
import os
import resource
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from iarnet.runtime import transfer_agent
from iarnet.runtime.transfer_agent import (
    DATA,
    END,
    PARTIAL_PREFIX,
    RESULT,
    Channel,
    Receiver,
    Report,
    Sender,
    TransferError,
    Tree,
    translate_errors,
)

LARGE = hashlib.shake_128(b"large").digest(3 << 20)


class InterruptionError(Exception):
    pass


@pytest.fixture
def volume(tmp_path: Path) -> Path:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "secret").write_text("secret")
    (tmp_path / "volume").mkdir()
    return tmp_path / "volume"


@pytest.fixture
def data(tmp_path: Path) -> Path:
    root = tmp_path / "data"
    for name in ("blobs", "empty", "snapshots/main"):
        (root / name).mkdir(parents=True)
    (root / "blobs" / "weights").write_bytes(LARGE)
    (root / "nothing").touch()
    (root / "run 'é\n.sh").touch(0o755)
    (root / "snapshots/main/model").symlink_to("../../blobs/weights")
    return root


@contextmanager
def start_helper(command: str, volume: Path, path: str, max_file_bytes: int = 0) -> Iterator[Channel]:
    argv = [sys.executable, "-I", "-S", "-X", "utf8", transfer_agent.__file__, command, str(volume), path]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as helper, translate_errors():
        assert helper.stdin
        assert helper.stdout
        if max_file_bytes:
            resource.prlimit(helper.pid, resource.RLIMIT_FSIZE, (max_file_bytes, max_file_bytes))
        stdin, output = helper.stdin, helper.stdout.fileno()
        yield Channel(lambda: os.read(output, 1 << 16), lambda data: (stdin.write(data), stdin.flush()))


def upload(source: Path, volume: Path, path: str = "", watch: Callable[[Report], object] = id) -> Report:
    report = Report()
    with start_helper("receive", volume, path) as channel:
        Sender(channel, Tree("/"), report, lambda: watch(report)).send(str(source), source.name)
        channel.receive(RESULT)
    return report


def download(volume: Path, path: str, target: Path, watch: Callable[[Report], object] = id) -> Report:
    report = Report()
    with start_helper("send", volume, path) as channel:
        Receiver(channel, Tree("/"), report, lambda: watch(report)).receive(str(target), Path(path).name)
        channel.receive(RESULT)
    return report


def interrupt(report: Report) -> None:
    if report.sent_bytes > 1 << 20:
        raise InterruptionError


def describe(root: Path) -> dict[str, object]:
    def read(path: Path) -> object:
        if path.is_symlink():
            return path.readlink()
        return path.is_dir() or (path.read_bytes(), path.stat().st_mode & 0o100, path.stat().st_mtime_ns)

    return {str(path.relative_to(root)): read(path) for path in root.rglob("*")}


def test_tree_survives_a_round_trip_and_equal_files_are_skipped(data: Path, volume: Path, tmp_path: Path) -> None:
    assert upload(data, volume).copied_files == 3
    assert download(volume, "data", tmp_path / "copy").copied_files == 3
    assert describe(tmp_path / "copy") == describe(volume / "data") == describe(data)

    again = upload(data, volume)
    assert (again.equal_files, again.sent_bytes, again.done_bytes) == (3, 0, len(LARGE))
    weights = data / "blobs/weights"
    status = weights.stat()
    weights.write_bytes(LARGE[::-1])
    os.utime(weights, ns=(status.st_atime_ns, status.st_mtime_ns))
    assert upload(data, volume).copied_files == 1
    assert describe(volume / "data") == describe(data)


@pytest.mark.parametrize(
    ("path", "expected"), [("", "nothing"), ("new", "new"), ("a/b/", "a/b/nothing"), ("/old", "old/nothing")]
)
def test_file_goes_into_a_directory_or_gets_the_name(data: Path, volume: Path, path: str, expected: str) -> None:
    (volume / "old").mkdir()
    upload(data / "nothing", volume, path)
    assert [str(each.relative_to(volume)) for each in volume.rglob("*") if each.is_file()] == [expected]


@pytest.mark.parametrize("is_upload", [True, False])
def test_interrupted_copy_resumes_in_the_directory_that_it_created(
    data: Path, volume: Path, *, is_upload: bool
) -> None:
    def copy(watch: Callable[[Report], object] = id) -> Report:
        return (
            upload(data, volume, "new", watch) if is_upload else download(data.parent, "data", volume / "new", watch)
        )

    with pytest.raises(InterruptionError):
        copy(interrupt)
    assert not (volume / "new/blobs/weights").exists()
    assert 0 < copy().sent_bytes <= len(LARGE) - (1 << 20)
    assert describe(volume / "new") == describe(data)


def test_partial_file_of_other_content_is_not_continued(data: Path, volume: Path) -> None:
    (volume / "weights").write_text("old")
    with pytest.raises(InterruptionError):
        upload(data / "blobs/weights", volume, watch=interrupt)
    assert (volume / "weights").read_text() == "old"
    (data / "blobs/weights").write_bytes(LARGE[::-1])
    assert upload(data / "blobs/weights", volume).sent_bytes == len(LARGE)
    assert describe(volume) == describe(data / "blobs")


def test_failed_write_keeps_the_existing_file(data: Path, volume: Path) -> None:
    (volume / "weights").write_text("old")
    with start_helper("receive", volume, "", max_file_bytes=1 << 20) as channel:
        Sender(channel, Tree("/"), Report()).send(str(data / "blobs/weights"), "weights")
        with pytest.raises(TransferError, match="File too large"):
            channel.receive(RESULT)
    assert (volume / "weights").read_text() == "old"


def test_file_that_changes_is_reported_and_not_copied(data: Path, volume: Path) -> None:
    def change(report: Report) -> None:
        if report.sent_bytes == 1 << 20:
            (data / "blobs/weights").write_bytes(LARGE + b"more")

    assert upload(data, volume, watch=change).changed == ["blobs/weights"]
    assert (os.listdir(volume / "data/blobs"), (volume / "data/nothing").exists()) == ([], True)


@pytest.mark.needs("root")
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files away")
def test_files_get_the_owner_of_their_directory_or_are_open_to_all(data: Path, volume: Path) -> None:
    os.chown(volume, 1234, 99)
    upload(data, volume)
    assert {(each.lstat().st_uid, each.lstat().st_gid) for each in volume.rglob("*")} == {(1234, 99)}
    volume.chmod(0o777)
    (data / "nothing").chmod(0o600)
    upload(data, volume, "shared")
    assert [(volume / "shared" / name).stat().st_mode & 0o7777 for name in ("nothing", "empty")] == [0o666, 0o777]


@pytest.mark.parametrize(
    ("command", "path"),
    [
        ("list", ".."),
        ("read", "relative/secret"),
        ("write", "absolute/secret"),
        ("send", "absolute"),
        ("receive", "../outside"),
        ("receive", "relative"),
    ],
)
def test_path_cannot_leave_the_volume(volume: Path, command: str, path: str) -> None:
    (volume / "relative").symlink_to("../outside")
    (volume / "absolute").symlink_to(volume.parent / "outside")
    with start_helper(command, volume, path) as channel:
        channel.send(kind="file", name="secret", total_bytes=0, is_nested=None)
        with pytest.raises(TransferError, match="leaves the volume"):
            channel.receive()


def test_links_that_leave_the_copy_and_special_files_are_omitted(volume: Path, tmp_path: Path) -> None:
    links = {"absolute": "/etc", "up": "..", "here": ".", "through": "here/../outside", "d/back": "../here"}
    (volume / "d").mkdir()
    for name, target in links.items():
        (volume / name).symlink_to(target)
    os.mkfifo(volume / "pipe")
    assert download(volume, "", tmp_path / "copy").omitted == ["absolute", "pipe", "through", "up"]
    assert describe(tmp_path / "copy").keys() == {"d", "d/back", "here"}


def entry(path: object, kind: str = "file", **fields: object) -> dict[str, object]:
    return {"path": path, "kind": kind, "mode": 0o6755, "size": 4, "mtime_ns": 0} | fields


@pytest.mark.parametrize(
    ("kind", "entries", "content"),
    [
        ("directory", [entry("../outside/secret")], b"evil"),
        ("directory", [entry("/secret")], b"evil"),
        ("directory", [entry("a\0b")], b"evil"),
        ("directory", [entry(7)], b"evil"),
        ("directory", [entry(f"{PARTIAL_PREFIX}0")], b"evil"),
        ("directory", [entry("planted/secret")], b"evil"),
        ("directory", [entry("planted", "directory"), entry("planted/secret")], b"evil"),
        ("directory", [entry("link", "symlink", target="planted"), entry("link/secret")], b"evil"),
        ("directory", [entry("kept", mtime_ns=1 << 200)], b"evil"),
        ("directory", [entry("kept")], b"forged"),
        ("directory", [entry("kept")], b"bad!"),
        ("directory", [entry("kept", size=1 << 60)], b"evil"),
        ("file", [entry("", "directory"), entry("other")], b"evil"),
        ("symlink", [entry("", "symlink", target="outside")], b"evil"),
    ],
)
def test_hostile_sender_changes_nothing(volume: Path, kind: str, entries: list[Any], content: bytes) -> None:
    (volume / "planted").symlink_to("../outside")
    (volume / "kept").write_text("kept")
    stream = io.BytesIO()
    sender = Channel(bytes, stream.write)
    sender.send(kind=kind, name="../outside", total_bytes=4, is_nested=True)
    sender.send(entries=entries)
    sender.send(offset=0)
    sender.send_frame(DATA, content)
    sender.send(sha256=hashlib.sha256(b"evil").hexdigest())
    sender.send(entries=[])
    sender.flush()
    stream.seek(0)
    before = describe(volume.parent)
    with pytest.raises(TransferError), translate_errors():
        Receiver(Channel(stream.read, len), Tree("/"), Report()).receive(str(volume), "name" * (kind != "directory"))
    after = describe(volume.parent)
    assert {name: after[name] for name in before} == before
    assert all(name.startswith((f"volume/{PARTIAL_PREFIX}", "volume/link")) for name in after.keys() - before)


def test_single_files_are_written_listed_and_read(volume: Path) -> None:
    with start_helper("write", volume, "a/b.txt") as channel:
        channel.send_frame(DATA, b"text")
        channel.send_frame(END)
        assert channel.receive(RESULT) == {"size_bytes": 4, "sha256": hashlib.sha256(b"text").hexdigest()}
    with start_helper("write", volume, "a/b.txt") as channel:
        channel.send_frame(DATA, b"cut off")
        channel.flush()
    assert os.listdir(volume / "a") == ["b.txt"]
    with start_helper("list", volume, "a") as channel:
        assert json.loads(channel.receive_frame()[1]) == [{"name": "b.txt", "type": "file", "size_bytes": 4}]
    with start_helper("read", volume, "/a/b.txt") as channel:
        assert channel.receive_frame() == (DATA, b"text")
