"""Environment variables that Java frameworks read implicitly to connect to backing services.

This covers the standard variables and those for data sources under custom configuration keys, such as
`app.datasource.main.url`. See https://docs.spring.io/spring-boot/reference/features/external-config.html,
https://quarkus.io/guides/datasource and https://micronaut-projects.github.io/micronaut-sql/latest/guide/.
"""

import re
from collections.abc import Iterator
from posixpath import basename
from typing import NamedTuple

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.ecosystems.manifests import find_line_number, find_regex_matches, join_path, line_number_at
from iarnet.analysis.service_catalog import BackingService

_CREDENTIAL_PARTS = {"USERNAME": "user", "PASSWORD": "password"}
_HOST_AND_CREDENTIAL_PARTS = {"HOST": "host", "PORT": "port", **_CREDENTIAL_PARTS}


def _with_prefix(prefix: str, parts: dict[str, str]) -> dict[str, str]:
    return {f"{prefix}_{suffix}": part for suffix, part in parts.items()}


_STANDARD_ENV = {
    "spring": {
        "sql": _with_prefix("SPRING_DATASOURCE", {"URL": "url", **_CREDENTIAL_PARTS}),
        "mongo": {"SPRING_DATA_MONGODB_URI": "url", "SPRING_MONGODB_URI": "url"},  # Spring Boot 3 and 4
        "kafka": {"SPRING_KAFKA_BOOTSTRAP_SERVERS": "address"},
        "elasticsearch": {"SPRING_ELASTICSEARCH_URIS": "url"},
        "redis": _with_prefix("SPRING_DATA_REDIS", _HOST_AND_CREDENTIAL_PARTS),
        "rabbitmq": _with_prefix("SPRING_RABBITMQ", _HOST_AND_CREDENTIAL_PARTS),
    },
    "quarkus": {
        "sql": _with_prefix("QUARKUS_DATASOURCE", {"JDBC_URL": "url", **_CREDENTIAL_PARTS}),
        "mongo": {"QUARKUS_MONGODB_CONNECTION_STRING": "url"},
        "kafka": {"KAFKA_BOOTSTRAP_SERVERS": "address"},
        "redis": {"QUARKUS_REDIS_HOSTS": "url"},
    },
    "micronaut": {
        "sql": _with_prefix("DATASOURCES_DEFAULT", {"URL": "url", **_CREDENTIAL_PARTS}),
        "mongo": {"MONGODB_URI": "url"},
        "kafka": {"KAFKA_BOOTSTRAP_SERVERS": "address"},
        "redis": {"REDIS_URI": "url"},
    },
}
_REACTIVE = {
    "spring": ("r2dbc", _with_prefix("SPRING_R2DBC", {"URL": "url", **_CREDENTIAL_PARTS})),
    "quarkus": ("quarkus-reactive", {"QUARKUS_DATASOURCE_REACTIVE_URL": "url"}),
}
_DATASOURCE_PREFIXES = ("SPRING_", "JDBC_", "QUARKUS_DATASOURCE_", "DATASOURCES_")
_SERVICE_BY_SUBPROTOCOL = {"postgresql": "postgres", "mysql": "mysql", "mariadb": "mysql", "sqlserver": "mssql"}
_DATASOURCE_URL = re.compile(r"[\"']?((?:jdbc|r2dbc)(?::(?!tc:)\w{1,20})?:(postgresql|mysql|mariadb|sqlserver)):")
_ENTRY = re.compile(r"^( {0,80})([\w.-]{1,200})[ \t]{0,20}[:=][ \t]{0,80}([^\n]{0,2000})", re.MULTILINE)


