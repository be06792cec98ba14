"""The messages with which runtimes, frameworks and database drivers report common faults."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Literal

CauseCode = Literal[
    "missing-table",
    "missing-variable",
    "missing-module",
    "missing-library",
    "missing-file",
    "connection-refused",
    "unknown-host",
    "database-login",
    "host-rejected",
]

_NAME = r"[\"'`]?([\w.$@*/-]{1,200})[\"'`]?"
_VARIABLE = r"[\"'`$]?\b((?!ERR_)[A-Z][A-Z0-9]{0,30}(?:_[A-Z0-9]{1,30}){1,8})\b[\"'`]?"
_ADDRESS = r"([\w.:\[\]-]{1,200}:\d{1,5})"
# The groups of a match, joined with a colon, name what is missing or refused.
_PATTERNS: dict[CauseCode, tuple[str, ...]] = {
    "missing-table": (
        rf"no such (?:table|column): {_NAME}",  # SQLite
        rf"\b(?:relation|column|The table|The column) \\?{_NAME}\\?\"? does not exist",  # PostgreSQL, Prisma
        rf"Table {_NAME} (?:doesn't exist|not found)",  # MySQL, H2
        rf"Unknown column {_NAME} in",
        r"You have \d+ unapplied migration|Migrations are pending",  # Django, Rails
    ),
    "missing-variable": (
        rf"^KeyError: {_VARIABLE}",
        rf"(?i:error|exception|fatal|panic|improperly).{{0,200}}?{_VARIABLE}.{{0,40}}?"
        r"\b(?:must be (?:set|defined|provided)|(?:is )?not (?:set|defined|found|provided)|is (?:required|missing))",
        rf"(?i:error|exception|fatal|panic|improperly).{{0,200}}?(?:[Mm]issing|Set the)[a-z :]{{1,40}}{_VARIABLE}",
        rf"Could not resolve placeholder {_VARIABLE}",  # Spring
    ),
    "missing-module": (
        rf"\bModuleNotFoundError: No module named {_NAME}",
        rf"\bError(?: \[\w+\])?: Cannot find (?:module|package) {_NAME}",
        rf"\bNoClassDefFoundError: {_NAME}",
        rf"\bbecause {_NAME} is not installed",  # Django's system checks
        rf"\bError: Please install {_NAME} package",  # Sequelize
    ),
    "missing-library": (rf"{_NAME}: cannot open shared object file",),  # the dynamic linker
    "missing-file": (
        rf"\bFileNotFoundError: .{{0,60}}directory: {_NAME}",
        rf"\bError: ENOENT: no such file or directory, (?:open|scandir) {_NAME}",
        rf"\bopen {_NAME}: no such file or directory",  # Go
        rf"\bFileNotFoundException: {_NAME}",
        rf"\b(?:TemplateNotFound:|TemplateDoesNotExist:|Failed to lookup view) {_NAME}",
        rf"\bMissing staticfiles manifest entry for {_NAME}",
    ),
    "connection-refused": (
        rf"\bECONNREFUSED {_ADDRESS}",  # Node.js
        rf"\bdial tcp {_ADDRESS}: connect: connection refused",  # Go
        rf"\b(?:Connection|connecting) to {_ADDRESS}(?: refused|\. Connection refused)",  # JDBC, redis-py
        r"\bat \"([\w.:-]+)\"(?: \([\w.:]+\))?, port (\d+) failed: Connection refused",  # libpq
        rf"{_ADDRESS}: \[Errno 111\] Connection refused",  # PyMongo
        r"host='([\w.-]+)', port=(\d+)\).{0,400}Connection refused",  # Requests
        r"\b(?:ConnectionRefusedError|ConnectException): (?:\[Errno 111\] )?Connect",
    ),
    "unknown-host": (
        rf"\bgetaddrinfo (?:ENOTFOUND|EAI_AGAIN) {_NAME}",
        rf"\bcould not translate host name {_NAME}",
        rf"\blookup {_NAME}(?: on \S+)?: (?:no such host|server misbehaving)",
        rf"\bUnknownHostException: {_NAME}",
        rf"\bError -[235] connecting to {_NAME}:",
        rf"\bUnknown (?:MySQL )?server host {_NAME}",
    ),
    "database-login": (
        r"\b(?:password authentication failed|Access denied) for user",
        r"\bserver does not support SSL|\bSSL is not enabled on the server",
    ),
    "host-rejected": (
        r"\bInvalid HTTP_HOST header|^Invalid [Hh]ost header",  # Django, Starlette, webpack
        r"\bBlocked request\. This host|\bBlocked hosts?: ",  # Vite, Rails
    ),
}
_COMPILED = [(code, re.compile(each)) for code, patterns in _PATTERNS.items() for each in patterns]
_MAX_LINE_CHARS = 600
# A program that says this has a fallback. Any program may lack the files of a developer's machine.
_HARMLESS = re.compile(r"(?i:skipping|ignoring|falling back|optional|using (?:the )?default)|\.env\b|favicon")
# Tools that create a schema first try to read or drop it.
_SCHEMA_CHANGE = re.compile(r"\b(?:create|drop|alter) table\b", re.IGNORECASE)


@dataclass(frozen=True)
class Cause:
    """A fault that `line` reports. `subject` is the table, variable, module, file, host or `host:port`, if known."""

    code: CauseCode
    subject: str
    line: str


def find_causes(lines: Sequence[str]) -> Iterator[Cause]:
    """Yield the faults that lines of a log or of an error page report, in order."""
    lines = [line.strip()[:_MAX_LINE_CHARS] for line in lines]
    last_schema_change = max((n for n, line in enumerate(lines) if _SCHEMA_CHANGE.search(line)), default=-1000)
    for number, line in enumerate(lines):
        for code, pattern in () if _HARMLESS.search(line) else _COMPILED:
            found = pattern.search(line)
            # The error follows its statement, possibly after a stack trace.
            if found and not (code == "missing-table" and number <= last_schema_change + 100):
                yield Cause(code, ":".join(found.groups()).rstrip("."), line)
                break
