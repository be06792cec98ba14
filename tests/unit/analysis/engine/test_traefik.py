"""Traefik's Docker labels are converted to a file provider configuration."""

import json
from typing import Any

import pytest
import yaml

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component
from iarnet.models.container import MAX_FILE_BYTES

DOCKER_PROVIDER = "{image: 'traefik:v3', command: [--providers.docker=true, --log], ports: ['80:80']}"


def analyze_compose(web: str, proxy: str = DOCKER_PROVIDER, more: dict[str, str] | None = None) -> Analysis:
    text = f"services:\n  proxy: {proxy}\n  web:\n    image: example/web\n    {web}\n"
    return analyze(InMemorySourceTree({"compose.yaml": text, **(more or {})}))


def get_component(analysis: Analysis, name: str) -> Component:
    return next(each for each in analysis.components if each.name == name)


def routes(analysis: Analysis) -> Any:
    [text] = [file.value for file in get_component(analysis, "proxy").files if file.name == "labels.yaml"]
    return yaml.safe_load(text or "")


def test_labels_become_a_file_provider() -> None:
    found = analyze_compose("labels: {'traefik.http.routers.web.rule': 'Host(`a.example`)'}\n    ports: ['3000']")
    assert get_component(found, "proxy").command == ("--log", "--providers.file.filename=/etc/traefik/labels.yaml")
    assert routes(found) == {
        "http": {
            "routers": {"web": {"rule": "Host(`a.example`)", "service": "web"}},
            "services": {"web": {"loadbalancer": {"servers": [{"url": "http://web:3000"}]}}},
        }
    }
    assert "labels-as-file" in [warning.code for warning in found.warnings]


def test_labeled_port_is_a_container_port() -> None:
    found = analyze_compose("labels: ['traefik.http.services.any.loadbalancer.server.port=5173']")
    assert [port.port for port in get_component(found, "web").ports] == [5173]
    assert (
        get_component(
            analyze_compose("labels: ['traefik.http.services.any.loadbalancer.server.port=x']"), "web"
        ).ports
        == ()
    )


def test_converts_routers_services_and_middlewares() -> None:
    labels = {
        "traefik.HTTP.Routers.one.Rule": "PathPrefix(`/a`)",
        "traefik.http.routers.one.middlewares": "strip@docker,other@file",
        "traefik.http.routers.one.service": "second",
        "traefik.http.routers.one.tls": "true",
        "traefik.http.routers.one.tls.certresolver": "le",
        "traefik.http.routers.one.tls.domains[0].main": "a.example",
        "traefik.http.routers.one.tls.domains[1].main": "b.example",
        "traefik.http.middlewares.strip.headers.customrequestheaders.X-Team": "shop",
        "traefik.http.services.first.loadbalancer.server.port": "1000",
        "traefik.http.services.second.loadbalancer.server.port": "2000",
        "traefik.http.services.second.loadbalancer.server.scheme": "h2c",
        "traefik.tcp.routers.db.rule": "HostSNI(`*`)",
        "traefik.tcp.services.db.loadbalancer.server.port": "5432",
    }
    found = routes(analyze_compose(f"labels: {yaml.safe_dump(labels, default_flow_style=True, width=10_000)}"))
    assert found["http"]["routers"]["one"] == {
        "rule": "PathPrefix(`/a`)",
        "middlewares": "strip@file,other@file",
        "service": "second",
        "tls": {"certresolver": "le", "domains": [{"main": "a.example"}, {"main": "b.example"}]},
    }
    assert found["http"]["middlewares"] == {"strip": {"headers": {"customrequestheaders": {"X-Team": "shop"}}}}
    assert found["http"]["services"]["second"] == {"loadbalancer": {"servers": [{"url": "h2c://web:2000"}]}}
    assert found["tcp"]["services"]["db"] == {"loadbalancer": {"servers": [{"address": "web:5432"}]}}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("services.a.loadbalancer", "x"),
        ("services.a.loadbalancer.server", "x"),
        ("services.a.", "x"),
        ("routers.a.rule.x[0]", "x"),
        ("services.a.loadbalancer.server.port", "99999999999"),
        ("services.a.loadbalancer.server.port", "9" * 5000),
    ],
)
def test_tolerates_invalid_labels(name: str, value: str) -> None:
    labels = {f"traefik.http.{name}": value, "traefik.http.services.a.loadbalancer.sticky": "true"}
    assert get_component(analyze_compose(f"labels: {json.dumps(labels)}"), "proxy").files


def test_disabled_component_gets_no_routes() -> None:
    off = "labels: {traefik.enable: 'false', 'traefik.http.routers.web.rule': 'Path(`/`)'}"
    assert routes(analyze_compose(off)) == {}


@pytest.mark.parametrize(
    "settings",
    [
        "providers: {docker: {exposedByDefault: false}}\nlog: {level: DEBUG}\n",
        "log: {level: DEBUG}\nproviders:\n  docker:\n",
    ],
)
def test_switches_provider_in_configuration_file(settings: str) -> None:
    proxy = "{image: traefik, volumes: ['./traefik.yml:/etc/traefik/traefik.yml:ro']}"
    found = get_component(analyze_compose("labels: {}", proxy, {"traefik.yml": settings}), "proxy")
    [changed] = [file for file in found.files if file.path == "/etc/traefik/traefik.yml"]
    assert yaml.safe_load(changed.value or "") == {
        "providers": {"file": {"filename": "/etc/traefik/labels.yaml"}},
        "log": {"level": "DEBUG"},
    }


def test_switches_provider_in_environment() -> None:
    proxy = "{image: traefik, environment: {TRAEFIK_PROVIDERS_DOCKER: 'true', TRAEFIK_LOG: 'true'}}"
    env = {
        variable.name: variable.value for variable in get_component(analyze_compose("labels: {}", proxy), "proxy").env
    }
    assert env == {"TRAEFIK_LOG": "true", "TRAEFIK_PROVIDERS_FILE_FILENAME": "/etc/traefik/labels.yaml"}


@pytest.mark.parametrize(
    "proxy",
    [
        "{image: traefik, command: --log}",
        "{image: 'traefik', command: [--providers.docker, --providers.file.directory=/etc/mine]}",
        "{image: example/other, command: [--providers.docker]}",
    ],
)
def test_unchanged_without_docker_provider_or_with_own_file_provider(proxy: str) -> None:
    assert (
        get_component(analyze_compose("labels: {traefik.http.routers.web.rule: 'Path(`/`)'}", proxy), "proxy").files
        == ()
    )


def test_warns_if_labels_exceed_file_size_limit() -> None:
    labels = {f"traefik.http.routers.r{number}.rule": "Host(`a`)" * 100 for number in range(100)}
    found = analyze_compose(f"labels: {yaml.safe_dump(labels, default_flow_style=True, width=100_000)}")
    assert get_component(found, "proxy").files == ()
    assert "labels-too-long" in [warning.code for warning in found.warnings]
    assert MAX_FILE_BYTES < 100 * 900
