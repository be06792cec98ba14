"""The repositories for which a preview may use its Git credential."""

from iarnet.sources.base import CredentialLimit
from iarnet.store.base import Store


async def find_credential_limit(store: Store, app: str) -> CredentialLimit | None:
    """Return the limit of a preview, whose author need not be a user, and None for any other application."""
    environment = await store.environments.find(app)
    if not (environment and environment.preview):
        return None
    if environment.parent is None:  # the name of its base may have been reused
        return CredentialLimit()
    policy = await store.environments.get_policy(environment.base)
    return CredentialLimit(policy.repositories, await store.revisions.get_source(environment.base))
