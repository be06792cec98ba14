"""The OpenAPI schema is strict, and the API accepts exactly what it describes."""

from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.openapi.schema import LINK_PARAMETERS, tighten_openapi_schema

pytestmark = pytest.mark.usefixtures("shop")
V1 = "/api/v1"


@pytest.mark.parametrize(
    ("path", "methods"),
    [
        (f"{V1}/apps", "GET, POST"),
        (f"{V1}/apps/shop", "DELETE, GET, PATCH"),
        (f"{V1}/apps/shop/settings", "GET, PATCH"),
        (f"{V1}/communication/routes/x/y", "DELETE, PUT"),
        (f"{V1}/node", "GET"),
    ],
)
async def test_405_lists_all_allowed_methods(client: httpx.AsyncClient, path: str, methods: str) -> None:
    response = await client.request("TRACE", path)
    assert (response.status_code, response.headers["allow"]) == (405, methods)


@pytest.mark.parametrize(
    ("method", "path", "body", "where"),
    [
        ("POST", "apps/shop/deploy", {"fetch": 0}, "body.fetch"),
        ("POST", "apps/shop/retry", {"fetch": "no"}, "body.fetch"),
        ("POST", "apps/shop/rollback", {"revision": True}, "body.revision"),
        ("POST", "apps/shop/rollback", {"revision": "1"}, "body.revision"),
        ("POST", "apps/shop/rollback", {"revision": 1.5}, "body.revision"),
        ("POST", "apps/shop/scale", {"replicas": {"web": "2"}}, "body.replicas.web"),
        ("PUT", "communication/endpoints/x", {"weight": True}, "body.weight"),
        ("POST", "providers", {"id": "x", "name": "", "type": "vm", "limits": {"gpu_millis": False}}, "body.limits"),
    ],
)
async def test_does_not_coerce_types(
    client: httpx.AsyncClient, method: str, path: str, body: dict[str, Any], where: str
) -> None:
    response = await client.request(method, f"{V1}/{path}", json=body)
    assert (response.status_code, response.json()["code"]) == (400, "InvalidInput")
    assert response.json()["where"].startswith(where)


async def test_accepts_integral_float(client: httpx.AsyncClient) -> None:
    response = await client.post(f"{V1}/apps/shop/rollback", json={"revision": 9.0})
    assert response.json()["detail"] == "Application 'shop' has no revision r9."


def test_maps_reject_additional_properties(app: FastAPI) -> None:
    schemas = app.openapi()["components"]["schemas"]
    for shape, field in (("OverridesPatch", "values"), ("ScaleBody", "replicas"), ("RouteBody", "cookies")):
        assert schemas[shape]["properties"][field]["additionalProperties"] is False


def test_parameters_are_not_nullable(app: FastAPI) -> None:
    operations = (o for methods in app.openapi()["paths"].values() for o in methods.values())
    parameters = [parameter for operation in operations for parameter in operation.get("parameters", ())]
    assert len(parameters) > 50
    assert [each for each in parameters if {"type": "null"} in each["schema"].get("anyOf", ())] == []


def test_tightening_keeps_parameter_description() -> None:
    kinds = [{"type": "string", "pattern": "^a$"}, {"type": "null"}]
    parameters = [{"in": "query", "schema": {"anyOf": kinds, "description": "one"}}]
    found = tighten_openapi_schema({"paths": {"/a": {"get": {"operationId": "a", "parameters": parameters}}}})
    assert found["paths"]["/a"]["get"]["parameters"][0]["schema"] == {
        "type": "string",
        "pattern": "^a$",
        "description": "one",
    }


def test_schema_includes_numeric_bounds(app: FastAPI) -> None:
    schemas = app.openapi()["components"]["schemas"]
    assert {"minimum": 1, "maximum": 10_000}.items() <= schemas["EndpointBody"]["properties"]["weight"].items()
    revision = schemas["RollbackBody"]["properties"]["revision"]["anyOf"][0]
    assert {"type": "integer", "minimum": 1}.items() <= revision.items()


async def test_secret_name_with_newline_is_not_found(app: FastAPI, client: httpx.AsyncClient) -> None:
    response = await client.put(f"{V1}/secrets/a%0Ab", json={"value": "x"})
    assert response.status_code == 404
    assert "404" in app.openapi()["paths"][f"{V1}/secrets/{{name}}"]["put"]["responses"]


def test_stream_events_are_described(app: FastAPI) -> None:
    response = app.openapi()["paths"][f"{V1}/runs/{{workflow_id}}/{{run_id}}/events"]["get"]["responses"]["200"]
    message = response["content"]["text/event-stream"]["itemSchema"]
    assert message["properties"]["event"] == {"enum": ["progress", "done", "error"]}
    assert message["required"] == ["event", "data"]


def test_create_responses_link_to_related_operations(app: FastAPI) -> None:
    paths = app.openapi()["paths"]
    links = paths[f"{V1}/apps"]["post"]["responses"]["202"]["links"]
    assert {"getApp", "deployApp", "deleteApp", "compatApp"} <= set(links)
    assert links["getApp"] == {"operationId": "getApp", "parameters": {"app": "$response.body#/app"}}
    assert set(paths[f"{V1}/apps/{{app}}/deploy"]["post"]["responses"]["202"]["links"]) == {"getRun", "followRun"}
    assert set(LINK_PARAMETERS) <= {each["operationId"] for methods in paths.values() for each in methods.values()}
