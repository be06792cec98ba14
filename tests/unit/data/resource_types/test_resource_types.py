"""Loading and rendering of resource types."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.data.resource_types.catalog import find_type_by_image, get_resource_type, load_builtin_types
from iarnet.data.resource_types.loader import parse_resource_type
from iarnet.data.resource_types.templates import (
    DECLARATION_FILE,
    render_binding_env,
    render_declaration,
    render_mount_path,
    resolve_settings,
)
from iarnet.errors import InvalidConfig, InvalidInput
from iarnet.models.component import Component
from iarnet.models.resource_type import PASSWORD_SECRET, RESOURCE_COMPONENT, ResourceType

ROOT = Path(__file__).parents[4]
TYPES = load_builtin_types()
DATA_TYPES = [name for name, each in TYPES.items() if not each.engine]
MINIMAL = "name: own\ncomponent:\n  image: own:1\n  health: none\n"
CUSTOM = """\
name: own
settings:
  greeting: {default: hello}
  workers: {type: integer, default: 2, minimum: 1, maximum: 8}
  debug: {type: boolean, default: false}
  version: {default: 5.20}
component:
  image: "own:{{version}}"
  health: none
  command: [printf, "%s|", "{{greeting}}", "{{workers}}", "{{debug}}", "{{name}}"]
  env: {GREETING: "{{greeting}}"}
