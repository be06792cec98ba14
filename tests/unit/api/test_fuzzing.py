"""Fuzzing: no request to any route may cause an internal server error."""

import json
from typing import Any
from urllib.parse import quote

import httpx
import pytest
from fastapi import FastAPI
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from api.schemas.compat_task import CompatTaskBody
from iarnet.models.task import TaskSpec

pytestmark = pytest.mark.usefixtures("shop")

TEXT = st.text(max_size=40) | st.sampled_from(
    ["\x00", "../..", "%", "${x}", "a" * 300, "-1", "9" * 30, "'; --", "💩"]
)
NAMES = st.sampled_from(["shop", "web", "memory", "shop.1", "change.shop"]) | TEXT.filter(bool)
ATOMS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | TEXT
JUNK = st.recursive(ATOMS, lambda inner: st.lists(inner, max_size=4) | st.dictionaries(TEXT, inner, max_size=4))
FIELDS = [
    *(
        "name",
        "url",
        "git_url",
        "branch",
        "ref",
        "credential",
        "subdir",
        "title",
        "components",
        "component",
        "settings",
    ),
    *(
        "secrets",
        "values",
        "on_failure",
        "fetch",
        "revision",
        "replicas",
        "value",
        "workflow_id",
        "run_id",
        "id",
        "type",
    ),
    *("host", "port", "config", "labels", "limits", "origin"),
    *("app", "to", "hosts", "path", "headers", "cookies", "mirror", "timeout_s", "retries", "weight", "address"),
]
NEARLY = st.dictionaries(st.sampled_from(FIELDS), JUNK | st.dictionaries(NAMES, ATOMS, max_size=3), max_size=6)
BODIES = JUNK.map(json.dumps).map(str.encode) | NEARLY.map(json.dumps).map(str.encode) | st.binary(max_size=60)
QUERIES = st.dictionaries(
    st.sampled_from(["after", "limit", "tail", "component", "keep_data", "app", "within_s", "x"]), TEXT, max_size=3
)
TASK_VALUES = ATOMS | st.integers(0, 10) | st.lists(TEXT, max_size=2) | st.dictionaries(NAMES, TEXT, max_size=2)
SPEC_FIELDS = st.dictionaries(st.sampled_from([*TaskSpec.model_fields]), TASK_VALUES, max_size=1)
COMPAT_FIELDS = st.dictionaries(st.sampled_from([*CompatTaskBody.model_fields]), TASK_VALUES, max_size=1)
JSON = {"Content-Type": "application/json"}
HEADERS = st.sampled_from([{}, {"Last-Event-ID": "x"}, {"Last-Event-ID": "9" * 40}, {"Content-Type": "text/plain"}])


@settings(max_examples=250, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(data=st.data())
async def test_no_request_returns_500(app: FastAPI, client: httpx.AsyncClient, data: st.DataObject) -> None:
    routes = sorted((m.upper(), path) for path, methods in app.openapi()["paths"].items() for m in methods)
    method, path = data.draw(st.sampled_from(routes))
    response = await client.request(
        method,
        _filled(path, data),
        params=data.draw(QUERIES),
        content=data.draw(BODIES),
        headers={"Content-Type": "application/json"} | data.draw(HEADERS),
    )
    if response.status_code == 503:
        assert _code(response) in ("PrerequisiteMissing", None), response.text
        return
    assert response.status_code < 500, response.text
    if response.status_code >= 400:
        assert response.headers["content-type"] == "application/problem+json"
        assert response.json()["detail"]


@settings(max_examples=60, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(fields=SPEC_FIELDS, flat=COMPAT_FIELDS, value=TEXT)
async def test_no_nearly_valid_task_returns_500(
    client: httpx.AsyncClient, fields: dict[str, Any], flat: dict[str, Any], value: str
) -> None:
    spec, template = {"image": "busybox", "command": ["{{x}}"]} | fields, "/api/v1/task-templates/fuzz"
    for method, path, body in (
        ("POST", "/api/v1/tasks", {"tasks": [spec]}),
        ("POST", "/api/tasks", {"image": "busybox"} | flat),
        ("PUT", template, {"spec": spec}),
        ("POST", f"{template}/render", {"parameters": {"x": value}}),
    ):
        response = await client.request(method, path, content=json.dumps(body), headers=JSON)
        assert response.status_code < 500, response.text
    for path in ("/api/tasks", "/api/v1/tasks/queue", "/api/v1/task-templates"):
        assert (await client.get(path)).status_code == 200


@settings(max_examples=60, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(path=TEXT, method=st.sampled_from(["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS", "BREW"]))
async def test_no_path_returns_500(client: httpx.AsyncClient, path: str, method: str) -> None:
    response = await client.request(method, "/" + quote(path, safe="/"))
    assert response.status_code < 500


def _filled(path: str, data: st.DataObject) -> str:
    parts = (quote(data.draw(NAMES), safe="") if part.startswith("{") else part for part in path.split("/"))
    return "/".join(parts)


def _code(response: httpx.Response) -> Any:
    """Return the error code, or None for the health route, which returns no problem document."""
    return response.json().get("code")
