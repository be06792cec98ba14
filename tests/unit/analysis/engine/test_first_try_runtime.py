"""One-off services, inferred health checks and the ports that are observed at startup."""

import pytest

from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.overrides import apply_overrides, validate_override_values
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.errors import InvalidInput, WrongPort
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.component import Component, Port
from iarnet.planning.port_discovery import check_declared_ports

DOCKERFILE = 'FROM busybox\nCMD ["/run"]\n'
EXPOSING = {"Dockerfile": f"{DOCKERFILE}EXPOSE 8080\n"}
WEB = 'services:\n  web: {build: ., ports: ["8080"]}\n'


def analyze_files(files: dict[str, str]) -> Analysis:
    return analyze(InMemorySourceTree(files), ECOSYSTEMS)


def get_component(analysis: Analysis, name: str) -> Component:
    return next(each for each in analysis.components if each.name == name)


@pytest.mark.parametrize(
    ("service", "restart"),
    [
        ('image: busybox, restart: "no"', "on-failure"),
        ("image: busybox, restart: 'on-failure:3'", "on-failure"),
        ("image: busybox", "on-failure"),
        ("build: ., command: /fill", "on-failure"),
        ("build: .", "always"),
        ("image: redis", "always"),
        ("image: busybox, restart: unless-stopped", "always"),
        ("image: busybox, deploy: {restart_policy: {condition: any}}", "always"),
        ("image: busybox, expose: [80]", "always"),
    ],
)
def test_service_without_port_may_complete(service: str, restart: str) -> None:
    """Case `one-off-service`."""
    analysis = analyze_files(EXPOSING | {"compose.yaml": f"{WEB}  seed: {{{service}}}\n"})
    assert get_component(analysis, "seed").container.restart == restart
    assert get_component(analysis, "web").container.restart == "always"
    assert not [each for each in analysis.warnings if "restart" in each.message]


def test_restart_policy_and_startup_check_survive_export() -> None:
    original = analyze_files(EXPOSING | {"compose.yaml": f"{WEB}  seed: {{image: busybox}}\n"})
    exported = analyze_files(EXPOSING | {"iarnet.yaml": export_iarnet_yaml(original, AppOverrides())[0]})
    assert get_component(exported, "seed").container.restart == "on-failure"
    assert get_component(exported, "web").health == get_component(original, "web").health


@pytest.mark.parametrize(
    ("values", "periodic"),
    [
        ({}, "tcp"),
        ({"web.health.interval": "1s"}, "tcp"),
        ({"web.health.path": "/"}, "http"),
        ({"web.health.startup_only": "false"}, "http"),
        ({"web.health.startup_only": "true", "web.health.path": "/ready"}, "tcp"),
    ],
)
def test_inferred_check_requests_a_page_only_at_startup(values: dict[str, str], periodic: str) -> None:
    """Case `probe-counts-as-visit`."""
    [web] = apply_overrides(analyze_files(EXPOSING), AppOverrides(values=values)).components
    assert web.health
    assert (web.health.type, web.health.periodic.type) == ("http", periodic)


@pytest.mark.parametrize("values", [{"web.restart": "never"}, {"web.health.startup_only": "true"}])
def test_rejects_values_without_effect(values: dict[str, str]) -> None:
    with pytest.raises(InvalidInput):
        apply_overrides(analyze_files({"iarnet.yaml": "components: {web: {image: a}}"}), AppOverrides(values=values))


def test_accepts_startup_only_before_the_analysis() -> None:
    validate_override_values({"web.health.startup_only": "true"})


@pytest.mark.parametrize(
    ("published", "observed", "expected"),
    [
        ("", "3000", Port(port=3000, publish="auto")),
        ("", "3000/tcp", Port(port=3000, protocol="tcp", publish="auto")),
        ('  web: {image: nginx, ports: ["80"]}\n', "3000", Port(port=3000)),
    ],
)
def test_observed_port_is_published_only_as_the_first_address(published: str, observed: str, expected: Port) -> None:
    analysis = analyze_files(
        {"Dockerfile": DOCKERFILE, "compose.yaml": f"services:\n  app: {{build: .}}\n{published}"}
    )
    app = get_component(apply_overrides(analysis, AppOverrides(observed={"app.port": observed})), "app")
    assert (app.ports, app.container.restart) == ((expected,), "always")
    assert app.health
    assert app.health.port == 3000


@pytest.mark.parametrize(
    ("files", "where"),
    [
        ({}, "Dockerfile:3"),
        ({"compose.yaml": WEB}, "compose.yaml:2"),
        ({"iarnet.yaml": "components:\n  web: {build: ., ports: [8080]}\n"}, "iarnet.yaml:2"),
    ],
)
def test_observed_port_never_replaces_a_declared_one(files: dict[str, str], where: str) -> None:
    analysis, observed = analyze_files(EXPOSING | files), {"web.port": "3000"}
    assert apply_overrides(analysis, AppOverrides(observed=observed)).components == analysis.components
    with pytest.raises(WrongPort, match=f"{where} declares port 8080"):
        check_declared_ports("shop", analysis, observed)
