"""Overrides that add, remove and connect components, and their export as `iarnet.yaml`."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from iarnet.analysis.engine import analyze
from iarnet.analysis.export_comparison import compare_export
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overlay_source_tree import OverlaySourceTree
from iarnet.analysis.overrides import apply_overrides, validate_override_values
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component, EnvVar
from iarnet.sources.directory_tree import DirectoryTree

ROOT = Path(__file__).parents[3]
EXAMPLES = ("shop", "compose-notes", "go-hello", "java-hello", "monorepo", "procfile-queue", "static-site")
WEB = {"iarnet.yaml": "components:\n  web: {image: 'nginx:stable', kind: web, ports: [80]}\n"}


def read_example(name: str) -> dict[str, bytes]:
    tree = DirectoryTree(ROOT / "examples" / name)
    return dict(zip(tree.paths(), tree.read_all(tree.paths()), strict=True))


def override(files: dict[str, Any], values: dict[str, str], app: str = "") -> Analysis:
    return apply_overrides(analyze(InMemorySourceTree(files)), AppOverrides(values=values), app)


def get_component(analysis: Analysis, name: str) -> Component:
    return next(c for c in analysis.components if c.name == name)


def get_env(analysis: Analysis, name: str) -> dict[str, EnvVar]:
    return {each.name: each for each in get_component(analysis, name).env}


def summarize(analysis: Analysis) -> tuple[dict[str, Any], set[tuple[str, str, str]]]:
    """Return what determines the running containers."""
    components = {c.name: c.model_dump(exclude={"start_command"}) for c in analysis.components}
    return components, {(e.from_, e.to, e.condition) for e in analysis.edges}


def test_added_database_is_connected_with_a_secret_of_the_application() -> None:
    found = override(WEB, {"web.needs.db": "healthy", "db.add": "postgres:15"}, "shop")
    db = get_component(found, "db")
    assert (db.kind, [v.path for v in db.volumes]) == ("database", ["/var/lib/postgresql/data"])
    assert db.secret_names == {"apps/shop/db/password"}
    assert get_env(found, "web")["DATABASE_URL"] == EnvVar(
        name="DATABASE_URL", value="postgresql://app:{secret}@db:5432/app", secret="apps/shop/db/password"
    )
    assert [(e.from_, e.to, e.type, e.env) for e in found.edges] == [("web", "db", "database", "DATABASE_URL")]


def test_added_image_is_located_and_checked_at_its_overridden_port() -> None:
    found = override(WEB, {"web.needs.my-api": "started", "my-api.add": "example/api", "my-api.port": "9000"})
    assert get_env(found, "web")["MY_API_URL"].value == "http://my-api:9000"
    health = get_component(found, "my-api").health
    assert health
    assert (health.type, health.port) == ("tcp", 9000)


def test_connection_keeps_a_variable_that_has_a_value() -> None:
    found = override(WEB, {"cache.add": "redis:7", "web.needs.cache": "healthy", "web.env.REDIS_URL": "redis://x"})
    assert get_env(found, "web")["REDIS_URL"].value == "redis://x"


def test_replacing_a_service_points_its_clients_to_the_new_one() -> None:
    values = {"redis.remove": "true", "redis.memory": "1Gi", "cache.add": "redis:7", "api.needs.cache": "healthy"}
    found = override(read_example("shop"), values)
    assert "redis" not in {c.name for c in found.components} | {e.to for e in found.edges}
    assert get_env(found, "api")["REDIS_URL"].value == "redis://cache:6379/0"
    assert get_env(found, "worker")["REDIS_URL"].value is None
    assert "worker no longer gets the address of redis in REDIS_URL." in [w.message for w in found.warnings]


def test_dependency_is_removed_or_changed() -> None:
    found = override(read_example("shop"), {"web.needs.api": "none", "api.needs.redis": "started"})
    edges = {(e.from_, e.to): e.condition for e in found.edges}
    assert ("web", "api") not in edges
    assert edges["api", "redis"] == "started"


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("db.add", "two words", "is not an image name"),
        ("web.remove", "yes", "is not true"),
        ("web.needs.web", "healthy", "cannot depend on itself"),
        ("web.needs.db", "soon", "is not a valid condition"),
    ],
)
def test_malformed_override_is_refused_without_an_analysis(key: str, value: str, message: str) -> None:
    with pytest.raises(InvalidInput, match=message) as raised:
        validate_override_values({key: value})
    assert raised.value.where == key


@pytest.mark.parametrize(
    ("values", "message"),
    [({"web.needs.db": "healthy"}, "'db' does not exist"), ({"api.add": "x"}, "already exists")],
)
def test_override_that_contradicts_the_analysis_is_refused(values: dict[str, str], message: str) -> None:
    validate_override_values(values)
    with pytest.raises(InvalidInput, match=message):
        override(read_example("shop"), values)


@pytest.mark.parametrize("example", EXAMPLES)
def test_export_describes_the_same_application(example: str) -> None:
    files = read_example(example)
    before = analyze(InMemorySourceTree(files))
    content, _ = export_iarnet_yaml(before, AppOverrides())
    assert summarize(analyze(InMemorySourceTree({**files, "iarnet.yaml": content}))) == summarize(before)


def test_export_replaces_the_overrides_and_stays_valid_with_them() -> None:
    values = {
        "db.add": "postgres:15",
        "web.needs.db": "healthy",
        "web.replicas": "2",
        "web.env.PRICE": "$5: 007",
        "web.command": "echo 'a b' && sleep 1",
        "web.placement.region": "eu",
        "web.ejection.for": "1m",
        "web.drain_timeout": "5s",
    }
    before = override(WEB, values)
    content, notes = export_iarnet_yaml(before, AppOverrides(values=values))
    assert notes == ()
    assert summarize(override({"iarnet.yaml": content}, {})) == summarize(before)
    assert summarize(override({"iarnet.yaml": content}, values)) == summarize(before)


def test_export_omits_secrets_and_application_variables_and_reports_omissions() -> None:
    overrides = AppOverrides(
        values={"*.env.MODE": "private", "web.entrypoint": "none"}, secrets={"web.env.TOKEN": "team/token"}
    )
    content, notes = export_iarnet_yaml(apply_overrides(analyze(InMemorySourceTree(WEB)), overrides), overrides)
    assert "private" not in content
    assert "team/token" not in content
    assert yaml.safe_load(content)["components"]["web"]["secrets"] == {"TOKEN": None}
    assert len(notes) == 1
    assert "entrypoint" in notes[0]


@pytest.mark.parametrize(
    ("example", "values", "notes"),
    [
        ("shop", {"api.replicas": "2", "api.env.MODE": "fast", "mail.add": "example/mail"}, []),
        ("shop", {"api.replicas": "2", "redis.remove": "true"}, ["keep them: redis.remove."]),
        ("shop", {"api.needs.redis": "none", "*.env.MODE": "fast"}, ["keep them: *.env.MODE, api.needs.redis."]),
        ("shop", {"docs.add": "mongo:7", "api.needs.docs": "healthy"}, ["api loses env.MONGODB_URI, env.MONGO_URL."]),
        ("java-hello", {"api.command": "run"}, ["keep them: api.command.", "api has a different build."]),
        (
            "compose-notes",
            {"db.remove": "true"},
            ["postgres.remove=true.", *["gains env.DATABASE_URL, needs.postgres."] * 2],
        ),
    ],
)
def test_export_is_compared_with_its_own_analysis(example: str, values: dict[str, str], notes: list[str]) -> None:
    tree, overrides = InMemorySourceTree(read_example(example)), AppOverrides(values=values)
    expected = apply_overrides(analyze(tree), overrides)
    content, _ = export_iarnet_yaml(expected, overrides)
    found = compare_export(expected, analyze(OverlaySourceTree(tree, {"iarnet.yaml": content})), overrides)
    assert len(found) == len(notes), found
    assert all(note.endswith(end) for note, end in zip(found, notes, strict=True)), found
