"""The access token of a context's session, which is renewed when it expires."""

import time

from iarnet.cli.client import ApiClient
from iarnet.cli.contexts import ContextFile, StoredCredential
from iarnet.cli.rest import schemas
from iarnet.errors import Unauthorized

_REFRESH_AFTER_SHARE = 0.9


class SessionTokens:
    """Provides access tokens to the threads of one command. `anonymous` is a client of the context's server."""

    def __init__(self, file: ContextFile, name: str, credential: StoredCredential, anonymous: ApiClient) -> None:
        self._file = file
        self._name = name
        self._credential = credential
        self._anonymous = anonymous

    def get_token(self, rejected: str | None = None) -> str:
        """Return an access token that has not expired and is not `rejected`.

        Raises:
            Unauthorized: The session has ended.
        """
        if _is_usable(self._credential, rejected):
            return self._credential.token
        # The node revokes a session whose refresh token is used twice, so commands take turns.
        with self._file.edit() as contexts:
            context = contexts.contexts.get(self._name)
            if not (context and context.credential and context.server == self._anonymous.address):
                raise self._ended_error()
            if context.credential.username != self._credential.username or not context.credential.refresh_token:
                raise self._ended_error()
            if not _is_usable(context.credential, rejected):
                context.credential = self._refresh(context.credential)
            self._credential = credential = context.credential
        return credential.token

    def _refresh(self, credential: StoredCredential) -> StoredCredential:
        try:
            pair = self._anonymous.call_auth("POST", "refresh", body={"refresh_token": credential.refresh_token})
        except Unauthorized as error:
            raise self._ended_error() from error
        return create_session_credential(pair)

    def _ended_error(self) -> Unauthorized:
        hint = f"Run `iarnet login --context {self._name}`."
        return Unauthorized("The session has ended.", where=self._anonymous.address, hint=hint)


def create_session_credential(pair: schemas.TokenPair) -> StoredCredential:
    """Convert the response of a sign-in or refresh. Its lifetime is relative, so the clocks need not agree."""
    return StoredCredential(
        username=pair["username"],
        token=pair["access_token"],
        refresh_token=pair["refresh_token"],
        refresh_at=time.time() + pair["expires_in"] * _REFRESH_AFTER_SHARE,
    )


def _is_usable(credential: StoredCredential, rejected: str | None) -> bool:
    return credential.token != rejected and time.time() < credential.refresh_at
