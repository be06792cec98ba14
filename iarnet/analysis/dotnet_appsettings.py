"""Connection settings of .NET projects.

An environment variable `A__B` overrides any value in `appsettings.json`. Connection strings that the code requests by
name are set the same way. See
https://learn.microsoft.com/aspnet/core/fundamentals/configuration#non-prefixed-environment-variables.
"""

import re
from collections.abc import Iterator
from typing import Any

from iarnet.analysis import jsonc
from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.service_connections import ServiceConnection

_DOTNET_LANGUAGES = ("c#", "f#", "vb")
_APPSETTINGS_FILES = ("appsettings.json", "appsettings.Development.json")
_GET_CONNECTION_STRING = r"GetConnectionString\(\s{0,20}\"([A-Za-z]\w{0,80})\""
_SQL_CONNECTION_STRING = re.compile(
    r"(?i)(?:^|;)\s{0,9}(?:server|host|data source)\s{0,9}=(?![^;]{0,200}\.(?:db|sqlite3?)\b)"
)
_DATABASE_NAME = re.compile(r"(?i)(?:^|;)\s{0,9}(?:database|initial catalog)\s{0,9}=\s{0,9}([\w-]{1,60})")
_ADDRESS_PATTERNS = {
    "redis": re.compile(r"^[\w.-]{1,80}:6379"),
    "mongo": re.compile(r"^mongodb"),
    "rabbitmq": re.compile("^amqp"),
}
_CACHE_NAMES = re.compile(r"(?i)redis|cache")
_NON_SQL_NAMES = re.compile(r"(?i)redis|cache|mongo|rabbit|azure|storage|hangfire\b.{0,9}redis")


def build_appsettings_env(files: RepoFiles, draft: ComponentDraft, target: ServiceConnection) -> dict[str, str]:
    """Return the environment variables (name to value) that point a .NET project at `target`."""
    if draft.facts.get("language") not in _DOTNET_LANGUAGES or draft.root is None:
        return {}
    values = {
        path: text
        for name in _APPSETTINGS_FILES
        for path, text in _flatten(_read_appsettings(files, join_path(draft.root, name)))
    }
    found = {"__".join(path): _replacement_value(path, text, target) for path, text in values.items()}
    build = draft.build
    for match in files.grep(_GET_CONNECTION_STRING, build.context if build else draft.root, (".cs", ".fs", ".vb")):
        name = match.groups[0]
        if ("ConnectionStrings", name) not in values:
            found[f"ConnectionStrings__{name}"] = _value_for_name(name, target)
    return {name: value for name, value in found.items() if value}


def _read_appsettings(files: RepoFiles, path: str) -> dict[str, Any]:
    try:
        return jsonc.parse_jsonc(files.text(path) or "{}")
    except (ValueError, RecursionError):
        return {}


def _flatten(node: dict[str, Any], parents: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], str]]:
    for name, value in node.items():
        if isinstance(value, dict) and len(parents) < 5:
            yield from _flatten(value, (*parents, name))
        elif isinstance(value, str):
            yield (*parents, name), value


def _replacement_value(path: tuple[str, ...], text: str, target: ServiceConnection) -> str | None:
    """Return the replacement for the configuration value `text`, or None if it does not refer to the service."""
    service = target.service
    if service.family == "sql":
        match = _DATABASE_NAME.search(text)
        return (
            _sql_connection_string(target, match[1] if match else "") if _SQL_CONNECTION_STRING.search(text) else None
        )
    if (pattern := _ADDRESS_PATTERNS.get(service.key)) and pattern.match(text):
        return _service_address(target)
    part = classify_connection_env("_".join(path).replace("-", "_"), service.unique_prefixes)
    return target.value(part, service.scheme) if part and part != "url" else None


def _value_for_name(name: str, target: ServiceConnection) -> str | None:
    """Return the value for a connection string that the code requests but the repository does not define."""
    if target.service.family == "sql":
        return None if _NON_SQL_NAMES.search(name) else _sql_connection_string(target, "")
    return _service_address(target) if target.service.key == "redis" and _CACHE_NAMES.search(name) else None


def _service_address(target: ServiceConnection) -> str | None:
    """Return the service URL, or `host:port` for Redis, whose common .NET client does not accept a URL."""
    return target.value("address" if target.service.key == "redis" else "url", target.service.scheme)


def _sql_connection_string(target: ServiceConnection, database: str) -> str:
    login = f"Password={target.password}"
    if target.service.key == "postgres":
        return f"Host={target.host};Port={target.port};Database={target.database};Username={target.user};{login}"
    if target.service.key == "mysql":
        return f"Server={target.host};Port={target.port};Database={target.database};User={target.user};{login}"
    server = f"Server={target.host},{target.port};Database={target.database or database or 'app'}"
    return f"{server};User Id={target.user};{login};TrustServerCertificate=True"
