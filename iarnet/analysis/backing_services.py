"""Identification of backing services by image, driver or environment variable, and their run configuration."""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache

from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.service_catalog import BACKING_SERVICES, BackingService
from iarnet.models.component import EnvVar, HealthCheck, Port, Volume
from iarnet.models.resources import MIB, Resources


def get_backing_service(key: str) -> BackingService:
    """Return the catalog entry with this key, such as `postgres`."""
    return next(service for service in BACKING_SERVICES if service.key == key)


def find_service_by_image(image: str) -> BackingService | None:
    """Return the service that an image runs: `registry.example/library/postgres:15` is PostgreSQL."""
    parts = split_image_reference(image)[0].split("/")
    names = {parts[-1], "/".join(parts[-2:])}
    return next((service for service in BACKING_SERVICES if not names.isdisjoint(service.images)), None)


def find_service_by_name(name: str, image: str, ports: Iterable[Port]) -> BackingService | None:
    """Identify the service in an unofficial image.

    The component or the image must be named after the service, and `ports` must include the service's default port.
    """
    tokens = re.split(r"[-_.]", f"{name}-{split_image_reference(image)[0].split('/')[-1]}".lower())
    stems = {re.sub(r"\d+$", "", word) for word in tokens}
    port_numbers = {port.port for port in ports}
    return next((s for s in BACKING_SERVICES if s.port in port_numbers and not stems.isdisjoint(s.images)), None)


def is_client_command(argv: Sequence[str]) -> bool:
    """Return whether a command uses a service's image as a client or toolbox instead of starting the server."""
    return bool(argv) and argv[0].rpartition("/")[2] in _CLIENT_PROGRAMS


_CLIENT_PROGRAMS = split_into_word_set(
    "sleep tail psql pg_dump pg_dumpall pg_restore mysql mysqldump mariadb mariadb-dump redis-cli valkey-cli mongosh "
    "mongodump mongoimport mongorestore"
)


def split_image_reference(image: str) -> tuple[str, str]:
    """Split an image reference into repository and tag. The digest is dropped; a missing tag is `""`."""
    name = image.split("@", 1)[0]
    head, _, tail = name.rpartition(":")
    return (head, tail) if head and "/" not in tail else (name, "")


def find_services_by_driver(dependencies: frozenset[str]) -> list[BackingService]:
    """Return the services that have a client library among `dependencies`."""
    known = {normalized for name in dependencies for normalized in (name.lower(), _normalize_package(name.lower()))}
    return [service for service in BACKING_SERVICES if service.drivers & known]


def find_service_by_env(name: str) -> BackingService | None:
    """Return the service that an environment variable's name unambiguously refers to, if any."""
    return next(
        (service for service in BACKING_SERVICES if classify_connection_env(name, service.unique_prefixes)), None
    )


@lru_cache(maxsize=8192)
def classify_connection_env(name: str, prefixes: str) -> str | None:
    """Return the part of a connection that an environment variable holds, judging by its name.

    Returns:
        `url`, `address`, `host`, `port`, `user`, `password` or `database`; None if the name does not match the
            `|`-separated `prefixes`.
    """
    upper = name.upper()
    if upper in _IRREGULAR_NAMES and _IRREGULAR_NAMES[upper][0] in prefixes.split("|"):
        return _IRREGULAR_NAMES[upper][1]
    if upper.endswith("_REDIS") and "REDIS" in prefixes.split("|"):
        return "url"
    found = re.fullmatch(rf"(?:[A-Z0-9]+__?)*?(?:{prefixes})_{{0,2}}({_SUFFIXES})", upper)
    return _PART_BY_SUFFIX[found[1]] if found else None


