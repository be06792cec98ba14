"""Contract of the secret repository."""

from contextlib import aclosing

from sqlalchemy import Connection

from iarnet.models.app import AppOverrides
from iarnet.models.backup_target import BackupTarget
from iarnet.models.credential import CredentialScope
from iarnet.models.environment import Environment
from iarnet.models.source import GitSource
from iarnet.store import tables
from iarnet.store.alembic_runner import run_migrations
from iarnet.store.environment_links import write_environment
from iarnet.store.factory import open_database, open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock


async def test_lists_and_deletes_secrets_by_exact_prefix(store: SqlStore) -> None:
    assert await store.secrets.get("shop/db/password") is None
    for name in ("shop/db/password", "shop/db/PASSWORD", "shop2/db/x", "shopxdb/x", "credentials/%"):
        await store.secrets.put(name, name.encode() + b"\x00\xff")
    await store.secrets.put("shop2/db/x", b"")
    assert await store.secrets.get("shop/db/PASSWORD") == b"shop/db/PASSWORD\x00\xff"
    assert await store.secrets.get("shop2/db/x") == b""
    assert set(await store.secrets.list_names("shop/")) == {"shop/db/PASSWORD", "shop/db/password"}
    assert await store.secrets.list_names("shop/db/p") == ["shop/db/password"]
    assert await store.secrets.list_names("shop_") == await store.secrets.list_names("%") == []
    await store.secrets.delete("shop/db/p")
    await store.secrets.delete("nothing")
    assert len(await store.secrets.list_names()) == 4


async def test_upgrade_keeps_credentials_and_inherited_variables_in_use(url: str, clock: ManualClock) -> None:
    expected = {
        "@projects/red/credentials/key": CredentialScope(purpose="git", urls=("git@git.example:",)),
        "credentials/hub": CredentialScope(purpose="git", urls=("https://git.example",), is_exposed=True),
        "credentials/unused": CredentialScope(purpose="unassigned"),
        "credentials/stripe": None,
        "s3/key": CredentialScope(purpose="backup", urls=("https://s3.example/bucket",)),
    }
    sources = {
        "shop": GitSource(url="git@git.example:acme/shop.git", credential="@projects/red/credentials/key"),
        "shop-test": GitSource(url="https://git.example/acme/shop", credential="hub"),
    }
    mounted = {"web.env.A": "credentials/hub", "web.env.B": "credentials/stripe"}
    overrides = AppOverrides(values={"*.env.TITLE": "Shop"}, secrets=mounted, inherited=("*.env.TITLE",))
    target = BackupTarget(
        name="s3", project="default", kind="s3", location="https://s3.example/bucket/a", secret_key_secret="s3/key"
    )

    def create_old_database(connection: Connection) -> None:
        run_migrations(connection, "0151_from_0150")
        for name in expected:
            connection.execute(tables.secrets.insert().values(name=f"{name}/", sealed=b"x", written_at=clock()))
        state = {
            "title": "",
            "status": "idle",
            "revision": 0,
            "epoch": 0,
            "created_at": clock(),
            "updated_at": clock(),
        }
        for name, git in sources.items():
            connection.execute(tables.apps.insert().values(name=name, git=git, settings=overrides, **state))
        connection.execute(tables.backup_targets.insert().values(project="default", name="s3", target=target))
        write_environment(connection, Environment(app="shop-test", base="shop", name="test", parent="shop"))

    async with aclosing(open_database(url)) as database:
        await database.write(create_old_database)
    async with aclosing(await open_store(url, clock)) as upgraded:
        await upgraded.secrets.put("s3/key/", b"rotated")
        assert {name: await upgraded.secrets.get_scope(f"{name}/") for name in expected} == expected
        assert [each.inherit_variables for each in await upgraded.environments.list_environments()] == [("TITLE",)]
