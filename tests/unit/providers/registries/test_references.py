"""Image references, and the choice of the credential for one."""

import pytest
from pydantic import TypeAdapter, ValidationError

from api.schemas.requests import SecretName
from iarnet.models.registry import (
    ImageReference,
    RegistryCredential,
    parse_image_reference,
    validate_registry_host,
    validate_registry_prefix,
)
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.secrets.base import is_reserved_secret
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore


@pytest.mark.parametrize(
    ("image", "parts"),
    [
        ("redis", ("docker.io", "library/redis", "latest")),
        ("index.docker.io/acme/web:1", ("docker.io", "acme/web", "1")),
        ("localhost/web", ("localhost", "web", "latest")),
        ("Registry.lan:5000/a/b:1@sha256:ab", ("registry.lan:5000", "a/b", "sha256:ab")),
    ],
)
def test_parses_references(image: str, parts: tuple[str, str, str]) -> None:
    assert parse_image_reference(image) == ImageReference(*parts)


@pytest.mark.parametrize(
    "text", ["acme", "https://ghcr.io", "ada:x@ghcr.io", "ghcr.io/Acme", "ghcr.io/../a", "a.b\n"]
)
def test_rejects_what_is_not_a_registry(text: str) -> None:
    for validate in (validate_registry_host, validate_registry_prefix):
        with pytest.raises(ValueError, match="must be a registry's host"):
            validate(text)


async def test_a_credential_is_found_only_for_its_host_and_port() -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    credentials = RegistryCredentials(secrets)
    private, hub = (
        RegistryCredential("registry.lan", "ada", "first-password"),
        RegistryCredential("docker.io", "b", "x"),
    )
    for credential in (private, hub):
        await credentials.save(credential)
    assert await credentials.find("registry.lan/web:1") == private
    assert await credentials.find("redis") == await credentials.find("acme/registry.lan") == hub
    for image in (
        "registry.lan:5000/web",
        "registry.lan.evil.test/web",
        "evil.test/registry.lan/web",
        "registry.la/w",
    ):
        assert await credentials.find(image) is None
    assert secrets.redact(f"{private} first-password").count("***") == 1

    for name in await secrets.names():
        assert is_reserved_secret(name, "shop")
        with pytest.raises(ValidationError):
            TypeAdapter(SecretName).validate_python(name)
