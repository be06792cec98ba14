"""The settings in `iarnet.yaml`: errors, the schema, the documented examples and the first file."""

import json
import re
from pathlib import Path

import jsonschema
import pytest
import yaml

from iarnet.analysis.declarations.schema import update_schema
from iarnet.analysis.declarations.settings import TOP_LEVEL_KEYS
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.starter_file import render_starter_file
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import Analysis

DOCS = Path(__file__).parents[4] / "docs"
SCHEMA = (DOCS / "schemas/iarnet.schema.json").read_text()
COMPOSE = {"compose.yaml": "services: {web: {image: nginx, ports: ['80']}}"}
DOCKERFILE = {"Dockerfile": "FROM nginx\nEXPOSE 80\n"}


def analyze_with(text: str, files: dict[str, str] = COMPOSE) -> Analysis:
    return analyze(InMemorySourceTree({**files, "iarnet.yaml": text}))


@pytest.mark.parametrize(
    ("text", "line", "expected"),
    [
        ("version: 1\nbackups:\n  every_hours: 6", 2, "Did you mean 'backup_schedule'?"),
        ("domains:\n  - host: a.org\n    componnet: web", 3, "Did you mean 'component'?"),
        ("backup_schedule:\n  retenton:\n    last: 1", 2, "Did you mean 'retention'?"),
        ("routes:\n  to:\n    component: web\n    to:\n      - {component: web, wieght: 1}", 5, "mean 'weight'?"),
        ("alert_rules:\n  a:\n    condition:\n      type: threshold\n      abov: 1", 5, "Did you mean 'above'?"),
        ("autoscalers:\n  web:\n    max_replicas: 0", 3, "greater than or equal to 1"),
        ("domains: a.org", 1, "must be a list"),
        ("bindings:\n  - resource: a\n  - resource: a", 3, "declared twice"),
        ("domains: [{host: '*.a.org', component: web}]", 1, "wildcard"),
        ("bindings: [{resource: a, replaces: db, copy_data: true}]", 1, "overwrite"),
        ("previews: {repositories: ['https://evil.example.org/a']}", 1, "Git credential"),
        ("alert_rules: {a: {app: bank, condition: {type: event, events: ['*']}}}", 1, "its own application"),
        ("source: {url: 'https://evil.example.org/a'}", 1, "unknown key"),
        ("rollout: {strategy: canary}", 1, "only to declared components"),
    ],
)
def test_error_has_its_line(text: str, line: int, expected: str) -> None:
    with pytest.raises(InvalidComponent) as error:
        analyze_with(text)
    assert error.value.where == f"iarnet.yaml:{line}"
    assert expected in f"{error.value.message} {error.value.hint}"


def test_schema_is_current() -> None:
    assert update_schema(SCHEMA) == SCHEMA, "Run `make openapi`."
    assert json.loads(SCHEMA)["properties"].keys() == {*TOP_LEVEL_KEYS}


def test_documented_examples_are_valid_and_cover_every_key() -> None:
    pages = "".join((DOCS / name).read_text() for name in ("iarnet-yaml.md", "how-to/declare-an-application.md"))
    examples = re.findall(r"```yaml\n(.*?)```", pages, re.DOTALL)
    for example in examples:
        jsonschema.validate(yaml.safe_load(example), json.loads(SCHEMA))
        analyze_with(example)
    assert {key for example in examples for key in yaml.safe_load(example)} == {*TOP_LEVEL_KEYS}


@pytest.mark.parametrize(("files", "has_components"), [(COMPOSE, False), (DOCKERFILE, True), ({}, False)])
def test_starter_file_changes_nothing_and_its_examples_are_valid(files: dict[str, str], has_components: bool) -> None:
    text, names = render_starter_file(InMemorySourceTree(files), "My Shop")
    assert ("components" in yaml.safe_load(text)) == has_components
    found = analyze_with(re.sub(r"(?m)^# ", "", text), files).components
    assert [each.name for each in found] == (names or ["web"])
    if files:
        assert found == analyze(InMemorySourceTree(files)).components


def test_starter_file_copies_nothing_from_an_env_file() -> None:
    code = "require('dotenv').config(); require('http').createServer(process.env.API_URL).listen(3000)"
    package = '{"scripts": {"start": "node app.js"}, "dependencies": {"dotenv": "16", "pg": "8"}}'
    env = "API_URL=http://localhost:3000/hunter2\nDATABASE_URL=postgres://app:hunter2@localhost/app\n"
    text, names = render_starter_file(
        InMemorySourceTree({"app.js": code, "package.json": package, ".env": env}), "shop"
    )
    assert names
    assert "hunter2" not in text
