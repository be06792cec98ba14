"""Users, credentials and signing keys."""

import asyncio
from contextlib import aclosing
from datetime import timedelta

import pytest

from iarnet.errors import AlreadyExists, Conflict, Unauthorized
from iarnet.models.access import RoleBinding
from iarnet.models.change_notice import ChangeNotice
from iarnet.models.user import Credential, CredentialKind, TokenScope
from iarnet.store.interfaces.users import RefreshHashes
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock

HASHES = RefreshHashes("family", "first")


def build_credential(clock: ManualClock, credential_id: str, kind: CredentialKind = "password") -> Credential:
    scope = TokenScope(projects=("default",), role="viewer") if kind == "api-token" else None
    times = {"created_at": clock(), "expires_at": clock() + timedelta(hours=1)}
    return Credential(id=credential_id, user="ada", kind=kind, scope=scope, **times)


async def test_credentials_last_as_long_as_their_user(store: SqlStore, clock: ManualClock) -> None:
    await store.users.create("ada", "hash", ["robotics"])
    await store.role_bindings.save(RoleBinding(subject_kind="group", subject="robotics", role="viewer", project=None))
    session, token = build_credential(clock, "s"), build_credential(clock, "t", "api-token")
    assert not await store.credentials.add_session(session, HASHES, password_hash="outdated")
    assert await store.credentials.add_session(session, HASHES, password_hash="hash")
    await store.credentials.add_api_token(token, "secret", created_with="s")
    for key, deleted in (("one", []), ("two", ["one"])):
        assert await store.credentials.add_signing_key(key, delete_before=None) == deleted
    access = await store.credentials.load_access("s", "two")
    assert access
    assert (access.credential, access.key, access.principal.is_allowed("app.read")) == (session, ("two", None), True)
    await store.users.set_password("ada", "new")
    with pytest.raises(Unauthorized):
        await store.credentials.add_api_token(build_credential(clock, "late", "api-token"), "x", created_with="s")
    assert await store.credentials.list_api_tokens("ada") == [token]
    async with aclosing(store.watch_changes()) as batches, asyncio.timeout(60):
        await anext(batches)
        await store.users.delete("ada")
        assert await anext(batches) == {ChangeNotice("user", "")}
    await store.users.create("ada", None)
    assert await store.credentials.load_access("t", None) is None


async def test_one_of_two_concurrent_refreshes_ends_the_session(store: SqlStore, clock: ManualClock) -> None:
    await store.users.create("ada", None)
    await store.credentials.add_session(build_credential(clock, "s"), HASHES, password_hash=None)
    results = await asyncio.gather(*(store.credentials.rotate("s", HASHES, new) for new in ("a", "b")))
    assert sorted(result[1] for result in results if result) == [False, True]
    assert await store.credentials.load_access("s", None) is None


async def test_concurrent_requests_create_one_user_and_keep_one_administrator(store: SqlStore) -> None:
    created = await asyncio.gather(*(store.users.create("ada", None) for _ in range(2)), return_exceptions=True)
    assert sum(isinstance(each, AlreadyExists) for each in created) == 1
    names = ("oidc:bob", "oidc:bob-2")
    external = await asyncio.gather(*(store.users.save_external("issuer", "u1", names, ()) for _ in range(2)))
    assert [user.name for user in external] == ["oidc:bob"] * 2
    for name in ("ada", "oidc:bob"):
        await store.role_bindings.save(RoleBinding(subject=name, role="administrator", project=None))
    changes = store.users.delete("ada"), store.users.update("oidc:bob", disabled=True)
    assert sum(isinstance(each, Conflict) for each in await asyncio.gather(*changes, return_exceptions=True)) == 1
