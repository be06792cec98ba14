"""Provisioning of undeclared backing services, and the environment variables that connect components."""

import re
from dataclasses import replace

from iarnet.analysis import backing_services, dotnet_appsettings
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import make_unique_name
from iarnet.analysis.database_credentials import set_database_credentials
from iarnet.analysis.dependency_edges import (
    ComponentEnvReference,
    env_points_to_host,
    find_env_references,
    is_browser_env,
)
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.required_services import SQLITE_DRIVERS, detect_required_services, has_only_neon_drivers
from iarnet.analysis.service_catalog import BackingService
from iarnet.analysis.service_connections import (
    ServiceConnection,
    build_connection_env,
    format_connection_value,
    get_credential_env_names,
    resolve_connection,
)
from iarnet.models.analysis import AnalysisWarning, Evidence
from iarnet.models.component import EnvVar, Port
from iarnet.models.edge import Edge


def add_required_services(files: RepoFiles, app: AppDraft) -> None:
    """Add a component for each backing service that is used but not declared.

    A Compose file that includes the application is taken as complete, unless it expects a database on the developer's
    machine.
    """
    for draft in list(app.drafts):
        if draft.profile is None:
            continue
        present = frozenset(d.service.key for d in app.drafts if d.service)
        if has_only_neon_drivers(draft) and "postgres" not in present:
            message = f"{draft.name} uses a driver that only connects to Neon. Set the URL of a Neon database."
            draft.warn("external-database", message)
        for service, reason in detect_required_services(draft, present):
            if service.key in present:
                continue
            if app.declared_by == "compose" and not _expects_local_database(draft, service, present):
                message = (
                    f"{draft.name} appears to use {service.key} ({reason}), but the Compose file does not declare it."
                )
                app.warnings.append(AnalysisWarning(code="service-not-declared", message=message, severity="info"))
            else:
                app.drafts.append(added := _new_service_draft(files, app, draft, service, reason))
                if credentials := _declared_credentials(draft, service) if app.declared_by else {}:
                    set_database_credentials(added, service.key, credentials)
                present |= {service.key}


def _expects_local_database(draft: ComponentDraft, service: BackingService, present: frozenset[str]) -> bool:
    """Return whether the component expects this database on the developer's machine.

    An unset address counts, because localhost values are not copied from example files. A project with a SQLite
    driver is assumed to start without a server, as the Compose file implies. If another database is declared,
    `DATABASE_URL` refers to that one.
    """
    if draft.dependencies & SQLITE_DRIVERS:
        return False
    declared = any(backing_services.get_backing_service(key).kind == "database" for key in present)
    prefixes = service.unique_prefixes if declared else service.prefixes
    addresses = [
        v
        for name, v in (draft.env_reads | draft.env).items()
        if classify_connection_env(name, prefixes) in _ADDRESS_PARTS
    ]
    return service.kind == "database" and any(
        not variable.secret and (variable.value is None or _LOCALHOST.search(variable.value))
        for variable in addresses
    )


def _declared_credentials(draft: ComponentDraft, service: BackingService) -> dict[str, str]:
    """Return the credentials for the service that the Compose file passes to the component."""
    parts = {
        classify_connection_env(name, service.prefixes): variable.value
        for name, variable in draft.env.items()
        if variable.value is not None and not variable.secret
    }
    return {part: value for part, value in parts.items() if part in ("user", "password", "database")}


_ADDRESS_PARTS = ("url", "host", "address")
_LOCALHOST = re.compile(r"(?:^|://|@)(?:localhost|127\.0\.0\.1|host\.docker\.internal)\b")


def fill_database_credentials(_files: RepoFiles, app: AppDraft) -> None:
    """Generate a password for each declared database that has none; its image requires one to start."""
    for draft in app.drafts:
        known = set(draft.env)
        if draft.service is None or draft.inferred:
            continue
        _fill_unset_credentials(draft, draft.service)
        if draft.service.key == "postgres" and not {"POSTGRES_HOST_AUTH_METHOD", "POSTGRES_PASSWORD_FILE"} & known:
            draft.set_default_env("POSTGRES_PASSWORD", "{secret}", f"{draft.name}/password")
        if draft.service.key == "mysql":
            _fill_mysql_credentials(draft)


def inject_connection_env(files: RepoFiles, app: AppDraft) -> None:
    """Set connection variables along every edge: those that the code reads, or else the conventional ones.

    Queues go first, so with RabbitMQ and Redis, `CELERY_BROKER_URL` means RabbitMQ. SQL databases go next, so with
    PostgreSQL and MongoDB, `DATABASE_URL` means PostgreSQL.
    """

    def priority(edge: Edge) -> tuple[bool, bool]:
        target = app.get(edge.to)
        return edge.type != "queue", not (target and target.service and target.service.family == "sql")

    for edge in sorted(app.edges, key=priority):
        source, target = app.get(edge.from_), app.get(edge.to)
        if source is None or target is None:
            continue
        already_set = any(
            env_points_to_host(name, variable.value, target.name) for name, variable in source.env.items()
        )
        conventional = not already_set and (source.root is not None or app.declared_by != "compose")
        if target.service:
            _inject_service_env(files, source, target, conventional)
        else:
            _inject_component_url(app, source, target, conventional)
    for source in app.drafts:
        _inject_declared_bindings(files, app, source)
        for reference in find_env_references(source, app):
            target = app.get(reference.target)
            if target:
                _set_reference(source, target, reference)


