"""Build arguments and build secrets, from their declaration to the inputs and warnings of a plan."""

from datetime import UTC, datetime

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides, validate_override_values
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.apps.environments.promoted_revision import promote_images
from iarnet.errors import InvalidInput, MissingVariable
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides, Revision
from iarnet.models.component import BuildSpec, Component, EnvVar
from iarnet.models.variables import format_secret_reference
from iarnet.planning.build_inputs import bind_build_inputs, describe_build_inputs, list_explicit_variables
from iarnet.planning.desired_state import validate_component

DOCKERFILE = """\
FROM busybox:stable
ARG NPM_TOKEN
ARG NEXT_PUBLIC_SITE
ARG APP_URL
RUN mkdir /www && echo "token_length=${#NPM_TOKEN} site=$NEXT_PUBLIC_SITE url=$APP_URL" > /www/index.html
EXPOSE 8080
CMD ["httpd", "-f", "-p", "8080", "-h", "/www"]
"""
NODE = {
    "package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
    "a.js": "require('express')().listen(3000)",
}
REFERENCE = format_secret_reference("a" * 24)


def plan_build(
    files: dict[str, str], values: dict[str, str] | None = None, secrets: dict[str, str] | None = None
) -> tuple[BuildSpec, list[str]]:
    """Return the build of the only component, with overrides whose keys lack its name, and the plan's warnings."""
    analysis = analyze(InMemorySourceTree(files))
    name = analysis.components[0].name
    values, secrets = ({f"{name}.{k}": v for k, v in (each or {}).items()} for each in (values, secrets))
    overrides = AppOverrides(values=values, secrets=secrets)
    [component] = apply_overrides(analysis, overrides).components
    explicit = list_explicit_variables(component, analysis, overrides)
    assert component.build
    bound = bind_build_inputs(component, component.build.dockerfile_inline or files["Dockerfile"], explicit)
    assert bound.build
    return bound.build, describe_build_inputs(bound, bound.build.dockerfile_inline or files["Dockerfile"], explicit)


def test_plain_variables_reach_declared_args_and_a_secret_gets_a_warning() -> None:
    """Case build-settings."""
    values = {"env.NEXT_PUBLIC_SITE": "Shop", "env.APP_URL": "https://shop.example.org", "env.OTHER": "1"}
    build, [warning] = plan_build({"Dockerfile": DOCKERFILE}, values, {"env.NPM_TOKEN": "case/token"})
    assert (build.args, build.secrets) == ({"NEXT_PUBLIC_SITE": "Shop", "APP_URL": "https://shop.example.org"}, ())
    assert "--secret web.build.NPM_TOKEN=NAME" in warning
    both = {"env.NPM_TOKEN": "case/token", "build.NPM_TOKEN": "case/token"}
    assert plan_build({"Dockerfile": DOCKERFILE}, values, both)[1] == []


def test_argument_takes_precedence_over_variable() -> None:
    build, warnings = plan_build({"Dockerfile": DOCKERFILE}, {"env.APP_URL": "a", "build.args.APP_URL": "b"})
    assert (build.args, warnings) == ({"APP_URL": "b"}, [])


@pytest.mark.parametrize(
    ("path", "text", "expected"),
    [
        ("iarnet.yaml", "components: {web: {build: ., env: {APP_URL: a}}}", {"APP_URL": "a"}),
        ("compose.yaml", "services: {web: {build: ., ports: ['80:8080'], environment: {APP_URL: a}}}", {}),
    ],
)
def test_compose_environment_stays_out_of_the_build(path: str, text: str, expected: dict[str, str]) -> None:
    assert plan_build({"Dockerfile": DOCKERFILE, path: text})[0].args == expected


@pytest.mark.parametrize(
    ("line", "values", "secrets", "expected"),
    [
        ("", {"build.args.TYPO": "1", "build.args.HTTP_PROXY": "p"}, {}, "argument TYPO of web is not used"),
        ("", {}, {"build.typo": "a"}, "secret typo of web is not used"),
        ("RUN --mount=type=secret,id=npmrc true", {}, {}, "--secret web.build.npmrc=NAME"),
        ("ENV TOKEN=${NPM_TOKEN}", {}, {"build.NPM_TOKEN": "a"}, "only the RUN instructions"),
        ("ENV TOKEN=$NPM_TOKEN", {"build.args.NPM_TOKEN": REFERENCE}, {}, "contains the secret"),
    ],
)
def test_warns_about_inputs(line: str, values: dict[str, str], secrets: dict[str, str], expected: str) -> None:
    [warning] = plan_build({"Dockerfile": f"{DOCKERFILE}{line}\n"}, values, secrets)[1]
    assert expected in warning


