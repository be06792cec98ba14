"""Links, paths, commands and names in the documentation are valid.

Options and settings are tested with the CLI and config.
"""

import re
import shlex
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from iarnet import errors
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component
from workflows.registry import WORKFLOWS

ROOT = Path(__file__).parents[3]
READMES = ("examples/**/README.md", "tests/*/README.md", "tools/*/README.md", "web/README.md")
DOCUMENTS = sorted(path for pattern in ("*.md", "docs/**/*.md", *READMES) for path in ROOT.glob(pattern))
FOLDERS = "iarnet|workflows|activities|workers|api|tests|docs|examples|tools"
LINK = re.compile(r"\]\(([^)\s]+)\)")
PATH = re.compile(rf"`((?:{FOLDERS})/[a-z0-9_./{{}},-]+)`")
FENCE = re.compile(r"(<!-- runnable -->\n+)?^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
MAKE = re.compile(r"(?:`|^\$ |\n```sh\n)make ([a-z-]+)", re.MULTILINE)

each = pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: str(path.relative_to(ROOT)))


def fences(document: Path) -> list[tuple[bool, str]]:
    """Return the shell blocks of a document, each with a flag for the `runnable` marker."""
    found = FENCE.findall(document.read_text())
    return [(bool(mark), body.replace("\\\n", " ")) for mark, kind, body in found if kind in ("sh", "console")]


def expand_braces(pattern: str) -> list[str]:
    """Return the paths that a shell makes of a pattern such as `a/{b,c}.py`."""
    if not (group := re.search(r"\{([^{}]*)\}", pattern)):
        return [pattern]
    return [path for part in group[1].split(",") for path in expand_braces(pattern.replace(group[0], part, 1))]


def find_missing_paths(text: str) -> list[str]:
    return [path for pattern in PATH.findall(text) for path in expand_braces(pattern) if not (ROOT / path).exists()]


def test_finds_documents() -> None:
    assert len(DOCUMENTS) > 20


@each
def test_links_resolve(document: Path) -> None:
    targets = [t.partition("#")[0] for t in LINK.findall(FENCE.sub("", document.read_text())) if "://" not in t]
    assert [target for target in targets if target and not (document.parent / target).exists()] == []


@each
def test_paths_exist(document: Path) -> None:
    assert find_missing_paths(FENCE.sub("", document.read_text())) == []


def test_missing_path_in_braces_is_detected() -> None:
    assert find_missing_paths("`iarnet/{store,providers}/{base,sql}.py`") == ["iarnet/providers/sql.py"]


def test_architecture_repeats_no_diagram() -> None:
    pages = [ROOT / "docs/architecture.md", *ROOT.glob("docs/architecture/*.md")]
    diagrams = [(page.stem, body) for page in pages for _, _, body in FENCE.findall(page.read_text())]
    assert len({body for _, body in diagrams}) == len(diagrams)
    assert "Gossip engine" in dict(diagrams)["network"]
    assert "Peer provider" in dict(diagrams)["federation"]


def test_architecture_shows_the_enforced_layers() -> None:
    layers = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"][0]["layers"]
    [diagram] = [body for _, _, body in FENCE.findall((ROOT / "docs/architecture.md").read_text()) if " > " in body]
    shown = [layer for line in diagram.splitlines() for layer in line.rpartition("  ")[2].split(" > ")]
    assert shown == [layer.replace("iarnet.", "") for layer in layers]


