"""Authentication and replica set configuration of an added MongoDB, matched to how its clients connect.

Some clients assemble the URL from parts or append the database name, and few of those include what authentication
needs.
"""

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.database_credentials import set_database_credentials
from iarnet.analysis.env_examples import find_example_url_env
from iarnet.analysis.javascript_env_usage import find_connection_url_env, find_mongo_base_url_env
from iarnet.analysis.service_catalog import BackingService
from iarnet.analysis.service_connections import SOURCE_SUFFIXES
from iarnet.models.component import HealthCheck

_TRANSACTION_CALL = r"\b(startTransaction|withTransaction|start_transaction|with_transaction)\("
_PRISMA_PROVIDER = r"\bprovider\s{0,9}=\s{0,9}\"(mongodb)\""
_REPLICA_SET_CONFIG = "{_id: 'rs0', members: [{_id: 0, host: '127.0.0.1:27017'}]}"
_INITIATE_SCRIPT = (
    f"if (!db.hello().isWritablePrimary) {{ try {{ rs.initiate({_REPLICA_SET_CONFIG}) }} catch (e) {{}} quit(1) }}"
)


def configure_mongodb_auth(files: RepoFiles, app: AppDraft) -> None:
    """Configure each added MongoDB so that the URLs its clients build can connect.

    If a URL has no password, authentication is disabled. With a password but no `authSource`, MongoDB looks up the
    user in the URL's database, so that is set to `admin`, where the image creates its first user. Clients that use
    transactions get a replica set.
    """
    for database in app.drafts:
        if database.service is None or database.service.key != "mongo" or not database.inferred:
            continue
        found = [app.get(edge.from_) for edge in app.edges if edge.to == database.name]
        clients = [client for client in found if client]
        for client in clients:
            _match_client(files, client, database, database.service)
        if any(_uses_transactions(files, client) for client in clients):
            _try_replica_set(files, clients, database, database.service)


def _try_replica_set(
    files: RepoFiles, clients: list[ComponentDraft], database: ComponentDraft, service: BackingService
) -> None:
    """Enable the replica set, unless a client builds its own URL and so cannot be given `directConnection`.

    Without that option, a client discovers the member's address, which is the database's own loopback address.
    """
    if any(
        find_mongo_base_url_env(files, client) or _connection_env(files, client, service)[1] for client in clients
    ):
        return
    _enable_replica_set(database)
    for client in clients:
        for name in _connection_env(files, client, service)[0]:
            client.set_default_env(name, f"mongodb://{database.name}:{service.port}/app?directConnection=true")


def _connection_env(files: RepoFiles, client: ComponentDraft, service: BackingService) -> tuple[set[str], set[str]]:
    """Return the variables that hold a full URL and, if there are none, the connection parts that the code reads."""
    parts = {name: part for name in client.env_reads if (part := classify_connection_env(name, service.prefixes))}
    url_env = {
        *find_connection_url_env(files, client, "mongo"),
        *find_example_url_env(files, client, "mongo"),
        *(name for name, part in parts.items() if part == "url"),
    }
    return url_env, set(parts.values()) if "host" in parts.values() and not url_env else set()


def _match_client(
    files: RepoFiles, client: ComponentDraft, database: ComponentDraft, service: BackingService
) -> None:
    base_url_env = find_mongo_base_url_env(files, client)
    url_env, url_parts = _connection_env(files, client, service)
    if base_url_env or (url_parts and "password" not in url_parts):
        _disable_auth(database)
    elif url_parts and not _sets_auth_source(files, client):
        database.env.pop("MONGO_INITDB_DATABASE", None)
        database.set_default_env("MONGO_INITDB_DATABASE", "admin")
    for name in base_url_env:
        client.set_default_env(name, f"mongodb://{database.name}:{service.port}")
    if not url_env and not url_parts:
        _warn_about_atlas_cluster(files, client, database.name)


def _warn_about_atlas_cluster(files: RepoFiles, client: ComponentDraft, database_name: str) -> None:
    """Warn about a hard-coded Atlas cluster. It is not replaced, since it may hold the user's data."""
    found = files.grep(_ATLAS_URL, client.root or ".", SOURCE_SUFFIXES, literals=("mongodb+srv://",))
    if match := next((match for match in found if match.text.strip()[:1] not in "/#*"), None):
        message = (
            f"{client.name} has the hard-coded database host {match.groups[0]} and does not use {database_name}. "
            f"To use {database_name}, read the URL from an environment variable such as MONGODB_URI."
        )
        client.warn("external-database", message, match.path, match.line)


_ATLAS_URL = r"[\"'`]mongodb\+srv://(?:[^\n@]{1,200}@)?([\w.-]{1,100}\.mongodb\.net)\b"


def _sets_auth_source(files: RepoFiles, client: ComponentDraft) -> bool:
    return any(
        True for _ in files.grep(r"\b(authSource)\b", client.root or ".", SOURCE_SUFFIXES, literals=("authSource",))
    )


def _uses_transactions(files: RepoFiles, client: ComponentDraft) -> bool:
    """Return whether a client uses MongoDB transactions. Prisma uses them for almost every write."""
    root = client.root or "."
    found = [
        *files.grep(_PRISMA_PROVIDER, root, (".prisma",)),
        *files.grep(_TRANSACTION_CALL, root, SOURCE_SUFFIXES, literals=("ransaction(",)),
    ]
    return bool(found)


def _disable_auth(database: ComponentDraft) -> None:
    """Run MongoDB without authentication. Only the application's own components share its network."""
    set_database_credentials(database, "mongo", {})
    database.set_default_env("MONGO_INITDB_DATABASE", "app")


def _enable_replica_set(database: ComponentDraft) -> None:
    """Run MongoDB as a single-member replica set, which transactions require.

    The first health check initiates the set, since nothing else could. Authentication is off because it would also
    require a key file. See https://www.mongodb.com/docs/manual/replication/.
    """
    _disable_auth(database)
    database.facts["command"] = ("mongod", "--replSet", "rs0")
    command = ("mongosh", "--quiet", "--eval", _INITIATE_SCRIPT)
    database.facts["health"] = HealthCheck(type="command", command=command, interval_s=30.0, timeout_s=15.0)
