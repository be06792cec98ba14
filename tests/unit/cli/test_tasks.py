"""`iarnet run` and `iarnet tasks`, against a node whose queue is not dispatched."""

import json
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import httpx
import pytest
from typer.testing import Result

from iarnet.cli.client import ApiClient
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.task_client import TaskEvent
from iarnet.cli.task_output import TaskPrinter
from iarnet.cli.task_run import get_exit_code
from iarnet.errors import NodeUnreachable
from iarnet.models.task import Task, TaskSpec

Call = Callable[..., Result]
MIB = 2**20
TASK = Task(id="a", spec=TaskSpec(image="busybox"), actor="me", state="running", created_at=datetime.now(UTC))


def submit(call: Call, *words: str) -> dict[str, Any]:
    done = call("run", "--detach", "--json", *words)
    assert done.exit_code == 0, done.stderr
    return json.loads(done.stdout)["tasks"][0]


def test_options_become_the_spec_and_end_at_the_image(call: Call) -> None:
    options = "--name job --cpu 250m -m 64Mi --timeout 2m --retries 2 --priority -5 --no-cleanup --provider memory"
    command = ["env", "--json", "--token", "x", "--help", "--", "-d"]
    spec = submit(call, *options.split(), "-e", "A=b=c", "-u", "--json", "busybox", *command)["spec"]
    assert (spec["resources"]["cpu_millis"], spec["resources"]["memory_bytes"]) == (250, 64 * MIB)
    assert spec["placement"]["providers"] == ["memory"]
    expected = {"name": "job", "timeout_s": 120, "retries": 2, "priority": -5, "cleanup": False, "user": "--json"}
    assert (expected | {"image": "busybox", "command": command, "env": {"A": "b=c"}}).items() <= spec.items()


@pytest.mark.parametrize(
    ("words", "text"),
    [
        ("", "Nothing to run"),
        ("--memory 512 busybox", "needs a unit, such as 512Mi"),
        ("--timeout soon busybox", "--timeout"),
        ("--memory 1Ti busybox", "nearest fit is memory"),
        ("--gpus 1.5 busybox", "whole number of GPUs"),
        ("--gpu-model A100 busybox", "no GPU is requested"),
        ("--device fpga=1 busybox", "fpga 1 requested, provider has none"),
        ("--device fpga=some busybox", "whole number from 1"),
        ("--device gpu=1 busybox", "--gpus N"),
        ("--param a=b busybox", "needs a template"),
        ("--template absent", "not found"),
        ("--template absent busybox", "replaces IMAGE"),
        ("--type process --user root id", "user does not apply"),
        ("--secret KEY=absent busybox", "not found"),
        ("--depends-on absent busybox", "not found"),
    ],
)
def test_refused_task_exits_with_125(call: Call, words: str, text: str) -> None:
    done = call("run", *words.split())
    assert (done.exit_code, text in done.stderr) == (125, True), done.stderr


def test_submission_whose_response_is_lost_creates_one_task(call: Call, monkeypatch: pytest.MonkeyPatch) -> None:
    post, responses = ApiClient.post, []

    def lose_first_response(client: ApiClient, *path: str, body: Any) -> Any:
        responses.append(post(client, *path, body=body))
        if len(responses) == 1:
            raise NodeUnreachable("The connection was reset.") from httpx.ReadError("reset")
        return responses[-1]

    monkeypatch.setattr(ApiClient, "post", lose_first_response)
    task = submit(call, "busybox")
    assert [response["tasks"][0]["id"] for response in responses] == [task["id"]] * 2


def test_task_is_listed_stopped_and_removed(call: Call) -> None:
    id = submit(call, "--name", "nap", "busybox", "sleep", "1")["id"]
    for words in (["tasks"], ["tasks", "queue"], ["tasks", "show", id]):
        assert all(text in call(*words).stdout for text in (id, "nap", "queued")), words
    assert call("tasks", "rm", id, "--yes").exit_code == 5
    assert call("tasks", "stop", id).stdout == f"{id} stopped\n"
    assert id not in call("tasks", "--state", "queued").stdout
    assert call("tasks", "wait", id).exit_code == 143
    assert [call("tasks", "logs", id, *more).exit_code for more in ([], ["-f", "-n", "3"])] == [0, 0]
    assert call("tasks", "rm", id, "--yes").exit_code == 0
    assert call("tasks", "show", id).exit_code == 4


