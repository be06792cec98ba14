"""The client's wheel in an environment of its own, and the platforms for which both packages resolve."""

import re
import subprocess
import sys
from itertools import product
from pathlib import Path

import pytest

from iarnet import __version__
from tests.support.node.busybox import render_manifest, server
from tests.support.node.harness import HTTP, NodeProcess

pytestmark = pytest.mark.release

ROOT = Path(__file__).parents[3]
LINUX = ("x86_64-manylinux_2_35", "aarch64-manylinux_2_35")
OTHER_SYSTEMS = ("x86_64-apple-darwin", "aarch64-apple-darwin", "x86_64-pc-windows-msvc")
# Loads every command, without the modules that Windows lacks.
LOAD_COMMANDS = """
import sys, typer
sys.modules.update(dict.fromkeys(("fcntl", "termios", "tty", "pwd", "grp", "resource")))
from iarnet.cli import command_groups, contexts, directory_upload, program
assert list(command_groups.walk_commands(typer.main.get_command(program.build_app())))
"""


def run(*words: object, cwd: Path = ROOT, env: dict[str, str] | None = None, fails: bool = False) -> str:
    done = subprocess.run([*map(str, words)], cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert bool(done.returncode) == fails, done.stdout + done.stderr
    return done.stderr if fails else done.stdout


@pytest.fixture(scope="module")
def uv() -> str:
    return run(
        sys.executable, "-c", "import virtualenv; print(virtualenv.find_uv())", cwd=ROOT / "tools" / "setup"
    ).strip()


def test_client_deploys_a_directory(uv: str, running: NodeProcess, tmp_path: Path) -> None:
    programs, site = tmp_path / "env" / "bin", tmp_path / "carried"
    run(uv, "build", "--wheel", "--out-dir", tmp_path, "client")
    run(uv, "venv", "--python", sys.executable, programs.parent)
    run(
        uv, "pip", "install", "--python", programs.parent, "-c", "requirements.lock", *tmp_path.glob("*-none-any.whl")
    )
    site.mkdir()
    env = {"HOME": str(tmp_path), "PATH": str(programs), "IARNET_SERVER": running.url, "IARNET_TOKEN": running.token}

    def iarnet(*words: object, fails: bool = False) -> str:
        return " ".join(run(programs / "iarnet", *words, cwd=site, env=env, fails=fails).split())

    run(programs / "python", "-c", LOAD_COMMANDS, cwd=site, env=env)
    assert "postgres" in iarnet("analyze", ROOT / "examples" / "shop")
    iarnet("init")
    (site / "iarnet.yaml").write_text(render_manifest(server(stop_grace_period="0s")))
    iarnet("deploy")
    assert HTTP.get(iarnet("open")).text == "ok\n"
    assert iarnet("exec", "web", "echo", "hello") == "hello"
    iarnet("apps", "rm", "carried", "--yes")
    assert "node's machine" in iarnet("doctor", fails=True)

    (module,) = programs.parent.glob("lib/*/site-packages/iarnet/__init__.py")
    text = module.read_text()
    module.unlink()  # a hard link into uv's cache
    module.write_text(text.replace(__version__, "0.0.10"))
    assert "Upgrade the client to" in iarnet("apps", fails=True)


@pytest.mark.parametrize("python", ["3.11", "3.12", "3.13", "3.14"])
def test_dependencies_have_wheels(uv: str, python: str) -> None:
    locked = (ROOT / "requirements.lock").read_text().split()
    for project, platform in (*product(["."], LINUX), *product(["client"], LINUX + OTHER_SYSTEMS)):
        target = (f"--python-version={python}", f"--python-platform={platform}", "--only-binary=:all:")
        pins = run(uv, "pip", "compile", f"{project}/pyproject.toml", "-c", "requirements.lock", *target)
        assert platform not in LINUX or {*re.findall(r"^\S+==\S+", pins, re.MULTILINE)} <= {*locked}
