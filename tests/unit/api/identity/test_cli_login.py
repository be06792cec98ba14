"""`iarnet login`, contexts and `iarnet admin audit`, against a served API."""

import asyncio
import json
import sqlite3
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
import structlog
from fastapi import FastAPI
from typer.testing import CliRunner, Result

from api.context import ApiContext
from api.rate_limits import RateLimiter
from iarnet.cli.contexts import ContextFile
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.config.auth import AuthSettings
from iarnet.config.rate_limits import RateLimitSettings
from iarnet.errors import Unauthorized
from iarnet.models.audit import AuditFilter
from iarnet.runtime.address_file import publish_address
from tests.contract.store.builders import ManualClock
from tests.support.cli import app as program
from tests.support.oidc_provider import CLIENT_ID, CLIENT_SECRET, read_confirmation_link, run_oidc_provider
from tests.support.users import PASSWORD
from tests.unit.api.conftest import TOKEN
from tests.unit.api.identity.conftest import ADMIN, Clock, is_accepted


@dataclass(frozen=True)
class Cli:
    """The CLI with a home directory of its own."""

    url: str
    home: Path

    @property
    def file(self) -> ContextFile:
        return ContextFile(self.home / ".config" / "iarnet" / "contexts.json")

    async def call(self, *args: str, stdin: str | None = None, **environ: str) -> Result:
        unset = dict.fromkeys(("IARNET_CONTEXTS_FILE", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_STATE_HOME"))
        unset |= dict.fromkeys(("IARNET_SERVER", "IARNET_TOKEN", "IARNET_DATA_DIR", "IARNET_CONFIG"))
        env = unset | {"HOME": str(self.home)} | environ
        return await asyncio.to_thread(
            CliRunner().invoke, program, args, input=stdin, env=env, catch_exceptions=False
        )

    async def json(self, *args: str, stdin: str | None = None, **environ: str) -> Any:
        result = await self.call("--json", *args, stdin=stdin, **environ)
        assert result.exit_code == 0, result.output
        return json.loads(result.stdout)

    def create_session(self) -> CliSession:
        return CliSession(ConsoleOutput(as_json=False, environ={}), {"HOME": str(self.home)}, self.home)


@pytest.fixture
def cli(api_url: str, tmp_path: Path) -> Iterator[Cli]:
    # Keep the node's log out of the captured output.
    previous = structlog.get_config()
    structlog.configure(logger_factory=structlog.ReturnLoggerFactory())
    yield Cli(api_url, tmp_path / "home")
    structlog.configure(**previous)


@pytest.fixture
async def ada(cli: Cli, api: httpx.AsyncClient) -> Cli:
    """Sign in as `ada`, in the context `lab`."""
    await api.post("/api/v1/users", json={"name": "ada", "password": PASSWORD}, headers=ADMIN)
    await cli.json("login", cli.url, "--username", "ada", "--context", "lab", stdin=f"{PASSWORD}\n")
    return cli


async def test_login_whoami_and_logout(ada: Cli, api: httpx.AsyncClient) -> None:
    assert ada.file.path.stat().st_mode & 0o777 == 0o600
    assert PASSWORD not in ada.file.path.read_text()
    assert (await ada.call("context", "show")).stdout.split()[:6] == [
        "User:",
        "ada",
        "Server:",
        ada.url,
        "Context:",
        "lab",
    ]
    credential = ada.file.read().get("lab").credential
    assert credential
    assert credential.token not in (await ada.call("context", "ls", "--json")).output
    assert (await ada.call("login", "--username", "ada", stdin="wrong")).exit_code == 3
    assert await is_accepted(api, credential.token)
    await ada.json("logout")
    assert not await is_accepted(api, credential.token)
    assert credential.refresh_token not in ada.file.path.read_text()
    assert "iarnet login --context lab" in (await ada.call("context", "show")).stderr


async def test_concurrent_commands_refresh_once(ada: Cli, context: ApiContext, clock: Clock) -> None:
    clients = [ada.create_session().client for _ in range(6)]
    clock.advance(minutes=20)

    def call_all() -> list[str]:
        with ThreadPoolExecutor(len(clients)) as threads:
            return [*threads.map(lambda client: client.call_auth("GET", "me")["name"], clients)]

    assert await asyncio.to_thread(call_all) == ["ada"] * 6
    assert len(await context.audit.list_records(AuditFilter(action="auth.refresh"), limit=10)) == 1
    clock.advance(days=400)
    with pytest.raises(Unauthorized, match="session has ended"):
        await asyncio.to_thread(call_all)


async def test_streams_use_a_renewed_token(ada: Cli, api: httpx.AsyncClient, clock: Clock, shop: ApiContext) -> None:
    await api.put("/api/v1/role-bindings/user/ada", json={"role": "administrator"}, headers=ADMIN)
    client = ada.create_session().client

    def open_streams() -> None:
        clock.advance(minutes=20)
        with closing(client.follow("apps", "shop", "events", follow=True)) as events:
            assert next(events)["data"]["kind"] == "deployed"
        clock.advance(minutes=20)
        with client.open_websocket("apps", "shop", "components", "web", "exec", body={"command": ["true"]}):
            pass

    await asyncio.to_thread(open_streams)


async def test_credential_goes_only_to_its_server(ada: Cli, api: httpx.AsyncClient) -> None:
    alias = ada.url.replace("127.0.0.1", "localhost")
    assert (await ada.json("context", "show", "--server", ada.url))["name"] == "ada"
    assert "No token is configured" in (await ada.call("context", "show", "--server", alias)).stderr
    assert (await ada.call("context", "show", "--server", alias, "--context", "lab")).exit_code == 3
    assert (await ada.json("context", "show", "--context", "lab", IARNET_SERVER=alias, IARNET_TOKEN=TOKEN))[
        "name"
    ] == "ada"
    credential, running = ada.file.read().get("lab").credential, ada.create_session().client
    await ada.json("context", "set", "lab", "--server", alias)
    assert "not signed in" in (await ada.call("context", "show")).stderr
    assert credential
    assert not await is_accepted(api, credential.token)
    with pytest.raises(Unauthorized, match="session has ended"):
        await asyncio.to_thread(running.call_auth, "GET", "me")


async def test_data_directory_selects_the_local_node(ada: Cli, tmp_path: Path) -> None:
    (tmp_path / "token").touch(mode=0o600)
    (tmp_path / "token").write_text(TOKEN)
    with publish_address(tmp_path / "address", ada.url):
        local = {"IARNET_DATA_DIR": str(tmp_path)}
        assert (await ada.json("context", "show", **local))["name"] == "local-admin"
        assert (await ada.json("context", "show", IARNET_CONTEXT="lab", **local))["name"] == "ada"
        assert "IARNET_DATA_DIR overrides" in (await ada.call("context", "use", "lab", **local)).stderr
    await ada.json("context", "rm", "lab")
    listed = await ada.json("context")
    assert (listed["current"], [each["name"] for each in listed["contexts"]]) == ("local", ["local"])


async def test_project_comes_from_the_flag_the_environment_or_the_context(cli: Cli, context: ApiContext) -> None:
    for name in ("a", "b", "c"):
        await context.store.projects.create(name)
    await cli.json("login", cli.url, "--token", "-", "--project", "a", stdin=TOKEN)
    await cli.json("env", "secrets", "set", "key", stdin="value")
    await cli.json("env", "secrets", "set", "key", stdin="value", IARNET_PROJECT="b")
    await cli.json("env", "secrets", "set", "key", "--project", "c", stdin="value", IARNET_PROJECT="b")
    records = (await cli.json("admin", "audit", "ls", "--project", "", "--action", "secret", "--since", "1h"))[
        "records"
    ]
    assert [record["project"] for record in records] == ["c", "b", "a"]
    assert len((await cli.call("admin", "audit")).stdout.splitlines()) == 2


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("login", "http://node.invalid", "--username", "ada"), "unencrypted"),
        (("login", "https://ada:hunter2@node.invalid"), "Invalid server URL"),
        (("login", "URL"), "user name is required"),
        (("login", "URL", "--sso", "--username", "ada"), "contradict"),
        (("login", "URL", "--token", "wrong"), "invalid token"),
        (("login", "URL", "--context", "local"), "built in"),
        (("context", "use", "missing"), "not found"),
        (("apps", "--project", "Not A Name"), "project is invalid"),
    ],
)
async def test_bad_input_stores_nothing(cli: Cli, args: tuple[str, ...], message: str) -> None:
    result = await cli.call(*(cli.url if arg == "URL" else arg for arg in args))
    assert (result.exit_code in (3, 4), message in result.stderr, "hunter2" in result.output) == (True, True, False)
    assert not cli.file.path.exists()


