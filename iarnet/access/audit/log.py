"""The audit log: writing, sealing, reading and verifying records; see decision 0173."""

import asyncio
import re
from collections.abc import AsyncIterator, Callable
from datetime import datetime, timedelta
from functools import partial

import structlog
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from iarnet.access.audit.chain import ChainVerifier, link_entries
from iarnet.errors import IarnetError
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.audit import AuditCheckpoint, AuditEntry, AuditFilter, AuditRecord, AuditVerification
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.rate_limit import RateLimit, get_address_key
from iarnet.store.interfaces.audit import AuditRepository

INTENT_TIMEOUT = timedelta(minutes=1)
"""How long a request has to record its result before its intent is sealed with the outcome `unknown`."""
BOUNDED_RATE_PER_ADDRESS, BOUNDED_RATE = "100/hour", "1000/hour"
_SUMMARY_INTERVAL = timedelta(minutes=1)
_SEAL_INTERVAL_S = 1.0
_PAGE_SIZE = 1000
_MAX_FIELD_LENGTH = 500
_TOKEN_SECRET = re.compile(r"(iarnet_[a-z]{1,16}_[0-9a-f]{16}_|\beyJ[\w-]+\.[\w-]+\.)[\w-]+")
"""The secret part of an API token, a refresh token or a JWT, after the part that identifies it."""

log = structlog.get_logger()


class AuditLog:
    """One process's access to the audit log. All methods raise `StoreUnavailable` if the database does not respond.

    Entries wait in a queue until they are *sealed*, which adds them to the chain. Reading seals the queue first.

    Args:
        repository: The storage.
        clock: Returns the current time.
        secrets_key: The key of the secret store, from which the signing key is derived with HKDF (RFC 5869).
        token: The node's token, which is masked.
    """

    def __init__(
        self, repository: AuditRepository, clock: Callable[[], datetime], *, secrets_key: bytes, token: str
    ) -> None:
        self.clock = clock
        self._repository = repository
        self._token = token
        self._key = HKDF(SHA256(), 32, salt=None, info=b"audit log").derive(secrets_key)
        self._address_budget = RateLimit(BOUNDED_RATE_PER_ADDRESS, clock)
        self._total_budget = RateLimit(BOUNDED_RATE, clock)
        self._suppressed = 0
        self._suppressed_since = clock()
        self._recorded = asyncio.Event()

    async def record_intent(self, entry: AuditEntry, replaces: int | None = None) -> int:
        """Store an entry that is sealed only if `record` does not replace it in time. Return its ID."""
        deadline = self.clock() + INTENT_TIMEOUT
        return await self._repository.enqueue(self._sanitize(entry), hold_until=deadline, replaces=replaces)

    async def record(self, entry: AuditEntry, intent: int | None = None) -> None:
        """Store an entry, in place of `intent` if that is not sealed yet."""
        await self._repository.enqueue(self._sanitize(entry), replaces=intent)
        self._recorded.set()

    def admit_bounded(self, source: str) -> bool:
        """Return whether an entry that anyone can cause may be stored. Those beyond the budget are only counted."""
        if not self._address_budget.hit(get_address_key(source)) and not self._total_budget.hit(""):
            return True
        if not self._suppressed:
            self._suppressed_since = self.clock()
        self._suppressed += 1
        return False

    async def seal(self) -> None:
        """Add the queued entries to the chain."""
        if self._suppressed and self.clock() - self._suppressed_since >= _SUMMARY_INTERVAL:
            await self._record_suppressed()
        while await self._repository.seal(partial(link_entries, self._key), self.clock(), _PAGE_SIZE) == _PAGE_SIZE:
            pass

    @property
    def controller(self) -> Controller:
        """The controller that seals each entry within about a second."""
        return Controller("audit-seal", self._seal_batch, interval_s=_SEAL_INTERVAL_S, wakeup=self._recorded)

    async def aclose(self) -> None:
        """Seal what is left, so that it does not stay unprotected while the node is stopped."""
        try:
            if self._suppressed:
                await self._record_suppressed()
            await self.seal()
        except IarnetError as error:
            log.error("sealing audit records failed", reason=error.message)

    async def list_records(self, filter: AuditFilter, *, before: int | None = None, limit: int) -> list[AuditRecord]:
        """Return up to `limit` matching records with a sequence number below `before`, newest first."""
        await self.seal()
        return await self._repository.list_before(filter, before, limit)

    async def read_pages(self, filter: AuditFilter) -> AsyncIterator[list[AuditRecord]]:
        """Yield all matching records in order, in pages of bounded size."""
        await self.seal()
        after = None
        while page := await self._repository.list_after(filter, after, _PAGE_SIZE):
            yield page
            after = page[-1].sequence

    async def get_checkpoint(self) -> AuditCheckpoint:
        """Return the end of the chain, without verifying it."""
        await self.seal()
        return await self._repository.get_head()

    async def verify(self, checkpoint: AuditCheckpoint | None) -> AuditVerification:
        """Check every record's hash, link and signature, and that the chain contains `checkpoint`."""
        verifier = ChainVerifier(self._key, checkpoint)
        async for page in self.read_pages(AuditFilter()):
            if not await asyncio.to_thread(verifier.check_records, page):
                break
        return verifier.finish()

    async def _seal_batch(self) -> float | None:
        await asyncio.sleep(_SEAL_INTERVAL_S)
        self._recorded.clear()
        await self.seal()
        return None if self._suppressed else IDLE_S

    async def _record_suppressed(self) -> None:
        count, self._suppressed = self._suppressed, 0
        summary = {"action": "audit.suppress", "outcome": "denied", "details": {"requests": str(count)}}
        try:
            await self.record(AuditEntry.model_validate({"time": self.clock(), "actor": SYSTEM_ACTOR, **summary}))
        except IarnetError:
            self._suppressed += count
            raise

    def _sanitize(self, entry: AuditEntry) -> AuditEntry:
        names = {name: self._clean(getattr(entry, name)) for name in ("source", "project", "target")}
        details = {key: self._clean(value) for key, value in entry.details.items()}
        return entry.model_copy(update={**names, "details": details})

    def _clean(self, text: str) -> str:
        """Shorten a client's text, and mask a token that was given in place of a name.

        Stored secrets are not masked, or a user could hide a target by storing its name as a secret.
        """
        masked = (text.replace(self._token, "***") if self._token else text)[:_MAX_FIELD_LENGTH]
        return "".join(char if char.isprintable() else "?" for char in _TOKEN_SECRET.sub(r"\1***", masked))
