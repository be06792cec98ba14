"""Column types: moments in UTC, and values as JSON documents."""

from datetime import UTC, datetime
from functools import lru_cache, partial
from typing import Any

from pydantic import TypeAdapter
from sqlalchemy import DateTime, Dialect, Text
from sqlalchemy.types import TypeDecorator


class Moment(TypeDecorator[datetime]):
    """Timezone-aware UTC in and out, also on SQLite, which knows no time zones."""

    impl = DateTime(timezone=True)
    cache_ok = True

    def process_bind_param(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        if value is None:
            return None
        if value.tzinfo is None:
            raise ValueError(f"a time without a time zone can't be stored: {value!r}")
        utc = value.astimezone(UTC)
        return utc.replace(tzinfo=None) if dialect.name == "sqlite" else utc

    def process_result_value(self, value: datetime | None, dialect: Dialect) -> datetime | None:
        if value is None:
            return None
        return value.replace(tzinfo=UTC) if value.tzinfo is None else value.astimezone(UTC)


class Document(TypeDecorator[Any]):
    """A value of type `kind`, written and read by pydantic; what a newer version has added to it is left out.

    Text rather than PostgreSQL's `jsonb`: that refuses `\\u0000`, which programs do print. So many as are `kept`
    are not parsed again when they are read again; that is for values in which nothing can be changed.
    """

    impl = Text
    cache_ok = True

    def __init__(self, kind: Any, kept: int = 0) -> None:
        super().__init__()
        self.kind = kind
        self.kept = kept
        self._adapter: TypeAdapter[Any] = TypeAdapter(kind)
        self._parsed = lru_cache(kept)(partial(self._adapter.validate_json, extra="ignore"))

    def process_bind_param(self, value: Any, dialect: Dialect) -> str | None:
        return None if value is None else self._adapter.dump_json(value).decode()

    def process_result_value(self, value: str | None, dialect: Dialect) -> Any:
        return None if value is None else self._parsed(value)
