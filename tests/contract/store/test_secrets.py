"""Contract of the secret repository."""

from iarnet.store.sql import SqlStore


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