async def test_refuses_an_unprotected_or_damaged_file(cli: Cli) -> None:
    await cli.json("login", cli.url, "--token", TOKEN)
    cli.file.path.chmod(0o644)
    assert "chmod 600" in (await cli.call("context", "show")).stderr
    cli.file.path.chmod(0o600)
    cli.file.path.write_text(cli.file.path.read_text()[:-9])
    result = await cli.call("context", "show")
    assert ("damaged" in result.stderr, TOKEN in result.output) == (True, False)


async def test_waits_for_retry_after(ada: Cli, app: FastAPI, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = ManualClock()
    start = clock()
    monkeypatch.setattr("iarnet.cli.client.time", SimpleNamespace(sleep=clock.advance))
    for rate, exit_code, message in (("1/30seconds", 0, "Retrying in 30 s"), ("1/hour", 3, "Retry in 3600 s")):
        limiter = RateLimiter.from_settings(RateLimitSettings(per_principal=rate), clock)
        app.state.context = replace(app.state.context, rate_limiter=limiter)
        await ada.json("context", "show")
        result = await ada.call("context", "show")
        assert (result.exit_code, message in result.stderr) == (exit_code, True)
    assert (clock() - start).total_seconds() == 30


async def test_verifies_the_node_and_an_export(cli: Cli, tmp_path: Path) -> None:
    await cli.json("login", cli.url, "--token", TOKEN)
    for name in ("a", "b", "c"):
        await cli.json("env", "secrets", "set", name, stdin="value")
    checkpoint, export = tmp_path / "checkpoint.json", tmp_path / "audit.jsonl"
    checkpoint.write_text((await cli.call("admin", "audit", "checkpoint")).stdout)
    lines = (await cli.call("admin", "audit", "export")).stdout.splitlines(keepends=True)

    async def verify(*args: str) -> tuple[int, str]:
        result = await cli.call("admin", "audit", "verify", *args, "--checkpoint", str(checkpoint))
        return result.exit_code, result.stdout

    for content, exit_code, message in (
        (lines, 0, "Records: 3"),
        (lines[:2], 1, "truncated"),
        (lines[::2], 1, "Record 2 is missing"),
        ([lines[0], lines[1].replace("local-admin", "eve"), lines[2]], 1, "Record 2 was changed"),
        ([*lines, "{"], 1, "Line 4"),
    ):
        export.write_text("".join(content))
        code, output = await verify(str(export))
        assert (code, message in output) == (exit_code, True), output
    assert (await verify())[0] == 0
    with closing(sqlite3.connect(tmp_path / "store.db", timeout=60)) as database, database:
        database.execute("DELETE FROM audit_records WHERE sequence > 1")
        database.execute("DELETE FROM audit_queue")
    code, output = await verify()
    assert (code, "truncated" in output) == (1, True)


async def test_single_sign_on(cli: Cli, app: FastAPI, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with run_oidc_provider(tmp_path) as provider:
        oidc = {"issuer": provider.issuer, "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET}
        app.state.context = replace(app.state.context, auth=AuthSettings.model_validate({"oidc": oidc}))
        provider.set_account("u1", preferred_username="ada")

        def browse(subject: str, url: str) -> None:
            page = httpx.get(provider.sign_in(url, subject), timeout=60, trust_env=False)
            httpx.get(page.headers.get("location") or read_confirmation_link(page), timeout=60, trust_env=False)

        monkeypatch.setattr("webbrowser.open", partial(browse, "stranger"))
        assert "access_denied" in (await cli.call("login", cli.url, "--sso")).stderr
        monkeypatch.setattr("webbrowser.open", partial(browse, "u1"))
        await cli.json("login", cli.url, "--sso")
    caller = await cli.json("context", "show")
    assert (caller["name"], caller["credential"]) == ("oidc:ada", "oidc")
