"""Connection details of backing services, and the environment variables that pass them to a component."""

import re
from dataclasses import dataclass
from urllib.parse import quote

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.env_examples import find_example_url_env, read_env_example
from iarnet.analysis.java_connection_env import (
    find_java_url_scheme,
    get_java_connection_env,
    needs_credentials_in_jdbc_url,
)
from iarnet.analysis.javascript_env_usage import find_connection_url_env
from iarnet.analysis.kafka_listeners import find_advertised_kafka_port
from iarnet.analysis.service_catalog import BackingService

SOURCE_SUFFIXES = (
    ".py",
    ".js",
    ".ts",
    ".mjs",
    ".cjs",
    ".tsx",
    ".go",
    ".java",
    ".kt",
    ".rb",
    ".rs",
    ".php",
    ".ex",
    ".exs",
)
ENV_EXAMPLE_FILES = (".env.example", ".env.sample", ".env.template")
_DIALECT_ENV = re.compile(
    r"TYPEORM_CONNECTION|(?:\w+_)?(?:DB|DATABASE|SQL|SEQUELIZE)_(?:DIALECT|TYPE|CLIENT|DRIVER|ENGINE)"
)
_STANDARD_DIALECTS = {"postgres": "postgres", "mysql": "mysql", "mssql": "mssql"}
_DIALECTS_BY_LIBRARY = {
    "laravel": {"postgres": "pgsql", "mysql": "mysql", "mssql": "sqlsrv"},
    "django": {"postgres": "django.db.backends.postgresql", "mysql": "django.db.backends.mysql"},
    "@strapi/strapi": _STANDARD_DIALECTS,
    "sequelize": _STANDARD_DIALECTS,
    "typeorm": _STANDARD_DIALECTS,
    "knex": {"postgres": "pg", "mysql": "mysql2", "mssql": "mssql"},
}


@dataclass(frozen=True)
class ServiceConnection:
    """The address and credentials of a backing service.

    `password` is a literal, or the placeholder `{secret}` for the value of the secret named by `secret`.
    """

    service: BackingService
    host: str
    port: int
    user: str = ""
    password: str = ""
    secret: str | None = None
    database: str = ""

    def value(self, part: str, scheme: str, options: str = "") -> str | None:
        """Return one part of the connection, or None if it is empty.

        `part` is `url`, `address`, `host`, `port`, `user`, `password` or `database`.
        """
        values = {
            "url": self.url(scheme, options),
            "address": f"{self.host}:{self.port}",
            "host": self.host,
            "port": str(self.port),
            "user": self.user or None,
            "password": self.password or None,
            "database": self.database or None,
        }
        return values[part]

    def url(self, scheme: str, options: str = "") -> str:
        """Return the connection URL with the given scheme, followed by `options`.

        The pseudo-scheme `go-mysql` selects the DSN format of Go's MySQL driver.
        """
        if scheme == "go-mysql":
            return f"{self.user}:{self.password}@tcp({self.host}:{self.port})/{self.database}?parseTime=true"
        password = self.password if self.secret else quote(self.password, safe="")
        # SQL clients fall back to the operating system user if the URL has none.
        user = self.user if self.password or self.service.family == "sql" else ""
        userinfo = f"{quote(user, safe='')}{f':{password}' if password else ''}@" if user or password else ""
        if scheme.startswith(("jdbc:", "r2dbc:")):
            userinfo = ""
        path = {"postgres": f"/{self.database}", "mysql": f"/{self.database}"}.get(self.service.key, "")
        if self.service.key == "redis":
            path = "/0"
        elif self.service.key == "mongo":
            path = f"/{self.database or 'app'}" + ("?authSource=admin" if userinfo else "")
        return f"{scheme}://{userinfo}{self.host}:{self.port}{path}{options}"


def resolve_connection(target: ComponentDraft) -> ServiceConnection | None:
    """Derive a service's connection details from its environment. Return None if it is not a service."""
    service = target.service
    if service is None:
        return None
    user, password, database = get_credential_env_names(service)
    variable = next((target.env[name] for name in password if target.has_env(name)), None)
    name = next((target.env_value(n) for n in user if target.env_value(n)), None)
    name = name or (_DEFAULT_USER.get(service.key, "") if variable or service.key == "postgres" else "")
    base = next((target.env_value(n) for n in database if target.env_value(n)), None)
    ports = [port.port for port in target.facts.get("ports", ()) if port.port == service.port]
    return ServiceConnection(
        service=service,
        host=target.name,
        port=find_advertised_kafka_port(target) or (ports[0] if ports else _custom_port(target) or service.port),
        user=name,
        password=(variable.value or "") if variable else "",
        secret=variable.secret if variable else None,
        database=base or (name if service.key == "postgres" else ""),
    )


