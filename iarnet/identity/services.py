"""Connects the parts of authentication that an API process needs."""

from iarnet.config.auth import AuthSettings
from iarnet.identity.passwords import PasswordHasher
from iarnet.identity.sessions import SessionService
from iarnet.identity.single_sign_on import SingleSignOn
from iarnet.identity.verifier import CredentialVerifier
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
