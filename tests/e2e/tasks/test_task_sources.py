"""Tasks and claims whose image is built from a directory or a Git repository."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import docker
import pytest

from iarnet.models.workload import name_task_image_app
from tests.support.node.harness import NodeProcess, run_node, until
from tests.support.node.kubernetes_node import run_cluster_node
from tests.support.node.repository import repository
from tests.support.node.tasks import (
    IMAGE,
    MIB,
    WRITE_FILES,
    WRITTEN_FILES,
    block_task_files,
    get_task,
    read_downloads,
    read_output,
    submit,
    wait_for_end,
)
from tests.support.providers.kubernetes_cluster import KubernetesCluster

_TRAIN = """\
import os, pathlib, six
pathlib.Path("runs").mkdir()
pathlib.Path("requirements.txt").write_text("")
pathlib.Path(os.environ["IARNET_OUTPUT_DIR"], "model.txt").write_text(os.environ["IARNET_TASK_ID"])
print("trained", *sorted(name for name in os.listdir() if not name.startswith(".iarnet.")))
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory, docker_url: str) -> Iterator[NodeProcess]:
    with run_node(tmp_path_factory.mktemp("node"), docker_url) as made:
        yield made
        with closing(docker.APIClient(docker_url)) as engine:
            for image in engine.images(filters={"label": f"iarnet.builder={made.owner}"}):
                for tag in image["RepoTags"] or ():
                    engine.remove_image(tag, force=True)


def get_newest(node: NodeProcess) -> Any:
    return node.api("GET", "/api/v1/tasks?limit=1").json()["tasks"][0]


def list_activities(node: NodeProcess, task_id: str) -> list[str]:
    events = node.temporal("workflow", "show", "--workflow-id", f"task.{task_id}", "--output", "json").json["events"]
    scheduled = (event.get("activityTaskScheduledEventAttributes") for event in events)
    return [each["activityType"]["name"] for each in scheduled if each]


def describe_source(url: str, script: str, **fields: Any) -> dict[str, Any]:
    resources = {"cpu_millis": 100, "memory_bytes": 32 * MIB}
    return {"source": {"url": url}, "command": ["sh", "-c", script], "resources": resources} | fields


@pytest.mark.main_path
def test_unchanged_directory_is_not_built_again(node: NodeProcess, tmp_path: Path) -> None:
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\n")
    (tmp_path / "word").write_text(node.name)
    first, second = (node.ok("run", str(tmp_path), program, "word") for program in ("cat", "head"))
    assert first.out.strip() == second.out.strip() == node.name
    assert ("Using the Dockerfile" in first.err, "Using the Dockerfile" in second.err) == (True, False)


@pytest.mark.parametrize("copy", ["", "COPY . /\n"])
def test_written_files_are_outputs_and_only_those_stay_out_of_uploads(
    node: NodeProcess, tmp_path: Path, copy: str
) -> None:
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\n{copy}")
    (tmp_path / "notes").write_text(node.name)
    (output := tmp_path / "src").mkdir()
    (output / "code.py").touch()
    script = f"ls -A src; {WRITE_FILES}"
    for _ in range(2):
        assert node.ok("run", "--output", str(output), str(tmp_path), "sh", "-c", script).out == "code.py\n"
    assert read_downloads(output) == {"code.py": "", **WRITTEN_FILES}


def test_directory_runs_and_only_changes_are_built(node: NodeProcess, tmp_path: Path) -> None:
    code = repository(tmp_path / "exp", requirements_DOT_txt="six\n", train_DOT_py=_TRAIN, _DOT_gitignore=".env\n")
    # A new commit for each run of the test, because the engine may have the image of an earlier one.
    code.write("origin", node.name).write(".env", "A=b\n").write(".venv/pyvenv.cfg", "")
    (code.path / ".venv" / "lib64").symlink_to("lib")
    words = ("--output", f"{code.path}/results", str(code.path), "python", "train.py")

    first = node.ok("run", *words)
    assert first.out == "trained .gitignore origin requirements.txt runs train.py\n"
    assert "pip" in first.err
    assert "build_task_image" in list_activities(node, get_newest(node)["id"])

    second, task = node.ok("run", "--user", "4321", *words, "--epochs=2"), get_newest(node)
    assert (second.out, "The node already has every file." in second.err) == (first.out, True)
    assert read_output(node, task["id"]) == first.out.splitlines()
    assert "build_task_image" not in list_activities(node, task["id"])
    assert (code.path / "results" / "model.txt").read_text() == task["id"]

    code.replace("train.py", "trained", "changed")
    third = node.ok("run", *words)
    assert (third.out.split()[0], "Sending 1 file" in third.err) == ("changed", True)
    assert ("generated Dockerfile" in third.err, "Successfully installed" in third.err) == (True, False), third.err

    pruned = node.ok("node", "prune", "--json").out
    assert (task["build"]["image"] in pruned, get_newest(node)["build"]["image"] in pruned) == (True, False)


