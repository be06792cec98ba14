"""The container that a training script gets, with default settings."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import get_task, read_output, wait_for_output
from tests.support.providers.process_harness import create_public_directory, require_sandbox

PYTHON = "python:3.11-slim"
TARGETS = pytest.mark.parametrize("target", [(PYTHON,), ("--type=process",)], ids=["container", "process"])
SAVE_ON_STOP = """
import os, pathlib, signal, sys, time

def save(*_):
    time.sleep(2)
    pathlib.Path(os.environ["IARNET_OUTPUT_DIR"], "checkpoint").write_text("saved")
    sys.exit(0)

signal.signal(signal.SIGTERM, save)
print("training")
time.sleep(280)
"""
DRAW_PROGRESS = """
import sys, time

for epoch in range(280):
    print("epoch", epoch)
    sys.stderr.write(f"\\rprogress {epoch}")
    time.sleep(1)
"""
LOAD_DATA = """
import threading
from multiprocessing import shared_memory

batch = shared_memory.SharedMemory(create=True, size=150 << 20)
batch.buf[:] = bytes(150 << 20)
batch.unlink()
for _ in range(640):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    require_sandbox()
    with create_public_directory() as work_dir:
        settings = {"IARNET_TASKS__PROCESS__ENABLED": "true", "IARNET_TASKS__PROCESS__WORK_DIR": str(work_dir)}
        with run_node(tmp_path_factory.mktemp("node"), docker_url, **settings) as made:
            yield made


def test_root_can_switch_users_and_keep_owners(node: NodeProcess) -> None:
    script = "touch a; tar --owner=1000 -cf a.tar a; tar xf a.tar; stat -c %u a; chroot --userspec=42 / id -u"
    assert node.ok("run", "debian:bookworm-slim", "sh", "-ec", script).out.split() == ["1000", "42"]


def test_shared_memory_and_threads_follow_the_size_and_can_be_set(node: NodeProcess) -> None:
    node.ok("run", "--memory=4Gi", PYTHON, "python", "-c", LOAD_DATA)
    assert node.cli("run", "--memory=4Gi", "--shm-size=64Mi", PYTHON, "python", "-c", LOAD_DATA).code == 135
    limited = node.cli("run", "--memory=4Gi", "--pids-limit=512", PYTHON, "python", "-c", LOAD_DATA)
    assert "can't start new thread" in limited.err
    assert node.ok("run", "--ulimit=nofile=333", PYTHON, "sh", "-c", "ulimit -n").out == "333\n"
    assert "request more memory" in node.cli("run", "--shm-size=1Gi", PYTHON, "true").err


@TARGETS
def test_kill_for_memory_in_a_pipeline_fails_the_task(node: NodeProcess, target: tuple[str]) -> None:
    done = node.cli("run", "--memory=64Mi", *target, "sh", "-c", 'python3 -c "x = bytearray(300 << 20)" | cat')
    assert (done.code, "[OutOfMemory]" in done.err) == (125, True), done.err


@TARGETS
def test_program_behind_a_shell_gets_the_grace_period(node: NodeProcess, target: tuple[str], tmp_path: Path) -> None:
    command = ("sh", "-c", 'cd / && python3 -c "$0"; echo continued', SAVE_ON_STOP)
    id = node.ok("run", "--detach", "--keep-outputs", "--stop-grace-period=100s", *target, *command).out.strip()
    wait_for_output(node, id, "training")
    node.ok("tasks", "stop", id)
    node.ok("tasks", "download", id, f"--output={tmp_path}")
    assert (tmp_path / "checkpoint").read_text() == "saved"
    assert (get_task(node, id)["exit_code"], read_output(node, id)) == (143, ["training"])


@TARGETS
def test_lines_and_progress_appear_while_it_runs(node: NodeProcess, target: tuple[str]) -> None:
    def count_states() -> int:
        return node.ok("tasks", "logs", id).err.count("progress")

    id = node.ok("run", "--detach", *target, "python3", "-c", DRAW_PROGRESS).out.strip()
    until(lambda: count_states() > 1, "the bar moves")
    node.kill()
    node.up()
    before = count_states()
    until(lambda: count_states() > before, "the bar moves after the node's restart")
    node.ok("tasks", "stop", id)
    lines = node.ok("tasks", "logs", id).out.splitlines()
    assert lines == [f"epoch {epoch}" for epoch in range(max(len(lines), 2))]
