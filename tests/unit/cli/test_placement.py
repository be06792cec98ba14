"""`iarnet deployments why` and `iarnet providers simulate`, against a node whose queue is not dispatched."""

import json
from collections.abc import Callable

import pytest
from typer.testing import Result

Call = Callable[..., Result]


def test_why_explains_a_queued_task_and_a_whole_application(call: Call) -> None:
    id = json.loads(call("run", "--detach", "--json", "--priority", "1000", "busybox").stdout)["tasks"][0]["id"]
    try:
        assert f"Task {id} is number 1 of" in call("tasks", "why", id).stdout
    finally:
        call("tasks", "stop", "--detach", id)
    assert "no placement is stored" in call("tasks", "why", id).stdout
    assert "web was placed on memory: most capacity" in call("deployments", "why", "shop").stdout


def test_simulate_turns_its_options_into_a_scenario(call: Call) -> None:
    provider = "id=rack,cpu=8,memory=16Gi,gpus=2,gpu-model=A100,gpu-memory=40Gi,label=zone=a"
    task = "name=train,gpus=2,gpu-model=a100,gpu-memory=32Gi,priority=1000,label=zone=a"
    done = call(
        "providers",
        "simulate",
        "--lose",
        "here",
        "--lose",
        "memory",
        "--add",
        provider,
        "--task",
        task,
        "--policy",
        "cost",
    )
    assert done.exit_code == 0, done.stderr
    assert "Policy: cost\nLost providers: memory" in done.stdout
    (row,) = (line for line in done.stdout.splitlines() if "(train)" in line)
    assert row.split()[2:] == ["task", "starts", "rack", "gpu0,", "gpu1"]


@pytest.mark.parametrize(
    ("words", "text"),
    [
        ("tasks why absent", "no task, claim or allocation"),
        ("deployments why idle", "never been placed"),
        ("deployments why shop --attempt 2", "No such option"),
        ("providers simulate --lose absent", "Node or provider 'absent' not found"),
        ("providers simulate --policy best", "first-fit"),
        ("providers simulate --task gpu=1", "Unknown key `gpu`"),
        ("providers simulate --task memory=512", "needs a unit"),
        ("providers simulate --add id=rack", "needs cpu and memory"),
    ],
)
def test_bad_input_is_refused(call: Call, words: str, text: str) -> None:
    done = call(*words.split())
    assert (done.exit_code != 0, text in done.stderr) == (True, True), done.stderr
