"""SQL queries that read the current records of many applications at once."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, TypeVar

from sqlalchemy import Connection, Select, Table, bindparam, func, select, tuple_

from iarnet.models.analysis import Analysis
from iarnet.models.app import App, Revision
from iarnet.models.app_details import AppDetails
from iarnet.models.deployment import Deployment
from iarnet.models.domains import Domain
from iarnet.models.instance import Instance
from iarnet.models.traffic import Service
from iarnet.models.variables import compute_variables_digest, get_analysis_variables
from iarnet.models.volume import VolumeRecord
from iarnet.store.database import Database
from iarnet.store.instances import row_to_instance
from iarnet.store.revisions import format_analysis_key
from iarnet.store.tables import (
    analyses,
    certificates,
    deployments,
    domains,
    instances,
    revisions,
    services,
    sources,
    volumes,
)

_Record = TypeVar("_Record", Instance, Service, VolumeRecord, Domain)

# Databases limit the number of parameters of a statement.
_BATCH_SIZE = 1000


def _of_apps(query: Select[Any], table: Table) -> Select[Any]:
    return query.where(table.c.app.in_(bindparam("names")))


def _newest(query: Select[Any], table: Table, column: str, *conditions: Any) -> Select[Any]:
    """Restrict a query to the row of each application that has the highest `column` among those that match."""
    highest = select(table.c.app, func.max(table.c[column]).label("highest")).where(*conditions)
    found = _of_apps(highest, table).group_by(table.c.app).subquery()
    return query.join(found, (table.c.app == found.c.app) & (table.c[column] == found.c.highest))


_SUCCEEDED = deployments.c.status == "succeeded"
_INSTANCES = _of_apps(select(instances), instances).order_by(instances.c.name, instances.c.provider_id)
_SERVICES = _of_apps(select(services.c.service), services)
_CERTIFIED_DOMAINS = _of_apps(select(domains.c.domain).join(certificates), domains)
_VOLUMES = _of_apps(select(volumes), volumes).order_by(volumes.c["key"], volumes.c.provider_id)
_DEPLOYMENTS = _newest(
    select(*(column for column in deployments.c if column.name not in ("plan", "request"))), deployments, "number"
)
_DEPLOYED_AT = _newest(
    select(deployments.c.app, deployments.c.finished_at),
    deployments,
    "number",
    _SUCCEEDED & (deployments.c.revision > 0) & deployments.c.cause.not_in(("stop", "delete")),
)
_PLANS = _newest(select(deployments.c.app, deployments.c.plan), deployments, "number", _SUCCEEDED)
_SOURCES = _newest(select(sources.c.source), sources, "fetched_at", ~sources.c.is_edit)
_LATEST_REVISIONS = _newest(select(revisions.c.revision), revisions, "number")
# The condition on the name alone lets SQLite use the primary key, which it does not for a list of pairs.
_REVISIONS = _of_apps(select(revisions.c.revision), revisions).where(
    tuple_(revisions.c.app, revisions.c.number).in_(bindparam("keys"))
)
_ANALYSES = _of_apps(select(analyses), analyses).where(tuple_(analyses.c.app, analyses.c.tree).in_(bindparam("keys")))


class SqlAppDetailsRepository:
    """SQL implementation of `AppDetailsRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def load(self, apps: Sequence[App], local_provider_id: str) -> list[AppDetails]:
        """Read the records with at most eleven queries for each 1,000 applications."""
        batches = [apps[start : start + _BATCH_SIZE] for start in range(0, len(apps), _BATCH_SIZE)]
        return await self._database.read(
            lambda c: [each for batch in batches for each in _read_details(c, batch, local_provider_id)]
        )


def _read_details(connection: Connection, apps: Sequence[App], local_provider_id: str) -> list[AppDetails]:
    names = {"names": [app.name for app in apps]}
    app_instances = _group_by_app(map(row_to_instance, connection.execute(_INSTANCES, names)))
    app_services: dict[str, list[Service]] = _group_by_app(connection.scalars(_SERVICES, names))
    app_domains: dict[str, list[Domain]] = _group_by_app(connection.scalars(_CERTIFIED_DOMAINS, names))
    app_volumes = _group_by_app(VolumeRecord(**row) for row in connection.execute(_VOLUMES, names).mappings())
    latest = {row["app"]: Deployment(**row) for row in connection.execute(_DEPLOYMENTS, names).mappings()}
    deployed_at = {row.app: row.finished_at for row in connection.execute(_DEPLOYED_AT, names)}
    app_revisions = _read_revisions(connection, apps, app_instances)
    undeployed = {"names": [app.name for app in apps if not app.revision]}
    newest = {each.app: each for each in connection.scalars(_LATEST_REVISIONS, undeployed)}
    app_analyses = _read_analyses(connection, apps)
    remote = [name for name, found in app_services.items() if any(s.provider_id != local_provider_id for s in found)]
    entries = {row.app: row.plan.entry_providers for row in connection.execute(_PLANS, {"names": remote}) if row.plan}
    return [
        AppDetails(
            app=app,
            revision=app_revisions[app.name].get(app.revision) or newest.get(app.name),
            instance_revisions=app_revisions[app.name],
            analysis=app_analyses.get(app.name),
            deployment=latest.get(app.name),
            # Deployments outlive their application, so an earlier one may have had the same name.
            last_deployed_at=deployed_at.get(app.name) if app.revision else None,
            instances=app_instances[app.name],
            services=sorted(app_services[app.name], key=lambda service: (service.name, service.provider_id)),
            volumes=app_volumes[app.name],
            entry_providers=entries.get(app.name, {}),
            urls={each.component: each.url for each in app_domains[app.name] if each.url},
        )
        for app in apps
    ]


def _group_by_app(records: Iterable[_Record]) -> dict[str, list[_Record]]:
    groups: dict[str, list[_Record]] = defaultdict(list)
    for record in records:
        groups[record.app].append(record)
    return groups


def _read_revisions(
    connection: Connection, apps: Sequence[App], app_instances: dict[str, list[Instance]]
) -> dict[str, dict[int, Revision]]:
    """Return the running revisions and those of the instances, by application and number."""
    keys = {(app.name, app.revision) for app in apps}
    keys |= {(instance.app, instance.revision) for found in app_instances.values() for instance in found}
    found: dict[str, dict[int, Revision]] = defaultdict(dict)
    for revision in connection.scalars(_REVISIONS, {"names": [app.name for app in apps], "keys": [*keys]}):
        found[revision.app][revision.number] = revision
    return found


def _read_analyses(connection: Connection, apps: Sequence[App]) -> dict[str, Analysis]:
    names = [app.name for app in apps]
    trees = {source.app: source.app_tree for source in connection.scalars(_SOURCES, {"names": names})}
    # An analysis with the variables comes last, so it replaces the one without.
    keys = [
        (app.name, format_analysis_key(trees[app.name], digest))
        for app in apps
        if app.name in trees
        for digest in ("", compute_variables_digest(get_analysis_variables(app.settings)))
    ]
    if not keys:
        return {}
    rows = connection.execute(_ANALYSES, {"names": names, "keys": keys})
    found = {(row.app, row.tree): row.analysis for row in rows}
    return {name: found[name, tree] for name, tree in keys if (name, tree) in found}
