"""The node's own logging: one JSON object per line for IARNet and its libraries, with file rotation."""

import gzip
import logging
import re
import shutil
import sys
import time
from collections.abc import Callable
from datetime import UTC, datetime
from logging.handlers import RotatingFileHandler
from pathlib import Path
from typing import Any

import structlog
from structlog.typing import EventDict, Processor, WrappedLogger

from iarnet.config.sections import LoggingSettings, LogRotationSettings
from iarnet.monitoring.node_log.log_buffer import LogBuffer

RedactSecrets = Callable[[str], str]

# `temporalio.workflow` is the logger of this project's workflow code.
_OWN_LOGGERS = ("iarnet", "api", "activities", "workers", "workflows", "temporalio.workflow")
_LIBRARIES = ("uvicorn", "uvicorn.error", "uvicorn.access", "temporalio", "asyncio")
_VERBOSE_LIBRARIES = (
    "uvicorn.access",
    "alembic",
    "httpx",
    "httpcore",
    "docker",
    "urllib3",
    "git",
    "sqlalchemy.engine",
    "aiosqlite",
)
_QUERY_TOKEN = re.compile(r"([?&](?:access_)?token=)[^&\s\"']+", re.IGNORECASE)
# The secret part of an API token, a refresh token or a JWT, after the part that identifies it.
_USER_TOKEN = re.compile(r"(iarnet_(?:api|refresh)_[0-9a-f]{16}_|\beyJ[\w-]{8,256}\.[\w-]{2,4096}\.)[\w-]+")


def configure_logging(
    settings: LoggingSettings, redact: RedactSecrets | None = None, token: str = "", buffer: LogBuffer | None = None
) -> None:
    """Send structlog and standard library logs to the configured output and to `buffer`. A later call replaces both.

    `redact` is applied to every string. The API `token`, users' tokens and tokens in query strings are masked. The
    level `debug` applies only to IARNet's loggers, because libraries log headers, payloads and SQL parameters at
    that level. Run uvicorn with `log_config=None`, or it reinstalls its own handlers.
    """
    handler = _create_handler(settings)
    sanitizer = _Sanitizer(redact, token)
    handler.setFormatter(_create_formatter(sanitizer, _create_renderer(settings, handler)))
    root = logging.getLogger()
    for old in [h for h in root.handlers if getattr(h, "installed_by_iarnet", False)]:
        root.removeHandler(old)
        old.close()
    for new in (handler, *([_BufferHandler(buffer, sanitizer)] if buffer else [])):
        new.installed_by_iarnet = True  # type: ignore[attr-defined]
        root.addHandler(new)
    root.setLevel(logging.INFO if settings.level == "debug" else settings.level.upper())
    for name in _OWN_LOGGERS:
        logging.getLogger(name).setLevel(logging.DEBUG if settings.level == "debug" else logging.NOTSET)
    for name in _LIBRARIES:
        logging.getLogger(name).handlers.clear()
        logging.getLogger(name).propagate = True
    for name in _VERBOSE_LIBRARIES:
        logging.getLogger(name).setLevel(logging.WARNING)
    structlog.configure(
        processors=[
            structlog.stdlib.filter_by_level,
            *_shared_processors(),
            structlog.stdlib.ProcessorFormatter.wrap_for_formatter,
        ],
        logger_factory=structlog.stdlib.LoggerFactory(),
        wrapper_class=structlog.stdlib.BoundLogger,
    )


class RotatingLogFileHandler(RotatingFileHandler):
    """Size-based log rotation with timestamped, optionally compressed backups. All files have mode 0600.

    A backup is named `{stem}-{UTC time}{suffix}`. Backups beyond `maxBackups` or older than `maxAge` days are deleted
    at startup and after each rotation.
    """

    def __init__(self, path: Path, rotation: LogRotationSettings, clock: Callable[[], float] = time.time) -> None:
        self._path = path
        self._rotation = rotation
        self._clock = clock
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch(mode=0o600)
        # A backup count of 1 only enables rotation: `namer` returns a new name each time, so nothing is overwritten.
        # The base class already rotates when a record would reach `maxBytes` exactly.
        super().__init__(
            path, maxBytes=rotation.max_size_bytes + 1, backupCount=1, encoding="utf-8", errors="backslashreplace"
        )
        self.namer = self._name_backup
        self.rotator = self._rotate
        self._prune()

    def list_backups(self) -> list[Path]:
        """Return the rotated files, oldest first."""
        return sorted(self._path.parent.glob(f"{self._path.stem}-*Z[0-9][0-9][0-9]{self._path.suffix}*"))

    def _name_backup(self, _default_name: str) -> str:
        stamp = datetime.fromtimestamp(self._clock(), UTC).strftime("%Y%m%dT%H%M%S.%fZ")
        taken = sum(f"-{stamp}" in p.name for p in self.list_backups())
        return str(self._path.with_name(f"{self._path.stem}-{stamp}{taken:03d}{self._path.suffix}"))

    def _rotate(self, source: str, destination: str) -> None:
        Path(source).touch(mode=0o600)  # in case it was deleted while open
        # Older Python 3.11 releases also rotate an empty file if a single record exceeds the size limit.
        if not Path(source).stat().st_size:
            return
        backup = Path(source).rename(destination)
        Path(source).touch(mode=0o600)
        if self._rotation.compress:
            _compress(backup)
        self._prune()

    def _prune(self) -> None:
        backups = self.list_backups()
        surplus = backups[: -self._rotation.max_backups] if self._rotation.max_backups else []
        oldest = self._clock() - self._rotation.max_age_days * 86400
        aged = [p for p in backups if p.stat().st_mtime < oldest] if self._rotation.max_age_days else []
        for path in {*surplus, *aged}:
            path.unlink(missing_ok=True)


