"""Rate limits, on a clock that moves only when a test advances it."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from typing import Any

import grpc
import httpx
import pytest
from fastapi import FastAPI

from api.access import create_authenticator
from api.context import ApiContext
from api.rate_limits import RateLimiter
from api.rpc.audit import RpcAuditor
from api.rpc.server import create_grpc_server
from iarnet.access.identity.passwords import PasswordHasher
from iarnet.config.rate_limits import RateLimitSettings
from iarnet.models.audit import AuditFilter
from iarnet.rpc.analysis_pb2 import CodeAnalysisResponse
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer
from iarnet.runtime import rate_limit
from tests.contract.store.builders import ManualClock
from tests.support.users import PASSWORD, add_user, bearer
from tests.unit.api.conftest import BASE, TOKEN
from tests.unit.api.identity.conftest import ADMIN


class Limited:
    """An API with rate limits, which is called from any address."""

    def __init__(self, app: FastAPI, context: ApiContext) -> None:
        self.app, self.context, self.clock = app, context, ManualClock()
        self.configure()

    def configure(self, **rates: Any) -> None:
        self.limiter = RateLimiter.from_settings(RateLimitSettings(**rates), self.clock)
        self.app.state.context = replace(self.context, rate_limiter=self.limiter)

    async def request(self, address: str, method: str, path: str, **arguments: Any) -> httpx.Response:
        transport = httpx.ASGITransport(self.app, client=(address, 1))
        async with httpx.AsyncClient(transport=transport, base_url=BASE) as client:
            return await client.request(method, path, **arguments)

    async def get(self, address: str, headers: dict[str, str], count: int = 1) -> list[int]:
        return [
            (await self.request(address, "GET", "/api/auth/me", headers=headers)).status_code for _ in range(count)
        ]

    async def log_in(self, address: str, username: str, password: str) -> httpx.Response:
        return await self.request(
            address, "POST", "/api/auth/login", json={"username": username, "password": password}
        )


@pytest.fixture
def limited(app: FastAPI, context: ApiContext) -> Limited:
    return Limited(app, context)


@pytest.fixture
async def ada(context: ApiContext) -> None:
    await context.store.users.create("ada", await PasswordHasher().hash(PASSWORD), ())


@pytest.mark.usefixtures("ada")
async def test_password_guessing_is_limited_alike_for_known_and_unknown_users(limited: Limited) -> None:
    refusals = []
    for name in ("ada", "nobody"):
        guesses = await asyncio.gather(*(limited.log_in("192.0.2.1", name, f"guess-{n}") for n in range(8)))
        assert Counter(guess.status_code for guess in guesses) == {401: 5, 429: 3}
        refused = await limited.log_in("192.0.2.1", f" {name.upper()}", PASSWORD)
        refusals.append((refused.status_code, refused.headers["retry-after"], refused.text))
    assert refusals[0] == refusals[1]
    assert refusals[0][:2] == (429, "300")
    assert (await limited.log_in("192.0.2.2", "ada", PASSWORD)).status_code == 200
    limited.clock.advance(299)
    assert (await limited.log_in("192.0.2.1", "ada", PASSWORD)).headers["retry-after"] == "1"
    limited.clock.advance(1)
    assert (await limited.log_in("192.0.2.1", "ada", PASSWORD)).status_code == 200


@pytest.mark.usefixtures("ada")
async def test_guessing_from_many_addresses_does_not_lock_the_user_out(limited: Limited) -> None:
    limited.configure(failed_sign_ins="1/minute", failed_sign_ins_per_account="2/minute")
    assert (await limited.log_in("192.0.2.1", "ada", PASSWORD)).status_code == 200
    guesses = [await limited.log_in(f"198.51.100.{n}", "ada", "guess") for n in range(3)]
    assert [guess.status_code for guess in guesses] == [401, 401, 429]
    assert (await limited.log_in("192.0.2.2", "ada", PASSWORD)).status_code == 429
    assert (await limited.log_in("192.0.2.1", "ada", PASSWORD)).status_code == 200
    limited.clock.advance(60)
    assert (await limited.log_in("192.0.2.2", "ada", PASSWORD)).status_code == 200


async def test_one_network_cannot_try_many_accounts(limited: Limited) -> None:
    limited.configure(sign_ins_per_address="2/minute")
    guesses = [await limited.log_in(f"2001:db8::{n}", f"user-{n}", "guess") for n in range(3)]
    assert [guess.status_code for guess in guesses] == [401, 401, 429]


async def test_limits_principals_and_addresses_but_not_the_local_token(limited: Limited, context: ApiContext) -> None:
    limited.configure(per_principal="2/minute", per_address="3/minute")
    ada, bob = [bearer(await add_user(context, name)) for name in ("ada", "bob")]
    assert await limited.get("192.0.2.1", ada, 3) == [200, 200, 429]
    assert await limited.get("192.0.2.2", ada) == [429]
    assert await limited.get("192.0.2.1", bob, 2) == [200, 429]
    assert await limited.get("192.0.2.1", ADMIN, 5) == [200] * 5
    denied = await context.audit.list_records(AuditFilter(outcome="denied"), limit=10)
    assert (denied[0].actor, denied[0].details["error"]) == ("bob", "TooManyRequests")
    limited.clock.advance(60)
    assert await limited.get("192.0.2.1", ada) == [200]


async def test_strangers_do_not_block_valid_tokens(limited: Limited, context: ApiContext) -> None:
    limited.configure(failed_authentications="2/minute", per_address="1/minute")
    assert await limited.get("192.0.2.1", bearer("wrong"), 3) == [401, 401, 429]
    assert await limited.get("192.0.2.2", bearer("wrong")) == [401]
    public = [(await limited.request("192.0.2.1", "GET", "/api/auth/methods")).status_code for _ in range(2)]
    assert public == [200, 429]
    assert await limited.get("192.0.2.1", bearer(await add_user(context, "ada"))) == [200]


class EmptyAnalyzer(CodeAnalysisServiceServicer):
    async def AnalyzeCode(self, request: Any, context: Any) -> CodeAnalysisResponse:
        return CodeAnalysisResponse()


@pytest.fixture
async def call_grpc(limited: Limited, context: ApiContext) -> AsyncIterator[Callable[..., Any]]:
    limited.configure(per_principal="1/minute", failed_authentications="1/minute")
    authenticate = create_authenticator(TOKEN, context.identity.verifier.authenticate)
    server = await create_grpc_server(
        authenticate, EmptyAnalyzer(), auditor=RpcAuditor(context.audit, limited.limiter)
    )
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        method = channel.unary_unary("/CodeAnalysisService/AnalyzeCode")
        yield lambda token: method(b"", metadata=(("authorization", f"Bearer {token}"),), timeout=60)
    await server.stop(None)


async def test_grpc_is_limited_and_audited(call_grpc: Callable[..., Any], context: ApiContext) -> None:
    tokens = [TOKEN, await add_user(context, "ada", "administrator", None), await add_user(context, "bob"), "wrong"]
    calls = []
    for token in (token for token in tokens for _ in range(2)):
        calls.append(call_grpc(token))
        await calls[-1].code()
    assert [(await call.code()).name for call in calls] == [
        *("OK", "OK", "OK", "RESOURCE_EXHAUSTED"),
        *("PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "UNAUTHENTICATED", "RESOURCE_EXHAUSTED"),
    ]
    records = (await context.audit.list_records(AuditFilter(source="127.0.0.1"), limit=10))[::-1]
    assert [(record.actor, record.details.get("error", record.outcome)) for record in records] == [
        *[("local-admin", "succeeded")] * 2,
        ("ada", "succeeded"),
        ("ada", "TooManyRequests"),
        ("bob", "Forbidden"),
        ("bob", "TooManyRequests"),
        ("anonymous", "Unauthorized"),
        ("anonymous", "TooManyRequests"),
    ]


def test_memory_is_bounded_and_keeps_active_keys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(rate_limit, "MAX_KEYS", 3)
    limit = rate_limit.RateLimit("1/hour", ManualClock())
    assert (limit.hit("idle"), limit.hit("active")) == (0, 0)
    for number in range(5):
        assert (limit.hit(str(number)), limit.hit("active")) == (0, 3600)
    assert limit.hit("idle") == 0
