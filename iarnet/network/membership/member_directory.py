"""Names, roles and addresses of the other members, from gossip and from this node's records."""

from collections.abc import Callable, Sequence
from itertools import islice

from iarnet.models.network import Peer
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import MembershipFiles

MAX_SEED_ADDRESSES = 8
MAX_ADMIN_ADDRESSES = 16


class MemberDirectory:
    """Looks up members. The callables return the gossiped peers and this node's own advertised addresses."""

    def __init__(
        self,
        files: MembershipFiles,
        credentials: Credentials,
        *,
        list_peers: Callable[[], Sequence[Peer]],
        get_address: Callable[[], str],
        get_join_address: Callable[[], str],
    ) -> None:
        self._files = files
        self._credentials = credentials
        self._list_peers = list_peers
        self._get_address = get_address
        self._get_join_address = get_join_address

    def list_names(self) -> dict[str, str]:
        """Return the names of all known members by ID, including this node and revoked ones."""
        own = self._credentials.member
        gossiped = {peer.info.id: peer.info.name for peer in self._list_peers() if peer.verified}
        return self.list_recorded_names() | gossiped | {own.id: own.name}

    def list_recorded_names(self) -> dict[str, str]:
        """Return the names by ID that no other holder of the CA's key can have invented."""
        kept = self._credentials.rotation.members if self._credentials.rotation else ()
        return {each.id: each.name for each in kept} | self._files.enrollment.registered_names

    def find_ids(self, name: str) -> list[str]:
        """Return the members that hold a name. A stopped node keeps its name until it is revoked."""
        named = (node_id for node_id, other in self.list_names().items() if other == name)
        return [node_id for node_id in named if not self._credentials.is_revoked(node_id)]

    def is_admin(self, node_id: str) -> bool:
        """Return whether another node is known to hold the CA's key."""
        tokens = self._files.enrollment.tokens.values()
        kept = self._credentials.rotation.members_by_id.get(node_id) if self._credentials.rotation else None
        return (
            node_id in self._files.enrollment.admin_addresses
            or (kept is not None and kept.admin)
            or any(peer.info.id == node_id and peer.info.mode == "Master" for peer in self._list_peers())
            or any(token.admin and node_id in token.redeemed_by for token in tokens)
        )

    def list_running_admins(self) -> list[str]:
        """Return the names of the other admin nodes that are alive."""
        return [peer.info.name for peer in self._list_members() if peer.info.is_admin and peer.status == "alive"]

    def list_connected_names(self, *, excluding: str = "") -> list[str]:
        """Return the names of the members to which a link is open."""
        members = self._list_members()
        return sorted(peer.info.name for peer in members if peer.is_connected and peer.info.id != excluding)

    def list_peer_problems(self) -> dict[str, str]:
        """Return the conflicts and refusals that gossip reports, by the name of the member."""
        return {peer.info.name: peer.problem for peer in self._list_members() if peer.problem}

    def list_seed_addresses(self, *, excluding: str) -> tuple[str, ...]:
        """Return a few peer addresses at which a new member can enter, starting with this node's."""
        others = (peer.info.address for peer in self._list_members() if peer.info.id != excluding)
        return tuple(islice(filter(None, (self._get_address(), *others)), MAX_SEED_ADDRESSES))

    def list_admin_addresses(self) -> dict[str, str]:
        """Return join addresses by node ID: this node's, then those of running nodes, then remembered ones."""
        addresses = {self._credentials.member.id: self._get_join_address()}
        addresses |= {peer.info.id: peer.info.join_address for peer in self._list_members() if peer.info.is_admin}
        for node_id, address in self._files.enrollment.admin_addresses.items():
            addresses[node_id] = addresses.get(node_id) or address
        usable = (item for item in addresses.items() if item[1] and not self._credentials.is_revoked(item[0]))
        return dict(islice(usable, MAX_ADMIN_ADDRESSES))

    def list_issuers(self) -> list[tuple[str, str]]:
        """Return the IDs and join addresses of the other admin nodes, in the order in which to ask for a renewal."""
        credentials, issuers = self._credentials, list(self.list_admin_addresses().items())
        if (rotation := credentials.rotation) and not credentials.is_current(credentials.certificate):
            # At first, only its creator has the new key.
            issuers.insert(0, (rotation.issuer_id, rotation.issuer_address))
        return [each for each in dict.fromkeys(issuers) if each[0] != credentials.member.id]

    def list_rotation_sources(self) -> tuple[str, ...]:
        """Return the join addresses of other nodes that may know of a rotation, the longest known first."""
        enrollment = self._files.enrollment
        known = (
            *enrollment.rotation_sources,
            *enrollment.admin_addresses.values(),
            *self.list_admin_addresses().values(),
        )
        own = self._get_join_address()
        return tuple(address for address in dict.fromkeys(known) if address != own)

    def _list_members(self) -> list[Peer]:
        """Return the verified peers that are not revoked, running ones first."""
        peers = self._list_peers()
        members = (peer for peer in peers if peer.verified and not self._credentials.is_revoked(peer.info.id))
        return sorted(members, key=lambda peer: peer.status != "alive")
