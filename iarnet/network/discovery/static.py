"""Addresses from the configuration."""

from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass


@dataclass(frozen=True)
class StaticSource:
    """A fixed list of addresses."""

    name: str
    addresses: tuple[str, ...]

    async def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield the list once."""
        yield self.addresses
