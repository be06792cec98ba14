"""What programs are told of the address that people reach them under."""

import pytest

from iarnet.models.component import Component, EnvVar, Port
from iarnet.models.domains import Domain
from iarnet.planning.public_urls import named, told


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
def test_a_setting_with_the_author_s_own_address_has_the_one_here(name: str, value: str, address: str) -> None:
    assert [env.value for env in told(web(name, value), {80: 31000}, {})] == [address]


def test_what_is_not_published_has_no_other_address() -> None:
    assert [env.value for env in told(web("APP_URL", "http://localhost:8080"), {}, {})] == ["http://localhost:8080"]


def test_a_name_of_its_own_counts_more() -> None:
    component = web("APP_URL", "http://localhost:8080/")
    given = Domain(host="notes.test", app="notes", component="web", port=80)
    others = [
        Domain(host="a.test", app="notes", component="web", redirect_to="notes.test"),
        Domain(host="b.test", app="notes", component="api"),
        Domain(host="c.test", app="notes", component="web", certificate="none"),
    ]
    names = named(component, [*others, given], 8443)
    assert names == {80: "https://notes.test:8443"}
    assert named(component, [given.model_copy(update={"port": 0})], 443) == {80: "https://notes.test"}
    for published in ({80: 31000}, {}):
        assert [env.value for env in told(component, published, names)] == ["https://notes.test:8443/"]
