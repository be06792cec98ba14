"""Instance specs and build arguments derived from a revision."""

from datetime import UTC, datetime

import pytest

from iarnet.errors import MissingVariable
from iarnet.models.app import Revision
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, Component, HealthCheck
from iarnet.models.container import ContainerFile, ContainerOptions, Ulimit
from iarnet.models.instance import InstanceSpec
from iarnet.planning.build_inputs import bind_build_inputs
from iarnet.planning.desired_state import (
    build_instance_specs,
    scope_component_to_app,
    validate_component,
)
from iarnet.planning.workload_bounds import describe_clamped_values
from iarnet.providers.container_inputs import rewrite_fixed_addresses

NOW = datetime(2030, 1, 1, tzinfo=UTC)
DB = Component(name="db", kind="database", image="a", aliases=("my_db", "172.20.0.2"))


def specs(*components: Component, served: dict[str, int] | None = None) -> dict[str, InstanceSpec]:
    images = {component.name: "a" for component in components}
    revision = Revision(
        app="shop", number=1, commit="c", tree="t", components=components, images=images, created_at=NOW
    )
    return {c.name: build_instance_specs(revision, c, {}, "me", 1, served)[0] for c in components}


def web(**fields: object) -> Component:
    return Component.model_validate({"name": "web", "kind": "web", "image": "a", **fields})


def test_gateway_hosts_include_all_aliases_of_served_components() -> None:
    found = specs(web(), DB, served={"db": 2})
    assert found["web"].gateway_hosts == {"db": 2, "my_db": 2, "172.20.0.2": 2}
    assert found["db"].aliases == ("db", "my_db"), "an IP address is not a network alias"
    assert specs(web(), DB)["web"].gateway_hosts == {}


def test_static_ip_is_rewritten_to_gateway_address() -> None:
    hosts, addresses = {"db": 2, "172.20.0.2": 2}, {2: "10.210.8.3"}
    assert (
        rewrite_fixed_addresses("a=172.20.0.2#53;172.20.0.22,172.20.0.2.", hosts, addresses)
        == "a=10.210.8.3#53;172.20.0.22,10.210.8.3."
    )


def test_drops_capabilities() -> None:
    def capabilities(**fields: object) -> set[str]:
        return set(specs(web(**fields))["web"].capabilities)

    assert capabilities(container=ContainerOptions(cap_drop=("CHOWN",))) == UNPRIVILEGED_CAPABILITIES - {"CHOWN"}
    assert capabilities(container=ContainerOptions(cap_drop=("ALL",))) == set()
    assert capabilities(container=ContainerOptions(cap_drop=("ALL",)), capabilities=("KILL",)) == {"KILL"}


def test_file_without_content_is_rejected() -> None:
    file = ContainerFile(name="key", path="/run/secrets/key")
    with pytest.raises(MissingVariable, match="/run/secrets/key") as missing:
        validate_component("shop", web(files=(file,)))
    assert "--secret web.file.key=NAME" in missing.value.hint
    validate_component("shop", web(files=(file.model_copy(update={"secret": "shop/key"}),)))
    validate_component("shop", web(files=(file.model_copy(update={"value": ""}),)))


def test_generated_secrets_in_env_and_files_are_scoped_to_app() -> None:
    file = ContainerFile(name="password", path="/run/secrets/password", secret="keys/password")
    component = scope_component_to_app(
        "shop", web(files=(file,), env=({"name": "KEY", "secret": "keys/password"},)), ()
    )
    assert component.files[0].secret == component.env[0].secret != "keys/password"


def test_browser_variables_become_build_args() -> None:
    env = (
        {"name": "VITE_API_URL", "value": "/api"},
        {"name": "VITE_NAME", "value": "a"},
        {"name": "KEY", "value": "b"},
    )
    built = web(image=None, build={"args": {"VITE_NAME": "declared"}}, env=env)
    build = bind_build_inputs(built, "FROM a").build
    assert build is not None
    assert build.args == {"VITE_API_URL": "/api", "VITE_NAME": "declared"}
    assert bind_build_inputs(web(env=env), "") == web(env=env)


def test_declared_build_arg_gets_variable_value() -> None:
    env = ({"name": "SHOP_API_KEY", "value": "given"}, {"name": "SITE", "value": "a"})
    dockerfile = "FROM a\nARG SHOP_API_KEY=1\nRUN a\n"
    build = bind_build_inputs(web(image=None, build={"dockerfile_inline": dockerfile}, env=env), dockerfile).build
    assert build
    assert build.args == {"SHOP_API_KEY": "given"}


@pytest.mark.parametrize(
    ("field", "declared", "used", "note"),
    [
        ("interval_s", 0.001, 1, "interval is out of range; using 1s"),
        ("interval_s", 1e300, 86_400, "interval is out of range; using 86400s"),
        ("timeout_s", 1e-9, 0.1, "timeout is out of range; using 0.1s"),
        ("start_period_s", 1e300, 86_400, "start_period is out of range; using 86400s"),
        ("retries", 2**40, 10_000, "retries is out of range; using 10000"),
    ],
)
def test_health_check_numbers_are_bounded(field: str, declared: float, used: float, note: str) -> None:
    db = DB.model_copy(update={"health": HealthCheck.model_validate({field: declared})})
    assert specs(db)["db"].health == HealthCheck.model_validate({field: used})
    assert describe_clamped_values([db]) == [f"db.health.{note}"]


def test_ulimits_are_bounded() -> None:
    unlimited = Ulimit(soft=-1, hard=-1)
    declared = {"nofile": Ulimit(soft=1024, hard=-1), "nice": Ulimit(soft=40, hard=40), "rtprio": unlimited}
    db = DB.model_copy(update={"container": ContainerOptions(ulimits=declared | {"memlock": unlimited})})
    assert specs(db)["db"].container.ulimits == {
        "nofile": Ulimit(soft=1024, hard=1_048_576),
        "nice": Ulimit(soft=0, hard=0),
        "rtprio": Ulimit(soft=0, hard=0),
        "memlock": unlimited,
    }
    assert [note.split()[2] for note in describe_clamped_values([db])] == list(declared)