_IRREGULAR_NAMES = {
    "DIRECT_URL": ("DATABASE", "url"),
    "MONGO_ENDPOINT": ("MONGO", "url"),
    "POSTGRES_PRISMA_URL": ("POSTGRES", "url"),
    "POSTGRES_URL_NON_POOLING": ("POSTGRES", "url"),
    "CELERY_RESULT_BACKEND": ("CELERY_RESULT", "url"),
    "CELERY_BROKER": ("CELERY_BROKER", "url"),
    "ELASTICSEARCH_HOSTS": ("ELASTICSEARCH", "url"),
    "SPRING_ELASTICSEARCH_URIS": ("SPRING_ELASTICSEARCH", "url"),
}
_PART_BY_SUFFIX = {
    **dict.fromkeys(("URL", "URI", "DSN", "CONNECTION_STRING", "CONNECTIONSTRING", "CONNECTION_URL"), "url"),
    **dict.fromkeys(("CONN_STR", "BROKER_URL"), "url"),
    **dict.fromkeys(("ADDR", "ADDRESS", "ENDPOINT", "SERVERS", "HOSTPORT"), "address"),
    **dict.fromkeys(("BROKERS", "BROKER", "BROKER_LIST", "BOOTSTRAP_SERVERS", "BOOTSTRAP_SERVER"), "address"),
    **dict.fromkeys(("HOST", "HOSTNAME", "SERVER", "SERVICE_HOST"), "host"),
    **dict.fromkeys(("PORT", "SERVICE_PORT", "TCP_PORT"), "port"),
    **dict.fromkeys(("USER", "USERNAME", "ACCESS_KEY", "ACCESS_KEY_ID"), "user"),
    **dict.fromkeys(("PASSWORD", "PASS", "PASSWD", "PWD", "SA_PASSWORD"), "password"),
    **dict.fromkeys(("SECRET_KEY", "SECRET_ACCESS_KEY"), "password"),
    **dict.fromkeys(("DB", "NAME", "DATABASE", "DBNAME", "DB_NAME", "DATABASE_NAME"), "database"),
}
_SUFFIXES = "|".join(sorted(_PART_BY_SUFFIX, key=len, reverse=True))


def build_service_component_fields(service: BackingService, image: str, env: dict[str, str]) -> dict[str, object]:
    """Return the `Component` fields needed to run a service. An unofficial image gets only a kind and a TCP check.

    `env` holds the service's environment variables that have literal values.
    """
    if find_service_by_image(image) is None:
        return {"kind": service.kind, "health": HealthCheck(type="tcp", port=service.port, interval_s=5.0)}
    found: dict[str, object] = {
        "kind": service.kind,
        "ports": (Port(port=service.port, protocol="tcp"),),
        "health": _health_check(service, image, env),
        "resources": Resources(cpu_millis=250, memory_bytes=service.memory_mib * MIB),
        "capabilities": service.capabilities,
    }
    path = _data_directory(service, split_image_reference(image)[1])
    if path:
        found["volumes"] = (Volume(name="data", path=path),)
    if service.command and split_image_reference(image)[0].endswith(split_image_reference(service.image)[0]):
        found["command"] = service.command
    return found


def _data_directory(service: BackingService, version: str) -> str | None:
    """Return the data directory. Since version 18, the PostgreSQL image keeps its data one level higher."""
    major = re.match(r"\d+", version)
    if service.key == "postgres" and major and int(major[0]) >= 18:
        return "/var/lib/postgresql"
    return service.volume


def _health_check(service: BackingService, image: str, env: dict[str, str]) -> HealthCheck:
    """Return a health check that connects over TCP.

    While PostgreSQL and MySQL initialize an empty data directory, they respond on their Unix socket only. RabbitMQ
    has diagnostic commands, but if one runs before the server starts, it writes an Erlang cookie that the server
    cannot read and the server never starts. Its port opens last, so a TCP check is enough.
    """
    if service.key == "postgres":
        user = env.get("POSTGRES_USER", "postgres")
        command = ["pg_isready", "-h", "127.0.0.1", "-U", user, "-d", env.get("POSTGRES_DB", user)]
    elif service.key == "mysql":
        tool = "mariadb-admin" if "mariadb" in image else "mysqladmin"
        command = [tool, "ping", "-h", "127.0.0.1", "--silent"]
    elif service.key == "redis":
        command = ["valkey-cli" if "valkey" in image else "redis-cli", "ping"]
    else:
        return HealthCheck(type="tcp", port=_listen_port(service, env), interval_s=5.0)
    return HealthCheck(type="command", command=tuple(command), interval_s=5.0)


