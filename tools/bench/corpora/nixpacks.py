"""Test cases from Nixpacks' `examples/*` and their plan snapshots (https://github.com/railwayapp/nixpacks).

A snapshot contains the start command, and the language and framework in `NIXPACKS_METADATA`.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools.bench.corpora.case import CorpusCase
from tools.bench.corpora.railpack import framework_from_name

_LANGUAGES = {"node": "javascript", "deno": "javascript", "staticfile": "html", "lunatic": "rust"}


def is_corpus(directory: Path) -> bool:
    return (directory / "tests" / "snapshots").is_dir() and (directory / "examples").is_dir()


def load_cases(directory: Path) -> Iterator[CorpusCase]:
    """Yield a case for each example. Snapshots taken with other settings match no example name and are ignored."""
    for project in sorted(path for path in (directory / "examples").iterdir() if path.is_dir()):
        name = project.name.replace("-", "_")
        plan = _read_plan(directory / "tests" / "snapshots" / f"generate_plan_tests__{name}.snap")
        metadata = str(plan.get("variables", {}).get("NIXPACKS_METADATA", "")).split(",")
        start = (plan.get("start") or {}).get("cmd")
        yield CorpusCase(
            "nixpacks",
            project.name,
            project,
            language=_LANGUAGES.get(metadata[0], metadata[0] or None),
            framework=framework_from_name(project.name),
            start=start,
            components=1 if start else None,
        )


def _read_plan(path: Path) -> dict[str, Any]:
    if not path.exists():
        return {}
    plan: dict[str, Any] = json.loads(path.read_text().split("---\n", 2)[2])
    return plan
