"""Builds each SDK as its README describes, and runs its example and its test driver."""

import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.conftest import skip_missing
from tests.support.tiers import require

ROOT = Path(__file__).parents[3]
SDK = ROOT / "sdk"
Command = tuple[str | Path, ...]


@dataclass(frozen=True)
class Sdk:
    """The programs of one client. A driver takes `URL TOKEN RECONNECT_S COMMAND...` and prints lines of JSON."""

    name: str
    example: Command
    driver: Command

    def call(self, url: str, token: str, *command: str, reconnect_s: float = 60) -> list[Any]:
        output = run(*self.driver, url, token, str(reconnect_s), *command)
        return [json.loads(line) for line in output.split("\n") if line]


def run(*argv: str | Path, **settings: str) -> str:
    """Run a program and return its output; fail the test with that output if the program fails."""
    done = subprocess.run(argv, env=os.environ | settings, capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install_python(directory: Path) -> Path:
    """Install the Python client in an empty virtual environment, and return its interpreter."""
    _generate("python")
    uv, python = _call_setup("virtualenv", "find_uv"), directory / "bin" / "python"
    run(uv, "venv", "--python", sys.executable, directory)
    run(uv, "pip", "install", "--python", python, "--reinstall-package", "iarnet-client", SDK / "python")
    return python


def describe_python(python: Path, mode: str) -> Sdk:
    example = SDK / "python" / "examples" / ("deploy.py" if mode == "sync" else "deploy_async.py")
    return Sdk(mode, (python, "-I", example), (python, "-I", SDK / "python" / "tests" / "driver.py", mode))


def build_typescript() -> Sdk:
    _generate("typescript")
    node, build = shutil.which("node", path=_call_setup("console", "ensure_node")), SDK / "typescript" / "build"
    assert node
    return Sdk("typescript", (node, build / "examples" / "deploy.js"), (node, build / "tests" / "driver.js"))


def build_go(directory: Path) -> Sdk:
    require("third-party")
    if not shutil.which("go"):
        skip_missing("Go")
    _generate("go")
    run("go", "-C", SDK / "go", "vet", "./...", CGO_ENABLED="0")
    run("go", "-C", SDK / "go", "build", "-o", f"{directory}/", "./...", CGO_ENABLED="0")
    return Sdk("go", (directory / "deploy",), (directory / "driver",))


def _generate(language: str) -> None:
    run(sys.executable, ROOT / "tools" / "setup" / "sdks.py", language)


def _call_setup(module: str, function: str) -> str:
    script = f"from {module} import {function}; print({function}())"
    return run(sys.executable, "-c", script, PYTHONPATH=str(ROOT / "tools" / "setup")).splitlines()[-1]
