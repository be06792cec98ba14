"""Test cases from Alizer's Go tests and its `git_test.json` (https://github.com/devfile/alizer).

The Go tests refer to projects in `resources/projects`. Port tests that set environment variables are skipped, because
the analysis does not read the environment. `git_test.json` describes repositories checked out next to it.
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools.bench.corpora.case import CorpusCase

_TEST = re.compile(r"^func Test\w+\(t \*testing\.T\) \{\n(.*?)^\}", re.MULTILINE | re.DOTALL)
_COMPONENTS = re.compile(r'isComponentsInProject\(t, "([^"]+)", (\d+), "([^"]+)", "[^"]*"\)')
_LANGUAGE = re.compile(r'isLanguageInProject\(t, "([^"]+)", "([^"]+)", \[\]string\{[^}]*\}, \[\]string\{([^}]*)\}\)')
_PORTS = re.compile(r'testPortDetectionInProject\(t, "([^"]+)", \[\]int\{([\d, ]*)\}\)')
_LANGUAGES = {"visual basic .net": "vb", "java": "java"}
_NO_FRAMEWORK = re.compile(r"net(coreapp)?\d")


def is_corpus(directory: Path) -> bool:
    return (directory / "test" / "apis").is_dir() and (directory / "resources" / "projects").is_dir()


def has_repository_list(directory: Path) -> bool:
    return (directory / "git_test.json").exists()


def load_cases(directory: Path) -> Iterator[CorpusCase]:
    expectations: dict[str, dict[str, Any]] = defaultdict(dict)
    for file in sorted((directory / "test" / "apis").glob("*.go")):
        for body in _TEST.findall(file.read_text()):
            _parse_test(body, expectations)
    projects = directory / "resources" / "projects"
    for name, expected in sorted(expectations.items()):
        if name and (projects / name).is_dir():
            yield CorpusCase("alizer", name, projects / name, **expected)


def _parse_test(body: str, expectations: dict[str, dict[str, Any]]) -> None:
    for name, count, language in _COMPONENTS.findall(body):
        expectations[name] |= {
            "components": int(count),
            "language": _LANGUAGES.get(language.lower(), language.lower()),
        }
    for name, language, frameworks in _LANGUAGE.findall(body):
        names = [text.strip().strip('"') for text in frameworks.split(",") if text.strip()]
        expectations[name]["language"] = _LANGUAGES.get(language, language)
        if names and not _NO_FRAMEWORK.match(names[0]):
            expectations[name]["framework"] = names[0]
    if "Setenv" not in body:
        for name, numbers in _PORTS.findall(body):
            expectations[name]["ports"] = (
                tuple(int(number) for number in numbers.split(",") if number.strip()) or None
            )


def load_repository_cases(directory: Path) -> Iterator[CorpusCase]:
    """Yield a case for each repository in `git_test.json` that is checked out."""
    for entry in json.loads((directory / "git_test.json").read_text()):
        path = directory / entry["directory"]
        if not path.is_dir():
            continue
        components = entry["components"]
        first = (components[0].get("languages") or [{}])[0] if len(components) == 1 else {}
        name = str(first.get("name", "")).lower()
        yield CorpusCase(
            "git_test",
            entry["directory"],
            path,
            language=_LANGUAGES.get(name, name or None),
            framework=next((f.lower() for f in first.get("frameworks") or []), None),
            ports=tuple(components[0].get("ports") or ()) or None if len(components) == 1 else None,
            components=len(components),
        )