@each
def test_make_targets_exist(document: Path) -> None:
    targets = set(re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    assert set(MAKE.findall(document.read_text())) <= targets


RUNNABLE = [
    line
    for document in DOCUMENTS
    for marked, body in fences(document)
    for line in body.splitlines()
    if marked and line.strip()
]


@pytest.mark.parametrize("line", RUNNABLE)
def test_runnable_example_succeeds(line: str) -> None:
    program, *arguments = shlex.split(line, comments=True)
    assert program == "iarnet"
    done = subprocess.run(
        [Path(sys.executable).parent / program, *arguments], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.strip()


def test_something_is_marked_as_runnable() -> None:
    assert RUNNABLE


def test_the_test_command_of_the_readme_is_what_ci_runs() -> None:
    assert re.search(r"^make test\b", (ROOT / "README.md").read_text(), re.MULTILINE)
    last = (ROOT / ".ci" / "run").read_text().splitlines()[-3:]
    assert last == [f"make --no-print-directory {target}" for target in ("test", "test-system", "journeys")]


def test_readme_is_short() -> None:
    assert len((ROOT / "README.md").read_text().splitlines()) <= 60


def summarize_status(record: Path) -> str:
    """Return a decision's status as the index shows it, such as `Partly superseded by 0014, 0102`."""
    status = record.read_text().partition("Status: ")[2].partition("\n\n")[0]
    if "superseded by" not in status.lower():
        return re.split(r"[.;]", status)[0]
    successors = sorted(set(re.findall(r"\[(\d{4})\]", status)))
    return f"{status.partition(' by')[0]} by {', '.join(successors)}"


def test_decisions_are_complete_and_indexed() -> None:
    files = sorted((ROOT / "docs" / "decisions").glob("[0-9]*.md"))
    index = (ROOT / "docs" / "decisions" / "README.md").read_text()
    rows = re.findall(r"^\| \[\d+\]\((\S+)\) \| .* \| (.*) \|$", index, re.MULTILINE)
    assert sorted(rows) == [(file.name, summarize_status(file)) for file in files]
    assert len({file.name[:4] for file in files}) == len(files)
    for file in files:
        text = file.read_text()
        assert text.startswith(f"# {file.name[:4]}: ")
        assert all(part in text for part in ("Status: ", "## Context", "## Decision", "## Consequences")), file.name


def test_every_workflow_is_documented() -> None:
    text = (ROOT / "docs" / "how-to" / "start-from-temporal.md").read_text()
    named = re.findall(r"^\| `(\w+)` \|", text, re.MULTILINE)
    assert sorted(named) == sorted(workflow.__name__ for workflow in WORKFLOWS)


def test_codes_in_the_table_of_failures_exist() -> None:
    text = (ROOT / "docs" / "how-to" / "troubleshooting.md").read_text()
    codes = set(re.findall(r"`([A-Z][a-z]+[A-Z]?\w*)`", text)) - {"X"}
    assert codes
    assert [code for code in codes if not hasattr(errors, code)] == []


CODE = [file for folder in ("iarnet", "activities", "workers", "api") for file in (ROOT / folder).rglob("*.py")]


def test_hints_name_no_api_routes() -> None:
    """Hints from the API are read in a terminal too, so they name CLI commands."""
    hints = [line for file in CODE for line in file.read_text().splitlines() if re.search(r"\bhint\b.*\"", line)]
    shown = [hint for hint in hints if re.search(r"(GET|PUT|POST|DELETE) /", hint)]
    assert [hint for hint in shown if "/endpoints/" not in hint] == [], "there is no command for those"


def test_overrides_in_hints_and_documents_are_valid() -> None:
    # Placeholders may contain dots: `{spec.component}.memory=`.
    texts = [re.sub(r"\{[^{}]*\}", "NAME", file.read_text()) for file in [*CODE, *DOCUMENTS]]
    fields = {field for text in texts for field in re.findall(r"--set [\w-]+\.([a-z_.]+)=", text)}
    assert len(fields) > 10
    unknown = [field for field in fields if _override_error(field).startswith("Unknown component field")]
    assert unknown == []


def _override_error(field: str) -> str:
    analysis = Analysis(tree="", components=(Component(name="web", kind="web", image="a"),))
    try:
        apply_overrides(analysis, AppOverrides(values={f"web.{field}": "1"}))
    except InvalidInput as error:
        return error.message
    return ""