def _compress(path: Path) -> None:
    compressed = path.with_name(path.name + ".gz")
    with path.open("rb") as source, gzip.open(compressed, "wb") as target:
        shutil.copyfileobj(source, target)
    compressed.chmod(0o600)
    shutil.copystat(path, compressed)
    path.unlink()


def _create_handler(settings: LoggingSettings) -> logging.Handler:
    if settings.output in ("stdout", "stderr"):
        return logging.StreamHandler(sys.stdout if settings.output == "stdout" else sys.stderr)
    return RotatingLogFileHandler(Path(settings.output).expanduser(), settings.rotation)


def _create_renderer(settings: LoggingSettings, handler: logging.Handler) -> Processor:
    stream = getattr(handler, "stream", None)
    colors = bool(stream and stream.isatty())
    if settings.format == "json":
        return structlog.processors.JSONRenderer(ensure_ascii=False)
    return structlog.dev.ConsoleRenderer(colors=colors, timestamp_key="time")


def _create_formatter(sanitizer: Processor, renderer: Processor) -> logging.Formatter:
    return structlog.stdlib.ProcessorFormatter(
        foreign_pre_chain=[
            *_shared_processors(),
            structlog.stdlib.ExtraAdder(allow=("temporal_workflow", "temporal_activity")),
        ],
        processors=[
            structlog.stdlib.ProcessorFormatter.remove_processors_meta,
            structlog.processors.format_exc_info,
            sanitizer,
            renderer,
        ],
    )


def _shared_processors() -> list[Processor]:
    return [
        structlog.contextvars.merge_contextvars,
        structlog.stdlib.add_logger_name,
        structlog.stdlib.add_log_level,
        structlog.stdlib.PositionalArgumentsFormatter(),
        structlog.processors.StackInfoRenderer(),
        structlog.processors.TimeStamper(fmt="iso", utc=True, key="time"),
    ]


class _BufferHandler(logging.Handler):
    """Handler that appends sanitized events to a buffer. A file handler formats each record twice, so it cannot."""

    def __init__(self, buffer: LogBuffer, sanitizer: Processor) -> None:
        super().__init__()
        self._buffer = buffer
        self.setFormatter(_create_formatter(sanitizer, self._append))

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self.format(record)
        except Exception:
            self.handleError(record)

    def _append(self, _logger: WrappedLogger, _method: str, event: EventDict) -> str:
        self._buffer.append(event)
        return ""


class _Sanitizer:
    """Processor that redacts secrets and puts the time, level and event first."""

    def __init__(self, redact: RedactSecrets | None, token: str) -> None:
        self._token = token
        self._redact = redact or (lambda text: text)

    def __call__(self, _logger: WrappedLogger, _method: str, event: EventDict) -> EventDict:
        first = {key: event[key] for key in ("time", "level", "event") if key in event}
        return {key: self._sanitize(value) for key, value in {**first, **event}.items()}

    def _sanitize(self, value: Any) -> Any:
        if isinstance(value, str):
            text = value.replace(self._token, "***") if self._token else value
            return _QUERY_TOKEN.sub(r"\1***", _USER_TOKEN.sub(r"\1***", self._redact(text)))
        if isinstance(value, dict):
            return {k: self._sanitize(v) for k, v in value.items()}
        if isinstance(value, (list, tuple)):
            return [self._sanitize(v) for v in value]
        return value if value is None or isinstance(value, (bool, int, float)) else self._sanitize(repr(value))
