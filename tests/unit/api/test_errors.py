import asyncio
import json
from collections.abc import AsyncIterator

import httpx
import pytest
import structlog
from temporalio.client import WorkflowFailureError
from temporalio.exceptions import ActivityError, ApplicationError, CancelledError, RetryState
from temporalio.service import RPCError, RPCStatusCode

from api.errors import to_iarnet_error
from iarnet.errors import BuildFailed

JSON = {"Content-Type": "application/json"}


async def assert_problem(response: httpx.Response, status: int, code: str) -> dict[str, object]:
    assert response.status_code == status, response.text
    assert response.headers["content-type"] == "application/problem+json"
    problem: dict[str, object] = response.json()
    assert problem["code"] == code
    assert problem["type"] == f"urn:iarnet:error:{code}"
    assert problem["status"] == status
    return problem


async def test_unknown_paths_and_methods_are_problems(client: httpx.AsyncClient) -> None:
    await assert_problem(await client.get("/nothing/here"), 404, "NotFound")
    await assert_problem(await client.get("/api/v1/apps/"), 404, "NotFound")
    await assert_problem(await client.put("/api/v1/node"), 405, "MethodNotAllowed")
    await assert_problem(await client.get("/api/v1/apps/absent"), 404, "NotFound")


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"{",
        b"[]",
        b"null",
        b'"x"',
        b"\xff\xfe",
        b'{"url": 5}',
        b'{"url": "\\ud800"}',
        b'{"url": "a", "extra": 1}',
        b'{"url": "https://h/r", "name": "' + b"x" * 500 + b'"}',
        b'{"url": "https://h/r", "title": "a\\u0000b"}',
        b"[" * 20_000,
        b'{"url": ' + b"9" * 5000 + b"}",
    ],
)
async def test_a_malformed_body_is_invalid_input(client: httpx.AsyncClient, body: bytes) -> None:
    problem = await assert_problem(await client.post("/api/v1/apps", content=body, headers=JSON), 400, "InvalidInput")
    assert problem["detail"]


async def test_body_requires_json_content_type(client: httpx.AsyncClient) -> None:
    """Otherwise a foreign page could send one without a CORS preflight."""
    body = b'{"url": "https://example.com/r.git"}'
    response = await client.post("/api/v1/apps", content=body, headers={"Content-Type": "text/plain"})
    await assert_problem(response, 400, "InvalidInput")


async def test_validation_error_names_field_without_echoing_value(client: httpx.AsyncClient) -> None:
    response = await client.put("/api/v1/secrets/credentials/x", json={"value": ["hunter2"], "hunter3": 1})
    problem = await assert_problem(response, 400, "InvalidInput")
    assert problem["where"] == "body.value"
    assert "hunter2" not in response.text


@pytest.mark.parametrize(
    ("verb", "body", "expected"),
    [
        ("deploy", {"settings": {"DEBUG": "1"}}, "body.settings.DEBUG: must be COMPONENT.env.NAME or a field"),
        ("deploy", {"secrets": {"web.env.T": "a b"}}, "body.secrets.web.env.T: must be a secret name"),
        ("scale", {"replicas": {"Web": 2}}, "body.replicas.Web: must be a name of lowercase letters"),
        ("deploy", {"components": ["Web"]}, "body.components.0: must be a name of lowercase letters"),
    ],
)
async def test_pattern_errors_are_described_in_words(
    client: httpx.AsyncClient, verb: str, body: dict[str, object], expected: str
) -> None:
    problem = await assert_problem(await client.post(f"/api/v1/apps/shop/{verb}", json=body), 400, "InvalidInput")
    assert str(problem["detail"]).startswith(expected)


@pytest.mark.parametrize("name", ["%00", "UPPER", "a" * 41, "a%2Fb", "-a", "a.b", "%F0%9F%92%A9"])
async def test_rejects_invalid_app_name(client: httpx.AsyncClient, name: str) -> None:
    assert (await client.get(f"/api/v1/apps/{name}")).status_code in (400, 404)
    assert (await client.post(f"/api/v1/apps/{name}/stop")).status_code in (400, 404)


@pytest.mark.parametrize("query", ["after=-1", "after=x", f"after={2**63}", "limit=0", "limit=", "follow=perhaps"])
async def test_a_malformed_query_is_invalid_input(client: httpx.AsyncClient, query: str) -> None:
    problem = await assert_problem(await client.get(f"/api/v1/apps/shop/events?{query}"), 400, "InvalidInput")
    assert str(problem["where"]).startswith("query.")


async def test_rejects_oversized_content_length(client: httpx.AsyncClient) -> None:
    response = await client.post("/api/v1/apps", content=b"x" * (1024 * 1024 + 1), headers=JSON)
    await assert_problem(response, 413, "PayloadTooLarge")