def get_java_connection_env(files: RepoFiles, draft: ComponentDraft, service: BackingService) -> dict[str, str]:
    """Map each variable that Spring, Quarkus or Micronaut reads for `service` to its connection part.

    The result is empty for other frameworks.
    """
    framework = _framework(draft)
    standard = _STANDARD_ENV.get(framework, {}).get("sql" if service.family == "sql" else service.key, {})
    if service.family != "sql" or not standard:
        return standard
    stem, reactive = _REACTIVE.get(framework, ("-", {}))
    added = reactive if any(name.startswith(stem) for name in draft.dependencies) else {}
    configured = {
        name: part for name, (part, _, key) in _configured_datasources(files, draft).items() if key == service.key
    }
    return standard | added | configured


def find_java_url_scheme(files: RepoFiles, draft: ComponentDraft, service: BackingService, name: str) -> str | None:
    """Return the JDBC or R2DBC URL scheme that the driver requires in the variable `name`.

    The result is None if the variable is not a Java data source URL.
    """
    if name in (sources := _configured_datasources(files, draft)):
        return sources[name][1]
    if not name.startswith(_DATASOURCE_PREFIXES) and not _uses_jdbc(files, draft):
        return None
    if name.endswith("REACTIVE_URL"):
        return service.scheme
    maria = (
        service.key == "mysql"
        and any("mariadb" in one for one in draft.dependencies)
        and not draft.dependencies & _MYSQL_DRIVERS
    )
    return f"{'r2dbc' if 'R2DBC' in name else 'jdbc'}:{'mariadb' if maria else service.scheme}"


def needs_credentials_in_jdbc_url(draft: ComponentDraft, service: BackingService) -> bool:
    """Return whether a JDBC URL must include the credentials because no other variable carries them."""
    named = {classify_connection_env(name, service.prefixes) for name in draft.env_reads}
    return _framework(draft) not in _STANDARD_ENV and "password" not in named


def _uses_jdbc(files: RepoFiles, draft: ComponentDraft) -> bool:
    """Return whether the code or its configuration contains a JDBC URL."""
    root = draft.root
    if root is None or draft.facts.get("language") not in ("java", "kotlin"):
        return False
    return files.memoize(
        f"jdbc {root}", lambda: any(files.grep(r"\bjdbc:[a-z]", join_path(root, "src/main"), _SOURCE_SUFFIXES))
    )


_SOURCE_SUFFIXES = (".java", ".kt", ".properties", ".yml", ".yaml", ".conf")
_MYSQL_DRIVERS = frozenset({"mysql-connector-j", "mysql-connector-java", "quarkus-jdbc-mysql", "r2dbc-mysql"})


def _framework(draft: ComponentDraft) -> str:
    return str(draft.facts.get("framework") or "").lower().partition("-")[0]


def _configured_datasources(files: RepoFiles, draft: ComponentDraft) -> dict[str, tuple[str, str, str]]:
    """Map the variable for each configured data source URL and credential to (part, scheme, service key)."""
    root = draft.root
    if root is None or _framework(draft) not in _STANDARD_ENV:
        return {}
    dash_replacement = "" if _framework(draft) == "spring" else "_"
    return files.memoize(f"datasources {root}", lambda: dict(_read_datasources(files, root, dash_replacement)))


def _read_datasources(
    files: RepoFiles, root: str, dash_replacement: str
) -> Iterator[tuple[str, tuple[str, str, str]]]:
    for path in files.paths(join_path(root, "src/main/resources"), 1):
        if not basename(path).startswith("application") or not path.endswith((".properties", ".yml", ".yaml")):
            continue
        entries = dict(_config_entries((files.text(path) or "")[:200_000], dash_replacement))
        for name, value in entries.items():
            if name.endswith("URL") and (found := _DATASOURCE_URL.match(value)):
                yield name, ("url", found[1], _SERVICE_BY_SUBPROTOCOL[found[2]])
                prefix = name.rpartition("_")[0].removesuffix("_JDBC")
                for suffix, part in {**_CREDENTIAL_PARTS, "USER": "user"}.items():
                    if f"{prefix}_{suffix}" in entries:
                        yield f"{prefix}_{suffix}", (part, found[1], _SERVICE_BY_SUBPROTOCOL[found[2]])


