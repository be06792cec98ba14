"""Directories and scripts that only package or launch code that lives elsewhere."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

SERVER = {"requirements.txt": "fastapi\n", "app.py": "from fastapi import FastAPI\napp = FastAPI()\n"}


def test_compose_that_builds_the_root_describes_the_whole_app() -> None:
    compose = "services:\n  api:\n    build:\n      context: ..\n      dockerfile: builds/Dockerfile\n"
    docker = "FROM python\nCOPY app.py .\nCMD python app.py\n"
    tools = {"agents/app.py": "print(1)\n"}
    tree = InMemorySourceTree({**SERVER, **tools, "builds/docker-compose.yml": compose, "builds/Dockerfile": docker})
    assert [component.name for component in analyze(tree).components] == ["api"]


def test_uses_one_of_several_architecture_dockerfiles() -> None:
    docker = "FROM python\nCOPY app.py .\nEXPOSE 8000\nCMD python app.py\n"
    files = {f"Dockerfiles/Dockerfile.{name}": docker for name in ("armv6", "armv7", "x86_64")}
    (component,) = analyze(InMemorySourceTree({**SERVER, **files})).components
    assert component.build
    assert component.build.dockerfile == "Dockerfiles/Dockerfile.x86_64"


def test_launcher_script_is_not_a_component() -> None:
    files = {"run.sh": "cd api && python app.py &\n", **{f"api/{name}": text for name, text in SERVER.items()}}
    assert [component.name for component in analyze(InMemorySourceTree(files)).components] == ["api"]


def test_flutter_web_directory_is_not_a_component() -> None:
    manifest = "name: a\ndependencies:\n  flutter:\n    sdk: flutter\n"
    phone = {"phone/pubspec.yaml": manifest, "phone/web/index.html": "<script src=flutter_bootstrap.js>"}
    files = {**phone, **{f"api/{name}": text for name, text in SERVER.items()}}
    assert [component.name for component in analyze(InMemorySourceTree(files)).components] == ["api"]


def test_single_command_script_resolves_to_its_project() -> None:
    server = "from flask import Flask\napp = Flask(__name__)\napp.run(port=5000)\n"
    script = "#!/bin/bash\nsource venv/bin/activate\n\npython3 controller.py"
    (component,) = analyze(InMemorySourceTree({"run.sh": script, "controller.py": server})).components
    assert (component.language, component.start_command) == ("python", "python3 controller.py")
    (component,) = analyze(
        InMemorySourceTree({"run.sh": f"{script} &\nsleep 5\n", "controller.py": server})
    ).components
    assert component.language == "shell"


def test_script_without_a_project_is_a_job() -> None:
    (component,) = analyze(InMemorySourceTree({"start.sh": "#!/bin/sh\nuname -m\n"})).components
    assert component.kind == "job"
