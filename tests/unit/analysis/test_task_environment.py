"""The environment in which a task runs a directory."""

import pytest

from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.task_environment import detect_task_environment
from iarnet.errors import NothingToRun

_FLASK = "from flask import Flask\napp = Flask(__name__)\n"
_PACKAGE = '[build-system]\nrequires = ["hatchling"]\n[project]\nname = "exp"\ndependencies = ["numpy"]\n'


def generate(files: dict[str, str], ecosystem: str | None = "python") -> str:
    return detect_task_environment(InMemorySourceTree(files), ecosystem).build.dockerfile_inline or ""


@pytest.mark.parametrize("ecosystem", ["python", ""])
def test_dependencies_are_installed_before_the_code_and_nothing_is_added_for_a_server(ecosystem: str) -> None:
    text = generate({"requirements.txt": "flask\n", "app.py": _FLASK, "train.py": "", "run.sh": "ls"}, ecosystem)
    assert text.index("--requirement") < text.index(" . .")
    assert not [word for word in ("gunicorn", "EXPOSE", "CMD", "FORWARDED") if word in text]


def test_packages_of_bare_scripts_are_inferred_except_for_their_own_modules() -> None:
    text = generate({"src/train.py": "import os, model, numpy", "src/model.py": "import yaml"})
    assert '["pip", "install", "numpy", "pyyaml"]' in text
    assert '"pip"' not in generate({"train.py": "print(1)"})


@pytest.mark.parametrize(
    ("files", "ecosystem", "expected"),
    [
        ({"pyproject.toml": _PACKAGE, "src/exp/__init__.py": ""}, "python", '"--no-deps", "."'),
        ({"pyproject.toml": _PACKAGE, "uv.lock": "", "train.py": ""}, "", '"uv", "sync"'),
        ({"requirements.txt": "-e .\n", "setup.py": "", "train.py": ""}, "python", 'COPY [".", "."]'),
        ({"package.json": '{"devDependencies": {"jest": "29"}}', "plot.py": ""}, "node", "--no-fund ||"),
        ({"crunch.js": "console.log(1)"}, "node", "FROM node:"),
        ({"go.mod": "module a\ngo 1.22\n", "main.go": "package main\nfunc main() {}"}, "go", "FROM golang:"),
        ({"crunch.sh": "echo 1"}, "", "FROM debian:"),
        ({"Dockerfile": "FROM base\nCOPY requirements.txt .\nUSER me"}, "python", "COPY --chown=me . /code"),
    ],
)
def test_last_stage_can_run_a_command(files: dict[str, str], ecosystem: str, expected: str) -> None:
    text = generate(files, ecosystem)
    assert expected in text
    assert text.count("FROM ") == (2 if "FROM python" in text else 1)


def test_dockerfile_that_copies_code_is_unchanged() -> None:
    tree = InMemorySourceTree({"Dockerfile": "FROM base\nCOPY src /src", "src/a.py": "", "requirements.txt": ""})
    build = detect_task_environment(tree, "python").build
    assert (build.dockerfile, build.dockerfile_inline) == ("Dockerfile", None)


def test_detected_command_applies_without_one() -> None:
    assert 'CMD ["python", "main.py"]' in generate({"main.py": "print(1)"}, None)


@pytest.mark.parametrize(
    ("files", "ecosystem", "expected"),
    [
        ({"train.py": "", "evaluate.py": ""}, None, "A command is needed"),
        ({"Dockerfile": "FROM python:3.12-slim"}, None, "A command is needed"),
        ({"a/requirements.txt": "", "a/x.py": "", "b/package.json": "{}"}, "python", "contains some: a, b"),
        ({"notes.txt": ""}, "python", "no Dockerfile"),
        ({"notes.txt": ""}, None, "no Dockerfile"),
    ],
)
def test_unclear_directory_is_refused(files: dict[str, str], ecosystem: str | None, expected: str) -> None:
    with pytest.raises(NothingToRun, match=expected):
        generate(files, ecosystem)


@pytest.mark.parametrize(
    ("files", "ending"),
    [
        ({"train.py": "", "evaluate.py": ""}, 'CMD ["sh"]'),
        ({"main.py": "print(1)"}, 'CMD ["sh"]'),
        ({"Dockerfile": "FROM base"}, "WORKDIR /code"),
        ({"Dockerfile": "FROM base\nCMD serve"}, ""),
    ],
)
def test_claim_needs_no_command(files: dict[str, str], ending: str) -> None:
    build = detect_task_environment(InMemorySourceTree(files), None, idles=True).build
    assert (build.dockerfile_inline or "").rstrip().rpartition("\n")[2] == ending
