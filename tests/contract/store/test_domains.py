"""Contract of the domain repository: domains, certificates and ACME challenges."""

import asyncio
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT

HOST = "shop.example.org"


def domain(host: str = HOST, **values: Any) -> Domain:
    return Domain(**{"host": host, "app": "shop", "component": "web"} | values)


def certificate(host: str = HOST, **values: Any) -> Certificate:
    defaults = {
        "chain": "-----BEGIN CERTIFICATE-----\nü\n",
        "key": f"tls/{host}/0123456789abcdef",
        "not_before": datetime(2026, 1, 1, tzinfo=UTC),
        "not_after": datetime(2026, 4, 1, 12, 30, tzinfo=UTC),
        "issuer": "CN=an authority",
    }
    return Certificate(**{"host": host} | defaults | values)


def challenge(token: str = "t0ken", host: str = HOST) -> AcmeChallenge:
    return AcmeChallenge(host=host, token=token, answer=f"{token}.thumb-print_")


async def test_a_domain_is_replaced_by_its_host_and_belongs_to_one_app(store: SqlStore) -> None:
    for app in ("shop", "other"):
        await store.apps.create(app, GIT)
    everything = domain(
        port=8080, certificate="acme", allow_http=True, redirect_to="www.example.org", problem="too early"
    )
    await store.domains.put(domain())
    await store.domains.put(everything)
    assert await store.domains.get(HOST) == everything
    foreign = domain("*.example.com", app="other", certificate="uploaded")
    await store.domains.put(foreign)
    assert await store.domains.list() == [foreign, everything]
    assert await store.domains.list("shop") == [everything]
    with pytest.raises(AlreadyExists, match=f"{HOST} is already used by shop") as raised:
        await store.domains.put(domain(app="other"))
    assert raised.value.where == HOST
    assert raised.value.hint
    assert await store.domains.list() == [foreign, everything]
    await store.domains.delete(HOST)
    for call in (store.domains.delete(HOST), store.domains.get(HOST)):
        with pytest.raises(NotFound, match=f"Domain {HOST} not found") as missing:
            await call
        assert missing.value.hint
    await store.domains.put(domain(app="other"))


async def test_set_problem_keeps_other_fields(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    await store.domains.put(domain(port=81))
    await store.domains.set_problem(HOST, "the server refuses it")
    await store.domains.set_problem("nobody.example.org", "?")
    assert await store.domains.list() == [domain(port=81, problem="the server refuses it")]
    await store.domains.set_problem(HOST, "")
    assert await store.domains.get(HOST) == domain(port=81)


async def test_put_certificate_replaces_previous_one(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    for host in (HOST, "a.example.org"):
        await store.domains.put(domain(host))
    assert await store.domains.get_certificate(HOST) is None
    renewed = certificate(key=f"tls/{HOST}/fedcba9876543210", not_after=datetime(2026, 7, 1, tzinfo=UTC))
    for one in (certificate(), certificate("a.example.org"), renewed):
        await store.domains.put_certificate(one)
    assert await store.domains.get_certificate(HOST) == renewed
    assert await store.domains.list_certificates() == [certificate("a.example.org"), renewed]
    await store.domains.put(domain(allow_http=True))
    assert await store.domains.get_certificate(HOST) == renewed, "updating the domain keeps its certificate"


async def test_challenges_are_added_singly_and_deleted_by_host(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    for host in (HOST, "a.example.org"):
        await store.domains.put(domain(host))
    foreign = challenge("z", "a.example.org")
    for one in (challenge("b"), foreign, challenge("B"), challenge("b")):
        await store.domains.put_challenge(one)
    assert await store.domains.list_challenges() == [foreign, challenge("B"), challenge("b")]
    await store.domains.delete_challenges(HOST)
    await store.domains.delete_challenges(HOST)
    assert await store.domains.list_challenges() == [foreign]


@pytest.mark.parametrize("gone", ["domain", "app"])
async def test_deletion_cascades_from_app_to_domain_to_certificate(store: SqlStore, gone: str) -> None:
    await store.apps.create("shop", GIT)
    await store.domains.put(domain())
    await store.domains.put_certificate(certificate())
    await store.domains.put_challenge(challenge())
    await (store.domains.delete(HOST) if gone == "domain" else store.apps.delete("shop"))
    version = await store.traffic.get_version()
    assert [
        *await store.domains.list(),
        *await store.domains.list_certificates(),
        *await store.domains.list_challenges(),
    ] == []
    late = [store.domains.put_certificate(certificate()), store.domains.put_challenge(challenge())]
    for call in late + ([store.domains.put(domain())] if gone == "app" else []):
        with pytest.raises(NotFound) as raised:
            await call
        assert raised.value.hint
    assert await store.traffic.get_version() == version, "rejected writes leave the version unchanged"


async def test_only_writes_increment_traffic_version(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    writes: list[Callable[[], Awaitable[None]]] = [
        lambda: store.domains.put(domain()),
        lambda: store.domains.set_problem(HOST, "?"),
        lambda: store.domains.put_certificate(certificate()),
        lambda: store.domains.put_challenge(challenge()),
        lambda: store.domains.delete_challenges(HOST),
        lambda: store.domains.delete(HOST),
    ]
    for write in writes:
        before = await store.traffic.get_version()
        await write()
        assert await store.traffic.get_version() > before
    before = await store.traffic.get_version()
    assert [
        *await store.domains.list(),
        *await store.domains.list_certificates(),
        *await store.domains.list_challenges(),
    ] == []
    assert await store.traffic.get_version() == before


async def test_set_problem_does_not_overwrite_concurrent_update(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    hosts = [f"a{number}.example.org" for number in range(20)]
    for host in hosts:
        await store.domains.put(domain(host))
    changes = (store.domains.put(domain(host, allow_http=True)) for host in hosts)
    problems = (store.domains.set_problem(host, "?") for host in hosts)
    await asyncio.gather(*(call for both in zip(changes, problems, strict=True) for call in both))
    assert all(found.allow_http for found in await store.domains.list())


async def test_console_has_a_domain_without_an_application(store: SqlStore) -> None:
    await store.apps.create("shop", GIT)
    domains, console = store.domains, domain("console.example.org", app="")
    for each in (domain(), console):
        await domains.put(each)
        await domains.put_certificate(certificate(each.host))
    assert await domains.list_certificates() == [certificate(console.host), certificate()]
    assert (await domains.list(), await domains.list(with_console=True)) == ([domain()], [console, domain()])
    for thief in (domain(console.host), domain(app="")):
        with pytest.raises(AlreadyExists):
            await domains.put(thief)