def test_input_leaves_out_ignored_files(node: NodeProcess, tmp_path: Path) -> None:
    code = repository(tmp_path / "exp", train_DOT_py="", _DOT_gitignore="*.log\n")
    code.write(".env", "A=b").write("a.log", "").write(".venv/pyvenv.cfg", "").write("logs/b.log", "")
    (code.path / ".venv" / "lib64").symlink_to("lib")
    ran = node.ok("run", "--input", f"{code.path}:.", IMAGE, "sh", "-c", "ls -A $IARNET_INPUT_DIR")
    assert (ran.out.split(), "Left out 5 ignored files" in ran.err) == ([".gitignore", "logs", "train.py"], True)
    assert "are ignored: b.log" in node.cli("run", "--input", f"{code.path}/logs", IMAGE, "true").err


def test_git_url_runs_at_a_ref_and_its_image_is_private(node: NodeProcess, tmp_path: Path) -> None:
    dockerfile = f'FROM {IMAGE}\nCOPY . /work\nCMD ["cat", "/work/version"]\n'
    code = repository(tmp_path / "exp", tool__Dockerfile=dockerfile, tool__version=f"old {node.name}")
    code.create_branch("old")
    code.write("tool/version", f"new {node.name}").commit()
    assert node.ok("run", "--subdir", "tool", code.url).out.split()[0] == "new"
    assert node.ok("run", "--subdir", "tool", "--ref", "old", code.url).out.split()[0] == "old"
    image = get_newest(node)["build"]["image"]
    assert image.startswith(f"iarnet/{name_task_image_app('default')}:")
    assert not [*node.data.rglob(f"{name_task_image_app('default')}.git")]

    node.ok("admin", "projects", "create", "other")
    assert "is private" in node.cli("--project", "other", "run", image).err
    assert "Using the Dockerfile" in node.ok("--project", "other", "run", "--subdir", "tool", code.url).err
    for words, expected in [
        ((code.url,), "--subdir tool"),
        (("--ref", "missing", code.url), "[RefNotFound]"),
        (("https://user:password@example.com/a.git",), "InvalidUrl"),
        (("--ref", "old", IMAGE), "--ref applies only to a source"),
        ((f"{code.path}/tool/version",), "is not a directory"),
    ]:
        refused = node.cli("run", *words)
        assert (refused.code, expected in refused.err) == (125, True), refused.err


def test_failed_build_fails_a_whole_array_once(node: NodeProcess, tmp_path: Path) -> None:
    code = repository(tmp_path / "exp", Dockerfile=f"FROM {IMAGE}\nRUN echo broken $((6 * 7)); exit 3\n")
    failed = node.cli("run", "--retries", "2", "--count", "3", code.url, "true")
    assert (failed.code, failed.err.count("[BuildFailed]")) == (125, 3), failed.err
    tasks = node.api("GET", "/api/v1/tasks?limit=3").json()["tasks"]
    assert [(task["state"], task["attempts"]) for task in tasks] == [("failed", [])] * 3
    assert ["broken 42" in "\n".join(read_output(node, task["id"])) for task in tasks] == [False, False, True]


