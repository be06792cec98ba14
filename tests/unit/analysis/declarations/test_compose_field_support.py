"""The Compose field support tables: the warnings they produce, and their agreement with docs/compose.md."""

from pathlib import Path

import pytest

from iarnet.analysis.declarations.compose.field_support import (
    SERVICE_FIELD_SUPPORT,
    TOP_LEVEL_FIELD_SUPPORT,
    ComposeFieldSupport,
    find_unapplied_compose_fields,
)
from iarnet.analysis.declarations.yaml_tree import parse_yaml

PAGE = Path(__file__).parents[4] / "docs/compose.md"


def unapplied_fields(text: str, table: dict[str, ComposeFieldSupport] | None = None) -> list[tuple[str, str, int]]:
    fields = parse_yaml(text, "compose.yaml").mapping("A service")
    return [
        (entry.name, entry.field.level, entry.node.line)
        for entry in find_unapplied_compose_fields(fields, table or SERVICE_FIELD_SUPPORT)
    ]


def markdown_row(name: str, field: ComposeFieldSupport) -> str:
    key, _, value = name.partition("=")
    return f"| `{key}{': ' if value else ''}{value}` | {field.note} |"


@pytest.mark.parametrize(("table", "title"), [(SERVICE_FIELD_SUPPORT, "services"), (TOP_LEVEL_FIELD_SUPPORT, "top")])
def test_documentation_matches_tables(table: dict[str, ComposeFieldSupport], title: str) -> None:
    text = PAGE.read_text().partition(f"<!-- {title} -->")[2].partition("<!-- end -->")[0]
    sections = {part.partition("\n")[0].strip(): part.splitlines() for part in text.split("### ")[1:]}
    for level in ("supported", "built-in", "no-effect", "blocked", "not-supported"):
        expected = [markdown_row(name, field) for name, field in sorted(table.items()) if field.level == level]
        listed = [line for line in sections.get(f"`{level}`", []) if line.startswith("| `")]
        assert listed == expected, level


def test_supported_fields_are_not_reported() -> None:
    assert (
        unapplied_fields(
            "image: x\nrestart: always\ndeploy: {replicas: 2, resources: {limits: {cpus: 1}}}\nx-mine: {a: b}"
        )
        == []
    )


def test_support_can_depend_on_value() -> None:
    text = (
        "privileged: false\nnetwork_mode: host\nipc: 'service:db'\nsecurity_opt: [no-new-privileges=true, seccomp=a]"
    )
    assert unapplied_fields(text) == [
        ("network_mode", "blocked", 2),
        ("ipc", "not-supported", 3),
        ("security_opt", "blocked", 4),
    ]
    assert unapplied_fields("network_mode: none") == []
    assert unapplied_fields("network_mode: 'container:x'") == [("network_mode", "not-supported", 1)]


def test_checks_nested_fields_and_user_defined_names() -> None:
    text = "build:\n  context: .\n  ssh: [default]\nnetworks:\n  back: {aliases: [a], priority: 3}\n"
    text += "ports: [{target: 1, name: n}]"
    assert unapplied_fields(text) == [
        ("build.ssh", "not-supported", 3),
        ("networks.back.priority", "no-effect", 5),
        ("ports.name", "no-effect", 6),
    ]
    assert unapplied_fields(
        "volumes:\n  data: {external: true}\n  own: {external: false}", dict(TOP_LEVEL_FIELD_SUPPORT)
    ) == [("volumes.data.external", "blocked", 2)]


def test_reports_unknown_fields() -> None:
    assert unapplied_fields("imgae: x\nhealthcheck: {tset: y}") == [
        ("imgae", "not-supported", 1),
        ("healthcheck.tset", "not-supported", 2),
    ]
