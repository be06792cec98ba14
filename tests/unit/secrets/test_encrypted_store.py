"""The encrypted secret store and its key file."""

import asyncio
import base64
import stat
import threading
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from activities.errors import redact_error
from iarnet.errors import InvalidConfig, InvalidInput, NotFound
from iarnet.models.component import EnvVar
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore, load_or_create_encryption_key

KEY, OTHER_KEY = b"k" * 32, b"o" * 32


@pytest.fixture
def rows() -> MemoryCiphertextStore:
    return MemoryCiphertextStore()


@pytest.fixture
def store(rows: MemoryCiphertextStore) -> EncryptedSecretStore:
    return EncryptedSecretStore(rows, KEY)


async def test_wrong_key_raises_invalid_config(rows: MemoryCiphertextStore, store: EncryptedSecretStore) -> None:
    await store.put("shop/db/password", "sesame")
    other = EncryptedSecretStore(rows, OTHER_KEY)
    for call in (other.get("shop/db/password"), other.check()):
        with pytest.raises(InvalidConfig, match="different key") as error:
            await call
        assert error.value.where == "secrets.key_file"
    await store.check()


async def test_rejects_ciphertext_moved_to_another_name(
    rows: MemoryCiphertextStore, store: EncryptedSecretStore
) -> None:
    await store.put("shop/db/password", "sesame")
    stolen = await rows.get("shop/db/password/")
    assert stolen
    await rows.put("evil/web/word/", stolen)
    with pytest.raises(InvalidConfig):
        await store.get("evil/web/word")


@pytest.mark.parametrize("offset", [0, 1, 13, -1])
async def test_rejects_tampered_ciphertext(
    rows: MemoryCiphertextStore, store: EncryptedSecretStore, offset: int
) -> None:
    await store.put("a", "sesame")
    changed = bytearray(await rows.get("a/") or b"")
    changed[offset] ^= 1
    await rows.put("a/", bytes(changed))
    with pytest.raises(InvalidConfig):
        await store.get("a")


async def test_rejects_truncated_ciphertext(rows: MemoryCiphertextStore, store: EncryptedSecretStore) -> None:
    for rest in (b"", b"\x01", b"\x01" * 13):
        await rows.put("a/", rest)
        with pytest.raises(InvalidConfig):
            await store.get("a")


async def test_rejects_missing_secrets_and_invalid_names(store: EncryptedSecretStore) -> None:
    with pytest.raises(NotFound):
        await store.get("none")
    with pytest.raises(NotFound):
        await store.resolve(EnvVar(name="X", secret="none"))
    for name in ("", "/a", "a/"):
        with pytest.raises(InvalidInput):
            await store.put(name, "x")


@pytest.mark.parametrize("value", ["sesame", "", "ünï\n\0", "x" * 100_000])
async def test_values_round_trip_and_are_not_stored_in_plaintext(
    rows: MemoryCiphertextStore, store: EncryptedSecretStore, value: str
) -> None:
    await store.put("a", value)
    await store.put("b", value)
    assert await store.get("a") == value
    assert await EncryptedSecretStore(rows, KEY).get("b") == value
    first, second = await rows.get("a/"), await rows.get("b/")
    assert first != second
    assert len(value) < 3 or value.encode() not in (first or b"")


async def test_prefix_matches_whole_segments(store: EncryptedSecretStore) -> None:
    for name in ("shop/db/password", "shop/db", "shop2/db/password", "shop/dbx", "credentials/hub"):
        await store.put(name, "sesame")
    assert await store.names("shop/db") == ["shop/db", "shop/db/password"]
    await store.delete("shop/db")
    assert await store.names() == ["credentials/hub", "shop/dbx", "shop2/db/password"]
    await store.delete("shop/")
    assert await store.names() == ["credentials/hub", "shop2/db/password"]
    for everything in ("", "/"):
        with pytest.raises(InvalidInput):
            await store.delete(everything)


async def test_ensure_generates_only_once(store: EncryptedSecretStore) -> None:
    await asyncio.gather(*(store.ensure("a", 40) for _ in range(10)))
    generated = await store.get("a")
    await store.ensure("a")
    await store.ensure("b")
    assert await store.get("a") == generated
    assert len(generated) == 40
    assert generated.isalnum()
    assert len(await store.get("b")) == 32
    assert await store.get("b") != generated[:32]