async def test_rejects_oversized_streamed_body(client: httpx.AsyncClient) -> None:
    async def chunks() -> AsyncIterator[bytes]:
        for _ in range(40):
            yield b" " * 65_536
            await asyncio.sleep(0)

    response = await client.post("/api/v1/apps", content=chunks(), headers=JSON)
    await assert_problem(response, 413, "PayloadTooLarge")


async def test_unexpected_error_becomes_incident(broken_client: httpx.AsyncClient) -> None:
    with structlog.testing.capture_logs() as lines:
        problem = await assert_problem(await broken_client.get("/api/v1/apps"), 500, "Incident")
    logged = next(line for line in lines if line["event"] == "incident")
    assert logged["incident"] == problem["where"]
    assert "KeyError" in logged["trace"]
    assert "KeyError" not in json.dumps(problem)


async def test_access_log_omits_token(anonymous_client: httpx.AsyncClient) -> None:
    with structlog.testing.capture_logs() as lines:
        await anonymous_client.get("/api/v1/node", params={"token": "correct-horse"})
    request = next(line for line in lines if line["event"] == "request")
    assert (request["path"], request["status"]) == ("/api/v1/node", 200)
    assert "correct-horse" not in str(lines)


async def test_each_response_has_request_id(client: httpx.AsyncClient, anonymous_client: httpx.AsyncClient) -> None:
    responses = [await client.get("/api/v1/node"), await client.get("/x"), await anonymous_client.get("/x")]
    assert len({response.headers["x-request-id"] for response in responses}) == 3


async def test_without_temporal_starting_fails_and_reading_works(client: httpx.AsyncClient) -> None:
    response = await client.post("/api/v1/apps", json={"url": "https://example.com/shop.git"})
    problem = await assert_problem(response, 503, "PrerequisiteMissing")
    assert problem["where"] == "temporal"
    assert "iarnet doctor" in str(problem["hint"])
    created = await client.get("/api/v1/apps/shop")
    assert created.status_code == 200, "the app is stored; the startup sweep starts its import"


def test_workflow_failure_preserves_original_error() -> None:
    original = BuildFailed("no such file", where="Dockerfile:3", hint="add it", component="web", log=("a", "b"))
    failed = ApplicationError(original.message, original.details(), type=original.code)
    error = to_iarnet_error(_wrapped(failed))
    assert error.details() == original.details()


@pytest.mark.parametrize(
    ("cause", "code"),
    [
        (CancelledError("cancelled"), "Cancelled"),
        (ApplicationError("no", type="InsufficientCapacity"), "InsufficientCapacity"),
        (ApplicationError("no", type="ValueError"), "IarnetError"),
    ],
)
def test_maps_other_workflow_failures(cause: BaseException, code: str) -> None:
    assert to_iarnet_error(_wrapped(cause)).code == code


@pytest.mark.parametrize(
    ("status", "message", "code"),
    [
        (RPCStatusCode.UNAVAILABLE, "connection refused", "PrerequisiteMissing"),
        (RPCStatusCode.DEADLINE_EXCEEDED, "timeout", "PrerequisiteMissing"),
        (RPCStatusCode.NOT_FOUND, "workflow not found", "NotFound"),
        (RPCStatusCode.NOT_FOUND, "Namespace iarnet is not found.", "PrerequisiteMissing"),
        (RPCStatusCode.INVALID_ARGUMENT, "search attribute IarnetApp is not defined", "PrerequisiteMissing"),
        (RPCStatusCode.INTERNAL, "shard lost", "PrerequisiteMissing"),
        (RPCStatusCode.INVALID_ARGUMENT, "missing task queue", "Incident"),
    ],
)
def test_maps_temporal_rpc_errors(status: RPCStatusCode, message: str, code: str) -> None:
    assert to_iarnet_error(RPCError(message, status, b"")).code == code


def _wrapped(cause: BaseException) -> WorkflowFailureError:
    activity = ActivityError(
        "activity failed",
        scheduled_event_id=1,
        started_event_id=2,
        identity="",
        activity_type="deploy",
        activity_id="1",
        retry_state=RetryState.NON_RETRYABLE_FAILURE,
    )
    activity.__cause__ = cause
    return WorkflowFailureError(cause=activity)


@pytest.mark.parametrize(
    ("path", "body", "start"),
    [
        ("allocations", {"priority": "urgent"}, "body.priority: must be a number, or must be 'low', 'normal'"),
        (
            "resources",
            {"id": "a", "type": "redis", "config": {"cpu": []}},
            "body.config.cpu: must be a valid boolean",
        ),
        ("pools", {"name": "a", "nodes": ["b", 1]}, "body.nodes.1: must be a valid string."),
        ("pools", {"name": "?"}, "body.name: must contain a letter"),
        ("pools", {}, "body.name: Field required."),
    ],
)
async def test_validation_error_names_only_fields(
    client: httpx.AsyncClient, path: str, body: object, start: str
) -> None:
    problem = (await client.post(f"/api/v1/{path}", json=body)).json()
    assert problem["detail"].startswith(start)
    assert problem["where"] == start.partition(":")[0]
    assert "more)" not in problem["detail"]
