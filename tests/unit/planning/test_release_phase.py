"""When the commands of a release phase are due, and which databases count as external."""

import json
from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.errors import InvalidComponent
from iarnet.models.app import AppOverrides, JobHistory, Revision
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.desired_state import build_instance_specs
from iarnet.planning.diff import DesiredInstance, InstanceDiffInput, diff_instances
from iarnet.planning.release_phase import (
    ReleasePlanner,
    add_release_steps,
    find_external_database,
    suggest_schema_command,
    suggest_schema_setting,
)

FILES = {
    "requirements.txt": "flask\nalembic\npsycopg2\n",
    "alembic.ini": "",
    "app.py": "import os\nfrom flask import Flask\napp = Flask(__name__)\nos.environ['DATABASE_URL']\n",
    "Procfile": "web: gunicorn app:app\nworker: python work.py\n",
    "work.py": "",
}
DATA = [VolumeRecord(app="shop", key="postgres/data", provider_id="p")]


def build_revision(image: str = "one", files: dict[str, str] | None = None, **values: str) -> Revision:
    settings = AppOverrides(values={f"web.{key.replace('__', '.')}": value for key, value in values.items()})
    analysis = apply_overrides(analyze(InMemorySourceTree(FILES | (files or {}))), settings)
    return Revision(
        **{"app": "shop", "number": 1, "commit": "c", "tree": "t", "created_at": datetime(2026, 1, 1, tzinfo=UTC)},
        components=analysis.components,
        edges=analysis.edges,
        images={each.name: each.image or image for each in analysis.components},
        settings=settings,
    )


def plan(
    revision: Revision, previous: Revision | None, request: dict[str, Any] | None = None, **facts: Any
) -> tuple[dict[str, Any], list[str]]:
    specs = [spec for each in revision.components for spec in build_instance_specs(revision, each, {}, "o", 1)]
    operations, _ = diff_instances(InstanceDiffInput([DesiredInstance(s, "p") for s in specs], (), revision.edges))
    change = ChangeRequest(app="shop", **request or {})
    planner = ReleasePlanner(change, revision, previous, 1, **{"volumes": DATA} | facts)
    steps, notes = planner.select_steps(operations, revision.images)
    return {op.id: op for op in add_release_steps(operations, revision, steps)}, notes


def list_kinds(*arguments: Any, **facts: Any) -> list[str]:
    return [step.kind for op in plan(*arguments, **facts)[0].values() for step in op.release_steps]


def test_first_replica_migrates_before_the_others_and_the_workers() -> None:
    operations, _ = plan(build_revision(replicas="2"), None)
    assert [id for id, op in operations.items() if op.release_steps] == ["deploy.web.0"]
    assert "deploy.postgres.0" in operations["deploy.web.0"].after
    assert all("deploy.web.0" in operations[id].after for id in ("deploy.web.1", "deploy.worker.0"))


@pytest.mark.parametrize("cause", ["rollback", "rollout", "restart", "heal", "recover", "migrate", "autoscale"])
def test_only_an_empty_database_is_migrated_by_a_return_or_a_repair(cause: str) -> None:
    change = (build_revision(), build_revision("two"), {"cause": cause, "revision": 1})
    assert list_kinds(*change) == []
    assert list_kinds(*change, volumes=[]) == ["migration"]


def test_variable_does_not_run_a_version_that_a_newer_one_has_followed() -> None:
    old, changed = build_revision(), build_revision(env__FLAG="1")
    [first], [second] = (plan(each, None)[0]["deploy.web.0"].release_steps for each in (old, build_revision("two")))
    history = JobHistory(completed=(first.version, second.version), last_started=second.version)
    request = {"cause": "configure", "revision": 1}
    assert list_kinds(changed, old, request) == ["migration"]
    assert list_kinds(changed, old, request, histories={"web.migration": history}) == []
    moved = build_revision(env__DATABASE_URL="postgres://postgres/other")
    assert list_kinds(moved, old, request, histories={"web.migration": history}) == ["migration"]


def test_setup_command_spares_data_that_precedes_the_application() -> None:
    revision = build_revision(setup_command="flask init-db", release_command="none")
    assert list_kinds(revision, None, volumes=[]) == ["setup"]
    assert list_kinds(revision, None) == []
    assert "iarnet exec -a shop web -- flask init-db" in plan(revision, None)[1][0]
    assert list_kinds(revision, revision, volumes=[]) == []


