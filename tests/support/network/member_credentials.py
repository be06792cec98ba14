"""Real credentials for the members of a network, without its join protocol."""

from datetime import UTC, datetime, timedelta

from iarnet.network.membership.access_policy import AccessLists
from iarnet.network.membership.certificates import create_authority, generate_key, read_public_key
from iarnet.network.membership.credentials import Credentials
from iarnet.network.membership.state import Enrollment

_LIFETIME = timedelta(days=30)


def now() -> datetime:
    return datetime.now(UTC)


class Network:
    """A CA that issues certificates directly."""

    def __init__(self) -> None:
        self._authority = create_authority(now() - timedelta(days=1000))

    def add(self, name: str, issued_in: timedelta = timedelta()) -> Credentials:
        key = generate_key()
        issued = self._authority.issue(key.public_key(), name, admin=False, now=now() + issued_in, lifetime=_LIFETIME)
        return Credentials(key, Enrollment(certificate=issued, authority=self._authority.certificate), now)

    def renew(self, credentials: Credentials) -> None:
        key, name = read_public_key(credentials.certificate), credentials.member.name
        credentials.replace_certificate(self._authority.issue(key, name, admin=False, now=now(), lifetime=_LIFETIME))

    def revoke(self, credentials: Credentials, known_to: Credentials) -> None:
        known_to.add_revocations(known_to.revocation_list.add(credentials.member.id, self._authority.key).document)

    def deny(self, credentials: Credentials, at: Credentials) -> None:
        at.access_lists = AccessLists(deny=frozenset({credentials.member.name}))
