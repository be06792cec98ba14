"""The hosted workflow, the commit hooks and the marks of generated files work with their real tools."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.conftest import skip_missing
from tests.support.node.repository import repository

ROOT = Path(__file__).parents[2]


def run(*argv: str | Path, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


@pytest.mark.release
def test_hosted_workflow_passes_actionlint(tmp_path: Path) -> None:
    setup = run(sys.executable, "tools/setup/machine.py", "actionlint")
    if "micromamba is not installed" in setup.stdout:
        skip_missing("micromamba")
    assert setup.returncode == 0, setup.stdout
    actionlint, workflow = Path(setup.stdout.splitlines()[-1], "actionlint"), ROOT / ".github/workflows/ci.yml"

    done = run(actionlint, workflow)

    assert done.returncode == 0, done.stdout
    (tmp_path / "broken.yml").write_text(workflow.read_text().replace("matrix.command", "matrix.part"))
    assert 'property "part" is not defined' in run(actionlint, tmp_path / "broken.yml").stdout


def test_hosted_workflow_runs_every_group_and_at_night_every_domain() -> None:
    on_push = json.loads(run(sys.executable, "tools/setup/hosted_jobs.py", "push").stdout)
    at_night = json.loads(run(sys.executable, "tools/setup/hosted_jobs.py", "schedule").stdout)

    groups = {file.parent.name for file in ROOT.glob("tests/journeys/*/test_*.py")}
    assert set(on_push) == {"test", "test-system", *(f"journeys GROUP={group}" for group in groups)}
    assert {*on_push, "test-slow ARGS=data", "test-slow ARGS=console", "test-release"} < set(at_night)


def test_commit_hooks_repair_a_file(tmp_path: Path) -> None:
    files = {name: (ROOT / name).read_text() for name in (".pre-commit-config.yaml", "pyproject.toml")}
    copy = repository(tmp_path / "copy", **files, **{"tests/new.py": "import os\nx=1\n"}).path
    (copy / ".venv").symlink_to(sys.prefix)
    hooks = ("env", f"PRE_COMMIT_HOME={tmp_path}", sys.executable, "-m", "pre_commit", "run", "--all-files")

    first, second = run(*hooks, cwd=copy), run(*hooks, cwd=copy)

    assert (first.returncode, second.returncode) == (1, 0), first.stdout + second.stdout
    assert (copy / "tests/new.py").read_text() == "x = 1\n"


def test_generated_files_are_marked() -> None:
    marked = run("git", "ls-files", ":(attr:linguist-generated)").stdout.splitlines()
    with_header = run("git", "grep", "-ilE", "^(#|//) (code )?generated (by|from) .*do not edit").stdout.splitlines()
    assert "web/src/api/schema.d.ts" in with_header
    assert set(with_header) - set(marked) == set()
    patterns = re.findall(r"^([^#\s]+) ", (ROOT / ".gitattributes").read_text(), re.MULTILINE)
    assert [pattern for pattern in patterns if not run("git", "ls-files", f":(glob)**/{pattern}").stdout] == []
