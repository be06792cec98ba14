"""Application variables in Compose files: interpolation, required variables, secrets and file selection."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides
from iarnet.errors import InvalidInput, MissingVariable
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.variables import create_placeholder_references, format_variable_key, with_compose_files
from iarnet.planning.required_variables import check_required_variables, list_unset_variables

SECRET = create_placeholder_references(["KEY"])
DOCKERFILE = {"Dockerfile": "FROM busybox\nCMD sleep 1\n"}


def analyze_files(files: dict[str, str], **variables: str) -> Analysis:
    return analyze(InMemorySourceTree(files), variables=variables)


def service(*lines: str) -> str:
    return "services:\n  web:\n" + "".join(f"    {line}\n" for line in lines)


def read_env(analysis: Analysis) -> dict[str, dict[str, str | None]]:
    return {c.name: {variable.name: variable.value for variable in c.env} for c in analysis.components}


def test_variables_apply_to_every_field_and_precede_the_committed_env_file() -> None:
    compose = service(
        "image: app:${TAG}", "command: run --zone=$ZONE", 'environment: [ZONE, "URL=$URL", "KEPT=$KEPT"]'
    )
    dotenv = "TAG=old\nZONE=old\nKEPT=committed\nURL=http://${ZONE}.test\n"
    analysis = analyze_files({"compose.yaml": compose, ".env": dotenv}, TAG="2", ZONE="west")
    assert (analysis.components[0].image, analysis.components[0].command) == ("app:2", ("run", "--zone=west"))
    assert read_env(analysis) == {"web": {"ZONE": "west", "URL": "http://west.test", "KEPT": "committed"}}


def test_variables_stand_for_the_uncommitted_env_file() -> None:
    analysis = analyze_files({"compose.yaml": service("image: app", "env_file: .env")}, A="1", COMPOSE_PROFILES="x")
    assert read_env(analysis) == {"web": {"A": "1"}}


def test_all_missing_variables_are_reported_with_message_and_line() -> None:
    files = {
        "compose.yaml": service(
            "image: app",
            "env_file: web.env",
            "environment:",
            "  FIRST: ${A}",
            "  URL: db://${A:?ask the team}@db/${B?}",
            "  AGAIN: ${A}${EMPTY:?not empty}${BLANK?unused}",
        ),
        "web.env": "X=1\n\nY=${C:?for Y}\n",
    }
    missing = list_unset_variables(analyze_files(files, EMPTY="", BLANK=""))
    with pytest.raises(MissingVariable) as refused:
        check_required_variables("shop", missing)
    assert refused.value.message == (
        "Required variables are not set: A (compose.yaml:7): ask the team; B (compose.yaml:7); "
        "EMPTY (compose.yaml:8): not empty; C (web.env:3): for Y."
    )
    assert refused.value.where == "compose.yaml:7"
    assert "iarnet deploy shop --env A=VALUE --env B=VALUE --env EMPTY=VALUE --env C=VALUE" in refused.value.hint


@pytest.mark.parametrize("sample", [".env.example", "sample.env"])
def test_sample_supplies_only_optional_variables_and_says_so(sample: str) -> None:
    compose = service("image: app", "environment:", "  KEY: ${KEY:?choose one}", "  ZONE: $ZONE")
    files = {"compose.yaml": compose, sample: "KEY=changeme\nZONE=west\nUNUSED=1\n"}
    [missing] = analyze_files(files).compose_variables.missing
    assert (missing.name, missing.message) == ("KEY", f"choose one, {sample} has only an example")

    analysis = analyze_files(files, KEY="mine")
    assert not analysis.compose_variables.missing
    assert read_env(analysis) == {"web": {"KEY": "mine", "ZONE": "west"}}
    [warning] = [each for each in analysis.warnings if each.code == "sample-variables"]
    assert f"{sample} are used for ZONE." in warning.message
    assert not analyze_files(files | {".env": "KEY=committed\n"}).compose_variables.missing


@pytest.mark.parametrize("line", ["image: ${A:?}", "build: apps/x${A:?}", "ports: ['x${A:?}']\n    image: app"])
def test_missing_variable_is_reported_instead_of_its_consequences(line: str) -> None:
    analysis = analyze_files({"compose.yaml": service(line), **DOCKERFILE})
    assert [(each.name, each.line) for each in analysis.compose_variables.missing] == [("A", 3)]


@pytest.mark.parametrize("line", ["hostname: a$KEY", "ports: ['${KEY}:80']", "labels: {a: $KEY}", "build: $KEY"])
def test_secret_is_refused_where_it_cannot_stay_secret(line: str) -> None:
    with pytest.raises(InvalidInput, match=rf"KEY is a secret.* services\.web\.{line.partition(':')[0]}") as refused:
        analyze_files({"compose.yaml": service("image: app", line)}, **SECRET)
    assert refused.value.where == "compose.yaml:4"


def test_secret_is_checked_where_an_extension_is_used() -> None:
    anchor = "x-key: &key ${KEY}\n"
    analysis = analyze_files({"compose.yaml": anchor + service("image: app", "environment: {A: *key}")}, **SECRET)
    assert read_env(analysis) == {"web": {"A": SECRET["KEY"]}}
    with pytest.raises(InvalidInput, match=r"services\.web\.image"):
        analyze_files({"compose.yaml": anchor + service("image: *key")}, **SECRET)


def test_key_that_looks_like_a_placeholder_is_kept() -> None:
    analysis = analyze_files({"compose.yaml": service("image: app", "environment: [SECRET_KEY]")}, SECRET_KEY="7xxx1")
    assert read_env(analysis) == {"web": {"SECRET_KEY": "7xxx1"}}


def test_unused_variables_are_set_in_all_components_but_backing_services() -> None:
    compose = service("image: app", "ports: ['${PORT}:80']") + "  jobs: {image: app}\n  cache: {image: 'redis:7'}\n"
    variables = {"PORT": "8081", "LOG": "debug", "COMPOSE_PROFILES": "x"}
    values = {"jobs.env.LOG": "info"} | {format_variable_key(name): value for name, value in variables.items()}
    analysis = apply_overrides(analyze_files({"compose.yaml": compose}, **variables), AppOverrides(values=values))
    assert read_env(analysis) == {"web": {"LOG": "debug"}, "jobs": {"LOG": "info"}, "cache": {}}


PROJECT = {
    "compose.yml": service("image: app:base"),
    "compose.override.yml": service("image: app:dev") + "  debugger: {image: tools}\n",
    "ops/live.yml": service("image: app:live", "env_file: live.env"),
    "live.env": "MODE=live\n",
}


def test_default_override_is_reported() -> None:
    analysis = analyze_files(PROJECT)
    assert [c.image for c in analysis.components] == ["app:dev", "tools"]
    [warning] = [w for w in analysis.warnings if w.code == "override-merged"]
    assert "--compose-file compose.yml" in warning.message


@pytest.mark.parametrize(
    ("dotenv", "variables"),
    [
        ("COMPOSE_FILE=compose.yml:ops/live.yml", {}),
        ("COMPOSE_FILE=./compose.yml,ops/live.yml\nCOMPOSE_PATH_SEPARATOR=,", {}),
        ("COMPOSE_FILE=gone.yml\nCOMPOSE_PATH_SEPARATOR=,", with_compose_files({}, ["compose.yml", "ops/live.yml"])),
        ("", with_compose_files({"COMPOSE_PATH_SEPARATOR": ";"}, ["compose.yml", "ops/live.yml"])),
    ],
)
def test_selected_files_replace_the_override(dotenv: str, variables: dict[str, str]) -> None:
    analysis = analyze_files(PROJECT | {".env": dotenv}, **variables)
    assert [c.image for c in analysis.components] == ["app:live"]
    assert read_env(analysis) == {"web": {"MODE": "live"}}, "paths are relative to the first file"
    assert "override-merged" not in [w.code for w in analysis.warnings]


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("compose.yml:gone.yml", "'gone.yml' not found"),
        ("ops", "not found"),
        ("ops/../../compose.yml", "outside the repository"),
        ("/etc/compose.yml", "outside the repository"),
        (SECRET["KEY"], "COMPOSE_FILE is a secret"),
    ],
)
def test_invalid_selection_is_an_error(path: str, problem: str) -> None:
    with pytest.raises(InvalidInput, match=problem):
        analyze_files(PROJECT, COMPOSE_FILE=path)


@pytest.mark.parametrize(
    ("doublings", "line", "where"),
    [
        (24, "command: run", ".env:21"),
        (16, "command: " + "$A" * 100, "compose.yaml:4"),
        (16, f"env_file: [{', '.join(['more.env'] * 100)}]", "more.env:1"),
    ],
    ids=["env-file", "compose-file", "many-env-files"],
)
def test_expansion_is_limited(doublings: int, line: str, where: str) -> None:
    env_files = {".env": "A=x\n" + "A=$A$A\n" * doublings, "more.env": "B=$A\n"}
    with pytest.raises(InvalidInput, match="too many references") as raised:
        analyze_files(env_files | {"compose.yaml": service("image: app", line)})
    assert raised.value.where == where
