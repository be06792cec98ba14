"""The destinations of credentials, and the checks where a value is read."""

import pytest

from iarnet.errors import Forbidden
from iarnet.models.component import EnvVar
from iarnet.models.credential import CredentialScope, matches_destination, validate_destination
from iarnet.models.instance import InstanceSpec
from iarnet.providers.peer.secrets import read_secrets
from iarnet.secrets.credentials import read_credential
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore

GROUP = "https://git.example/acme"


@pytest.mark.parametrize(
    ("url", "destination"),
    [
        ("https://GIT.example:443/acme/my%20shop", f"{GROUP}/"),
        (f"{GROUP}/shop", "https://git.example"),
        (f"{GROUP}/shop", f"{GROUP}/shop.git"),
        (f"{GROUP}/shop.git/info/lfs", f"{GROUP}/shop"),
        ("ssh://git@git.example/acme/shop.git", "git@git.example:acme"),
        ("git@[::1]:shop", "git@[::1]:"),
    ],
)
def test_url_matches_its_destination(url: str, destination: str) -> None:
    assert matches_destination(url, [validate_destination(destination)])


@pytest.mark.parametrize(
    "url",
    [
        *(f"{GROUP}/{step}/payroll" for step in ("..", "%2e%2E", "%252e%252e", "..;", "..%2fx", "..%5cx", "")),
        *(f"https://git.example{rest}/acme" for rest in (".evil", "@evil", ":8443", "\\@evil", "#@evil", "?")),
        *(f"{GROUP}-private/shop", f"{GROUP}.github", "http://git.example/acme", "git@git.example:acme"),
        "ssh://git@ssh.example/x@[evil]/shop",
    ],
)
def test_url_does_not_match(url: str) -> None:
    assert not matches_destination(url, [GROUP, "git@ssh.example:"])


@pytest.mark.parametrize(
    "name",
    [
        "s3/key",
        "tls/a/key",
        "credentials/provider-a/token",
        "@webhooks/a",
        "@alerts/a/1",
        "@projects/a/@registries/b/c",
    ],
)
async def test_credential_reaches_no_provider_peer_or_other_purpose(name: str) -> None:
    secrets, variable = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)), EnvVar(name="A", secret=name)
    await secrets.put(name, "canary", CredentialScope(purpose="backup", urls=(GROUP,)) if name == "s3/key" else None)
    with pytest.raises(Forbidden):
        await secrets.resolve(variable)
    with pytest.raises(Forbidden):
        await read_secrets(InstanceSpec.model_construct(app="shop", env=(variable,)), secrets)
    with pytest.raises(Forbidden):
        await read_credential(secrets, name, "git", GROUP)


async def test_credential_that_is_replaced_during_a_read_never_reaches_the_old_destination(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), bytes(32))
    await secrets.put("credentials/git", "old token", CredentialScope(purpose="git", urls=(GROUP,)))
    assert (await read_credential(secrets, "credentials/git", "git", GROUP))[0] == "old token"

    # The replacement happens after the scope was read, and before the value is.
    async def replace_and_get(name: str) -> str:
        monkeypatch.undo()
        await secrets.put(name, "new token", CredentialScope(purpose="git", urls=("https://other.example",)))
        return await secrets.get(name)

    monkeypatch.setattr(secrets, "get", replace_and_get)
    with pytest.raises(Forbidden):
        await read_credential(secrets, "credentials/git", "git", GROUP)
