"""The lists of features and requirements name existing tests, and classify their limitations."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
FEATURES, REQUIREMENTS = ROOT / "docs" / "features.md", ROOT / "docs" / "requirements.md"
REQUIREMENT_COUNTS = {"IAR": 84, "CNET": 18, "RMA": 19, "ISA": 17, "UTO": 10, "CARD": 12, "ADD": 6}
LIMITATION_KINDS = ("Not built", "Not tested")


def read_rows(document: Path, first_heading: str) -> list[list[str]]:
    """Return the cells of every table whose first column has this heading."""
    tables = re.findall(rf"^\| {first_heading} \|.*\n.*\n((?:\|.*\n)+)", document.read_text(), re.MULTILINE)
    return [[cell.strip() for cell in row.split("|")[1:-1]] for table in tables for row in table.splitlines()]


def is_defined(node_id: str) -> bool:
    path, _, name = node_id.partition("::")
    file = ROOT / path
    return file.is_file() and bool(re.search(rf"^(async )?def {re.escape(name)}\(", file.read_text(), re.MULTILINE))


def is_classified(limitation: str) -> bool:
    """Return whether a cell is empty, or each of its lines starts with a kind of limitation."""
    labeled = rf"\*\*({'|'.join(LIMITATION_KINDS)}):\*\* \S"
    return not limitation or all(re.match(labeled, line) for line in limitation.split("<br>"))


@pytest.mark.parametrize(("document", "heading", "column"), [(FEATURES, "feature", 3), (REQUIREMENTS, "ID", 2)])
def test_every_row_names_existing_tests(document: Path, heading: str, column: int) -> None:
    rows = read_rows(document, heading)
    assert len(rows) > 20
    named = [(row[0], test.strip("`")) for row in rows for test in row[column].split("<br>")]
    assert [(row, test) for row, test in named if "::test_" not in test or not is_defined(test)] == []


def test_renamed_test_is_detected() -> None:
    assert is_defined("tests/unit/docs/test_features.py::test_renamed_test_is_detected")
    assert not is_defined("tests/unit/docs/test_features.py::test_renamed")
    assert not is_defined("tests/unit/docs/test_missing.py::test_renamed_test_is_detected")


def test_every_requirement_has_one_row() -> None:
    expected = [f"{prefix}-{n:02}" for prefix, count in REQUIREMENT_COUNTS.items() for n in range(1, count + 1)]
    assert [row[0] for row in read_rows(REQUIREMENTS, "ID")] == expected


def test_every_limitation_is_not_built_or_not_tested() -> None:
    limitations = {row[0]: row[3] for row in read_rows(REQUIREMENTS, "ID")}
    assert any(limitations.values())
    assert [name for name, limitation in limitations.items() if not is_classified(limitation)] == []


@pytest.mark.parametrize("limitation", ["No real GPU.", "**Not built:**", "**Not built:** A DHT.<br>No real GPU."])
def test_unclassified_limitation_is_detected(limitation: str) -> None:
    assert not is_classified(limitation)


def test_features_end_with_the_limitations() -> None:
    assert re.findall(r"^## (.*)", FEATURES.read_text(), re.MULTILINE)[-1] == "Limitations"
    assert tuple(re.findall(r"^### (.*)", FEATURES.read_text(), re.MULTILINE)) == LIMITATION_KINDS
