"""Ends the open streams of a user who has lost access, for both the HTTP and the gRPC API; see decision 0165."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from api.errors import to_iarnet_error
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.errors import IarnetError, Unauthorized

_CANCEL_INTERVAL_S = 5.0
"""A handler that suppresses the cancellation is cancelled again, after enough time for an ordinary cleanup."""


class RevocationWatch:
    """Cancels the task that created it when its principal loses access. `error` is then the reason."""

    def __init__(self, principal: UserPrincipal) -> None:
        self.error: IarnetError | None = None
        self._principal = principal
        self._handler = asyncio.current_task()
        self._watcher: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start watching. A revocation since the authentication is noticed too."""
        self._watcher = self._watcher or asyncio.create_task(self._watch())

    @contextmanager
    def guard(self) -> Iterator[None]:
        """Stop watching at the end of the block, and raise `error` in place of the cancellation."""
        assert self._handler
        try:
            yield
        except asyncio.CancelledError:
            if self.error is None:
                raise
        finally:
            if self._watcher:
                self._watcher.cancel()
        if self.error:
            self._handler.uncancel()
            raise self.error

    async def _watch(self) -> None:
        assert self._handler
        try:
            await self._principal.wait_for_revocation(self._principal)
            message = "The credential has expired or was revoked, or its permissions were reduced."
            self.error = Unauthorized(message, where="Authorization", hint="Connect again, or sign in again.")
        except Exception as error:
            # Access that cannot be confirmed ends too.
            self.error = to_iarnet_error(error)
        while True:
            self._handler.cancel()
            await asyncio.sleep(_CANCEL_INTERVAL_S)
