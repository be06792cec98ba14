"""Helpers that submit and observe tasks through a node's API."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx

from tests.support.node.harness import HTTP, NodeProcess, until

IMAGE = "busybox:stable"
MIB = 1024**2

WRITE_FILES = (
    "mkdir runs __pycache__; echo model > runs/model.txt; ln runs/model.txt runs/link; echo b > notes; "
    "touch __pycache__/a.pyc /tmp/scratch; echo lost > both; echo kept > $IARNET_OUTPUT_DIR/both"
)
"""A script that writes to its working directory. With a source, its outputs are `WRITTEN_FILES`."""
WRITTEN_FILES = {"both": "kept\n", "notes": "b\n", "runs/model.txt": "model\n", "runs/link": "model\n"}


def describe_script(script: str, **fields: Any) -> dict[str, Any]:
    """Return the spec of a small container task that runs a shell script."""
    resources = {"cpu_millis": 500, "memory_bytes": 32 * MIB} | fields.pop("resources", {})
    return {"image": IMAGE, "command": ["sh", "-c", script], "resources": resources} | fields


def submit(node: NodeProcess, *specs: dict[str, Any], idempotency_key: str = "") -> list[str]:
    """Submit tasks and return their IDs."""
    headers = {"Idempotency-Key": idempotency_key} if idempotency_key else None
    answer = node.api("POST", "/api/v1/tasks", {"tasks": specs}, headers)
    assert answer.status_code == 202, answer.text
    return [task["id"] for task in answer.json()["tasks"]]


def get_task(node: NodeProcess, task_id: str) -> Any:
    return node.api("GET", f"/api/v1/tasks/{task_id}").raise_for_status().json()


def wait_for_end(node: NodeProcess, task_id: str, within_s: float = 180.0) -> Any:
    """Return a task once it has finished."""
    path = f"/api/v1/tasks/{task_id}?wait_s=10"
    try:
        until(lambda: node.api("GET", path).json()["finished_at"], f"task {task_id} finishes", within_s)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{get_task(node, task_id)}\n{node.tail(10)}") from None
    return get_task(node, task_id)


def read_output(node: NodeProcess, task_id: str) -> list[str]:
    return [line["text"] for line in node.api("GET", f"/api/v1/tasks/{task_id}/logs").json()["lines"]]


def wait_for_output(node: NodeProcess, task_id: str, text: str, within_s: float = 180.0) -> None:
    until(lambda: text in read_output(node, task_id), f"task {task_id} prints {text!r}", within_s)


def read_downloads(directory: Path) -> dict[str, str]:
    """Return the text of each file in a directory, except for hidden ones, by its relative path."""
    return {str(each.relative_to(directory)): each.read_text() for each in directory.rglob("[!.]*") if each.is_file()}


def upload(node: NodeProcess, body: bytes, query: str = "") -> httpx.Response:
    """Upload an input."""
    headers = {"Authorization": f"Bearer {node.token}"}
    return HTTP.post(f"{node.url}/api/v1/task-uploads?{query}", content=body, headers=headers)


@contextmanager
def block_task_files(node: NodeProcess) -> Iterator[None]:
    """Put a file in the place of the node's directory for the files of tasks, so that collecting outputs fails."""
    (directory := node.data / "task-files").mkdir(exist_ok=True)
    directory.rename(aside := node.data / "task-files-aside")
    directory.touch()
    try:
        yield
    finally:
        directory.unlink()
        aside.rename(directory)