async def test_resolves_environment_variables(store: EncryptedSecretStore) -> None:
    await store.put("shop/db/password", "se{secret}same")
    reference = "shop/db/password"
    assert await store.resolve(EnvVar(name="X", value="plain {secret}")) == "plain {secret}"
    assert await store.resolve(EnvVar(name="X")) is None
    assert await store.resolve(EnvVar(name="X", secret=reference)) == "se{secret}same"
    url = EnvVar(name="X", value="pg://app:{secret}@db", secret=reference)
    assert await store.resolve(url) == "pg://app:se{secret}same@db"


async def test_redacts_known_values(rows: MemoryCiphertextStore, store: EncryptedSecretStore) -> None:
    assert store.redact("sesame") == "sesame"
    await store.put("a", "sesame")
    await store.put("b", "sesame-street")
    await store.put("short", "abc")
    await store.put("sign", "p@ss/word+")
    await store.put("key", "-----BEGIN KEY-----\nMIIEvQIBADANBgkqhkiG9w0B\nshort\n-----END KEY-----\n")
    assert store.redact("x sesame-street sesame abc") == "x *** *** abc"
    assert store.redact("pg://p%40ss%2Fword%2B@db p@ss/word+") == "pg://***@db ***"
    assert store.redact("MIIEvQIBADANBgkqhkiG9w0B and -----BEGIN KEY-----") == "*** and -----BEGIN KEY-----"
    fresh = EncryptedSecretStore(rows, KEY)
    assert fresh.redact("sesame") == "sesame"
    await fresh.get("a")
    assert fresh.redact("sesame") == "***"


@given(st.text(min_size=6), st.text(), st.text())
def test_no_value_survives_redaction(value: str, before: str, after: str) -> None:
    store = EncryptedSecretStore(MemoryCiphertextStore(), KEY)
    asyncio.run(store.put("a", value))
    if value not in "***":
        assert value not in store.redact(before + value + after) or value in before + "***" + after


def test_key_file_is_generated_once_and_private(tmp_path: Path) -> None:
    path = tmp_path / "new" / "secrets.key"
    found: list[bytes] = []
    threads = [threading.Thread(target=lambda: found.append(load_or_create_encryption_key(path))) for _ in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(found) == 8
    assert len(set(found)) == 1
    assert len(found[0]) == 32
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert [p.name for p in path.parent.iterdir()] == ["secrets.key"]


@pytest.mark.parametrize("content", [b"", b"not base64!", base64.b64encode(b"short")])
def test_rejects_invalid_key_file(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "key"
    path.write_bytes(content)
    path.chmod(0o600)
    with pytest.raises(InvalidConfig, match="does not contain a valid key"):
        EncryptedSecretStore.open(MemoryCiphertextStore(), path)
    assert path.read_bytes() == content


def test_rejects_key_file_readable_by_others(tmp_path: Path) -> None:
    path = tmp_path / "key"
    load_or_create_encryption_key(path)
    path.chmod(0o640)
    with pytest.raises(InvalidConfig) as error:
        load_or_create_encryption_key(path)
    assert "chmod 600" in error.value.hint


def test_rejects_key_of_wrong_length() -> None:
    with pytest.raises(InvalidConfig):
        EncryptedSecretStore(MemoryCiphertextStore(), b"short")


async def test_check_loads_stored_secrets_for_redaction(
    rows: MemoryCiphertextStore, store: EncryptedSecretStore
) -> None:
    """Instances that were started before a node restart can log values that the new process has not read."""
    await store.put("shop/db/password", "open sesame")
    await store.put("shop/web/token", "abracadabra")
    restarted = EncryptedSecretStore(rows, KEY)
    await restarted.check()
    assert restarted.redact("open sesame, abracadabra") == "***, ***"


async def test_corrupted_secret_does_not_prevent_redaction_of_others(
    rows: MemoryCiphertextStore, store: EncryptedSecretStore
) -> None:
    for name in ("a", "b", "c"):
        await store.put(name, f"value of {name}")
    await rows.put("b/", b"\x01 damaged beyond repair, with bytes enough for a nonce")
    restarted = EncryptedSecretStore(rows, KEY)
    await restarted.check()
    assert restarted.redact("value of a, value of c") == "***, ***"


async def test_short_lines_of_a_secret_stay_out_of_errors(store: EncryptedSecretStore) -> None:
    await store.put("file", "[client]\npassword=CANARYpw1\n")
    await store.put("words", "correct\nhorse\n")
    error = redact_error(
        InvalidInput("[client] password=CANARYpw1", log=("got correct", "horse", "end")), store.redact
    )
    assert (error.message, error.log) == ("[client] ***", ("got ***end",))