def find_java_signing_keys(files: RepoFiles, draft: ComponentDraft) -> Iterator[tuple[str, FieldEvidence]]:
    """Yield the variable that overrides each literal JWT key in the configuration, with the key and its place."""
    directory = join_path(draft.root or ".", "src/main/resources")
    for path in files.paths(directory, 1) if _framework(draft) in _STANDARD_ENV else ():
        if re.fullmatch(r"application(?:-prod|-production|-docker)?\.(?:properties|ya?ml)", basename(path)):
            text = (files.text(path) or "")[:200_000]
            for name, entry in _config_entries(text, "_"):
                value = entry.strip().strip("\"'")
                if (
                    len(name) < 200
                    and _JWT_KEY.fullmatch(name)
                    and value
                    and not re.match(r"[$@#|>]|classpath:|file:", value)
                ):
                    yield name, FieldEvidence(f"env.{name}", value, path, find_line_number(text, entry))


_JWT_KEY = re.compile(r"(?!\w*(?:CLIENT|OAUTH|SUPABASE))\w*JWT\w*(?:SECRET(?:_?KEY)?|SIGNING_?KEY)|(?:APP_)?JWT_KEY")


class SpringSetting(NamedTuple):
    """The value of a property, and its place unless a variable sets it."""

    value: str
    file: str | None = None
    line: int | None = None


def read_spring_settings(files: RepoFiles, draft: ComponentDraft) -> dict[str, SpringSetting]:
    """Return the data source properties in effect with the active profiles, by the variables that override them."""
    settings: dict[str, SpringSetting] = {}
    variables = {name: SpringSetting(draft.env_value(name) or "") for name in draft.env if draft.has_env(name)}

    def list_profiles() -> list[str]:
        active = (settings | variables).get("SPRING_PROFILES_ACTIVE", SpringSetting("default"))
        return re.findall(r"[\w-]+", active.value)[:9]

    def read(stem: str) -> None:
        for suffix in ("yaml", "yml", "properties"):
            path = join_path(draft.root or ".", f"src/main/resources/{stem}.{suffix}")
            text, line = (files.text(path) or "")[:200_000], 0
            for document in re.split(r"(?m)^#?---", text)[:20]:
                entries = dict(_config_entries(document, "_"))
                profile = entries.get("SPRING_CONFIG_ACTIVATE_ON_PROFILE") or entries.get("SPRING_PROFILES", "")
                for name, entry in entries.items() if profile.strip("\"' ") in ("", *list_profiles()) else ():
                    value = entry.partition(" #")[0].strip().strip("\"'")
                    if placeholder := re.fullmatch(r"\$\{([\w.]+):(.*)\}", value):
                        value = variables.get(placeholder[1], SpringSetting(placeholder[2])).value
                    if _DATA_SETTING.search(name):
                        found = re.search(rf"(?m)^[^#\n]{{0,300}}[:=][ \t]{{0,80}}{re.escape(entry)}$", document)
                        settings[name] = SpringSetting(
                            value, path, line + line_number_at(document, found.start() if found else 0)
                        )
                line += document.count("\n")

    read("application")
    for profile in list_profiles():
        read(f"application-{profile}")
    return settings | variables


_DATA_SETTING = re.compile(r"^SPRING_(?:PROFILES_ACTIVE|DATASOURCE_\w{0,40}URL|JPA_HIBERNATE_DDL_AUTO)$")


def _config_entries(text: str, dash_replacement: str) -> Iterator[tuple[str, str]]:
    """Yield each configuration key as the environment variable that overrides it, with its value.

    A YAML parser is not used because it rejects Maven's `@name@` placeholders.
    """
    parents: list[tuple[int, str]] = []
    for found in find_regex_matches(_ENTRY, text):
        depth = len(found[1])
        parents = [(indent, key) for indent, key in parents if indent < depth]
        key = ".".join([*(key for _, key in parents), found[2]])
        parents.append((depth, found[2]))
        yield key.replace("-", dash_replacement).replace(".", "_").upper(), found[3]
