"""The secret values that a process masks, by project (decision 0267)."""

import asyncio
from collections import defaultdict
from collections.abc import Collection

from iarnet.errors import QuotaExceeded
from iarnet.secrets.base import NO_OWNER, NODE_OWNER
from iarnet.secrets.redaction import PatternIndex, Redactor, list_patterns

MAX_PROJECT_PATTERNS = 1_000_000
"""Each takes up to about 200 bytes of memory."""


class MaskedValues:
    """Values by owner and header. An owner is a project, `NODE_OWNER` or `NO_OWNER`."""

    def __init__(self) -> None:
        self._values: defaultdict[str, dict[bytes, str]] = defaultdict(dict)
        self._indexes: defaultdict[str, PatternIndex] = defaultdict(PatternIndex)
        self._missing: set[bytes] = set()
        self.redact_all = Redactor(lambda: list(self._indexes.values()))

    def get_redactor(self, project: str) -> Redactor:
        """Return the redactor for the present and future values of a project and of the node."""
        return Redactor(lambda: filter(None, map(self._indexes.get, (project, NODE_OWNER))))

    def contains(self, owner: str, header: bytes) -> bool:
        """Return whether a value is masked for an owner."""
        return header in self._values.get(owner, ())

    def list_headers(self) -> set[bytes]:
        """Return the headers of the values that have an owner."""
        return {header for owner, values in self._values.items() if owner != NO_OWNER for header in values}

    def add(self, owner: str, header: bytes, value: str) -> None:
        """Mask a value for an owner. Idempotent."""
        if not self.contains(owner, header):
            self._values[owner][header] = value
            self._indexes[owner].add(list_patterns(value))

    def require_room(self, owner: str) -> None:
        """Raise `QuotaExceeded` if a project has reached `MAX_PROJECT_PATTERNS`."""
        if owner not in (NODE_OWNER, NO_OWNER) and self._indexes[owner].size >= MAX_PROJECT_PATTERNS:
            raise QuotaExceeded(
                f"The secrets of project {owner} have reached the size that the node can mask.",
                where="secrets",
                hint="Delete large secrets, deploy the applications that use them again, and retry in ten minutes.",
            )

    async def retain(self, headers: Collection[bytes]) -> None:
        """Forget the values that are missing from `headers` for the second time in a row.

        The first time, a value may be newer than the list, or an operation that has read it may still fail with it.
        """
        missing = {header for values in self._values.values() for header in values if header not in headers}
        forgotten, self._missing = missing & self._missing, missing
        for owner in [owner for owner, values in self._values.items() if not forgotten.isdisjoint(values)]:
            index, kept = PatternIndex(), dict[bytes, str]()
            # The old index serves meanwhile, and more values may arrive.
            while pending := self._values[owner].keys() - forgotten - kept.keys():
                for header in pending:
                    kept[header] = self._values[owner][header]
                    index.add(list_patterns(kept[header]))
                    await asyncio.sleep(0)
            self._values[owner], self._indexes[owner] = kept, index
            if not kept:
                del self._values[owner], self._indexes[owner]
