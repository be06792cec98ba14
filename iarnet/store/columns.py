"""Column types for UTC timestamps and JSON documents."""

from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache, lru_cache, partial
from typing import Any

from pydantic import TypeAdapter
from sqlalchemy import DateTime, Dialect, Text
from sqlalchemy.types import TypeDecorator


class UtcDateTime(TypeDecorator[datetime]):
    """A timezone-aware UTC timestamp, also on SQLite, which has no time zones."""

    impl = DateTime(timezone=True)
    cache_ok = True

    def process_bind_param(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        """Convert a timestamp to UTC for storage. A naive timestamp raises `ValueError`."""
        if value is None:
            return None
        if value.tzinfo is None:
            raise ValueError(f"Cannot store a timestamp without a time zone: {value!r}.")
        utc = value.astimezone(UTC)
        return utc.replace(tzinfo=None) if dialect.name == "sqlite" else utc

    def process_result_value(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        """Return a stored timestamp as timezone-aware UTC."""
        if value is None:
            return None
        return value.replace(tzinfo=UTC) if value.tzinfo is None else value.astimezone(UTC)


class JsonDocument(TypeDecorator[Any]):
    """A value of type `kind`, stored as JSON. Fields added by a newer version are ignored on read.

    The column is text because PostgreSQL's `jsonb` rejects NUL characters, which occur in program output. Up to
    `cache_size` parsed values are cached. Their readers share them, so use that only for frozen models, whose
    dictionaries no reader may change.
    """

    impl = Text
    cache_ok = True

    def __init__(self, kind: Any, cache_size: int = 0) -> None:
        super().__init__()
        self.kind = kind
        self.cache_size = cache_size
        # Built on first use, because most tables of a node are empty.
        self._get_adapter: Callable[[], TypeAdapter[Any]] = cache(partial(TypeAdapter, kind))
        self._parse = lru_cache(cache_size)(lambda text: self._get_adapter().validate_json(text, extra="ignore"))

    def process_bind_param(self, value: Any, dialect: Dialect) -> str | None:
        """Serialize a value to JSON."""
        return None if value is None else self._get_adapter().dump_json(value).decode()

    def process_result_value(self, value: str | None, dialect: Dialect) -> Any:
        """Parse and validate a stored value."""
        return None if value is None else self._parse(value)