@pytest.mark.parametrize(
    ("name", "value", "is_external"),
    [
        ("DATABASE_URL", "postgres://a:b@db.example.org:5432/c", True),
        ("SQLALCHEMY_URI", "postgresql+psycopg://10.0.0.5/c", True),
        ("DB_HOST", "db.example.org", True),
        ("DATABASE_URL", "postgres://a:b@postgres/c", False),
        ("DATABASE_URL", "sqlite:////data/db", False),
        ("REDIS_URL", "redis://cache.example.org", False),
    ],
)
def test_external_database(name: str, value: str, *, is_external: bool) -> None:
    revision = build_revision(**{f"env__{name}": value})
    web = revision.get_component("web")
    assert web
    found = find_external_database(revision, web, {each.name: each.value or "" for each in web.env}, ())
    assert found == (name if is_external else "")


@pytest.mark.parametrize(("setting", "kinds"), [("", []), ("auto", ["migration"]), ("make db", ["release"])])
def test_external_database_needs_consent(setting: str, kinds: list[str]) -> None:
    revision = build_revision(release_command=setting) if setting else build_revision()
    assert list_kinds(revision, None, external={"web": "DATABASE_URL"}) == kinds


@pytest.mark.parametrize(
    ("values", "setting"),
    [
        ({}, "setup_command=COMMAND"),
        ({"release_command": "none"}, "release_command=auto"),
        ({"env__DB_HOST": "db.example.org"}, "release_command=auto"),
    ],
)
def test_remedy_for_a_missing_table_does_not_repeat_what_has_run(values: dict[str, str], setting: str) -> None:
    revision = build_revision("one", None, **values)
    web = revision.get_component("web")
    assert web
    assert suggest_schema_setting(revision, web) == f"web.{setting}"


@pytest.mark.parametrize(
    ("files", "remedies"),
    [
        ({"README.md": "$ flask init-db  # once\nflask run\n`flask drop-db`"}, ["='flask --app app:app init-db'`"]),
        ({"README.md": "    python manage.py createsuperuser"}, ["web -- python manage.py createsuperuser`"]),
        ({"app.json": json.dumps({"scripts": {"postdeploy": "./seed"}})}, ["web.setup_command=./seed`"]),
        ({"README.md": "flask db upgrade\nflask translate init <language>"}, []),
    ],
)
def test_setup_commands_are_only_offered(files: dict[str, str], remedies: list[str]) -> None:
    revision = build_revision(files=files, release_command="none")
    notes = plan(revision, None)[1]
    assert all(remedy in note for remedy, note in zip(remedies, notes, strict=True))
    assert list_kinds(revision, None) == plan(revision, revision)[1] == []


@pytest.mark.parametrize(
    "files",
    [
        {"Procfile": FILES["Procfile"] + "release: alembic upgrade heads\n"},
        {"Procfile": FILES["Procfile"] + "release: poetry run alembic upgrade heads\n"},
        {"fly.toml": '[deploy]\nrelease_command = "alembic upgrade heads"\n'},
        {"railway.json": '{"deploy": {"preDeployCommand": ["alembic upgrade heads"]}}'},
        {"render.yaml": "services: [{type: web, name: web, preDeployCommand: alembic upgrade heads}]"},
    ],
)
def test_platforms_release_command_replaces_the_detected_one(files: dict[str, str]) -> None:
    steps = [step for op in plan(build_revision(files=files), None)[0].values() for step in op.release_steps]
    assert [step.command for step in steps] == [("alembic", "upgrade", "heads")]


@pytest.mark.parametrize("command", ["auto", "none", "make db && make 'more db'"])
def test_commands_survive_an_export(command: str) -> None:
    overrides = AppOverrides(values={"web.release_command": command, "web.setup_command": "flask init-db"})
    analysis = apply_overrides(analyze(InMemorySourceTree(FILES)), overrides)
    again = analyze(InMemorySourceTree(FILES | {"iarnet.yaml": export_iarnet_yaml(analysis, overrides)[0]}))
    assert {c.name: c.release for c in again.components} == {c.name: c.release for c in analysis.components}


def test_auto_needs_a_detected_migration_tool() -> None:
    with pytest.raises(InvalidComponent) as raised:
        analyze(InMemorySourceTree({"iarnet.yaml": "components: {web: {image: nginx, release_command: auto}}"}))
    assert raised.value.where == "iarnet.yaml:1"


def test_setup_command_that_has_run_is_offered_with_exec() -> None:
    revision, command = build_revision(setup_command="flask init-db"), "`iarnet exec -a shop web -- flask init-db`"
    web = revision.get_component("web")
    assert web
    assert command in suggest_schema_command(revision, web, is_running=True)
    assert command not in suggest_schema_command(revision, web, is_running=False)
    assert plan(revision, revision)[1] == []
    [warning] = plan(revision, revision, {"settings": {"web.setup_command": "flask init-db"}})[1]
    assert command in warning
