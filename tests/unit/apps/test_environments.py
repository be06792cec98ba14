"""What an environment inherits, where it is reached, and which images a promotion may take."""

from datetime import UTC, datetime
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import TypeAdapter

from iarnet.apps.default_domains import assign_hosts
from iarnet.apps.environments.addresses import without_fixed_host_ports
from iarnet.apps.environments.promoted_revision import keep_promoted_images, promote_images
from iarnet.errors import Conflict, InvalidInput
from iarnet.models.app import AppOverrides, Promotion, Revision
from iarnet.models.base import AppName
from iarnet.models.component import BuildSpec, Component, Port
from iarnet.models.environment import Environment, PreviewSource, derive_environment_app
from iarnet.models.image_pin import ImagePin
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.desired_state import build_instance_specs, published_ports
from iarnet.planning.inheritance import inherit_overrides, list_withheld_variables, remove_unmatched_overrides
from iarnet.planning.override_merge import merge_overrides, with_pending_overrides
from iarnet.planning.retry_request import build_retry_request

NOW = datetime(2026, 1, 1, tzinfo=UTC)
STAGING = Environment(app="shop-staging", base="shop", name="staging", parent="shop", inherit_variables=("TITLE",))
BRANCHES = st.text("aA1-/._é", min_size=1, max_size=60)
SECRET_ID = "0" * 24
PRODUCTION = AppOverrides(
    values={
        "*.env.TITLE": "Shop",
        "*.env.DATABASE_URL": "postgres://shop:password@db.example.org/shop",
        "web.health.path": "/up",
        "web.replicas": "9",
        "web.capabilities": "NET_ADMIN",
        "web.placement.providers": "large",
        "db.remove": "true",
    },
    secrets={"*.env.PAYMENT_KEY": f"apps/shop/.env/{SECRET_ID}", "web.file.key": "shop/key"},
)


def build_revision(app: str, tree: str = "a", **build: Any) -> Revision:
    web = Component(name="web", kind="web", build=BuildSpec(**build))
    images = {"web": f"iarnet/{app}:{'0' * 16}"}
    return Revision(app=app, number=3, commit="c", tree=tree, components=(web,), images=images, created_at=NOW)


def build_server(name: str, kind: str, **port: Any) -> Component:
    return Component.model_validate({"name": name, "kind": kind, "image": "any", "ports": [Port(port=80, **port)]})


def test_credentials_size_and_privileges_are_not_inherited_by_default() -> None:
    inherited = inherit_overrides(AppOverrides(), PRODUCTION, STAGING)
    assert (inherited.values, inherited.secrets) == ({"*.env.TITLE": "Shop", "web.health.path": "/up"}, {})


def test_only_marked_variables_are_inherited_and_the_others_are_named() -> None:
    """Case preview-inherits-jdbc-password."""
    kept = {"*.env.COMPOSE_FILE": "a.yaml", "web.build.args.TITLE": "Shop"}
    unmarked = dict.fromkeys(("*.env.X_JDBC", "web.build.args.DB", "web.file.db"), "jdbc:mysql://h/d?password=s3cret")
    parent = AppOverrides(values=kept | unmarked, secrets={"web.env.TITLE": "shop/title"})
    inherited = inherit_overrides(AppOverrides(), parent, STAGING)
    assert (inherited.values, inherited.secrets) == (kept, {})
    assert list_withheld_variables(inherited, parent) == ("DB", "TITLE", "X_JDBC", "db")


def test_named_secrets_are_inherited_under_the_environments_own_name() -> None:
    environment = STAGING.model_copy(update={"inherit_secrets": ("PAYMENT_*", "DATABASE_URL")})
    inherited = inherit_overrides(AppOverrides(), PRODUCTION, environment)
    assert inherited.secrets == {"*.env.PAYMENT_KEY": f"apps/shop-staging/.env/{SECRET_ID}"}
    assert "*.env.DATABASE_URL" in inherited.values


def test_an_own_value_stays_even_if_it_equaled_the_inherited_one() -> None:
    request = ChangeRequest(app="shop-staging", settings={"*.env.TITLE": "Shop"})
    own = merge_overrides(inherit_overrides(AppOverrides(), PRODUCTION, STAGING), request)
    changed = inherit_overrides(own, AppOverrides(values={"*.env.TITLE": "Store"}), STAGING)
    assert changed == AppOverrides(values={"*.env.TITLE": "Shop"})