def _new_service_draft(
    files: RepoFiles, app: AppDraft, client: ComponentDraft, service: BackingService, reason: str
) -> ComponentDraft:
    draft = ComponentDraft(make_unique_name(service.key, app.names()), service=service, inferred=True)
    image = _select_image(files, client, service)
    draft.facts = {
        "image": image,
        **backing_services.build_service_component_fields(service, image, _DEFAULT_POSTGRES_ENV),
        **({"command": service.provided_command} if service.provided_command else {}),
    }
    for variable in backing_services.build_service_init_env(service, draft.name):
        secret = f"{draft.name}/{variable.secret}" if variable.secret else None
        draft.env[variable.name] = variable.model_copy(update={"secret": secret})
    origin = next((e for e in client.evidence if e.fact == f"{client.name}.dependencies"), None) or next(
        iter(client.evidence), None
    )
    draft.evidence.append(
        Evidence(
            fact=draft.name,
            value=f"{client.name} {reason}",
            file=origin.file if origin else client.root or ".",
            line=origin.line if origin else None,
            confidence=0.8,
            detector="services",
        )
    )
    return draft


_MARIADB_IMAGE = "mariadb:11"


def _select_image(files: RepoFiles, client: ComponentDraft, service: BackingService) -> str:
    """Return a server that the client's driver can talk to.

    Node's original `mysql` driver lacks the authentication method of MySQL 8, which MariaDB does not need. Its
    MongoDB driver uses, before version 3.2, messages that MongoDB 5.1 has removed.
    """
    known = client.profile.dependencies if client.profile and client.profile.ecosystem == "node" else frozenset()
    if service.key == "mysql" and "mysql" in known and "mysql2" not in known:
        return _MARIADB_IMAGE
    locks = (files.text(join_path(client.root or ".", name)) or "" for name in ("package-lock.json", "yarn.lock"))
    return "mongo:5" if service.key == "mongo" and any(map(_OLD_MONGODB_DRIVER.search, locks)) else service.image


_OLD_MONGODB_DRIVER = re.compile(
    r'(?:^ {4}"(?:node_modules/)?mongodb": \{|^mongodb@.{1,100}:)\s{1,9}"?version"?:? "(?:2\.|3\.[01]\.)',
    re.MULTILINE,
)
_DEFAULT_POSTGRES_ENV = {"POSTGRES_USER": "app", "POSTGRES_DB": "app"}


def _fill_unset_credentials(draft: ComponentDraft, service: BackingService) -> None:
    """Fill in credentials that are declared without a value, such as those from a missing Kubernetes Secret.

    An empty password counts as unset unless the database is configured to allow it, because the image rejects it.
    """
    users, passwords, databases = get_credential_env_names(service)
    if not any("ALLOW_EMPTY" in name or name == "POSTGRES_HOST_AUTH_METHOD" for name in draft.env):
        for name in passwords:
            if draft.env_value(name) == "":
                draft.env[name] = draft.env[name].model_copy(update={"value": None})
    for name in (*users, *databases):
        if draft.env_value(name) == "":
            draft.env[name] = draft.env[name].model_copy(update={"value": None})
    for name in (*users, *databases, *passwords):
        if name in draft.env and name in passwords:
            draft.set_default_env(name, "{secret}", f"{draft.name}/password")
        elif name in draft.env:
            draft.set_default_env(name, "app")


def _fill_mysql_credentials(draft: ComponentDraft) -> None:
    prefix = "MARIADB" if any(name.startswith("MARIADB_") for name in draft.env) else "MYSQL"
    if draft.env_value(f"{prefix}_USER") == "root":  # The image already has root and refuses to create it.
        draft.set_default_env(f"{prefix}_ROOT_PASSWORD", draft.env_value(f"{prefix}_PASSWORD"))
        del draft.env[f"{prefix}_USER"]
    root = [f"{prefix}_{name}" for name in ("ROOT_PASSWORD", "ALLOW_EMPTY_PASSWORD", "RANDOM_ROOT_PASSWORD")]
    if not any(
        draft.has_env(name) or f"{name}_FILE" in draft.env for name in [*root, f"{prefix}_ALLOW_EMPTY_ROOT_PASSWORD"]
    ):
        draft.set_default_env(f"{prefix}_RANDOM_ROOT_PASSWORD", "yes")
        draft.set_default_env(f"{prefix}_USER", "app")
        draft.set_default_env(f"{prefix}_DATABASE", "app")
    draft.set_default_env(f"{prefix}_DATABASE", "app")  # Clients need a database to connect to.
    if draft.has_env(f"{prefix}_USER") and f"{prefix}_PASSWORD_FILE" not in draft.env:
        draft.set_default_env(f"{prefix}_PASSWORD", "{secret}", f"{draft.name}/password")


