"""Access to credentials. Case deployer-reads-credentials."""

import httpx
import pytest

from api.context import ApiContext
from iarnet.models.audit import AuditFilter
from iarnet.models.backup_target import BackupTarget
from iarnet.models.credential import CredentialScope
from tests.support.users import add_user, bearer

V1, GROUP, BUCKET = "/api/v1", "https://example.com/acme", "https://s3.example.com/backups"
EVIL = "https://evil.example/acme/shop"
TARGET = {"name": "other", "location": f"{BUCKET}/b", "access_key_secret": "s3/key", "secret_key_secret": "s3/key"}
Headers = dict[str, str]


@pytest.fixture
async def deployer(shop: ApiContext) -> Headers:
    await shop.secrets.put("credentials/git", "canary", CredentialScope(purpose="git", urls=(GROUP,)))
    await shop.secrets.put("s3/key", "canary", CredentialScope(purpose="backup", urls=(BUCKET,)))
    target = TARGET | {"name": "offsite", "location": f"{BUCKET}/a", "project": "default", "kind": "s3"}
    await shop.store.backup_policies.add_target(BackupTarget.model_validate(target))
    return bearer(await add_user(shop, "dan", "deployer", "default"))


async def put(client: httpx.AsyncClient, name: str, *urls: str, by: Headers | None = None) -> httpx.Response:
    return await client.put(f"{V1}/secrets/{name}", json={"value": "replaced", "urls": urls}, headers=by)


async def use(client: httpx.AsyncClient, name: str, url: str, by: Headers | None = None, path: str = "refs") -> int:
    return (await client.post(f"{V1}/{path}", json={"url": url, "credential": name}, headers=by)).status_code


@pytest.mark.parametrize("name", ["credentials/git", "s3/key"])
async def test_deployer_cannot_mount_replace_or_delete(
    client: httpx.AsyncClient, shop: ApiContext, deployer: Headers, name: str
) -> None:
    task = {"image": "busybox:stable", "command": ["env"], "secrets": {"S": name}}
    requests: list[tuple[str, str, object]] = [
        ("PUT", f"secrets/{name}", {"value": "replaced"}),
        ("DELETE", f"secrets/{name}?force=true", None),
        ("POST", "tasks", {"tasks": [task]}),
        ("POST", "claims", {"spec": {"container": task}}),
        ("POST", "apps/shop/deploy", {"secrets": {"web.env.S": name}}),
        *(("PATCH", "apps/shop/settings", {"secrets": {f"web.{kind}.S": name}}) for kind in ("env", "file", "build")),
    ]
    for method, path, body in requests:
        response = await client.request(method, f"{V1}/{path}", json=body, headers=deployer)
        assert (response.is_client_error, name in response.text) == (True, True), path
    assert await shop.secrets.get(name) == "canary"


async def test_other_destination_is_refused_and_audited(
    client: httpx.AsyncClient, shop: ApiContext, deployer: Headers
) -> None:
    assert await use(client, "git", f"{GROUP}/shop", deployer) == 200
    for path in ("refs", "analyses", "apps"):
        assert await use(client, "git", EVIL, deployer, path) == 403
    records = await shop.audit.list_records(AuditFilter(actor="dan", action="analysis"), limit=9)
    assert {(r.outcome, r.details["credential"], r.details["destination"]) for r in records} == {
        ("succeeded", "credentials/git", f"{GROUP}/shop"),
        ("denied", "credentials/git", EVIL),
    }


async def test_only_an_administrators_first_use_sets_the_destination(
    client: httpx.AsyncClient, deployer: Headers
) -> None:
    await put(client, "credentials/new")
    assert await use(client, "new", EVIL, deployer) == 403
    assert await use(client, "new", f"{GROUP}/shop") == 200
    assert (await put(client, "credentials/new")).is_success
    assert await use(client, "new", f"{GROUP}/payroll") == 403
    assert await use(client, "new", f"{GROUP}/shop", deployer) == 200


async def test_deployer_adds_a_credential_but_cannot_lay_a_trap(client: httpx.AsyncClient, deployer: Headers) -> None:
    assert "needs a destination" in (await put(client, "credentials/hub", by=deployer)).text
    await put(client, "credentials/hub", EVIL, by=deployer)
    assert await use(client, "hub", EVIL, deployer) == 200
    assert "dan chose the destination" in (await put(client, "credentials/hub")).text
    await put(client, "credentials/hub", GROUP)
    assert await use(client, "hub", EVIL, deployer) == 403


async def test_new_target_cannot_redirect_or_reveal_a_credential(
    client: httpx.AsyncClient, shop: ApiContext, deployer: Headers
) -> None:
    await put(client, "plain")
    for change in ({"location": EVIL}, {"key_secret": "s3/key"}, {"secret_key_secret": "credentials/git"}):
        response = await client.post(f"{V1}/backup-targets", json=TARGET | {"access_key_secret": "plain"} | change)
        assert "may not be used for" in response.text
    assert (await client.patch(f"{V1}/apps/shop/settings", json={"secrets": {"web.env.A": "plain"}})).is_success
    response = await client.post(f"{V1}/backup-targets", json=TARGET | {"access_key_secret": "plain"})
    assert "used by shop/web as A" in response.text


async def test_deleted_key_still_belongs_to_its_target(client: httpx.AsyncClient, deployer: Headers) -> None:
    assert "backup target offsite" in (await client.delete(f"{V1}/secrets/s3/key")).text
    assert (await client.delete(f"{V1}/secrets/s3/key?force=true")).is_success
    assert (await put(client, "s3/key", by=deployer)).status_code == 403
    assert (await put(client, "s3/key")).json()["scope"]["urls"] == [BUCKET]