"""


def parse(text: str) -> ResourceType:
    return parse_resource_type(text, "own.yaml", TYPES)


def render_component(resource_type: ResourceType, **settings: object) -> Component:
    analysis = analyze(InMemorySourceTree({DECLARATION_FILE: render_declaration(resource_type, "main", settings)}))
    assert analysis.warnings == ()
    (component,) = analysis.components
    return component


def test_every_file_is_a_built_in_type() -> None:
    files = (ROOT / "iarnet" / "data" / "resource_types" / "builtin").glob("*.yaml")
    assert {file.stem for file in files} == set(TYPES) == {each.name for each in TYPES.values()}


@pytest.mark.parametrize("name", DATA_TYPES)
def test_built_in_type_is_a_private_singleton_with_data(name: str) -> None:
    resource_type = TYPES[name]
    component = render_component(resource_type)
    assert (component.name, component.singleton) == (RESOURCE_COMPONENT, True)
    assert [volume.name for volume in component.volumes] == ["data"]
    assert all(port.publish == "no" for port in component.ports)
    assert component.secret_names == ({PASSWORD_SECRET} if resource_type.binding.port else set())
    assert not [variable for variable in component.env if variable.required]
    env = render_binding_env(resource_type, "main", {}, host="db")
    assert any("{secret}" in value for value in env.values()) == resource_type.has_password


@pytest.mark.parametrize("name", DATA_TYPES)
def test_built_in_type_is_documented(name: str) -> None:
    text, resource_type = (ROOT / "docs" / "resource-types.md").read_text(), TYPES[name]
    variables = ", ".join(f"`{variable}`" for variable in resource_type.binding.env)
    row = f"| `{name}` | `{render_component(resource_type).image}` | {variables} | "
    assert row in text
    assert (f"{row}volume |" in text) == (resource_type.backup is None)
    assert [setting for setting in resource_type.settings if f"`{setting}`" not in text] == []


@pytest.mark.parametrize(
    ("name", "driver"),
    [("postgres", "psycopg"), ("mysql", "pymysql"), ("mongodb", "pymongo"), ("rabbitmq", "pika"), ("redis", "redis")],
)
def test_type_runs_like_the_inferred_service(name: str, driver: str) -> None:
    files = {"requirements.txt": f"flask\n{driver}\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"}
    inferred = next(each for each in analyze(InMemorySourceTree(files)).components if each.image)
    managed = render_component(TYPES[name])
    for field in ("image", "kind", "ports", "capabilities"):
        assert getattr(managed, field) == getattr(inferred, field)
    assert set(inferred.volumes) <= set(managed.volumes)
    assert {(v.name, v.value) for v in inferred.env} <= {(v.name, v.value) for v in managed.env}


def test_settings_reach_the_component_and_the_binding() -> None:
    settings = {"version": 17, "user": "clerk", "database": "books", "memory": "1G", "cpu": "1500m", "storage": "2Gi"}
    component = render_component(TYPES["pgvector"], **settings)
    assert component.image == "pgvector/pgvector:pg17"
    resources = component.resources
    assert (resources.cpu_millis, resources.memory_bytes, resources.storage_bytes) == (1500, 10**9, 2 * 1024**3)
    env = render_binding_env(TYPES["pgvector"], "main", settings, host="db", port=20000)
    assert env["DATABASE_URL"] == "postgresql://clerk:{secret}@db:20000/books"
    assert [TYPES["pgvector"].get_major_version(each) for each in (settings, {})] == [17, 15]
    assert TYPES["redis"].get_major_version({"version": "latest"}) is None


def test_mounted_type_names_the_mount_point() -> None:
    assert render_mount_path(TYPES["duckdb"], "sales", {}) == "/mnt/sales"
    assert render_binding_env(TYPES["duckdb"], "sales", {}, path="/db") == {"DUCKDB_PATH": "/db/data.duckdb"}


@pytest.mark.parametrize(
    "value", ["a b", "'; echo x; '", "$(echo x) `echo x`", "x: [y", "{{workers}}", "${HOME}", ""]
)
def test_setting_stays_one_value(value: str) -> None:
    component = render_component(parse(CUSTOM), greeting=value, workers="3", debug="true")
    assert (component.image, [variable.value for variable in component.env]) == ("own:5.20", [value])
    output = subprocess.run(component.command or (), capture_output=True, text=True, timeout=60, check=True).stdout
    assert output == f"{value}|3|true|main|"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"greting": "x"}, "no setting 'greting'"),
        ({"workers": 0}, "at least 1"),
        ({"workers": 9}, "at most 8"),
        ({"workers": True}, "an integer"),
        ({"debug": "yes"}, "true or false"),
        ({"greeting": "two\nlines"}, "printable"),
        ({"greeting": ["list"]}, "single value"),
        ({"greeting": None}, "required"),
        ({"memory": "much"}, "memory"),
        ({"cpu": "-1"}, "cpu"),
    ],
)
def test_invalid_setting_is_rejected(settings: dict[str, object], message: str) -> None:
    with pytest.raises(InvalidInput, match=message) as raised:
        resolve_settings(parse(CUSTOM), settings)
    assert raised.value.where == f"settings.{next(iter(settings))}"
    assert raised.value.hint


def test_update_keeps_current_settings_and_refuses_immutable_ones() -> None:
    postgres = TYPES["postgres"]
    current = resolve_settings(postgres, {"database": "books"})
    assert resolve_settings(postgres, {"version": 16}, current) == current | {"version": "16"}
    with pytest.raises(InvalidInput, match="database cannot be changed"):
        resolve_settings(postgres, {"database": "app"}, current)
    with pytest.raises(InvalidInput, match="one of 15, 16, 17"):
        resolve_settings(postgres, {"version": "9"})
    with pytest.raises(InvalidInput, match="must match"):
        resolve_settings(postgres, {"user": "a@evil"})


def test_unknown_type_suggests_the_closest() -> None:
    with pytest.raises(InvalidInput, match="no resource type 'postgress'") as raised:
        get_resource_type(TYPES, "postgress")
    assert "'postgres'" in raised.value.hint


@pytest.mark.parametrize(
    ("text", "line", "message"),
    [
        ("- a list", 1, "must be a mapping"),
        ("name: [", 2, "Invalid YAML"),
        ("name: own\ncomponent: {health: none}", 2, "image is required"),
        ("name: own\ncomponent: {image: own}", 2, "health is required"),
        ("name: own\nextends: nothing", 2, "no type 'nothing'"),
        ("name: own\nservice: nothing", 2, "no service 'nothing'"),
        ("name: own\nextends: redis\nservice: redis", 3, "both"),
        (MINIMAL + "colour: red", 5, "colour"),
        (MINIMAL + "  publish: true", 5, "cannot have 'publish'"),
        (MINIMAL + "  command: a line", 5, "must be a list"),
        (MINIMAL + "  secrets: {KEY: other/key}", 5, "`password`"),
        (MINIMAL + "  ports: [70000]", 3, "65535"),
        (MINIMAL + "  user: '{{typo}}'", 1, "{{typo}}"),
        (MINIMAL + "binding: {port: 80}", 5, "not one of the component's ports"),
        (MINIMAL + "binding: {env: {KEY: '{{password}}'}}", 1, "{{password}}"),
        (MINIMAL + "binding: {mount: {volume: data, path: /mnt}}", 1, "not declared"),
        (MINIMAL + "settings: {host: {}}", 1, "cannot be named 'host'"),
        (MINIMAL + "settings: {size: {type: integer, default: big}}", 5, "must be an integer"),
        (MINIMAL + "settings: {size: {pattern: '('}}", 5, "regular expression"),
        (MINIMAL + "backup: {dump: [dump]}", 5, "backup.restore"),
        (MINIMAL + "engine: {port: 80, formats: [gguf]}", 5, "not one of the component's ports"),
        (MINIMAL + "engine: {port: 80, formats: [gguf], gpu_settings: {tag: cuda}}", 1, "not a setting"),
        (MINIMAL + "upgrade: restore", 1, "requires backup commands"),
        (MINIMAL + "rotate: [passwd]", 1, "requires a password"),
        ("name: own\nextends: mysql\nbackup: null", 1, "old password"),
    ],
)
def test_invalid_file_is_rejected_with_its_line(text: str, line: int, message: str) -> None:
    with pytest.raises(InvalidConfig, match=re.escape(message)) as raised:
        parse(text)
    assert raised.value.where == f"own.yaml:{line}"
    assert raised.value.hint


def test_examples_of_the_guide_load() -> None:
    text = (ROOT / "docs" / "how-to" / "add-a-resource-type.md").read_text()
    blocks = [block for block in re.findall(r"```yaml\n(.*?)```", text, re.DOTALL) if "name" in yaml.safe_load(block)]
    nats, postgis = map(parse, blocks)
    assert render_component(nats).secret_names == {PASSWORD_SECRET}
    assert (render_component(postgis).image, postgis.backup) == ("postgis/postgis:15-3.5", TYPES["postgres"].backup)


@pytest.mark.parametrize(
    ("image", "name"),
    [
        ("postgres", "postgres"),
        ("docker.io/library/postgres:16-alpine", "postgres"),
        ("localhost:5000/mirror/library/mongo:7@sha256:00", "mongodb"),
        ("pgvector/pgvector:pg17", "pgvector"),
        ("mariadb:11", "mariadb"),
        ("bitnami/redis", None),
        ("busybox:stable", None),
        ("rabbitmq:3", None),
    ],
)
def test_type_with_backup_commands_is_found_by_image(image: str, name: str | None) -> None:
    assert find_type_by_image(image) == TYPES.get(name or "")