def test_build_holds_no_capacity_survives_a_crash_and_ends_with_its_tasks(node: NodeProcess, tmp_path: Path) -> None:
    code = repository(tmp_path / "exp", Dockerfile=f"FROM {IMAGE}\nRUN echo step $((6 * 7)); sleep 600\n")
    first, second = submit(node, describe_source(code.url, "true", count=2))

    def count_lines(text: str) -> int:
        return sum(text in line for line in read_output(node, first))

    until(lambda: count_lines("step 42"), "the build runs", 120)
    assert (get_task(node, second)["state"], node.api("GET", "/api/v1/tasks/queue").json()["active"]) == (
        "blocked",
        0,
    )
    node.kill()
    node.up()
    until(lambda: count_lines("Using the Dockerfile") == 2, "the build resumes", 120)
    node.ok("tasks", "stop", first)
    assert get_task(node, second)["state"] == "blocked"
    node.ok("tasks", "stop", second)
    for id in (first, second):
        assert node.temporal("workflow", "result", "--workflow-id", f"task.{id}", timeout_s=120).code != 0


def test_task_file_claim_and_removed_image(node: NodeProcess, tmp_path: Path) -> None:
    code = repository(tmp_path / "exp", Dockerfile=f"FROM {IMAGE}\n", word=node.name)
    code.write("tasks.yaml", "tasks: [{name: all, source: ., command: [cat, word], count: 2, gang: true}]")
    ran = node.ok("tasks", "create", f"{code.path}/tasks.yaml")
    assert sorted(ran.out.splitlines()) == [f"all[{index}] | {node.name}" for index in range(2)]
    assert ran.err.count("Using the Dockerfile") == 1

    gate = node.ok("run", "--detach", IMAGE, "sh", "-c", "until [ -e /go ]; do sleep 0.1; done").out.strip()
    id = node.ok("run", "--detach", "--depends-on", gate, str(code.path), "cat", "word").out.strip()
    with closing(docker.APIClient(node.docker_url)) as engine:
        engine.remove_image(get_task(node, id)["build"]["image"])
        until(lambda: get_task(node, gate)["state"] == "running", "the dependency runs", 120)
        (container,) = engine.containers(filters={"label": f"iarnet.component={gate}"})
        engine.exec_start(engine.exec_create(container["Id"], ["touch", "/go"]))
    assert (wait_for_end(node, id)["state"], read_output(node, id)[-1]) == ("succeeded", node.name)

    claim = node.ok("claims", "create", "--json", code.url, "sh", "-c", "cat word; echo; sleep 600").json
    until(lambda: node.name in read_output(node, claim["id"]), "the claim runs the code")
    node.ok("claims", "rm", "--yes", claim["id"])


def test_cluster_pulls_the_image_and_keeps_written_files(
    kube: KubernetesCluster, docker_url: str, tmp_path: Path
) -> None:
    code = repository(tmp_path / "exp", Dockerfile=f"FROM {IMAGE}\n", word="from the directory\n", notes="a\n")
    (tmp_path / "node").mkdir()
    with run_cluster_node(tmp_path / "node", kube, IARNET_DOCKER__HOST=docker_url) as node:
        run, source = ("run", "--cpu", "0.1", "--provider", "local-kubernetes"), str(code.path)
        assert node.ok(*run, source, "cat", "word").out == "from the directory\n"

        special = "mkdir empty; ln -s /etc/passwd symlink; touch 'two\nlines'"
        ran = node.ok(*run, "--output", f"{tmp_path}/first", source, "sh", "-c", f"{WRITE_FILES}; {special}")
        assert (read_downloads(tmp_path / "first"), (tmp_path / "first/empty").is_dir()) == (WRITTEN_FILES, True)
        assert all(name in ran.err for name in ("symlink", "two?lines")), ran.err

        # The program is not root and is killed, and its outputs are collected later.
        code.write("Dockerfile", f"FROM {IMAGE}\nUSER 1000\n")
        with block_task_files(node):
            killed = node.cli(*run, "--keep-outputs", source, "sh", "-c", f"{WRITE_FILES}; kill -KILL $$")
        assert killed.code == 137, killed.err
        node.ok("tasks", "download", get_newest(node)["id"], "--output", f"{tmp_path}/second")
        assert read_downloads(tmp_path / "second") == WRITTEN_FILES

        refused = node.cli(*run, "--keep-outputs", "--workdir", "/", source, "true")
        assert (refused.code, "ProviderRefused" in refused.err) == (125, True), refused.err
        code.write("Dockerfile", f'FROM {IMAGE}\nRUN ["rm", "/bin/sh"]\n')
        refused = node.cli(*run, "--keep-outputs", source, "true")
        assert (refused.code, "could not copy /code" in " ".join(refused.err.split())) == (125, True), refused.err