def test_task_file_keeps_text_as_written_and_resolves_dependencies(call: Call) -> None:
    text = """tasks:
      - {name: a, image: busybox, command: [sleep, 010], env: {DEBUG: true}, memory: 1Gi, timeout: 1h, count: 2}
      - {image: busybox, depends_on: [a]}
    """
    first, second, last = json.loads(call("tasks", "create", "-", "-d", "--json", stdin=text).stdout)["tasks"]
    spec = first["spec"]
    assert (spec["command"], spec["env"], spec["timeout_s"]) == (["sleep", "010"], {"DEBUG": "true"}, 3600)
    assert (last["state"], last["dependencies"]) == ("blocked", [first["id"], second["id"]])


@pytest.mark.parametrize(
    ("entry", "text"),
    [
        ("memroy: 1Gi", "Did you mean `memory`?"),
        ("memory: lots", "must be a size"),
        ("memory: 1Mi", "greater than or equal"),
        ("retries: many", "retries"),
        ("command: echo hello", "must be a list"),
        ("env: {1A: b}", "env.1A"),
        ("parameters: {a: b}", "needs a `template`"),
        ("template: absent", "not found"),
        ("image: again", "Duplicate key"),
        ("name: a: b", "Invalid YAML"),
    ],
)
def test_error_in_a_task_file_names_its_line(call: Call, entry: str, text: str) -> None:
    done = call("tasks", "create", "-", stdin=f"tasks:\n- image: busybox\n  {entry}\n")
    assert (done.exit_code, text in done.stderr, "standard input:3" in done.stderr) == (125, True, True), done.stderr


def test_device_needs_survive_a_template_file(call: Call) -> None:
    text = "{image: busybox, gpu: 0.5, gpu_models: [A100, 4090], gpu_memory: 24Gi, devices: {fpga: 2}}"
    for _ in range(2):
        assert call("tasks", "templates", "set", "train", "-", stdin=text).exit_code == 0
        needs = json.loads(call("tasks", "templates", "show", "train", "--json").stdout)["spec"]["devices"]
        assert needs == {"gpu_models": ["A100", "4090"], "gpu_memory_bytes": 24 * 2**30, "counts": {"fpga": 2}}
        text = call("tasks", "templates", "show", "train").stdout


def test_cycle_in_a_task_file_is_refused(call: Call) -> None:
    text = "tasks: [{name: a, image: x, depends_on: [b]}, {name: b, image: x, depends_on: [a]}]"
    assert "DependencyCycle" in call("tasks", "create", "-", stdin=text).stderr


def test_template_round_trips_and_options_override_it(call: Call) -> None:
    text = """
    parameters: {n: 1}
    image: busybox
    command: [echo, "{{n}}", "{{who}}"]
    env: {A: a, B: b}
    cpu: 0.5
    memory: 100000001
    timeout: 90.5s
    """
    assert "--param who=VALUE" in call("tasks", "templates", "set", "greet", "-", stdin=text).stdout
    stored = json.loads(call("tasks", "templates", "show", "greet", "--json").stdout)
    shown = call("tasks", "templates", "show", "greet").stdout
    copy = json.loads(call("tasks", "templates", "set", "greet", "-", "--json", stdin=shown).stdout)
    assert (copy["spec"], copy["parameters"]) == (stored["spec"], {"n": "1", "who": None})
    assert "n=1, who" in call("tasks", "templates").stdout
    spec = submit(call, "--template", "greet", "--param", "who=a b", "-e", "B=c", "-m", "32Mi")["spec"]
    assert (spec["command"], spec["env"]) == (["echo", "1", "a b"], {"A": "a", "B": "c"})
    assert (spec["resources"]["cpu_millis"], spec["resources"]["memory_bytes"]) == (500, 32 * MIB)
    assert [call("tasks", "templates", "rm", "greet", "--yes").exit_code for _ in range(2)] == [0, 4]


def test_gap_in_the_offsets_is_reported(capsys: pytest.CaptureFixture[str]) -> None:
    printer = TaskPrinter(ConsoleOutput(as_json=False, environ={}), [TASK])
    for offset, text in ((3, "é"), (4, ""), (2054, "z")):
        printer.print_event(TaskEvent("a", "log", {"offset": offset, "stream": "stdout", "text": text}))
    out, err = capsys.readouterr()
    assert out == "é\n\nz\n"
    assert [line.partition(" were")[0] for line in err.splitlines()] == ["2KiB of output"]


@pytest.mark.parametrize(
    ("state", "exit_code", "expected"),
    [
        ("succeeded", 0, 0),
        ("failed", 3, 3),
        ("failed", 0, 125),
        ("failed", 256, 125),
        ("failed", None, 125),
        ("timed_out", 0, 124),
        ("stopped", 0, 143),
        ("lost", None, 125),
        ("skipped", None, 125),
    ],
)
def test_exit_code_is_zero_only_after_success(state: str, exit_code: int | None, expected: int) -> None:
    assert get_exit_code(TASK.model_copy(update={"state": state, "exit_code": exit_code})) == expected
