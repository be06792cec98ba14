"""Code with a hard-coded localhost database address and credentials.

The added database is initialized with those credentials, and the generated image is patched to use its host name.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.database_credentials import set_database_credentials
from iarnet.analysis.ecosystems.manifests import find_regex_matches, list_source_files
from iarnet.analysis.passes.sql_init_scripts import find_sql_database_name
from iarnet.analysis.required_services import detect_required_services
from iarnet.models.source_rewrite import SourceRewrite

_CONFIG_SUFFIXES = (".yaml", ".yml", ".toml", ".ini")
_CONFIG_SECTION = re.compile(
    r"(?im)^( {0,8})(?:database|datasource|db|mysql|postgres\w{0,2}):[ \r]{0,9}\n(?:\1[ #][^\n]{0,300}\n){1,40}"
    r"|^\[(?:database|datasource|db|mysql|postgres\w{0,2})\][^\[]{1,2000}"
)
"""The section of a YAML, TOML or INI file that describes a SQL database."""
_CONFIG_ENTRY = re.compile(r"(?m)^ {0,20}(\w{2,30}) {0,20}[:=] {0,20}[\"']?([^\s\"'#]{0,100})")
_SOURCE_SUFFIXES = {"javascript": (".js", ".mjs", ".cjs", ".ts", "config.json", "bin/www"), "php": (".php",)}
_SOURCE_SUFFIXES |= {
    "typescript": _SOURCE_SUFFIXES["javascript"],
    "python": (".py",),
    "go": (".go", *_CONFIG_SUFFIXES),
    "rust": (".rs",),
}
_DRIVER_PATTERNS = {
    "mysql": re.compile(r"(?i)mysql|mariadb|\bnew PDO\b|\bDB_HOST\b"),
    "postgres": re.compile(r"(?i)postgres|pgsql|[\"']pg[\"']|\bpgx\b"),
    "mongo": re.compile(r"mongodb://"),
}
_LOCALHOST = r"(?:localhost|127\.0\.0\.1)"
_ASSIGNMENT = re.compile(
    r"(?:\$|[\"']|\b)(\w{2,30})[\"']?\]?\s{0,20}(?:=>|:=|[:=,])\s{0,20}(?:\"([^\"\n]{0,100})\"|'([^'\n]{0,100})')"
)
"""An assignment such as `host: 'localhost'`, `$host = "localhost"` or `define('DB_HOST', 'localhost')`."""
_MYSQLI_CALL = re.compile(
    rf"\bmysqli(?:_connect)?\(\s{{0,20}}[\"']({_LOCALHOST})[\"']\s{{0,9}},\s{{0,9}}[\"'](\w{{0,60}})[\"']\s{{0,9}},"
    r"\s{0,9}[\"']([^\"'\n]{0,100})[\"'](?:\s{0,9},\s{0,9}[\"'](\w{0,60})[\"'])?"
)
_PDO_DSN = re.compile(
    rf"(?:mysql|pgsql):host=({_LOCALHOST})[^$]{{0,60}}?dbname=(\w{{1,60}})"
    r"(?:[^$]{0,60}?[\"']\s{0,40},\s{0,40}[\"'](\w{0,60})[\"']\s{0,9},\s{0,40}[\"']([^\"'\n]{0,100})[\"'])?"
)
_LIBPQ_STRING = re.compile(rf"[\"'`](?=[^\"'`\n]{{0,200}}\bhost=({_LOCALHOST})\b)([^\"'`\n]{{1,300}})[\"'`]")
_LIBPQ_PAIR = re.compile(r"\b(host|user|password|dbname)=([^\s%]{1,100})")
"""One pair of a libpq connection string: `host=localhost user=postgres password=secret dbname=shop`."""
_GO_MYSQL_DSN = re.compile(rf"[\"`](\w{{1,60}}):([^@\"`\n]{{0,100}})@tcp\(({_LOCALHOST})(?::\d+)?\)/(\w{{0,60}})")
"""A DSN of Go's MySQL driver."""
_DATABASE_URL = re.compile(
    rf"(?:mongodb|mysql|postgres(?:ql)?)://(?:(\w+):([^@/\s]+)@)?({_LOCALHOST})(?::\d+)?(?:/(\w+))?"
)
_SEQUELIZE_CALL = re.compile(
    r"\bnew Sequelize\(\s{0,40}[\"']([\w-]{1,60})[\"'],\s{0,40}[\"'](\w{1,60})[\"'],"
    rf"\s{{0,40}}[\"']([^\"'\n]{{0,100}})[\"'][^)]{{0,200}}?\bhost: ?[\"']({_LOCALHOST})"
)
_PARTS = {
    **dict.fromkeys(("host", "hostname", "server", "servername"), "host"),
    **dict.fromkeys(("user", "username"), "user"),
    **dict.fromkeys(("password", "pass", "pwd", "pw", "passwd"), "password"),
    **dict.fromkeys(("database", "db", "dbname"), "database"),
}


