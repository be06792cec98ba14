"""The hosted workflow, the commit hooks and the marks of generated files work with their real tools."""

import re
import subprocess
import sys
from pathlib import Path

from tests.conftest import skip_missing
from tests.support.node.repository import repository

ROOT = Path(__file__).parents[2]


def run(*argv: str | Path, cwd: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)


def test_hosted_workflow_passes_actionlint(tmp_path: Path) -> None:
    setup = run(sys.executable, "tools/setup/machine.py", "actionlint")
    if "micromamba is not installed" in setup.stdout:
        skip_missing("micromamba")
    assert setup.returncode == 0, setup.stdout
    actionlint, workflow = Path(setup.stdout.splitlines()[-1], "actionlint"), ROOT / ".github/workflows/ci.yml"

    done = run(actionlint, workflow)

    assert done.returncode == 0, done.stdout
    assert "run: .ci/run\n" in workflow.read_text()
    (tmp_path / "broken.yml").write_text(workflow.read_text().replace("matrix.shard", "matrix.part"))
    assert 'property "part" is not defined' in run(actionlint, tmp_path / "broken.yml").stdout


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