def _custom_port(target: ComponentDraft) -> int | None:
    """Return the declared port if the service really listens on it. An official image must be configured to."""
    configuration = [
        *(target.facts.get("command") or ()),
        *(variable.value or "" for variable in target.env.values()),
    ]
    official = target.service and str(target.facts.get("image", "")).split(":")[0] in target.service.images
    return target.port if not official or any(str(target.port) in text for text in configuration) else None


def get_credential_env_names(service: BackingService) -> tuple[tuple[str, ...], tuple[str, ...], tuple[str, ...]]:
    """Return the names of the service's own environment variables for its user, password and database."""
    return _CREDENTIAL_ENV.get(service.key, ((), (), ()))


_CREDENTIAL_ENV: dict[str, tuple[tuple[str, ...], tuple[str, ...], tuple[str, ...]]] = {
    "postgres": (("POSTGRES_USER",), ("POSTGRES_PASSWORD",), ("POSTGRES_DB",)),
    "mysql": (
        ("MYSQL_USER", "MARIADB_USER"),
        ("MYSQL_PASSWORD", "MARIADB_PASSWORD", "MYSQL_ROOT_PASSWORD", "MARIADB_ROOT_PASSWORD"),
        ("MYSQL_DATABASE", "MARIADB_DATABASE"),
    ),
    "rabbitmq": (("RABBITMQ_DEFAULT_USER",), ("RABBITMQ_DEFAULT_PASS",), ()),
    "mongo": (("MONGO_INITDB_ROOT_USERNAME",), ("MONGO_INITDB_ROOT_PASSWORD",), ("MONGO_INITDB_DATABASE",)),
    "mssql": ((), ("MSSQL_SA_PASSWORD", "SA_PASSWORD"), ()),
    "elasticsearch": ((), ("ELASTIC_PASSWORD",), ()),
    "minio": (("MINIO_ROOT_USER",), ("MINIO_ROOT_PASSWORD",), ()),
}
_DEFAULT_USER = {
    "postgres": "postgres",
    "mysql": "root",
    "rabbitmq": "guest",
    "mongo": "root",
    "mssql": "sa",
    "elasticsearch": "elastic",
    "minio": "minioadmin",
}


def build_connection_env(
    files: RepoFiles, draft: ComponentDraft, target: ServiceConnection, *, conventional: bool
) -> dict[str, str]:
    """Return the environment variables (name to value) through which `draft` finds the service.

    Values may contain the `{secret}` placeholder. If the code reads no matching variable and `conventional` is true,
    the service's conventional variables are used.
    """
    service = target.service
    unset = [name for name, variable in draft.env.items() if variable.value is None and not variable.secret]
    read = {
        name: part for name in (*draft.env_reads, *unset) if (part := classify_connection_env(name, service.prefixes))
    }
    names = (
        read
        | get_java_connection_env(files, draft, service)
        | dict.fromkeys(find_connection_url_env(files, draft, service.key), "url")
        | dict.fromkeys(sorted(find_example_url_env(files, draft, service.key)), "url")
    )
    if "port" not in names.values():
        names |= {
            name: "address" for name in names if names[name] == "host" and _has_port(files, draft, target, name)
        }
    hosts = (
        variable.value
        for name, variable in draft.env.items()
        if classify_connection_env(name, service.prefixes) == "host"
    )
    if target.host in hosts:
        # The connection is declared in parts, which a full URL would override.
        names = {name: part for name, part in names.items() if part != "url" or name in draft.env}
    if not names and conventional:
        names = {name: classify_connection_env(name, service.prefixes) or "url" for name in service.conventional_env}
    found: dict[str, str] = {}
    for name, part in names.items():
        value = format_connection_value(files, draft, target, name, part)
        if value is not None:
            found[name] = value
    found |= _sql_dialect_env(draft, service.key)
    if names and draft.facts.get("language") == "go" and service.key == "postgres" and "PGHOST" in names:
        found["PGSSLMODE"] = "disable"
    return found


def _has_port(files: RepoFiles, draft: ComponentDraft, target: ServiceConnection, name: str) -> bool:
    """Return whether a host variable includes the port, as in its example or as Go's Redis clients require."""
    if example := read_env_example(files, draft)[1].get(name):
        return re.fullmatch(r"[\w.-]+:\d+", example) is not None
    if (draft.facts.get("language"), target.service.key) != ("go", "redis"):
        return False
    return not any(files.grep(r"(?:[\" ]|%[sv]:|\":)6379", draft.root or ".", (".go",), literals=("6379",)))