@dataclass
class _HardcodedConnection:
    """Credentials found in the code. `host_lines` maps each file to the database hosts in it, as (line, host)."""

    host_lines: dict[str, set[tuple[int, str]]]
    parts: dict[str, str]


def adopt_hardcoded_credentials(files: RepoFiles, app: AppDraft) -> None:
    """Give the database the credentials that are hard-coded in the source, and patch the host name.

    This is skipped if the code reads the address from the environment or a Compose file declares the credentials.
    """
    present = frozenset(draft.service.key for draft in app.drafts if draft.service)
    configurable = [
        draft for draft in app.drafts if draft.inferred or ("build" in draft.facts and not app.declared_by)
    ]
    databases = {draft.service.key: draft for draft in configurable if draft.service}
    for draft in list(app.drafts):
        build = draft.build
        for service, _ in (
            detect_required_services(draft, present) if build and build.dockerfile_inline and draft.profile else ()
        ):
            env_parts = {classify_connection_env(name, service.prefixes) for name in draft.env_reads}
            if (
                service.key not in _DRIVER_PATTERNS
                or service.key not in databases
                or {"url", "host", "address"} & env_parts
            ):
                continue
            hardcoded = _find_connection(files, draft, _DRIVER_PATTERNS[service.key])
            if hardcoded.host_lines and build:
                credentials = {"database": find_sql_database_name(files)} | hardcoded.parts
                if _creates_own_database(files, databases[service.key]):
                    del credentials["database"]
                set_database_credentials(databases[service.key], service.key, credentials)
                host = databases[service.key].name
                reason = f"The code connects to localhost, but the database runs as {host}"
                draft.rewrite_lines(
                    [
                        SourceRewrite(file=path, line=line, old=old, new=host, reason=reason)
                        for path, lines in hardcoded.host_lines.items()
                        for line, old in sorted(lines)
                    ]
                )
                path, lines = next(iter(hardcoded.host_lines.items()))
                draft.add_evidence(
                    FieldEvidence(
                        "database", f"localhost replaced with {databases[service.key].name}", path, min(lines)[0]
                    ),
                    "hardcoded_db_credentials",
                )


def _creates_own_database(files: RepoFiles, database: ComponentDraft) -> bool:
    """Return whether the repository's database image has an init script that fails if the database exists."""
    from_repository = "build" in database.facts and database.root is not None
    return from_repository and any(
        True for _ in files.grep(r"\b(?:CREATE DATABASE|create database)\b", database.root or ".")
    )


