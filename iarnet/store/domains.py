"""SQL storage of domains, certificates and ACME challenges."""

from collections.abc import Callable
from functools import cache
from typing import Any

from publicsuffixlist import PublicSuffixList
from sqlalchemy import Connection, select

from iarnet.errors import AlreadyExists, InvalidInput, NotFound
from iarnet.models.domains import AcmeChallenge, Certificate, Domain, derive_wildcard
from iarnet.models.project import FOREIGN_APP
from iarnet.store import tables
from iarnet.store.app_names import describe_holder, find_app_project
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.traffic import increment_traffic_version

_DOMAINS = select(tables.domains.c.domain)
_HOLDERS = select(tables.domains.c.app)
_CERTIFICATES = select(tables.certificates.c.certificate)
_CHALLENGES = select(tables.challenges.c.challenge)


class SqlDomainRepository:
    """SQL implementation of `DomainRepository`. Results are sorted in Python, independent of the database locale."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def put(self, domain: Domain) -> None:
        """Upsert a domain, unless another app owns the host, or it overlaps with a domain of another project."""
        await self._write(lambda connection: _put(connection, domain))

    async def require_available(self, domain: Domain) -> None:
        """Run the checks of `put` without writing."""
        await self._database.read(lambda connection: _require_available(connection, domain))

    async def get(self, host: str) -> Domain:
        """Read one domain, or raise `NotFound`."""
        return await self._database.read(lambda connection: _get(connection, host))

    async def delete(self, host: str) -> None:
        """Delete a domain. Foreign keys cascade to its certificate and challenges."""

        def work(connection: Connection) -> None:
            if not delete_rows(connection, tables.domains, host=host):
                raise _not_found_error(host)

        await self._write(work)

    async def set_problem(self, host: str, problem: str) -> None:
        """Rewrite the domain's document with a new `problem`, if the domain exists."""

        def work(connection: Connection) -> None:
            for domain in select_rows(connection, _DOMAINS, host=host).scalars().all():
                _put(connection, domain.model_copy(update={"problem": problem}))

        await self._write(work)

    async def put_certificate(self, certificate: Certificate) -> None:
        """Upsert the certificate of an existing domain."""

        def work(connection: Connection) -> None:
            _get(connection, certificate.host)
            upsert_row(connection, tables.certificates, {"host": certificate.host}, {"certificate": certificate})

        await self._write(work)

    async def get_certificate(self, host: str) -> Certificate | None:
        """Read a host's certificate, or None."""
        return await self._database.read(
            lambda connection: select_rows(connection, _CERTIFICATES, host=host).scalar()
        )

    async def list_certificates(self) -> list[Certificate]:
        """Read all certificates, sorted by host."""
        found: list[Certificate] = await self._database.read(lambda c: [*select_rows(c, _CERTIFICATES).scalars()])
        return sorted(found, key=lambda certificate: certificate.host)

    async def put_challenge(self, challenge: AcmeChallenge) -> None:
        """Upsert a challenge of an existing domain."""
        key = {"host": challenge.host, "token": challenge.token}

        def work(connection: Connection) -> None:
            _get(connection, challenge.host)
            upsert_row(connection, tables.challenges, key, {"challenge": challenge})

        await self._write(work)

    async def list_challenges(self) -> list[AcmeChallenge]:
        """Read all challenges, sorted by host and token."""
        found: list[AcmeChallenge] = await self._database.read(lambda c: [*select_rows(c, _CHALLENGES).scalars()])
        return sorted(found, key=lambda challenge: (challenge.host, challenge.token))

    async def delete_challenges(self, host: str) -> None:
        """Delete all challenges of a host."""
        await self._write(lambda connection: delete_rows(connection, tables.challenges, host=host))

    async def list(self, app: str | None = None, *, with_console: bool = False) -> list[Domain]:
        """Read the domains of one app or all apps, sorted by host."""
        found: list[Domain] = await self._database.read(lambda c: [*select_rows(c, _DOMAINS, app=app).scalars()])
        return sorted((each for each in found if each.app or with_console), key=lambda domain: domain.host)

    async def _write(self, work: Callable[[Connection], Any]) -> None:
        def versioned(connection: Connection) -> None:
            increment_traffic_version(connection)
            work(connection)

        await self._database.write(versioned)


def _get(connection: Connection, host: str) -> Domain:
    found: Domain | None = select_rows(connection, _DOMAINS, host=host).scalar()
    if found is None:
        raise _not_found_error(host)
    return found


def _put(connection: Connection, domain: Domain) -> None:
    _require_available(connection, domain)
    upsert_row(connection, tables.domains, {"host": domain.host}, {"app": domain.app or None, "domain": domain})


def _require_available(connection: Connection, domain: Domain) -> None:
    known = select_rows(connection, _HOLDERS, host=domain.host).first()
    holder = known.app if known else None
    if known and not holder and domain.app:
        raise AlreadyExists(f"{domain.host} is the console's domain.", where=domain.host, hint="Choose another one.")
    if holder and holder != domain.app:
        holder = describe_holder(connection, holder, domain.app)
        raise AlreadyExists(
            f"The domain {domain.host} is already used by {holder}.",
            where=domain.host,
            hint=f"Choose another domain, or remove it from {holder} first.",
        )
    if domain.app and not holder:
        _require_no_overlap(connection, domain)


def _require_no_overlap(connection: Connection, domain: Domain) -> None:
    """Refuse a new domain that shares hosts with another project's, or that covers a public suffix."""
    wildcard, host = derive_wildcard(domain.host), tables.domains.c.host
    if domain.is_wildcard and _covers_public_suffix(wildcard):
        message = f"{wildcard} would cover the domains of unrelated owners: {wildcard[2:]} is a public suffix."
        raise InvalidInput(message, where="host", hint=f"Use your own domain, as in *.shop{wildcard[1:]}.")
    query = _HOLDERS.add_columns(host).where(host.endswith(wildcard[1:]) if domain.is_wildcard else host == wildcard)
    holders = {row.app for row in connection.execute(query) if row.app and derive_wildcard(row.host) == wildcard}
    projects = {find_app_project(connection, app) for app in {domain.app, *holders}}
    # A stored wildcard blocks nobody if the list has its suffix by now.
    if len(projects) > 1 and not _covers_public_suffix(wildcard):
        message = f"The domain {domain.host} overlaps with a domain of {FOREIGN_APP}."
        hint = "Choose another domain, or ask an administrator of the node to remove the other one."
        raise AlreadyExists(message, where=domain.host, hint=hint)


def _covers_public_suffix(wildcard: str) -> bool:
    """Check the list of https://publicsuffix.org. An unlisted top-level domain, such as `localhost`, counts too."""
    suffixes = _load_public_suffixes()
    return suffixes.is_public(wildcard[2:]) or suffixes.is_public(wildcard)


@cache
def _load_public_suffixes() -> PublicSuffixList:
    return PublicSuffixList()


def _not_found_error(host: str) -> NotFound:
    return NotFound(f"Domain {host} not found.", where=host, hint="List the domains to see their names.")