def format_connection_value(
    files: RepoFiles, draft: ComponentDraft, target: ServiceConnection, name: str, part: str
) -> str | None:
    """Return the value of the variable `name` for one part of the connection, in the format `draft` expects."""
    scheme = _url_scheme(files, draft, target.service, name) if part == "url" else ""
    options = _url_options(draft, target.service, scheme)
    if (
        scheme.startswith("jdbc:")
        and target.service.key != "mssql"
        and needs_credentials_in_jdbc_url(draft, target.service)
    ):
        options = f"?user={target.user}&password={target.password}"
    return target.value(part, scheme, options)


def _url_options(draft: ComponentDraft, service: BackingService, scheme: str) -> str:
    """Return URL options. Go drivers require TLS by default; Microsoft's reject self-signed certificates."""
    if service.key == "mssql":
        return ";encrypt=true;trustServerCertificate=true" if scheme.startswith("jdbc:") else ""
    if service.key != "postgres" or scheme.startswith("jdbc:"):
        return ""
    return "?sslmode=disable" if draft.facts.get("language") == "go" else ""


def _url_scheme(files: RepoFiles, draft: ComponentDraft, service: BackingService, name: str) -> str:
    """Return the service's default URL scheme, unless the code uses another: the scheme selects the driver."""
    if service.family != "sql":
        return service.scheme
    if own := find_java_url_scheme(files, draft, service, name):
        return own
    if service.key == "mysql" and draft.facts.get("language") == "go":
        return "go-mysql"
    in_source = _schemes_in_source(files, draft, service)
    with_driver = [scheme for scheme in in_source if "+" in scheme]
    if with_driver:
        return with_driver[0]
    if driver := _sqlalchemy_scheme(draft, service):
        return driver
    return service.scheme if service.scheme in in_source or not in_source else in_source[0]


def _sqlalchemy_scheme(draft: ComponentDraft, service: BackingService) -> str | None:
    """Return a SQLAlchemy scheme that names the installed driver, if the default driver is not installed."""
    default_drivers, others = _SQLALCHEMY_DRIVERS.get(service.key, (frozenset(), {}))
    if (
        not any("sqlalchemy" in name or name == "sqlmodel" for name in draft.dependencies)
        or default_drivers & draft.dependencies
    ):
        return None
    return next((scheme for name, scheme in others.items() if name in draft.dependencies), None)


_SQLALCHEMY_DRIVERS = {
    "mysql": (frozenset({"mysqlclient"}), {"pymysql": "mysql+pymysql", "aiomysql": "mysql+aiomysql"}),
    "postgres": (
        frozenset({"psycopg2", "psycopg2-binary"}),
        {"psycopg": "postgresql+psycopg", "asyncpg": "postgresql+asyncpg"},
    ),
}


def _schemes_in_source(files: RepoFiles, draft: ComponentDraft, service: BackingService) -> list[str]:
    """Return the URL schemes that appear in the code, except where they are only compared or replaced."""
    if draft.root is None:
        return []
    stem = {"postgres": "postgres(?:ql)?", "mssql": "mssql|sqlserver"}.get(service.key, "mysql|mariadb")
    root = draft.root

    def read() -> list[str]:
        found = files.grep(rf"\b((?:{stem})(?:\+\w+)?)://", root, (*SOURCE_SUFFIXES, *ENV_EXAMPLE_FILES))
        return [m.groups[0] for m in found if not re.search(r"replace|startswith|starts_with|sub\(", m.text)]

    return files.memoize(f"schemes {stem} {root}", read)


def _sql_dialect_env(draft: ComponentDraft, service: str) -> dict[str, str]:
    """Return the variables that select the SQL dialect, with the value that the project's library expects.

    Laravel always gets `DB_CONNECTION`, because it defaults to SQLite.
    """
    framework = str(draft.facts.get("framework") or "")
    library = (
        framework
        if framework in _DIALECTS_BY_LIBRARY
        else next((name for name in _DIALECTS_BY_LIBRARY if name in draft.dependencies), "")
    )
    dialect_name = _DIALECTS_BY_LIBRARY.get(library, {}).get(service)
    if dialect_name is None:
        return {}
    names = (
        ["DB_CONNECTION"]
        if library == "laravel"
        else [name for name in draft.env_reads if _DIALECT_ENV.fullmatch(name)]
    )
    return dict.fromkeys(names, dialect_name)
