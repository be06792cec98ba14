"""The two checks on the use of a secret: by a workload, and by the node as a credential (decision 0266)."""

from iarnet.errors import Forbidden
from iarnet.models.credential import CredentialPurpose, CredentialScope
from iarnet.secrets.base import SecretStore, split_secret_name


async def is_mountable(secrets: SecretStore, name: str) -> bool:
    """Return whether an instance, a build or a peer may get the value of a stored name."""
    return await secrets.get_scope(name) is None


async def read_workload_secret(secrets: SecretStore, name: str) -> str:
    """Return a value for an instance or a build. Raises `NotFound`, or `Forbidden` for a credential."""
    # In this order, a value that has just been stored with a scope cannot pass.
    value = await secrets.get(name)
    if not await is_mountable(secrets, name):
        raise build_unmountable_error(name)
    return value


async def read_credential(
    secrets: SecretStore, name: str, purpose: CredentialPurpose, url: str
) -> tuple[str, CredentialScope]:
    """Return a credential that is about to be sent to `url`, and its scope.

    Raises:
        NotFound: It does not exist.
        Forbidden: It has another purpose or destination.
    """
    scope, value = await secrets.get_scope(name), await secrets.get(name)
    # A value must never be paired with the destinations of the one that it has replaced.
    if not (scope and scope.allows(purpose, url) and scope == await secrets.get_scope(name)):
        raise build_destination_error(name, scope, purpose, url)
    return value, scope


def build_unmountable_error(stored: str) -> Forbidden:
    """Return the error for a credential that a workload refers to."""
    name = split_secret_name(stored)[1]
    hint = "Give the workload a secret of its own, such as with `iarnet env secrets set shop/token`."
    return Forbidden(f"The secret {name!r} is a credential, which only the node may use.", where=name, hint=hint)


def build_destination_error(
    stored: str, scope: CredentialScope | None, purpose: CredentialPurpose, url: str
) -> Forbidden:
    """Return the error for a use that a credential's scope does not allow."""
    name, allowed = split_secret_name(stored)[1], "It has no destination yet."
    if scope and scope.purpose != "unassigned":
        allowed = f"Its purpose is {scope.purpose}{', at ' if scope.urls else ''}{', '.join(scope.urls)}."
    command = f"iarnet env secrets set credentials/NAME{' --url URL' if purpose == 'git' else ''}"
    hint = f"Store a credential for this destination with `{command}`."
    return Forbidden(f"The credential {name!r} may not be used for {url}. {allowed}", where=name, hint=hint)
