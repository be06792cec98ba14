"""The smoke test's requests to a real HTTP server, and the problems that it derives from responses and logs."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import partial

import httpx
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from iarnet.apps.smoke_test.causes import find_causes
from iarnet.apps.smoke_test.diagnosis import Observation, diagnose
from iarnet.apps.smoke_test.transport import SingleServerTransport, connect_address
from iarnet.apps.smoke_test.visit import Fetched, visit_site
from iarnet.models.app import Revision
from iarnet.models.component import Component, EnvVar, HealthCheck, Port
from iarnet.models.problem import Problem
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.smoke_tests import select_smoke_tests

ORIGIN = "http://shop.example:8080"
WEB = Component(
    name="web",
    kind="web",
    image="web",
    ports=(Port(port=8000),),
    health=HealthCheck(type="http"),
    env=(EnvVar(name="CACHE_URL", value="redis://localhost:6379/1"), EnvVar(name="MAIL_HOST", value="mail")),
)
CACHE = Component(name="cache", kind="cache", image="redis", ports=(Port(port=6379, protocol="tcp"),))
REVISION = Revision(
    app="shop",
    number=1,
    commit="c",
    tree="t",
    components=(WEB, CACHE),
    images={"web": "web:1"},
    created_at=datetime(2026, 1, 1, tzinfo=UTC),
)
Page = tuple[int, str]
"""A status, and the body or the target of a redirect."""


async def visit(site: Mapping[str, Page], requests: list[str] | None = None) -> list[Fetched]:
    async def respond(request: web.BaseRequest) -> web.Response:
        assert request.host == "shop.example:8080"
        (requests if requests is not None else []).append(f"{request.method} {request.path_qs}")
        status, text = site.get(request.path, site.get("*", (404, "<p>Not found")))
        if status == 302:
            return web.Response(status=status, headers={"Location": text})
        return web.Response(status=status, text=text, content_type="text/html" if text[:1] == "<" else "text/plain")

    async with RawTestServer(respond) as server:
        connect = partial(connect_address, server.host, server.port or 0)
        return await visit_site(SingleServerTransport(connect, timeout_s=60), ORIGIN, sign_in_path="/login")


def find_problems(pages: Sequence[Fetched] = (), log: Sequence[str] = (), outdated_lines: int = 0) -> list[Problem]:
    return diagnose(
        Observation(
            revision=REVISION,
            component=WEB,
            pages=pages,
            log=log,
            outdated_lines=outdated_lines,
            addresses=[httpx.URL("http://localhost:9000")],
            redact=lambda text: text.replace("hunter2", "***"),
        )
    )


async def test_only_pages_and_assets_of_the_origin_are_requested() -> None:
    home = (
        '<base href="/shop/"><link rel="stylesheet" href="site.css"><script src="//cdn.example/x.js"></script>'
        '<script src="http://shop.example:9/y.js"></script><script src="http://[bad"></script><a href="/logout">'
        '<form action="/order"></form><a href="http://other.example/login"></a><a href="/users/sign_in?delete=1">'
    )
    sign_in = "".join(f'<script src="/{n}.js"></script>' for n in range(20))
    site = {"/": (302, "/shop/"), "/shop/": (200, home), "/users/sign_in": (200, sign_in), "*": (200, "ok")}
    requests: list[str] = []
    assert find_problems(await visit(site, requests)) == []
    paths = ["/", "/shop/", "/users/sign_in", "/shop/site.css", *(f"/{n}.js" for n in range(7))]
    assert sorted(requests) == sorted(f"GET {path}" for path in paths)


@pytest.mark.parametrize(
    "site",
    [
        {"/": (404, '{"detail": "Not Found"}')},
        {"/": (404, "<p>Cannot GET /")},
        {"*": (401, "<p>Sign in")},
        {"/": (200, '<script src="/a.js"></script>'), "/a.js": (401, "")},
        {"/": (302, "https://accounts.example/authorize")},
        {"/": (302, "http://localhost:9000/auth")},
        {"/": (200, "<p>Hello"), "*": (500, "No static resource")},
        {"/": (200, "<p>How to fix: no such table: notes <![unknown")},
    ],
)
async def test_a_working_site_has_no_problem(site: dict[str, Page]) -> None:
    assert find_problems(await visit(site)) == []


@pytest.mark.parametrize(
    ("site", "code", "evidence"),
    [
        ({"/": (200, '<link rel="stylesheet" href="/a.css">')}, "missing-asset", "GET /a.css: 404"),
        ({"*": (200, '<script src="/a.js"></script>')}, "missing-asset", "GET /a.js: 200, but HTML"),
        ({"/": (200, '<a href="/login">'), "/login": (500, "Oops")}, "server-error", "GET /login: 500"),
        ({"/": (200, "<p>"), "/login": (500, "<h1>no such table: hunter2</h1>")}, "missing-table", "table: ***"),
        ({"*": (400, "Invalid host header")}, "host-rejected", "GET /: 400"),
        ({"*": (302, "https://shop.example:8080/")}, "wrong-redirect", "302 to https://"),
        ({"*": (302, "http://localhost:8000/home")}, "wrong-redirect", "302 to http://localhost:8000"),
        ({"*": (302, "/")}, "wrong-redirect", "GET /: 302"),
        (
            {"/": (200, "<p>"), "*": (404, "<p>You're seeing this error because you have <code>DEBUG = True")},
            "debug-page",
            "GET /login: 404",
        ),
    ],
)
async def test_a_broken_site_has_a_problem(site: dict[str, Page], code: str, evidence: str) -> None:
    [problem] = find_problems(await visit(site))
    assert problem.code == code
    assert evidence in "\n".join(problem.evidence)
    assert "hunter2" not in problem.model_dump_json()


@pytest.mark.parametrize(
    ("line", "code", "subject"),
    [
        ("sqlite3.OperationalError: no such table: auth_user", "missing-table", "auth_user"),
        ('error: relation "users" does not exist', "missing-table", "users"),
        (r'{"error":"pq: relation \"users\" does not exist"}', "missing-table", "users"),
        ("Error: Table 'app.posts' doesn't exist", "missing-table", "app.posts"),
        ("The table `public.User` does not exist in the current database.", "missing-table", "public.User"),
        ("You have 18 unapplied migration(s).", "missing-table", ""),
        ("KeyError: 'WIKI_OWNER'", "missing-variable", "WIKI_OWNER"),
        ("Error: JWT_SECRET environment variable is required", "missing-variable", "JWT_SECRET"),
        ("ImproperlyConfigured: Set the MAIL_URL environment variable", "missing-variable", "MAIL_URL"),
        ("ModuleNotFoundError: No module named 'PIL'", "missing-module", "PIL"),
        ("Error: Cannot find module 'ejs'", "missing-module", "ejs"),
        ("FileNotFoundError: [Errno 2] No such file or directory: 'w/line.json'", "missing-file", "w/line.json"),
        ("ImportError: libGL.so.1: cannot open shared object file: No such file", "missing-library", "libGL.so.1"),
        ("panic: open templates/base.html: no such file or directory", "missing-file", "templates/base.html"),
        ("Error: connect ECONNREFUSED 127.0.0.1:27017", "connection-refused", "127.0.0.1:27017"),
        ("Error 111 connecting to localhost:6379. Connection refused.", "connection-refused", "localhost:6379"),
        ('server at "localhost" (::1), port 5432 failed: Connection refused', "connection-refused", "localhost:5432"),
        ("dial tcp [::1]:3306: connect: connection refused", "connection-refused", "[::1]:3306"),
        ("Error: getaddrinfo ENOTFOUND mongo", "unknown-host", "mongo"),
        ("dial tcp: lookup db on 127.0.0.11:53: no such host", "unknown-host", "db"),
        ("Error: The server does not support SSL connections", "database-login", ""),
    ],
)
def test_a_log_line_is_a_problem(line: str, code: str, subject: str) -> None:
    assert [(each.code, each.subject) for each in find_causes([line])] == [(code, subject)]
    assert [(each.code, each.evidence) for each in find_problems(log=[line, line])] == [(code, (line,))]


@pytest.mark.parametrize(
    "log",
    [
        ["Error: connect ECONNREFUSED 172.18.0.3:5432", "Error: getaddrinfo ENOTFOUND cache", "connected"],
        ["dial tcp 127.0.0.1:8000: connect: connection refused"],
        ["Hibernate: alter table pet drop constraint fk", 'ERROR: relation "pet" does not exist'],
        ['NOTICE: table "pet" does not exist, skipping'],
        ["SENTRY_DSN is not set, so errors are not reported"],
        ["Error: MAIL_HOST is required to be reachable"],
        ["open .env: no such file or directory"],
        ["Invalid HTTP_HOST header: 'localhost'."],
    ],
)
def test_a_healthy_program_may_log_this(log: list[str]) -> None:
    assert find_problems(log=log) == []


def test_remedies_name_the_component_that_an_address_means() -> None:
    [cache] = find_problems(log=["Error: connect ECONNREFUSED 127.0.0.1:6379"])
    assert "`iarnet deploy shop --set web.env.CACHE_URL=redis://cache:6379/1`" in cache.remedy
    [database] = find_problems(log=["Error: connect ECONNREFUSED 127.0.0.1:5432"])
    assert "--set postgres.add=postgres:15 --set web.needs.postgres=healthy`" in database.remedy


def test_remedy_stores_a_credential_as_a_secret() -> None:
    [plain], [secret] = (find_problems(log=[f"KeyError: '{name}'"]) for name in ("WIKI_OWNER", "MAIL_API_KEY"))
    assert "`iarnet deploy shop --set web.env.WIKI_OWNER=…`" in plain.remedy
    assert "`iarnet deploy shop --secret-env-file FILE`" in secret.remedy


def test_a_change_elsewhere_fixes_a_table_but_no_module() -> None:
    log = ["no such table: notes", "Error: Cannot find module 'ejs'"]
    assert [each.code for each in find_problems(log=log, outdated_lines=2)] == ["missing-module"]


def test_components_are_tested_when_new_changed_or_known_to_be_broken() -> None:
    deploy, known = ChangeRequest(app="shop"), [Problem(code="c", component="web", message="", remedy="")]
    rebuilt = REVISION.model_copy(update={"images": {"web": "web:2"}})
    turned_off = REVISION.model_copy(update={"components": (WEB.model_copy(update={"smoke_test": False}),)})
    assert select_smoke_tests(deploy, REVISION, None, []) == ("web",)
    assert select_smoke_tests(deploy, rebuilt, REVISION, []) == ("web",)
    assert select_smoke_tests(deploy, REVISION, REVISION, known) == ("web",)
    assert select_smoke_tests(ChangeRequest(app="shop", strict=True), REVISION, REVISION, []) == ("web",)
    assert select_smoke_tests(deploy, REVISION, REVISION, []) == ()
    assert select_smoke_tests(deploy, turned_off, None, known) == ()
    assert select_smoke_tests(ChangeRequest(app="shop", cause="heal"), REVISION, None, known) == ()
