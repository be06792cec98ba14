"""Benchmark: the time that authentication and authorization add to a request, with 1,000 users and 100 projects."""

import statistics
import time
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from random import Random
from types import SimpleNamespace

from fastapi import FastAPI
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.access import create_authenticator
from api.audit import SCOPE_KEY, RequestAudit
from api.middleware.auth import AuthMiddleware
from api.permissions import require
from api.rate_limits import RateLimiter
from iarnet.access.identity.services import IdentityServices
from iarnet.config.auth import AuthSettings
from iarnet.models.access import ROLES, RoleBinding
from iarnet.models.source import GitSource
from iarnet.secrets.encrypted_store import EncryptedSecretStore
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.support.stores import create_audit_log
from tools.bench.load_generator import LoadGenerator
from tools.bench.options import Options
from tools.bench.report import BenchmarkResult, format_latencies

USERS, PROJECTS, PROJECTS_PER_USER = 1000, 100, 3
_GOAL_MS = 1.0


async def run(generator: LoadGenerator | None, directory: Path, options: Options) -> list[BenchmarkResult]:
    clock = partial(datetime.now, UTC)
    store = await open_store(f"sqlite:///{directory}/store.db", clock)
    try:
        identity = IdentityServices(store, EncryptedSecretStore(store.secrets, b"k" * 32), clock, AuthSettings())
        callers = await _create_users(store, identity, options.scaled(USERS))
        app = _create_app(store, identity)
        first, repeated = list[float](), list[float]()
        for token, name in callers:
            for added in (first, repeated):
                baseline = await _time_request(app, "/open", name, token)
                added.append(await _time_request(app, "/checked", name, token) - baseline)
    finally:
        await store.aclose()
    return [
        BenchmarkResult(
            f"time added by authorization, {len(callers):,} users and {PROJECTS} projects, {case}",
            format_latencies(added),
            f"p50 ≤ {_GOAL_MS:g} ms",
            met=statistics.median(added) <= _GOAL_MS,
        )
        for case, added in (("a user's first request", first), ("the next request", repeated))
    ]


async def _create_users(store: SqlStore, identity: IdentityServices, count: int) -> list[tuple[str, str]]:
    """Return the access token of each user, and an application that the user may read."""
    rng, callers = Random(0), []
    for number in range(PROJECTS):
        await store.projects.create(f"p{number}")
        await store.apps.create(f"p{number}", GitSource(url="https://example.com/app.git"), project=f"p{number}")
    for user in (f"user{number}" for number in range(count)):
        await store.users.create(user, None)
        for project in (projects := [f"p{number}" for number in rng.sample(range(PROJECTS), PROJECTS_PER_USER)]):
            await store.role_bindings.save(RoleBinding(subject=user, role=rng.choice(ROLES), project=project))
        tokens = await identity.sessions.start(user, "password")
        assert tokens
        callers.append((tokens.access_token, projects[0]))
    return callers


def _create_app(store: SqlStore, identity: IdentityServices) -> ASGIApp:
    """Return one empty route twice: as it is, and behind the node's middleware and check."""

    async def respond(app: str) -> None:
        return None

    api, audit = FastAPI(), create_audit_log(store)
    api.state.context = SimpleNamespace(store=store, rate_limiter=RateLimiter())
    api.add_api_route("/open/{app}", respond)
    api.add_api_route("/checked/{app}", respond, dependencies=[require("app.read", "app")])
    checked = AuthMiddleware(api, "token", create_authenticator("token", identity.verifier.authenticate), frozenset())

    async def dispatch(scope: Scope, receive: Receive, send: Send) -> None:
        scope.update({"app": api, SCOPE_KEY: RequestAudit(audit, "127.0.0.1")})
        await (checked if scope["path"].startswith("/checked") else api)(scope, receive, send)

    return dispatch


async def _time_request(app: ASGIApp, prefix: str, name: str, token: str) -> float:
    """Return the duration of a successful request in milliseconds."""
    headers = [(b"host", b"localhost"), (b"authorization", f"Bearer {token}".encode())]
    scope = {"type": "http", "method": "GET", "path": f"{prefix}/{name}", "query_string": b"", "headers": headers}

    async def receive() -> Message:
        return {"type": "http.request"}

    async def send(message: Message) -> None:
        assert message.get("status", 200) == 200, message

    began = time.perf_counter()
    await app(scope, receive, send)
    return (time.perf_counter() - began) * 1000
