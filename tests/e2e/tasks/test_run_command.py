"""`iarnet run` and `iarnet tasks` against a real node."""

import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import docker
import pytest

from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import IMAGE, get_task, wait_for_end

_SMALL = ("--cpu", "0.5", "--memory", "32Mi")
_HOW_TO = Path(__file__).parents[3] / "docs" / "how-to" / "run-tasks.md"
_UNTIL_RELEASED = "until [ -e /go ]; do sleep 0.1; done"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_RESOURCE_LIMITS__MEMORY="512Mi") as made:
        yield made


@dataclass
class AttachedCommand:
    """A running CLI process whose output goes to files."""

    process: subprocess.Popen[bytes]
    out: Path
    err: Path

    def expect(self, file: Path, text: str) -> None:
        until(lambda: text in file.read_text() or self.process.poll() is not None, f"it prints {text!r}", 180)
        assert text in file.read_text(), self.err.read_text()


@contextmanager
def attach(node: NodeProcess, directory: Path, *words: str) -> Iterator[AttachedCommand]:
    out, err = directory / "out", directory / "err"
    program = Path(sys.executable).parent / "iarnet"
    with out.open("wb") as stdout, err.open("wb") as stderr:
        process = subprocess.Popen([program, *words], env=node.environment, stdout=stdout, stderr=stderr)
    try:
        yield AttachedCommand(process, out, err)
    finally:
        process.kill()
        process.wait(60)


def get_newest_id(node: NodeProcess) -> str:
    return str(node.api("GET", "/api/v1/tasks").json()["tasks"][0]["id"])


def release(node: NodeProcess, task_id: str) -> None:
    """Let a task's script pass `_UNTIL_RELEASED`, and wait until its container has exited."""
    with closing(docker.APIClient(node.docker_url)) as engine:
        (container,) = engine.containers(filters={"label": f"iarnet.component={task_id}"})
        engine.exec_start(engine.exec_create(container["Id"], ["touch", "/go"]))
        until(lambda: not engine.containers(filters={"id": container["Id"]}), "the container exits")


@pytest.mark.main_path
def test_run_separates_the_streams_and_exits_with_the_code_of_the_task(node: NodeProcess) -> None:
    script = 'echo "$WORD $0"; echo oops >&2; exit 3'
    done = node.cli("run", *_SMALL, "-e", "WORD=hi", IMAGE, "sh", "-c", script, "--json")
    assert (done.code, done.out) == (3, "hi --json\n"), done.err
    assert done.err.startswith("oops\n")
    assert "[InstanceExited]" in done.err


@pytest.mark.main_path
def test_run_resumes_after_its_node_is_killed(node: NodeProcess, tmp_path: Path) -> None:
    script = f"seq 3; {_UNTIL_RELEASED}; seq 4 6; exit 7"
    with attach(node, tmp_path, "run", *_SMALL, IMAGE, "sh", "-c", script) as run:
        run.expect(run.out, "3\n")
        task_id = get_newest_id(node)
        node.kill()
        run.expect(run.err, "Reconnecting")
        release(node, task_id)
        node.up()
        assert run.process.wait(180) == 7, run.err.read_text()
    assert run.out.read_text().split() == [*"123456"]
    assert len(get_task(node, task_id)["attempts"]) == 1


def test_ctrl_c_stops_a_task_that_waits_and_says_why(node: NodeProcess, tmp_path: Path) -> None:
    large = ("--memory", "400Mi", "--stop-grace-period", "0", IMAGE, "sleep", "1000")
    holder = node.ok("run", "--detach", *large).out.strip()
    with attach(node, tmp_path, "run", *large) as run:
        run.expect(run.err, "Waiting for capacity")
        waiting = get_newest_id(node)
        assert re.search(f"{waiting}.*Waiting for capacity", node.ok("tasks", "queue").out)
        run.process.send_signal(signal.SIGINT)
        assert run.process.wait(180) == 130
    assert get_task(node, waiting)["state"] == "stopped"
    assert node.ok("tasks", "stop", holder).out == f"{holder} stopped\n"
    assert node.cli("tasks", "wait", holder).code == 143


def test_second_ctrl_c_detaches(node: NodeProcess, tmp_path: Path) -> None:
    script = f"trap 'echo ignored' TERM; echo ready; {_UNTIL_RELEASED}"
    with attach(node, tmp_path, "run", *_SMALL, "--stop-grace-period", "120", IMAGE, "sh", "-c", script) as run:
        run.expect(run.out, "ready")
        run.process.send_signal(signal.SIGINT)
        run.expect(run.out, "ignored")
        run.process.send_signal(signal.SIGINT)
        assert run.process.wait(60) == 130
    assert "Detached" in run.err.read_text()
    task_id = get_newest_id(node)
    assert get_task(node, task_id)["state"] == "running"
    release(node, task_id)
    assert wait_for_end(node, task_id)["exit_code"] == 0
    assert node.cli("tasks", "wait", task_id).code == 143


def test_closed_output_is_not_reported_as_success(node: NodeProcess) -> None:
    words = [Path(sys.executable).parent / "iarnet", "run", *_SMALL, IMAGE, "sh", "-c", "echo one; exit 1"]
    with subprocess.Popen(words, env=node.environment, stdout=subprocess.PIPE) as process:
        assert process.stdout
        process.stdout.close()
        assert process.wait(180) == 141
    wait_for_end(node, get_newest_id(node))


@pytest.mark.parametrize(
    ("words", "code", "text"),
    [
        (("--timeout", "1", "--stop-grace-period", "0", IMAGE, "sleep", "1000"), 124, "[TimedOut]"),
        (("--retries", "1", IMAGE, "false"), 1, "Attempt 1 of 2"),
        (("--memory", "1Ti", IMAGE), 125, "nearest fit"),
        (("127.0.0.1:1/absent:1",), 125, "127.0.0.1:1/absent"),
        ((IMAGE, "no-such-program"), 127, "no-such-program"),
    ],
)
def test_run_reports_failures(node: NodeProcess, words: tuple[str, ...], code: int, text: str) -> None:
    done = node.cli("run", *words)
    assert (done.code, text in done.err) == (code, True), done.err


def test_task_file_and_template_of_the_guide_run(node: NodeProcess, tmp_path: Path) -> None:
    pipeline, template, *_ = re.findall(r"```yaml\n(.*?)```", _HOW_TO.read_text(), re.DOTALL)
    (tmp_path / "pipeline.yaml").write_text(pipeline)
    (tmp_path / "greet.yaml").write_text(template)
    lines = node.ok("tasks", "create", str(tmp_path / "pipeline.yaml")).out.splitlines()
    assert sorted(lines) == [*(f"extract[{n}] | part {n}" for n in range(3)), "report | done"]
    node.ok("tasks", "templates", "set", "greet", str(tmp_path / "greet.yaml"))
    words = ("run", "--json", "--idempotency-key", "once", "--template", "greet", "--param", "who=$(id); x")
    first, second = node.ok(*words).lines, node.ok(*words).lines
    assert [event["text"] for event in first if event["event"] == "log"] == ["Hello, $(id); x"]
    assert first[-1] == second[-1]
    assert first[-1]["state"] == "succeeded"