def _listen_port(service: BackingService, env: dict[str, str]) -> int:
    """Return the port that the service listens on. Kafka is often configured with a non-default one."""
    listeners = " ".join(env.get(name, "") for name in _KAFKA_LISTENER_ENV)
    listed = [int(number) for number in re.findall(r":(\d{2,5})\b", listeners)] if service.key == "kafka" else []
    return service.port if not listed or service.port in listed else min(listed[0], 65_535)


_KAFKA_LISTENER_ENV = ("KAFKA_LISTENERS", "KAFKA_CFG_LISTENERS", "KAFKA_ADVERTISED_LISTENERS")


def build_service_init_env(service: BackingService, host: str) -> tuple[EnvVar, ...]:
    """Return the environment that initializes a new instance with user `app` and database `app`.

    The password is a generated secret. Only the user can accept a license, so such a variable is required and has no
    value.
    """
    user, password, database, fixed = _INITIAL_ENV.get(service.key, ("", "", "", ()))
    found = [
        EnvVar(name=name, value=value.replace("{host}", host) or None, required=not value) for name, value in fixed
    ]
    found += [EnvVar(name=name, value="app") for name in (user, database) if name]
    if password:
        found.append(EnvVar(name=password, value="{secret}", secret="password"))
    return tuple(found)


_INITIAL_ENV: dict[str, tuple[str, str, str, tuple[tuple[str, str], ...]]] = {
    "postgres": ("POSTGRES_USER", "POSTGRES_PASSWORD", "POSTGRES_DB", ()),
    "mysql": ("MYSQL_USER", "MYSQL_PASSWORD", "MYSQL_DATABASE", (("MYSQL_RANDOM_ROOT_PASSWORD", "yes"),)),
    "rabbitmq": (
        "RABBITMQ_DEFAULT_USER",
        "RABBITMQ_DEFAULT_PASS",
        "",
        (("RABBITMQ_NODENAME", "rabbit@localhost"),),
    ),
    "mongo": ("MONGO_INITDB_ROOT_USERNAME", "MONGO_INITDB_ROOT_PASSWORD", "MONGO_INITDB_DATABASE", ()),
    "mssql": ("", "MSSQL_SA_PASSWORD", "", (("ACCEPT_EULA", ""),)),
    "minio": ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "", ()),
    "kafka": (
        "",
        "",
        "",
        (
            ("KAFKA_NODE_ID", "1"),
            ("KAFKA_PROCESS_ROLES", "broker,controller"),
            ("KAFKA_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093"),
            ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://{host}:9092"),
            ("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT"),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@localhost:9093"),
            ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1"),
            ("KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR", "1"),
            ("KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", "1"),
            ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
        ),
    ),
    "elasticsearch": (
        "",
        "",
        "",
        (
            ("discovery.type", "single-node"),
            ("xpack.security.enabled", "false"),
            ("ES_JAVA_OPTS", "-Xms512m -Xmx512m"),
        ),
    ),
    "opensearch": (
        "",
        "",
        "",
        (
            ("discovery.type", "single-node"),
            ("DISABLE_SECURITY_PLUGIN", "true"),
            ("DISABLE_INSTALL_DEMO_CONFIG", "true"),
            ("OPENSEARCH_JAVA_OPTS", "-Xms512m -Xmx512m"),
        ),
    ),
}


def _normalize_package(name: str) -> str:
    """Strip the major version from a Go module path and the group from a Maven artifact."""
    return re.sub(r"/v\d+$", "", name).rsplit(":", 1)[-1]
