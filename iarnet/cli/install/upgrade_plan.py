"""Planning of an upgrade from the facts that `server.sh` reports."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

import yaml

from iarnet.cli.install.package import NodePackage, parse_version
from iarnet.cli.install.plan import decode_output, find_release
from iarnet.cli.rest import schemas
from iarnet.errors import ConfirmationRequired, Conflict, NotFound

OTHER_INSTALLATIONS = "If it was installed in another way, see docs/how-to/upgrade.md."


@dataclass(frozen=True)
class InstalledNode:
    """A node that `iarnet node install` has set up.

    Attributes:
        id: "" if the node is not running.
        release: Its version and the digest of its wheel, such as `0.1.0-3f2a9c1b77e0`.
        schema: The newest revision of the store that its release knows.
        members: The other members of its network, as it sees them.
    """

    name: str
    id: str
    release: str
    schema: str
    database_url: str
    members: Sequence[schemas.Peer]

    @property
    def shares_store(self) -> bool:
        """Whether its store is in PostgreSQL."""
        return self.database_url.startswith("postgres")

    @property
    def store_file(self) -> str:
        """The SQLite file that its configuration names, or ""."""
        path = "" if self.shares_store else self.database_url.partition(":///")[2].partition("?")[0]
        return path and str(PurePosixPath("/", path))


def describe_node(facts: Mapping[str, str], destination: str) -> InstalledNode:
    """Return the node on a server, or raise `NotFound`."""
    if not (release := find_release(facts)):
        message = "The server has no node that `iarnet node install` has set up."
        raise NotFound(message, where=destination, hint=f"Check the host. {OTHER_INSTALLATIONS}")
    config = yaml.safe_load(decode_output(facts, "config")) or {}
    status, peers = (json.loads(decode_output(facts, name) or "{}") for name in ("network", "peers"))
    # Optional key: a stopped node reports no status, and its configuration may omit any setting.
    return InstalledNode(
        name=status.get("name") or config.get("node_name") or destination,
        id=status.get("node_id", ""),
        release=release,
        schema=facts["schema"],
        database_url=config.get("database_url") or "",
        members=select_members(peers.get("peers", ())),
    )


def select_members(peers: Sequence[schemas.Peer]) -> list[schemas.Peer]:
    """Return the members among `peers` in the order of an upgrade: admin nodes, which control the most, come last."""
    members = [peer for peer in peers if peer["verified"] and peer["status"] != "revoked"]
    return sorted(members, key=lambda peer: (peer["info"]["mode"] == "Master", peer["info"]["name"]))


def require_upgradable(node: InstalledNode, package: NodePackage, *, is_backed_up: bool) -> None:
    """Check that a node can go to the package's version, and back if that does not start.

    Raises:
        Conflict: The version is older than the node's, or too new for a running member.
        ConfirmationRequired: The node's version could not use its PostgreSQL database after the migration.
    """
    target = parse_version(package.version)
    if target < parse_version(node.release):
        raise Conflict(
            f"{node.name} has {node.release}, and cannot be downgraded to {package.version}. Nothing was changed.",
            where=str(package.path),
            hint="Pass a newer wheel with --package. To undo an upgrade, see docs/how-to/upgrade.md.",
        )
    for info in (member["info"] for member in node.members if member["status"] == "alive"):
        major, minor, _ = parse_version(info["version"])
        if major == target[0] and minor + 1 < target[1]:
            raise Conflict(
                f"{package.version} may not work with {info['version']}, which {info['name']} has.",
                where=str(package.path),
                hint=f"Nothing was changed. Upgrade every node to {major}.{minor + 1} first.",
            )
    # `1002_from_1000` only adds to `1000` (decision 0346).
    oldest_usable = package.schema.partition("_from_")[2][:4] or package.schema[:4]
    if node.shares_store and oldest_usable > node.schema[:4] and not is_backed_up:
        raise ConfirmationRequired(
            f"{package.version} changes the PostgreSQL database of {node.name} so that {node.release} cannot use it, "
            "and PostgreSQL is never restored automatically. Nothing was changed.",
            where="database_url",
            hint="Stop all processes of the node, back up its database with pg_dump, and run "
            "`iarnet node upgrade USER@HOST --backed-up`.",
        )
