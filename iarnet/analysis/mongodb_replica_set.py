"""MongoDB has transactions only as a set of replicas, which may be one (https://www.mongodb.com/docs/manual/replication/).
Prisma uses them for almost everything that it writes."""

from iarnet.analysis.base import Files
from iarnet.analysis.connections import SOURCES
from iarnet.analysis.draft import Draft
from iarnet.analysis.logins import admit
from iarnet.models.component import HealthCheck

_TRANSACTS = r"\b(startTransaction|withTransaction|start_transaction|with_transaction)\("
_OF_PRISMA = r"\bprovider\s{0,9}=\s{0,9}\"(mongodb)\""
_SET = "{_id: 'rs0', members: [{_id: 0, host: '127.0.0.1:27017'}]}"
_BEGIN = f"if (!db.hello().isWritablePrimary) {{ try {{ rs.initiate({_SET}) }} catch (e) {{}} quit(1) }}"


def transacts(files: Files, user: Draft) -> bool:
    folder = user.root or "."
    found = [*files.grep(_OF_PRISMA, folder, (".prisma",)), *files.grep(_TRANSACTS, folder, SOURCES)]
    return bool(found)


def open_to_all(database: Draft) -> None:
    """Of the application, as nobody else is in its network."""
    admit(database, "mongo", {})
    database.set("MONGO_INITDB_DATABASE", "app")


def replicate(database: Draft) -> None:
    """The first question whether it is well has it begin the set, as there is nobody else who could. With a login it
    would want a key file, too."""
    open_to_all(database)
    database.facts["command"] = ("mongod", "--replSet", "rs0")
    asked = ("mongosh", "--quiet", "--eval", _BEGIN)
    database.facts["health"] = HealthCheck(type="command", command=asked, interval_s=30.0, timeout_s=15.0)
