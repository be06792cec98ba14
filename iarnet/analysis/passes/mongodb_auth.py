"""Programs that put the address of their MongoDB together themselves, from its parts or with the name of the database
behind it. Few write what a login would need there; the database that is made for them suits them."""

from iarnet.analysis.base import Files
from iarnet.analysis.connections import SOURCES
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.mongodb_replica_set import open_to_all, replicate, transacts
from iarnet.analysis.service_table import Service
from iarnet.analysis.services import role
from iarnet.analysis.uses import connects, continues


def suit(files: Files, findings: Findings) -> None:
    """Without a password in the address there is none. With one, the user is looked for in the database that the
    address names, unless it says `authSource`: then that is `admin`, where the image makes its first user."""
    for database in findings.drafts:
        if database.service is None or database.service.key != "mongo" or not database.inferred:
            continue
        found = [findings.get(edge.from_) for edge in findings.edges if edge.to == database.name]
        users = [user for user in found if user]
        for user in users:
            _suit(files, user, database, database.service)
        if any(transacts(files, user) for user in users):
            _replicated(files, users, database, database.service)


def _replicated(files: Files, users: list[Draft], database: Draft, service: Service) -> None:
    """Who isn't told to stay there asks such a database where it is, and hears of its own loopback. So there is none
    where somebody puts the address together without that option."""
    if any(continues(files, user) or _parts(files, user, service)[1] for user in users):
        return
    replicate(database)
    for user in users:
        for name in _parts(files, user, service)[0]:
            user.set(name, f"mongodb://{database.name}:{service.port}/app?directConnection=true")


def _parts(files: Files, user: Draft, service: Service) -> tuple[set[str], set[str]]:
    """The settings with a whole address, and where there are none those with the parts of one."""
    parts = {name: part for name in user.reads if (part := role(name, service.prefixes))}
    whole = {*connects(files, user, "mongo"), *(name for name, part in parts.items() if part == "url")}
    return whole, set(parts.values()) if "host" in parts.values() and not whole else set()


def _suit(files: Files, user: Draft, database: Draft, service: Service) -> None:
    bare = continues(files, user)
    whole, composed = _parts(files, user, service)
    if bare or (composed and "password" not in composed):
        open_to_all(database)
    elif composed and not _says_where(files, user):
        database.env.pop("MONGO_INITDB_DATABASE", None)
        database.set("MONGO_INITDB_DATABASE", "admin")
    for name in bare:
        user.set(name, f"mongodb://{database.name}:{service.port}")
    if not whole and not composed:
        _tell_of_cluster(files, user, database.name)


def _tell_of_cluster(files: Files, user: Draft, made: str) -> None:
    """Whose data is there, only its owner knows."""
    found = files.grep(_CLUSTER, user.root or ".", SOURCES)
    if match := next((match for match in found if match.text.strip()[:1] not in "/#*"), None):
        message = (
            f"{user.name} keeps its data at {match.groups[0]}, as its code says, and not in {made}; "
            f"with the address in a setting, such as MONGODB_URI, it would use {made}"
        )
        user.warn("database-elsewhere", message, match.path, match.line)


_CLUSTER = r"[\"'`]mongodb\+srv://(?:[^\s\"'`@]{1,200}@)?([\w.-]{1,100}\.mongodb\.net)\b"


def _says_where(files: Files, user: Draft) -> bool:
    return any(True for _ in files.grep(r"\b(authSource)\b", user.root or ".", SOURCES))
