"""The variables of a database's clients lead to the resource, in the format that each client expects."""

from datetime import UTC, datetime

import pytest

from iarnet.data.bindings.connections import describe_connection
from iarnet.data.bindings.replacement import redirect_client
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource
from iarnet.errors import InvalidInput
from iarnet.models.component import Component, EnvVar
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_binding import BindingOptions, ResourceBinding

NOW, CATALOG = datetime(2026, 1, 1, tzinfo=UTC), ResourceCatalog()
OLD, NEW = "apps/shop/db/password", "apps/main/server/password"
HOST, PORT = "{{main.host}}", "{{main.port}}"
AT = f"{HOST}:{PORT}"
DATABASES = {
    "postgres": {"POSTGRES_USER": "old", "POSTGRES_DB": "shop", "POSTGRES_PASSWORD": "{secret}"},
    "mysql": {"MYSQL_USER": "old", "MYSQL_DATABASE": "shop", "MYSQL_PASSWORD": "{secret}"},
    "redis": {},
}


def build_component(name: str, image: str, env: dict[str, str]) -> Component:
    variables = (EnvVar(name=k, value=v, secret=OLD if "{secret}" in v else None) for k, v in env.items())
    return Component(name=name, kind="worker", image=image, env=tuple(variables))


def redirect(image: str, env: dict[str, str], resource: ManagedResource | None = None) -> dict[str, EnvVar]:
    resource = resource or build_resource(CATALOG, "main", image, {}, project="default", actor="ada", now=NOW)
    options = BindingOptions(resource="main", replaces="db")
    fields = dict(options) | describe_connection(CATALOG, resource, options)
    binding = ResourceBinding.model_validate(fields | {"app": "shop", "created_at": NOW, "created_by": "ada"})
    client, database = build_component("web", "web", env), build_component("db", image, DATABASES[image])
    return {variable.name: variable for variable in redirect_client(client, database, binding).env}


@pytest.mark.parametrize(
    ("image", "before", "after"),
    [
        ("postgres", "postgresql+asyncpg://old:{secret}@db/shop", f"postgresql+asyncpg://app:{{secret}}@{AT}/app"),
        ("postgres", "postgres://old:plain@db:5432/other?a=b", f"postgres://app:{{secret}}@{AT}/other?a=b"),
        ("postgres", "jdbc:postgresql://db:5432/shop", f"jdbc:postgresql://{AT}/app"),
        (
            "postgres",
            "jdbc:postgresql://db/shop?user=old&password={secret}",
            f"jdbc:postgresql://{AT}/app?user=app&password={{secret}}",
        ),
        (
            "postgres",
            "Host=db;Database=shop;Username=old;Password={secret}",
            f"Host={HOST};Database=app;Username=app;Password={{secret}};port={PORT}",
        ),
        (
            "postgres",
            "host=db port=5432 user=old password={secret} dbname=shop",
            f"host={HOST} port={PORT} user=app password={{secret}} dbname=app",
        ),
        ("mysql", "old:{secret}@tcp(db:3306)/shop?parseTime=true", f"app:{{secret}}@tcp({AT})/app?parseTime=true"),
        ("redis", "redis://db:6379/1", f"redis://default:{{secret}}@{AT}/1"),
        ("redis", "db:6379", AT),
    ],
)
def test_connection_strings_keep_their_format(image: str, before: str, after: str) -> None:
    variable = redirect(image, {"CONNECTION": before})["CONNECTION"]
    assert (variable.value, variable.secret) == (after, NEW if "{secret}" in after else None)


def test_separate_variables_are_redirected_and_others_stay() -> None:
    own = {"DB_HOST": "db", "DB_PORT": "5432", "DB_USER": "old", "DB_NAME": "shop", "KEY": "{secret}"}
    others = {"APP_NAME": "shop", "PORT": "5432", "API_URL": "http://dbadmin/db"}
    found = redirect("postgres", own | others)
    expected = {"DB_HOST": HOST, "DB_PORT": PORT, "DB_USER": "app", "DB_NAME": "app", "KEY": "{secret}"}
    assert {name: variable.value for name, variable in found.items()} == expected | others
    assert found["KEY"].secret == NEW


def test_external_resource_keeps_its_tls_and_has_an_encoded_password() -> None:
    url = "postgresql://ops@pg.example.com/orders?sslmode=require"
    fields = {"kind": "external", "type": "postgres", "url": url, "has_password": True}
    resource = ManagedResource.model_validate(fields | {"name": "main", "created_at": NOW})
    env = {"DATABASE_URL": "postgres://old:{secret}@db/shop?sslmode=disable", "DB_PASSWORD": "{secret}"}
    found = redirect("postgres", env, resource)
    assert found["DATABASE_URL"].value == "postgres://ops:{secret}@pg.example.com:5432/orders?sslmode=require"
    assert found["DATABASE_URL"].secret == "apps/main/.resource/url-password"
    assert found["DB_PASSWORD"].secret == resource.password_secret


@pytest.mark.parametrize(
    ("env", "reason"),
    [
        ({"MODE": "live"}, "none of its variables names db"),
        ({"REDIS_HOST": "db"}, "none of its variables has the port"),
        ({"SERVERS": "server=tcp:db"}, "unknown format"),
    ],
)
def test_client_that_would_not_find_the_resource_is_refused(env: dict[str, str], reason: str) -> None:
    with pytest.raises(InvalidInput, match=reason):
        redirect("redis", env)


def test_resource_of_another_protocol_is_refused() -> None:
    resource = build_resource(CATALOG, "main", "redis", {}, project="default", actor="ada", now=NOW)
    with pytest.raises(InvalidInput, match="protocol of postgres"):
        redirect("postgres", {"DB_HOST": "db"}, resource)
