"""Export of the internal CA's certificate."""

from dataclasses import replace

import httpx
from fastapi import FastAPI

from api.context import ApiContext
from iarnet.traffic.certificates.internal_ca import InternalCA
from workers.node import utc_now


async def test_returns_ca_certificate(app: FastAPI, api_context: ApiContext, client: httpx.AsyncClient) -> None:
    ca = InternalCA(api_context.secrets, "home", utc_now, ["localhost"])
    app.state.context = replace(api_context, authority=ca.certificate)
    response = await client.get("/api/v1/authority")
    assert response.json() == {"certificate": await ca.certificate()}


async def test_returns_503_without_internal_ca(client: httpx.AsyncClient) -> None:
    response = await client.get("/api/v1/authority")
    assert (response.status_code, response.json()["code"]) == (503, "PrerequisiteMissing")
