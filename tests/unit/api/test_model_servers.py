"""Who may start and change a model server, and what is refused at once. Accepted requests are tested end to end."""

from typing import Any

import httpx

from api.context import ApiContext
from iarnet.models.managed_resource import ManagedResource
from tests.support.users import add_user, bearer

URL = "/api/v1/models"


def describe_upload(*paths: str, size_bytes: int = 1, **config: object) -> dict[str, Any]:
    files = [{"path": path, "size_bytes": size_bytes, "checksum": "0" * 64} for path in paths]
    return {"source": "own", "upload": {"files": files}, "config": config}


async def test_only_an_administrator_may_allow_code(client: httpx.AsyncClient, shop: ApiContext) -> None:
    headers = bearer(await add_user(shop, "ada", "operator", None))
    paths = ("config.json", "model.safetensors", "modeling.py")
    response = await client.post(URL, json=describe_upload(*paths), headers=headers)
    assert (response.status_code, "modeling.py is not a file that an engine reads" in response.text) == (400, True)
    for value in (True, "true"):
        response = await client.post(URL, json=describe_upload(*paths, trust_remote_code=value), headers=headers)
        assert (response.status_code, "node.attach_resources" in response.text) == (403, True)


async def test_model_that_fits_nowhere_stores_nothing(client: httpx.AsyncClient, shop: ApiContext) -> None:
    response = await client.post(URL, json=describe_upload("m.gguf", size_bytes=40 << 30))
    assert (response.json()["code"], "40GiB for its weights" in response.text) == ("InsufficientCapacity", True)
    assert (await client.post(URL, json=describe_upload("../m.gguf"))).json()["code"] == "InvalidInput"
    assert (await client.post(URL, json=describe_upload("m.gguf") | {"provider": "none"})).status_code == 404
    assert await shop.store.resources.list_resources() == []


async def test_operator_of_a_project_cannot_change_its_server(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.resources.create(ManagedResource(name="smol", type="ollama", model="m", created_at=shop.clock()))
    headers, path = bearer(await add_user(shop, "ada", "operator")), "/api/v1/resources/smol"
    for response in (
        await client.patch(path, json={"config": {"version": "0.1"}}, headers=headers),
        await client.delete(path, headers=headers),
    ):
        assert (response.status_code, "model.manage" in response.text) == (403, True)