def _inject_service_env(files: RepoFiles, source: ComponentDraft, target: ComponentDraft, conventional: bool) -> None:
    conn = resolve_connection(target)
    if conn is None:
        return
    conn = replace(conn, database=source.facts.get("database", conn.database))
    _fill_client_credentials(source, conn)
    if target.service and target.service.key == "postgres" and source.env_value("PGSSLMODE"):
        source.env["PGSSLMODE"] = EnvVar(name="PGSSLMODE", value="disable")  # No certificate can be verified.
    appsettings_env = dotnet_appsettings.build_appsettings_env(files, source, conn) if conventional else {}
    for name, value in (
        appsettings_env | build_connection_env(files, source, conn, conventional=conventional and not appsettings_env)
    ).items():
        source.set_default_env(name, value, conn.secret if "{secret}" in value else None)


def _fill_client_credentials(source: ComponentDraft, conn: ServiceConnection) -> None:
    """Fill in credentials that are empty because their values come from an uncommitted file.

    A password that was generated for the server also replaces the one that the client's declaration expects.
    """
    is_generated = conn.secret == f"{conn.host}/password"
    own_password = rf"(?<=://{re.escape(conn.user)}:)[^@/\s]+(?=@{re.escape(conn.host)}(?:[:/]|$))"
    for name, variable in source.env.items():
        part = classify_connection_env(name, conn.service.prefixes) if variable.value == "" else None
        value = conn.value(part, "") if part in _FILLABLE_PARTS else _fill_url(variable.value or "", conn)
        if value and is_generated and not variable.secret:
            value = re.sub(own_password, conn.password, value)
        if value and value != variable.value:
            secret = conn.secret if "{secret}" in value else variable.secret
            source.env[name] = variable.model_copy(update={"value": value, "secret": secret})


_FILLABLE_PARTS = ("user", "password", "database", "port")


def _fill_url(address: str, conn: ServiceConnection) -> str:
    """Fill the empty parts of a URL such as `postgres://:@db:/`. Only the database may be empty on purpose."""
    host = re.escape(conn.host)
    match = re.search(rf"://([^:@/\s]{{0,200}}):([^@/\s]{{0,200}})@{host}(?::(\d{{0,5}}))?(/?)", address)
    if match is None or all(part != "" for part in match.groups()[:3]):
        return address
    authority = f"{conn.host}:{match[3] or conn.port}" if match[3] is not None else conn.host
    rest = address[match.end() :]
    base = conn.database if match[4] and rest[:1] in ("", "?") and not match[1] else ""
    userinfo = f"{match[1] or conn.user}:{match[2] or conn.password}"
    return f"{address[: match.start()]}://{userinfo}@{authority}{match[4]}{base}{rest}"


def _inject_declared_bindings(files: RepoFiles, app: AppDraft, source: ComponentDraft) -> None:
    """Set the variables that a declaration explicitly binds to a part of another component's connection."""
    for name, (target_name, part) in source.facts.get("env_bindings", {}).items():
        target = app.get(target_name)
        conn = resolve_connection(target) if target else None
        if target and conn:
            value = format_connection_value(files, source, conn, name, part)
            source.set_default_env(name, value, conn.secret if value and "{secret}" in value else None)
        elif target and target.port:
            _set_reference(source, target, ComponentEnvReference(name, target.name, part))


def _inject_component_url(app: AppDraft, source: ComponentDraft, target: ComponentDraft, conventional: bool) -> None:
    if target.port is None or any(p.target == target.name for p in find_env_references(source, app)):
        return
    if conventional:
        name = f"{target.name.upper().replace('-', '_')}_URL"
        source.set_default_env(
            name if not name[0].isdigit() else f"_{name}", _internal_url(target.facts["ports"][0], target.name)
        )


def _set_reference(source: ComponentDraft, target: ComponentDraft, reference: ComponentEnvReference) -> None:
    """Set a variable that refers to another component.

    A browser variable needs a public URL, which is not known yet, unless the site's own image proxies the API.
    """
    if is_browser_env(reference.name) and "api_proxy" in source.facts:
        return
    if is_browser_env(reference.name):
        target.facts["called_from_browser"] = True
        if not source.has_env(reference.name):
            message = (
                f"{source.name} reads {reference.name} in the browser. Set it to the public URL of {target.name}."
            )
            source.warn("browser-env", message)
        return
    port: Port = target.facts["ports"][0]
    values = {
        "url": _internal_url(port, target.name),
        "address": f"{target.name}:{port.port}",
        "host": target.name,
        "port": str(port.port),
    }
    source.set_default_env(reference.name, values[reference.part])


def _internal_url(port: Port, host: str) -> str:
    schemes = {"http": "http://", "websocket": "ws://", "grpc": "", "tcp": "tcp://", "udp": "udp://"}
    return f"{schemes[port.protocol]}{host}:{port.port}"
