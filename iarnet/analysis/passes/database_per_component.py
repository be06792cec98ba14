"""One database per component on a shared database server.

Microservices that each name their own database would collide in a single one: each has a `users` table, and one's
migration tool would find another's history.
"""

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.directory_roles import is_auxiliary_dir
from iarnet.analysis.service_connections import ENV_EXAMPLE_FILES, SOURCE_SUFFIXES, get_credential_env_names
from iarnet.models.container import ContainerFile

_SEARCHED_SUFFIXES = (*SOURCE_SUFFIXES, *ENV_EXAMPLE_FILES, ".properties", ".yml", ".yaml", ".env", ".toml")
_URL_TAIL = r"(?:\+\w{1,20})?://[^/\s\"'`]{1,100}/(?:\$\{\w{1,40}:-?)?(\w{1,60})"
_URL_PATTERNS = {"postgres": rf"\bpostgres(?:ql)?{_URL_TAIL}", "mysql": rf"\b(?:mysql|mariadb){_URL_TAIL}"}
_CREATE_STATEMENTS = {"postgres": 'CREATE DATABASE "{name}";\n', "mysql": "CREATE DATABASE IF NOT EXISTS `{name}`;\n"}
_GRANT_STATEMENT = "GRANT ALL ON `{name}`.* TO '{user}'@'%';\n"
"""A MySQL user starts with access to one database only. `root` has all, and a PostgreSQL creator owns its own."""
_SCRIPT_NAME = "00-databases.sql"


def create_database_per_component(files: RepoFiles, app: AppDraft) -> None:
    """Create a database for each client of an added SQL server if the clients use different database names."""
    for server in app.drafts:
        if not (server.service and server.inferred and server.service.key in _URL_PATTERNS):
            continue
        key = server.service.key
        clients = [d for e in app.edges if e.to == server.name and (d := app.get(e.from_)) and d.root]
        databases = {
            draft.name: found for draft in clients if (found := _find_database_name(files, draft, _URL_PATTERNS[key]))
        }
        if len({name for name, _ in databases.values()}) < 2:
            continue
        for draft in clients:
            if draft.name in databases:
                draft.facts["database"], source = databases[draft.name]
                draft.add_evidence(source, "database_per_component")
        (user, *_), _, (database, *_) = get_credential_env_names(server.service)
        to_create = sorted({name for name, _ in databases.values()} - {server.env_value(database)})
        statement = _CREATE_STATEMENTS[key] + (_GRANT_STATEMENT if key == "mysql" and server.has_env(user) else "")
        text = "".join(statement.format(name=name, user=server.env_value(user)) for name in to_create)
        script = ContainerFile(name=_SCRIPT_NAME, path=f"/docker-entrypoint-initdb.d/{_SCRIPT_NAME}", value=text)
        server.facts["files"] = (script, *server.facts.get("files", ()))


def _find_database_name(files: RepoFiles, draft: ComponentDraft, pattern: str) -> tuple[str, FieldEvidence] | None:
    """Return the only database name in a component's URLs, or else the only one in its localhost URLs."""
    urls = [
        match
        for match in files.grep(pattern, draft.root or ".", _SEARCHED_SUFFIXES, literals=("://",))
        if not is_auxiliary_dir(match.local_path.rpartition("/")[0]) and "test" not in match.local_path.lower()
    ]
    urls = [match for match in urls if not match.text.lstrip().startswith(("#", "//"))]
    for chosen in (urls, [match for match in urls if "localhost" in match.text]):
        if len({match.groups[0] for match in chosen}) == 1:
            first = chosen[0]
            return first.groups[0], FieldEvidence("database", first.groups[0], first.path, first.line)
    return None