def test_secret_variable_in_an_argument_is_mounted() -> None:
    build, warnings = plan_build({"Dockerfile": DOCKERFILE}, {"build.args.NPM_TOKEN": REFERENCE})
    assert (build.args, build.secrets, warnings) == ({}, (EnvVar(name="NPM_TOKEN", value=REFERENCE),), [])


def test_generated_dockerfile_declares_inputs_before_every_step() -> None:
    build, warnings = plan_build(NODE, {"build.args.MIRROR": "m"}, {"build.NPM_TOKEN": "a"})
    stages = (build.dockerfile_inline or "").split("FROM ")[1:]
    assert {tuple(stage.splitlines()[1:3]) for stage in stages} == {("ARG MIRROR", "ARG NPM_TOKEN")}
    assert (build.args, warnings) == ({"MIRROR": "m"}, [])


def test_inline_dockerfile_of_the_repository_gets_no_declarations() -> None:
    compose = 'services: {web: {build: {dockerfile_inline: "FROM a\\nRUN b\\n", args: {A: "1"}}, ports: ["80:80"]}}'
    build, [warning] = plan_build({"compose.yaml": compose})
    assert (build.dockerfile_inline, "not used" in warning) == ("FROM a\nRUN b\n", True)


def test_compose_build_secrets() -> None:
    compose = """\
services:
  web: {build: {context: ., secrets: [committed, {source: absent, target: npmrc}]}, ports: ['80:8080']}
secrets: {committed: {file: ./key}, absent: {file: ./.npmrc}}
"""
    files = {"compose.yaml": compose, "key": "k", "Dockerfile": f"{DOCKERFILE}RUN --mount=type=secret,id=npmrc a\n"}
    assert [w for w in analyze(InMemorySourceTree(files)).warnings if "build.secrets" in w.message] == []
    assert plan_build(files)[0].secrets == (EnvVar(name="committed", value="k"), EnvVar(name="npmrc"))
    assert plan_build(files, secrets={"build.npmrc": "a"})[0].secrets[1] == EnvVar(name="npmrc", secret="a")


@pytest.mark.parametrize("files", [NODE, {"Dockerfile": DOCKERFILE}])
def test_iarnet_yaml_declares_and_exports_inputs(files: dict[str, str]) -> None:
    manifest = "components: {web: {build: {args: {APP_URL: a}, secrets: [NPM_TOKEN]}}}"
    analysis = analyze(InMemorySourceTree(files | {"iarnet.yaml": manifest}))
    [web] = analysis.components
    assert web.build
    assert web.build.args == {"APP_URL": "a"}
    assert "no-dockerfile" not in [warning.code for warning in analysis.warnings]
    with pytest.raises(MissingVariable) as error:
        validate_component("shop", web)
    assert "--secret web.build.NPM_TOKEN=NAME" in error.value.hint
    overrides = AppOverrides(secrets={"web.build.NPM_TOKEN": "shop/npm"})
    provided = apply_overrides(analysis, overrides)
    validate_component("shop", provided.components[0])
    exported, _ = export_iarnet_yaml(provided, overrides)
    assert analyze(InMemorySourceTree(files | {"iarnet.yaml": exported})).components[0].build == web.build


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        (AppOverrides(values={"db.build.args.A": "1"}), "prebuilt image"),
        (AppOverrides(secrets={"db.build.A": "a"}), "prebuilt image"),
        (AppOverrides(values={"web.build.A": "1"}), "Unknown component field"),
        (AppOverrides(secrets={"web.build.args.A": "a"}), "cannot be set from a secret"),
        (AppOverrides(values={"web.build.args.": "1"}), "not a valid"),
    ],
)
def test_refuses_overrides(overrides: AppOverrides, message: str) -> None:
    components = (Component(name="web", kind="web", build=BuildSpec()), Component(name="db", kind="cache", image="a"))
    validate_override_values({"web.build.args.A": "1"})
    with pytest.raises(InvalidInput, match=message):
        apply_overrides(Analysis(tree="", components=components), overrides)


def test_promotion_accepts_other_build_secrets() -> None:
    def revision(app: str) -> Revision:
        build = BuildSpec(secrets=(EnvVar(name="A", secret=app),), secret_versions={"A": app})
        components, now = (Component(name="web", kind="web", build=build),), datetime(2030, 1, 1, tzinfo=UTC)
        return Revision(
            app=app, number=1, commit="c", tree="t", components=components, images={"web": app}, created_at=now
        )

    assert promote_images(revision("shop"), revision("staging")).images == {"web": "staging"}
