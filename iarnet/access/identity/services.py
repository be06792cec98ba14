"""Connects the parts of authentication that an API process needs."""

from iarnet.access.identity.passwords import PasswordHasher
from iarnet.access.identity.sessions import SessionService
from iarnet.access.identity.single_sign_on import SingleSignOn
from iarnet.access.identity.verifier import CredentialVerifier
from iarnet.config.auth import AuthSettings
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store


class IdentityServices:
    """The services behind the sign-in routes. `single_sign_on` is None unless a provider is configured."""

    def __init__(self, store: Store, secrets: SecretStore, clock: Clock, settings: AuthSettings) -> None:
        self.verifier = CredentialVerifier(store, secrets, clock, settings)
        self.keys = self.verifier.keys
        self.passwords = PasswordHasher()
        self.sessions = SessionService(store, self.keys, self.passwords, clock, settings)
        self.single_sign_on = (
            SingleSignOn(settings.oidc, store.users, self.keys, self.sessions, clock)
            if settings.oidc.issuer
            else None
        )
