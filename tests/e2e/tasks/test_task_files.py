"""Input and output files of container tasks."""

import hashlib
import os
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import httpx
import pytest

from iarnet.cli.transfers import PartialFile, has_content
from tests.support.archives import pack_files, unpack_files
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    block_task_files,
    describe_script,
    get_task,
    submit,
    upload,
    wait_for_end,
)

_HOW_TO = Path(__file__).parents[3] / "docs" / "how-to" / "run-tasks.md"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url, IARNET_TASKS__MAX_FILES="50") as made:
        yield made


def download(node: NodeProcess, task_id: str, path: str = "") -> httpx.Response:
    return node.api("GET", f"/api/v1/tasks/{task_id}/download?path={path}")


def list_archives(node: NodeProcess, task_id: str) -> list[Path]:
    return list((node.data / "task-files").glob(f"outputs.{task_id}.*"))


def has_container(node: NodeProcess, task_id: str) -> bool:
    with closing(docker.APIClient(node.docker_url)) as engine:
        return bool(engine.containers(all=True, filters={"label": f"iarnet.component={task_id}"}))


def describe_writer(script: str, **fields: Any) -> dict[str, Any]:
    return describe_script(f'cd "$IARNET_OUTPUT_DIR"; {script}', outputs=True, **fields)


@pytest.mark.main_path
def test_files_pass_through_an_array_to_a_dependent_task(node: NodeProcess) -> None:
    content = os.urandom(MIB + 12345)
    data = upload(node, pack_files({"deep/data": content, "empty": b""}), "type=directory").json()
    tool = upload(node, b'#!/bin/sh\ncat "$IARNET_INPUT_DIR/in/deep/data" > copy\n', "executable=true").json()
    inputs = [{"name": "in", "upload": data["id"]}, {"name": "bin/tool", "upload": tool["id"]}]
    script = "cat $IARNET_INPUT_DIR/parts/*/copy > all; echo '<script>' > page.html; ln -s /etc/passwd link; exit 3"
    first, _, last = submit(
        node,
        describe_writer("$IARNET_INPUT_DIR/bin/tool", name="map", count=2, inputs=inputs, user="65534"),
        describe_writer(script, inputs=[{"name": "parts", "task": "map"}]),
    )
    task = wait_for_end(node, last)
    assert (task["state"], task["exit_code"], task["attempts"][0]["outputs"]["skipped"]) == ("failed", 3, ["link"])
    assert [f["path"] for f in node.api("GET", f"/api/v1/tasks/{last}/files").json()["files"]] == ["all", "page.html"]
    assert unpack_files(download(node, last).content) == {"all": content * 2, "page.html": b"<script>\n"}
    page = download(node, last, "page.html")
    assert (page.text, page.headers["content-type"]) == ("<script>\n", "application/octet-stream")
    assert page.headers["content-disposition"].startswith("attachment")
    assert (page.headers["x-content-type-options"], download(node, last, "link").status_code) == ("nosniff", 404)
    assert download(node, first, "copy").content == content
    part = node.api("GET", f"/api/v1/tasks/{first}/download?path=copy", headers={"Range": f"bytes={MIB}-"})
    assert (part.status_code, part.content) == (206, content[MIB:])
    node.api("DELETE", f"/api/v1/tasks/{first}").raise_for_status()
    assert download(node, first).status_code == 404


def test_outputs_of_all_attempts_are_merged(node: NodeProcess, tmp_path: Path) -> None:
    script = """
    echo $IARNET_TASK_ATTEMPT > last
    if [ $IARNET_TASK_ATTEMPT = 1 ]; then echo 1 > best; mkdir -p log/a; touch log/a/b; exit 1; fi
    echo 2 > log
    """
    (id,) = submit(node, describe_writer(script, retries=1))
    assert wait_for_end(node, id)["attempts"][1]["outputs"]["file_count"] == 3
    assert unpack_files(download(node, id).content) == {"best": b"1\n", "last": b"2\n", "log": b"2\n"}
    assert not has_container(node, id)
    node.ok("tasks", "download", id, "--attempt", "1", "--output", str(tmp_path))
    assert (tmp_path / "last").read_text() == "1\n"
    words = ("--input-from", id, "--output", str(tmp_path), IMAGE, "sh", "-c", "cat $IARNET_INPUT_DIR/*")
    ran = node.ok("run", "-m", "32Mi", *words)
    assert (ran.out.split(), "no files in $IARNET_OUTPUT_DIR" in ran.err) == (["1", "2", "2"], True)


@pytest.mark.main_path
def test_unusable_inputs_are_refused_at_once(node: NodeProcess) -> None:
    assert upload(node, pack_files(dict.fromkeys(map(str, range(51)), b"")), "type=directory").status_code == 413
    assert upload(node, pack_files({"../outside": b"x"}), "type=directory").status_code == 400
    file = upload(node, b"data").json()["id"]
    many = upload(node, pack_files(dict.fromkeys(map(str, range(30)), b"")), "type=directory").json()["id"]
    for status, inputs in [
        (404, [{"name": "a", "upload": "0" * 64}]),
        (400, [{"upload": file}]),
        (400, [{"name": "../a", "upload": file}]),
        (400, [{"name": "a", "upload": file}, {"name": "a/b", "upload": file}]),
        (413, [{"name": "a", "upload": many}, {"name": "b", "upload": many}]),
        (400, [{"task": "silent"}]),
    ]:
        specs = [describe_script("true", name="silent"), describe_script("true", inputs=inputs)]
        assert node.api("POST", "/api/v1/tasks", {"tasks": specs}).status_code == status, inputs


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("truncate -s 8000G sparse", "the node has room for"),
        ("touch $(seq 51)", "more than 50 files"),
        ("cd /; rmdir $IARNET_OUTPUT_DIR; ln -s /etc $IARNET_OUTPUT_DIR", "replaced its output directory"),
    ],
)
def test_task_fails_if_its_outputs_cannot_be_collected(node: NodeProcess, script: str, reason: str) -> None:
    (id,) = submit(node, describe_writer(script))
    task = wait_for_end(node, id)
    assert (task["state"], task["exit_code"], task["error"]["code"]) == ("failed", 0, "OutputsUnavailable")
    assert reason in task["error"]["message"]
    assert reason in download(node, id).json()["detail"]
    assert has_container(node, id) == task["attempts"][0]["outputs"]["is_retained"] == ("replaced" not in reason)
    node.api("DELETE", f"/api/v1/tasks/{id}").raise_for_status()
    assert (has_container(node, id), list_archives(node, id)) == (False, [])