def _find_connection(
    files: RepoFiles, draft: ComponentDraft, driver_pattern: re.Pattern[str]
) -> _HardcodedConnection:
    """Collect the credentials from the first file that has any.

    In a JSON list of environments the last one wins, since it is usually production.
    """
    hardcoded = _HardcodedConnection(defaultdict(set), {})
    suffixes = _SOURCE_SUFFIXES.get(str(draft.facts.get("language")), ())
    for path in list_source_files(files, draft.root or ".", suffixes, ("package.json", "composer.json")):
        text = (files.text(path) or "")[:200_000]
        if "localhost" not in text and "127.0.0.1" not in text:
            continue
        if path.endswith(_CONFIG_SUFFIXES):
            is_config = driver_pattern is not _DRIVER_PATTERNS["mongo"] and not _NOT_CONFIG.search(path)
            found = list(_configured_parts(text)) if is_config else []
        else:
            found = list(_connection_parts(text)) if driver_pattern.search(text) else []
        for part, value, offset in found:
            if part == "host" and re.fullmatch(_LOCALHOST, value):
                hardcoded.host_lines[path].add((text.count("\n", 0, offset) + 1, value))
        if path in hardcoded.host_lines and not hardcoded.parts:
            ordered = found if path.endswith(".json") else reversed(found)
            hardcoded.parts = {part: value for part, value, _ in ordered}
    return hardcoded


_NOT_CONFIG = re.compile(r"^\.|compose|test")


def _configured_parts(text: str) -> Iterator[tuple[str, str, int]]:
    """Yield each connection part in the database section of a configuration file as (part, value, offset)."""
    for section in find_regex_matches(_CONFIG_SECTION, f"{text}\n"):
        yield from ((part, value, section.start() + at) for part, value, at in _connection_parts(section[0]))
        for entry in _CONFIG_ENTRY.finditer(section[0], section[0].find("\n")):
            name = re.sub(r"^db_?(?=.)", "", entry[1].lower())
            if part := "database" if name == "name" else _PARTS.get(name):
                value = entry[2].partition(":")[0] if part == "host" else entry[2]
                yield part, value, section.start() + entry.start(1)


def _connection_parts(text: str) -> Iterator[tuple[str, str, int]]:
    """Yield each connection part in the text as (part, value, offset)."""
    for expression, parts in (
        (_MYSQLI_CALL, ("host", "user", "password", "database")),
        (_PDO_DSN, ("host", "database", "user", "password")),
        (_SEQUELIZE_CALL, ("database", "user", "password", "host")),
        (_GO_MYSQL_DSN, ("user", "password", "host", "database")),
        (_DATABASE_URL, ("user", "password", "host", "database")),
    ):
        for found in find_regex_matches(expression, text):
            yield from ((p, found[i], found.start(i)) for i, p in enumerate(parts, 1) if found[i] is not None)
    for found in find_regex_matches(_LIBPQ_STRING, text):
        yield from (
            (_PARTS[pair[1]], pair[2], found.start(2) + pair.start()) for pair in _LIBPQ_PAIR.finditer(found[2])
        )
    assigned = list(_assigned_parts(text))
    credential_offsets = [offset for part, _, offset in assigned if part != "host"]
    for part, value, offset in assigned:
        if part != "host" or any(abs(offset - other) < _MAX_HOST_DISTANCE for other in credential_offsets):
            yield part, value, offset


_MAX_HOST_DISTANCE = 300
"""Maximum distance in characters from a host to a credential. Any other host is the server's own bind address."""


def _assigned_parts(text: str) -> Iterator[tuple[str, str, int]]:
    for found in find_regex_matches(_ASSIGNMENT, text):
        name = found[1].lower().replace("_", "")
        unprefixed = re.sub(r"^(?:db|mysql|database)(?=.)", "", name)
        is_name = unprefixed == "name" != name or (found[1] == "NAME" and "." not in found[0])  # or Django's key
        part = "database" if is_name else _PARTS.get(name) or _PARTS.get(unprefixed)
        line = text[text.rfind("\n", 0, found.start()) + 1 : found.start()]
        if part and not (part == "host" and (name == "hostname" or _LISTEN_CALL.search(line))):
            yield part, found[2] if found[2] is not None else found[3], found.start(1)


_LISTEN_CALL = re.compile(r"\b(?:run|listen|serve)\w{0,9}\(")