def test_a_start_does_not_turn_an_inherited_value_into_an_own_one() -> None:
    stored = inherit_overrides(AppOverrides(pending=("*.env.TITLE",)), PRODUCTION, STAGING)
    assert with_pending_overrides(ChangeRequest(app="shop-staging"), stored).settings == {"*.env.TITLE": ""}


def test_inherited_overrides_of_components_that_a_branch_lacks_are_ignored() -> None:
    inherited = {"old.port": "1", "web.needs.old": "healthy", "db.add": "postgres", "web.needs.db": "healthy"}
    overrides = AppOverrides(values=inherited | {"typo.port": "1"}, inherited=tuple(inherited))
    assert set(remove_unmatched_overrides(overrides, ["web"]).values) == {"db.add", "web.needs.db", "typo.port"}


def test_an_environment_gets_a_fixed_host_port_only_by_its_own_override() -> None:
    web, values = build_server("web", "web", publish="exact", host_port=8080), {"web.publish": "8080"}

    def get_host_ports(overrides: AppOverrides) -> list[int | None]:
        return [port for *_, port in published_ports(without_fixed_host_ports(web, overrides))]

    assert get_host_ports(AppOverrides()) == [None]
    assert get_host_ports(AppOverrides(values=values, inherited=("web.publish",))) == [None]
    assert get_host_ports(AppOverrides(values=values)) == [8080]


def test_only_public_http_components_get_a_domain() -> None:
    components = [
        build_server("api", "api", publish="auto"),
        build_server("web", "web"),
        build_server("internal", "api"),
        build_server("adminer", "web", publish="auto", host_ip="127.0.0.1"),
        build_server("search", "database", publish="auto"),
        build_server("game", "api", publish="auto", protocol="udp"),
    ]
    hosts = assign_hosts("shop-pr-1.example.org", components, public={"web"})
    assert {host: component for host, (component, _) in hosts.items()} == {
        "shop-pr-1.example.org": "web",
        "api.shop-pr-1.example.org": "api",
    }


@given(st.sampled_from(["shop", "s" * 40]), BRANCHES, BRANCHES)
def test_every_branch_gets_a_valid_name_of_its_own(base: str, first: str, second: str) -> None:
    names = [PreviewSource(branch=branch).derive_names(base)[1] for branch in (first, second)]
    TypeAdapter(list[AppName]).validate_python(names)
    assert (names[0] == names[1]) == (first == second)


@pytest.mark.parametrize("name", ["production", "pr-1", "br-main", "a" * 36])
def test_reserved_and_long_environment_names_are_refused(name: str) -> None:
    with pytest.raises(InvalidInput):
        derive_environment_app("shop", name)


def test_a_promoted_image_stays_until_its_build_inputs_change() -> None:
    source = build_revision("shop-staging")
    promoted = promote_images(build_revision("shop"), source)
    [spec] = build_instance_specs(promoted, promoted.components[0], {}, "owner", 1)
    assert (spec.image, spec.image_app) == (source.images["web"], "shop-staging")
    assert keep_promoted_images(build_revision("shop"), promoted).images == source.images
    for changed in (build_revision("shop", tree="b"), build_revision("shop", args={"VITE_TITLE": "Store"})):
        assert keep_promoted_images(changed, promoted).images == changed.images


def test_an_image_with_another_environments_build_arguments_is_not_promoted() -> None:
    source = build_revision("shop-staging", args={"VITE_API": "https://staging.example.org"})
    with pytest.raises(Conflict, match="contains other values of VITE_API") as raised:
        promote_images(build_revision("shop", args={"VITE_API": "https://example.org"}), source)
    assert "example.org" not in raised.value.message


def test_a_retry_repeats_a_promotion_unless_it_fetches() -> None:
    previous = ChangeRequest(app="shop", fetch=False, commit="c", promotion=Promotion(app="shop-staging", revision=3))
    assert build_retry_request(previous, ChangeRequest(app="shop", fetch=False)).promotion == previous.promotion
    assert build_retry_request(previous, ChangeRequest(app="shop")).promotion is None


def test_promotion_takes_the_pins_and_the_rebuilt_images_of_its_source() -> None:
    def add_cache(revision: Revision, digit: str) -> Revision:
        cache = Component(
            name="cache", kind="cache", image="redis:7", image_pin=ImagePin(digest=f"sha256:{digit * 64}")
        )
        return revision.model_copy(update={"components": (*revision.components, cache)})

    source = add_cache(build_revision("shop-staging", nonce="1"), "a")
    promoted = promote_images(add_cache(build_revision("shop"), "b"), source)
    assert (promoted.components, promoted.images) == (source.components, source.images)