def test_download_collects_the_outputs_again_after_a_failure(node: NodeProcess, tmp_path: Path) -> None:
    script = "echo 0.93 > $IARNET_OUTPUT_DIR/accuracy.txt"
    with block_task_files(node):
        ran = node.cli("run", "-m", "32Mi", "--retries", "1", "--output", str(tmp_path), IMAGE, "sh", "-c", script)
        id = node.api("GET", "/api/v1/tasks?limit=1").json()["tasks"][0]["id"]
        again = node.cli("tasks", "download", id, "--output", str(tmp_path))
    assert (ran.code, f"iarnet tasks download {id}" in ran.err) == (125, True), ran.err
    assert (again.code != 0, "cannot use its directory" in again.err) == (True, True), again.err

    node.ok("tasks", "download", id, "--output", str(tmp_path))
    assert (tmp_path / "accuracy.txt").read_text() == "0.93\n"
    task = get_task(node, id)
    assert (task["state"], task["error"], len(task["attempts"])) == ("succeeded", None, 1)
    until(lambda: not has_container(node, id), "the container is removed")


def test_large_outputs_arrive_and_only_what_is_missing_is_downloaded(node: NodeProcess, tmp_path: Path) -> None:
    script = "cd $IARNET_OUTPUT_DIR; echo 0.93 > accuracy.txt; head -c 110000000 /dev/zero > model.bin"
    node.ok("run", "-m", "32Mi", "--output", str(tmp_path), IMAGE, "sh", "-c", script)
    model, size, digest = tmp_path / "model.bin", 110_000_000, hashlib.sha256(bytes(110_000_000)).hexdigest()
    assert ((tmp_path / "accuracy.txt").read_text(), has_content(model, size, digest)) == ("0.93\n", True)

    # Whatever reads the beginning of the node's copy now fails.
    id = node.api("GET", "/api/v1/tasks?limit=1").json()["tasks"][0]["id"]
    (archive,), command = list_archives(node, id), ("tasks", "download", id, "--output", str(tmp_path))
    with archive.open("r+b") as file:
        file.write(b"x" * MIB)
    node.ok(*command)
    model.unlink()
    with PartialFile(model, size, digest).open() as write:
        write(bytes(size // 2))
    node.ok(*command)
    assert has_content(model, size, digest)

    model.unlink()
    assert "does not match its checksum" in node.cli(*command).err
    assert os.listdir(tmp_path) == ["accuracy.txt"]
    archive.unlink()
    assert "must share tasks.directory" in node.cli(*command).err


def test_cli_uploads_inputs_and_downloads_outputs(node: NodeProcess, tmp_path: Path) -> None:
    (tmp_path / "data" / "empty").mkdir(parents=True)
    (tmp_path / "data" / "blob").write_bytes(content := os.urandom(3 * MIB))
    (tmp_path / "note").write_text("hello")
    inputs = ("--input", f"{tmp_path}/data", "--input", f"{tmp_path}/note:texts/a.txt")
    script = 'cp -r "$IARNET_INPUT_DIR"/* "$IARNET_OUTPUT_DIR"; exit 4'
    ran = node.cli("run", "-m", "32Mi", *inputs, "--output", f"{tmp_path}/out", IMAGE, "sh", "-c", script)
    assert ran.code == 4, ran.err
    assert (tmp_path / "out/data/blob").read_bytes() == content
    assert (tmp_path / "out/data/empty").is_dir()
    id = node.api("GET", "/api/v1/tasks?limit=1").json()["tasks"][0]["id"]
    assert "texts/a.txt" in node.ok("tasks", "files", id).out
    node.ok("tasks", "download", id, "texts/a.txt", "--output", f"{tmp_path}/one")
    assert (tmp_path / "one/a.txt").read_text() == "hello"
    (tmp_path / "data" / "link").symlink_to("/etc/passwd")
    refused = node.cli("run", *inputs, IMAGE, "true")
    assert (refused.code, "link is not a regular file" in refused.err) == (125, True), refused.err


def test_documented_pipeline_passes_its_files(node: NodeProcess, tmp_path: Path) -> None:
    section = _HOW_TO.read_text().partition("## Pass files in and out")[2]
    (tmp_path / "count.yaml").write_text(section.partition("```yaml\n")[2].partition("```")[0])
    (tmp_path / "book.txt").write_text("a b\nc\nd e f\n")
    node.ok("tasks", "create", f"{tmp_path}/count.yaml", "--output", f"{tmp_path}/results")
    assert (tmp_path / "results/total/words").read_text() == "6\n"
    assert sorted(each.name for each in (tmp_path / "results/split").iterdir()) == ["0", "1"]
