"""Detection of the backing services that a component uses, from its drivers and the variables that it reads."""

import re

from iarnet.analysis import backing_services
from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.service_catalog import BACKING_SERVICES, EMBEDDED_JAVA_DATABASES, BackingService


def detect_required_services(
    draft: ComponentDraft, present: frozenset[str] = frozenset()
) -> list[tuple[BackingService, str]]:
    """Return the backing services that a component uses, each with the reason.

    If there are drivers for several SQL databases, only one counts: the one that an environment variable names, else
    one that is already present, else the first. `present` holds the keys of the services that the application already
    has.
    """
    found: dict[str, tuple[BackingService, str]] = {}
    named = {service.key: name for name in draft.env_reads if (service := backing_services.find_service_by_env(name))}
    for service in BACKING_SERVICES:
        if service.key in named and not _points_outside(draft, named[service.key]):
            found[service.key] = (service, f"reads {named[service.key]}")
    drivers = backing_services.find_services_by_driver(draft.dependencies)
    optional = _optional_services(draft, {service.key for service in drivers} - present)
    if has_only_neon_drivers(draft) and "postgres" not in present:
        optional.add("postgres")
    drivers = [service for service in drivers if service.key not in optional]
    sql = [service for service in drivers if service.family == "sql"]
    if (
        len(drivers) >= _MANY_DRIVERS or len(sql) >= _MANY_SQL_DRIVERS
    ) and not named:  # a client tool for external servers
        drivers = [service for service in drivers if service.key in present]
        sql = [service for service in sql if service.key in present]
    if _has_embedded_database(draft, sql) and not {s.key for s in sql} & {*named, *present}:
        sql, drivers = [], [service for service in drivers if service.family != "sql" and service.key in present]
    chosen = next((s for s in sql if s.key in named), None) or next((s for s in sql if s.key in present), None)
    for service in drivers:
        if service.family == "sql" and (service != (chosen or sql[0]) or _points_outside(draft, "DATABASE_URL")):
            continue
        found.setdefault(service.key, (service, "depends on its driver"))
    if _needs_celery_broker(draft) and not found.keys() & _BROKERS:
        key = next((name for name in sorted(_BROKERS) if name in present), "rabbitmq")
        found[key] = (backing_services.get_backing_service(key), "uses Celery, which needs a broker")
    return [
        found[service.key] for service in BACKING_SERVICES if service.key in found and service.key not in optional
    ]


def _optional_services(draft: ComponentDraft, drivers: set[str]) -> set[str]:
    """Return the services, such as caches and queues, that the code uses only if their variable is set.

    The primary database is never optional.
    """
    optional_env = draft.profile.optional_env if draft.profile else frozenset()
    named = {
        service.key
        for name in optional_env & draft.env_reads.keys()
        if (service := backing_services.find_service_by_env(name))
    }
    return {
        key for key in named & drivers if key != "mongo" and backing_services.get_backing_service(key).family != "sql"
    }


def has_only_neon_drivers(draft: ComponentDraft) -> bool:
    """Return whether all of a component's PostgreSQL drivers can connect only to Neon's hosted service."""
    return (
        bool(draft.dependencies & _NEON_DRIVERS)
        and not draft.dependencies & backing_services.get_backing_service("postgres").drivers - _NEON_DRIVERS
    )


_NEON_DRIVERS = split_into_word_set("@neondatabase/serverless @vercel/postgres")
_BROKERS = frozenset({"redis", "rabbitmq"})
_MANY_DRIVERS, _MANY_SQL_DRIVERS = 5, 3
SQLITE_DRIVERS = split_into_word_set(
    "github.com/mattn/go-sqlite3 modernc.org/sqlite gorm.io/driver/sqlite github.com/glebarez/sqlite "
    "github.com/glebarez/go-sqlite sqlite3 better-sqlite3"
)


def _has_embedded_database(draft: ComponentDraft, servers: list[BackingService]) -> bool:
    """Return whether the project defaults to an embedded database and so starts without a server.

    SQLite counts only next to several server drivers; a single one is the production database.
    """
    return bool(draft.dependencies & EMBEDDED_JAVA_DATABASES) or (
        bool(draft.dependencies & SQLITE_DRIVERS) and len(servers) > 1
    )


def _needs_celery_broker(draft: ComponentDraft) -> bool:
    """Return whether the project uses Celery and has no broker URL declared."""
    declared = any(draft.has_env(name) for name in ("CELERY_BROKER_URL", "BROKER_URL"))
    return "celery" in draft.dependencies and not declared


def _points_outside(draft: ComponentDraft, name: str) -> bool:
    """Return whether a variable's declared value points to an external host or to a file."""
    value = draft.env_value(name) or ""
    return bool(re.search(r"://[^/]*@?[\w-]+\.[\w.-]+|^sqlite|^file:", value))
