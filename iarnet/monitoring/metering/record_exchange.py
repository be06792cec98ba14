"""Serves this node's usage records to its borrowers, and copies those that owners keep of it (decision 0176)."""

import asyncio
from collections.abc import Callable

import structlog
from pydantic import ValidationError

from iarnet.errors import IarnetError, ProviderRefused
from iarnet.models.cost import RecordPage, RecordQuery, to_milliseconds
from iarnet.models.network import Member
from iarnet.network.base import PeerCalls, PeerMethods
from iarnet.network.compatibility import (
    VERSION_HINT,
    encode_request,
    parse_request,
)
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Clock, Store

METHOD = "usage.records"

_INTERVAL_S = 10.0
# An owner may close its record after the borrower has closed its own.
_SETTLE_MS = 120_000
_MAX_PAGES_PER_ROUND = 10
_CONCURRENT_OWNERS = 8
_MAX_QUERY_BYTES = 1024
log = structlog.get_logger()


class RecordExchange:
    """Both sides of the exchange for the node named `node`."""

    def __init__(self, store: Store, calls: PeerCalls, node: str, clock: Clock) -> None:
        self._store = store
        self._calls = calls
        self._node = node
        self._clock = clock
        # After a restart, every owner is asked once, so nothing about the schedule has to be stored.
        self._since_ms = 0
        self._pending: set[str] = set()
        self._failing: set[str] = set()
        self._slots = asyncio.Semaphore(_CONCURRENT_OWNERS)

    def register(self, methods: PeerMethods) -> None:
        """Offer members their records, also after this node has stopped lending."""
        methods.add_call(METHOD, self._serve, needs_remote_access=False)

    def create_controller(self, get_node_id: Callable[[], str]) -> Controller:
        """Return the controller that fetches this node's records."""
        return Controller("usage-records", lambda: self.fetch_pending(get_node_id()), interval_s=_INTERVAL_S)

    async def fetch_pending(self, node_id: str) -> None:
        """Fetch from each live owner whose records may have changed. One that fails is asked again the next time."""
        now_ms = to_milliseconds(self._clock())
        self._pending |= await self._store.costs.list_owners(self._since_ms)
        self._since_ms = now_ms - _SETTLE_MS
        if not self._pending:
            return
        peers = await self._store.peers.list_peers(self._node)
        alive = {peer.info.id for peer in peers if peer.verified and peer.status == "alive"}
        await asyncio.gather(*(self._fetch_or_report(node_id, owner_id) for owner_id in self._pending & alive))

    async def fetch(self, node_id: str, owner_id: str) -> bool:
        """Copy an owner's new records, and return whether there is nothing more to expect.

        Raises:
            IarnetError: The owner is unreachable, or its response is invalid or too large. Earlier pages are kept.
        """
        costs = self._store.costs
        for _ in range(_MAX_PAGES_PER_ROUND):
            query = RecordQuery(after=await costs.get_last_number(node_id, owner_id))
            page = _parse_page(await self._calls.call(owner_id, METHOD, encode_request(query)), owner_id)
            await costs.save_owner_records(node_id, owner_id, page)
            if not page.has_more:
                return not page.is_running
        return False

    async def _serve(self, caller: Member, _provider_id: str, payload: bytes) -> bytes:
        """Return the caller's records. The request cannot name a borrower."""
        query = parse_request(RecordQuery, payload[:_MAX_QUERY_BYTES], "The request for usage records")
        return (await self._store.costs.read_lent_records(caller.id, query.after)).model_dump_json().encode()

    async def _fetch_or_report(self, node_id: str, owner_id: str) -> None:
        try:
            async with self._slots:
                if await self.fetch(node_id, owner_id):
                    self._pending.discard(owner_id)
            self._failing.discard(owner_id)
        except IarnetError as error:
            self._report_problem(owner_id, error.message)

    def _report_problem(self, owner_id: str, problem: str) -> None:
        if owner_id not in self._failing:
            log.warning("fetching usage records failed; retrying", owner=owner_id, problem=problem)
        self._failing.add(owner_id)


def _parse_page(reply: bytes, owner_id: str) -> RecordPage:
    try:
        return RecordPage.model_validate_json(reply, extra="ignore")
    except ValidationError:
        raise ProviderRefused("The owner sent invalid usage records.", where=owner_id, hint=VERSION_HINT) from None
