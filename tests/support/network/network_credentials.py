"""A network's CA and its members' credentials, in memory."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from iarnet.network.membership.certificates import create_authority, encode_private_key, generate_key
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.revocations import RevocationList
from iarnet.network.membership.state import Enrollment


class InMemoryNetwork:
    """Issues real credentials. Set `credentials.access_lists = AccessLists(...)` to change a member's lists."""

    def __init__(self, clock: Callable[[], datetime] = lambda: datetime.now(UTC)) -> None:
        self.clock = clock
        self.authority = create_authority(clock() - timedelta(days=365))

    def add_member(
        self,
        name: str,
        *,
        admin: bool = False,
        issued_at: datetime | None = None,
        lifetime: timedelta = timedelta(days=30),
    ) -> Credentials:
        key = generate_key()
        now = issued_at or self.clock()
        certificate = self.authority.issue(key.public_key(), name, admin=admin, now=now, lifetime=lifetime)
        authority_key = encode_private_key(self.authority.key) if admin else b""
        enrollment = Enrollment(
            certificate=certificate, authority=self.authority.certificate, authority_key=authority_key
        )
        return Credentials(key, enrollment, self.clock)

    def renew(self, credentials: Credentials, lifetime: timedelta = timedelta(days=60)) -> None:
        """Replace a member's certificate in place."""
        own = credentials.read_own_certificate(credentials.certificate)
        credentials.replace_certificate(
            self.authority.issue(
                own.public_key, own.member.name, admin=own.member.admin, now=self.clock(), lifetime=lifetime
            )
        )

    def revoke(self, *node_ids: str) -> bytes:
        """Return a signed revocation list for `add_revocations`."""
        revocations = RevocationList()
        for node_id in node_ids:
            revocations = revocations.add(node_id, self.authority.key)
        return revocations.document
