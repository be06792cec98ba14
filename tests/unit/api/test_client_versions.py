"""Requests from a CLI of another version."""

import httpx
import pytest

from iarnet import __version__
from iarnet.versions import VERSION_HEADER

NEWER = {"User-Agent": "iarnet-cli/99.0.0"}


async def test_client_that_is_too_old_is_refused(client: httpx.AsyncClient) -> None:
    problem = (await client.get("/api/v1/apps", headers={"User-Agent": "iarnet-cli/0.0.9"})).json()
    assert (problem["code"], problem["hint"]) == ("ProtocolMismatch", f"Upgrade the client to {__version__}.")
    assert "0.0.9" in problem["detail"]


async def test_newer_client_is_served(client: httpx.AsyncClient) -> None:
    response = await client.get("/api/v1/apps?limit=1&search=shop", headers=NEWER)
    assert (response.status_code, response.headers[VERSION_HEADER]) == (200, __version__)
    assert (await client.get("/api/v1/apps/absent", headers=NEWER)).json()["code"] == "NotFound"


@pytest.mark.parametrize(
    ("method", "path", "body", "missing"),
    [
        ("GET", "/api/v1/teleporters", None, "the operation GET /api/v1/teleporters"),
        ("PUT", "/api/v1/apps", None, "the operation PUT /api/v1/apps"),
        ("DELETE", "/api/v1/apps/shop?rehearse=true", None, "the parameter `rehearse`"),
        ("GET", "/api/v1/apps?order=weight", None, "the given value of `order`"),
        ("POST", "/api/v1/apps/shop/deploy", {"rehearse": True}, "the field `rehearse`"),
    ],
)
@pytest.mark.usefixtures("shop")
async def test_newer_client_learns_what_the_node_lacks(
    client: httpx.AsyncClient, method: str, path: str, body: object, missing: str
) -> None:
    problem = (await client.request(method, path, json=body, headers=NEWER)).json()
    assert problem["code"] == "ProtocolMismatch"
    assert problem["detail"] == f"The client has version 99.0.0. The node has {__version__}, which lacks {missing}."
