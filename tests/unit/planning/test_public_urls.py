"""Rewriting of public URL environment variables."""

import pytest

from iarnet.models.component import Component, EnvVar, Port
from iarnet.models.domains import Domain
from iarnet.planning.public_urls import https_urls_by_port, rewrite_public_urls


def web(name: str, value: str) -> Component:
    ports = (Port(port=80, publish="prefer", host_port=8080), Port(port=9000))
    return Component(name="web", kind="web", image="a", ports=ports, env=(EnvVar(name=name, value=value),))


@pytest.mark.parametrize(
    ("name", "value", "address"),
    [
        ("APP_URL", "http://localhost:8080", "http://localhost:31000"),
        ("NEXTAUTH_URL", "http://localhost:8080", "http://localhost:31000"),
        ("NOTES_BASE_URL", "http://127.0.0.1:8080/notes", "http://localhost:31000/notes"),
        ("SITE_ROOT", "http://localhost", "http://localhost:31000"),
        ("SITE_ROOT", "https://notes.example.com", "https://notes.example.com"),
        ("APP_URL", "http://localhost:9000", "http://localhost:9000"),
        ("APP_URL", "http://localhost:5000", "http://localhost:5000"),
        ("SEARCH_URL", "http://localhost:8080", "http://localhost:8080"),
    ],
)
def test_rewrites_localhost_url_to_published_address(name: str, value: str, address: str) -> None:
    assert [env.value for env in rewrite_public_urls(web(name, value), {80: 31000}, {})] == [address]


def test_unpublished_port_is_not_rewritten() -> None:
    assert [env.value for env in rewrite_public_urls(web("APP_URL", "http://localhost:8080"), {}, {})] == [
        "http://localhost:8080"
    ]


def test_domain_takes_precedence_over_host_port() -> None:
    component = web("APP_URL", "http://localhost:8080/")
    domain = Domain(host="notes.test", app="notes", component="web", port=80)
    others = [
        Domain(host="a.test", app="notes", component="web", redirect_to="notes.test"),
        Domain(host="b.test", app="notes", component="api"),
        Domain(host="c.test", app="notes", component="web", certificate="none"),
    ]
    urls = https_urls_by_port(component, [*others, domain], 8443)
    assert urls == {80: "https://notes.test:8443"}
    assert https_urls_by_port(component, [domain.model_copy(update={"port": 0})], 443) == {80: "https://notes.test"}
    for published in ({80: 31000}, {}):
        assert [env.value for env in rewrite_public_urls(component, published, urls)] == ["https://notes.test:8443/"]
