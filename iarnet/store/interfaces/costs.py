"""The interface of the storage of usage records."""

from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Protocol

from iarnet.models.cost import CostGrouping, PeerRecord, RecordPage, UsageFilter, UsageSum
from iarnet.models.token_usage import ModelUsage, TokenCounts, TokenKey

MAX_SUMS = 50_000
"""The most sums in one report, which bounds its memory and time."""


class CostRepository(Protocol):
    """The usage records that the ledger writes, and the copies of those that owners keep of this node's leases."""

    async def sum_usage(self, selection: UsageFilter, grouping: CostGrouping) -> Sequence[UsageSum]:
        """Sum this node's own records. Raises `InvalidInput` if there are more than `MAX_SUMS` sums."""

    async def sum_owner_usage(self, selection: UsageFilter, grouping: CostGrouping) -> Sequence[UsageSum]:
        """Sum the records that were fetched from owners, as `sum_usage` does."""

    async def add_tokens(self, writer: str, sequence: int, batch: Mapping[TokenKey, TokenCounts]) -> None:
        """Add a batch that is not empty. Idempotent, if each writer numbers its batches upward from 1."""

    async def sum_tokens(self, selection: UsageFilter, model: str | None = None) -> Sequence[ModelUsage]:
        """Sum the tokens of one model or of all, in the hours that overlap the period, most tokens first."""

    async def get_monthly_spend(self, project: str) -> Decimal:
        """Return the cost of a project's leases in the current calendar month (UTC)."""

    async def list_peer_records(self, selection: UsageFilter, peer: str | None, limit: int) -> Sequence[PeerRecord]:
        """Return owners' records, both lent and fetched ones, newest first. `peer` is an ID or a name."""

    async def read_lent_records(self, borrower_id: str, after: int) -> RecordPage:
        """Return a borrower's next final records with a number above `after`. The last page adds the open ones."""

    async def list_owners(self, since_ms: int) -> set[str]:
        """Return the IDs of the peers on whose providers something was held after a time."""

    async def get_last_number(self, borrower_id: str, owner_id: str) -> int:
        """Return the highest number among the records that a borrower has fetched from an owner, or 0."""

    async def save_owner_records(self, borrower_id: str, owner_id: str, page: RecordPage) -> None:
        """Add a page's new final records, and replace the owner's open ones. Idempotent.

        A record gets the project, workload and provider of this node's nearest record of the same instance.

        Raises:
            PayloadTooLarge: The owner has sent far more records than this node has of its own. Nothing is stored.
        """
