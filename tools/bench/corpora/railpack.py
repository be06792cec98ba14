"""Test cases from Railpack's `examples/*` and their plan snapshots (https://github.com/railwayapp/railpack).

A snapshot contains the start command and the installed tools. An example's `test.json` (JSON with comments) contains
the port of its HTTP check.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools.bench.corpora.case import CorpusCase

_INSTALLED = re.compile(r"install mise packages: (.*)")
# In order of precedence: a Ruby app may need Node.js to build, but rarely the reverse.
_LANGUAGES = (("gleam", "gleam"), ("elixir", "elixir"), ("cmake", "c++"), ("meson", "c++"), ("dotnet", "c#"),
              ("deno", "javascript"), ("go", "go"), ("rust", "rust"), ("ruby", "ruby"), ("java", "java"),
              ("python", "python"), ("node", "javascript"), ("bun", "javascript"))  # fmt: skip
_SHELLS = re.compile(r"^(?:sh|bash|zsh) \S+$|\.sh$")
_FRAMEWORKS = {"angular": "angular", "astro": "astro", "cra": "create-react-app", "next": "next", "nuxt": "nuxt",
               "remix": "remix", "svelte-kit": "sveltekit", "sveltekit": "sveltekit", "django": "django",
               "fastapi": "fastapi", "flask": "flask", "laravel": "laravel", "rails": "rails", "sinatra": "sinatra",
               "phoenix": "phoenix", "phx": "phoenix", "rocket": "rocket", "gin": "gin", "spring": "spring-boot",
               "luminus": "luminus", "vapor": "vapor", "fresh": "fresh", "fasthtml": "fasthtml",
               "tanstack": "tanstack-start", "expo": "expo"}  # fmt: skip


def load_cases(directory: Path) -> Iterator[CorpusCase]:
    for project in sorted(path for path in (directory / "examples").iterdir() if path.is_dir()):
        yield load_case(directory, project)


def is_corpus(directory: Path) -> bool:
    return (directory / "core" / "__snapshots__").is_dir() and (directory / "examples").is_dir()


def load_case(directory: Path, project: Path) -> CorpusCase:
    snapshot = directory / "core" / "__snapshots__" / f"TestGenerateBuildPlanForExamples_{project.name}_1.snap.json"
    plan = json.loads(snapshot.read_text()) if snapshot.exists() else {}
    start = plan.get("deploy", {}).get("startCommand")
    expected = _read_tests(project / "test.json")
    language = _PROVIDERS.get(_provider(project / "railpack.json")) or _language(plan, start)
    return CorpusCase(
        "railpack",
        project.name,
        project,
        language=language,
        framework=framework_from_name(project.name),
        start=start,
        ports=_ports(expected, start),
        components=1 if start else None,
    )


def framework_from_name(name: str) -> str | None:
    """Return the framework that an example's name mentions, if any."""
    words = f"-{name.replace('_', '-')}-"
    return next((framework for keyword, framework in _FRAMEWORKS.items() if f"-{keyword}-" in words), None)


_PROVIDERS = {"node": "javascript", "java": "java", "python": "python", "shell": "shell"}


def _provider(path: Path) -> str:
    """Return the provider that the project's own `railpack.json` selects, or ""."""
    found = re.search(r"\"provider\":\s*\"(\w+)\"", path.read_text()) if path.exists() else None
    return found[1] if found else ""


def _language(plan: dict[str, Any], start: str | None) -> str | None:
    commands = [command for step in plan.get("steps", []) for command in step.get("commands", [])]
    found = [_INSTALLED.fullmatch(command.get("customName") or "") for command in commands]
    tools = {tool.strip() for match in found if match for tool in match[1].split(",")}
    if start == "/start-container.sh":
        return "php"
    if start and _SHELLS.search(start) and "gleam" not in tools:
        return "shell"
    if not tools:
        return "html" if start and start.startswith("caddy") else None
    return next((language for tool, language in _LANGUAGES if tool in tools), None)


def _ports(tests: list[dict[str, Any]], start: str | None) -> tuple[int, ...] | None:
    """Return the tested ports, except those of Railpack's own static file and PHP servers."""
    if start and (start.startswith("caddy") or start == "/start-container.sh"):
        return None
    found = {check["internalPort"] for test in tests if (check := test.get("httpCheck")) and "internalPort" in check}
    return tuple(sorted(found)) or None


def _read_tests(path: Path) -> list[dict[str, Any]]:
    if not path.exists():
        return []
    text = re.sub(r"(?m)(^|[\s,\[{])//[^\n]*", r"\1", path.read_text())
    found: list[dict[str, Any]] = json.loads(re.sub(r",(\s*[\]}])", r"\1", text))
    return found
