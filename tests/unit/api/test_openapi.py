import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from fastapi import FastAPI

COMMITTED_DOCUMENT = Path(__file__).parents[3] / "docs/schemas/openapi.json"
COMPAT_ROUTES = {
    "/resource/capacity": {"get"},
    "/resource/providers": {"get", "post"},
    "/application/apps": {"get", "post"},
    "/application/apps/{app}": {"get", "delete"},
    "/application/apps/{app}/components": {"get"},
    "/application/apps/{app}/analyze": {"post"},
    "/application/apps/{app}/deploy-components": {"post"},
    "/application/apps/{app}/logs": {"get"},
    "/communication/endpoints": {"get", "post"},
    "/communication/endpoints/{instance}": {"put", "delete"},
    "/communication/routes": {"get", "post"},
    "/communication/routes/{route_id}": {"put", "delete"},
    "/api/gpu-claims": {"get", "post"},
    "/api/gpu-claims/{claim_id}": {"get", "delete"},
    "/api/v1/containers": {"post"},
    "/api/health": {"get"},
    "/api/tasks": {"get", "post"},
    "/api/tasks/{task_id}": {"get", "delete"},
    "/api/tasks/{task_id}/logs": {"get"},
    "/api/tasks/{task_id}/stop": {"post"},
    "/metrics": {"get"},
}
VERBS = ("deploy", "stop", "start", "retry", "rollback", "scale", "restart", "cancel")
STARTING = {f"/api/v1/apps/{{app}}/{verb}" for verb in VERBS} | {"/application/apps/{app}/deploy-components"}


@pytest.fixture
def schema(app: FastAPI) -> dict[str, Any]:
    return app.openapi()


def operations(schema: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    for path, methods in schema["paths"].items():
        for method, operation in methods.items():
            yield f"{method} {path}", operation


def resolve_response(schema: dict[str, Any], reference: dict[str, str]) -> Any:
    return schema["components"]["responses"][reference["$ref"].removeprefix("#/components/responses/")]


def has_example(schema: dict[str, Any], node: Any) -> bool:
    """Return whether a schema node, or one that it references, has an example."""
    if isinstance(node, list):
        return any(has_example(schema, part) for part in node)
    if not isinstance(node, dict):
        return False
    if "examples" in node or "example" in node:
        return True
    named = node.get("$ref", "").rpartition("/")[2]
    return any(has_example(schema, part) for part in (schema["components"]["schemas"].get(named), *node.values()))


def test_committed_document_is_current(schema: dict[str, Any]) -> None:
    # A comparison inside `assert` would make pytest compute the difference of two very large documents.
    is_current = json.loads(COMMITTED_DOCUMENT.read_text()) == json.loads(json.dumps(schema))
    assert is_current, "docs/schemas/openapi.json is out of date. Run `make web-types`."


def test_bodies_and_responses_have_examples(schema: dict[str, Any]) -> None:
    parts = {
        f"{name}: {part}": definition["content"]["application/json"]
        for name, operation in operations(schema)
        for part, definition in (("body", operation.get("requestBody", {})), *operation["responses"].items())
        if "application/json" in definition.get("content", {})
    }
    assert len(parts) > 80
    assert [name for name, part in parts.items() if not has_example(schema, part)] == []


def test_compat_routes_exist(schema: dict[str, Any]) -> None:
    for path, methods in COMPAT_ROUTES.items():
        assert set(schema["paths"][path]) == methods


def test_compat_communication_routes_mirror_v1(schema: dict[str, Any]) -> None:
    paths = [path for path in COMPAT_ROUTES if path.startswith("/communication")]
    for path in paths:
        versioned = schema["paths"][f"/api/v1{path}"]
        assert set(versioned) == COMPAT_ROUTES[path]
        for method, operation in versioned.items():
            definition = {key: value for key, value in operation.items() if key not in ("operationId", "tags")}
            assert definition.items() <= schema["paths"][path][method].items()


def test_workflow_routes_return_202_with_link(schema: dict[str, Any]) -> None:
    for path in STARTING:
        response = schema["paths"][path]["post"]["responses"]["202"]
        model = "RetryAccepted" if path.endswith("/retry") else "RunAccepted"
        assert response["content"]["application/json"]["schema"]["$ref"].endswith(f"/{model}")
    assert set(schema["components"]["schemas"]["RunAccepted"]["properties"]) == {
        "workflow_id",
        "run_id",
        "url",
        "follow",
    }


def test_each_operation_is_named_described_and_tagged(schema: dict[str, Any]) -> None:
    names = [operation["operationId"] for _, operation in operations(schema)]
    assert len(names) == len(set(names))
    tags = {tag["name"] for tag in schema["tags"]}
    for where, operation in operations(schema):
        assert operation["summary"], where
        assert set(operation["tags"]) <= tags, where


def test_error_responses_are_shared_problem_documents(schema: dict[str, Any]) -> None:
    for where, operation in operations(schema):
        if where == "get /api/health":
            continue
        for status, response in operation["responses"].items():
            if int(status) >= 400:
                assert list(response) == ["$ref"], where
                content = resolve_response(schema, response)["content"]
                assert list(content) == ["application/problem+json"], where
                examples = content["application/problem+json"].get("examples", {})
                assert all(example["value"]["status"] == int(status) for example in examples.values()), where
        assert {"400", "401", "403", "413", "500"} <= set(operation["responses"]), where


def test_each_operation_names_its_own_errors(schema: dict[str, Any]) -> None:
    apps = schema["paths"]["/api/v1/apps"]
    listed, created = (resolve_response(schema, apps[method]["responses"]["400"]) for method in ("get", "post"))
    assert listed["description"] == "Errors: InvalidInput"
    assert "InvalidUrl" in created["description"]


def test_success_responses_have_schema(schema: dict[str, Any]) -> None:
    for where, operation in operations(schema):
        good = [(s, a) for s, a in operation["responses"].items() if s.startswith("2")]
        assert good, where
        for status, response in good:
            if status != "204":
                assert response["content"], where
                assert all(
                    content.get("schema") or content["itemSchema"] for content in response["content"].values()
                ), where


def test_all_references_resolve(schema: dict[str, Any]) -> None:
    known = {f"#/components/{kind}/{name}" for kind, names in schema["components"].items() for name in names}
    assert set(_references(schema)) <= known
    assert "HTTPValidationError" not in schema["components"]["schemas"]


def test_only_health_sign_in_and_webhooks_need_no_token(schema: dict[str, Any]) -> None:
    assert schema["security"] == [{"token": []}]
    opened = [where for where, operation in operations(schema) if operation.get("security") == []]
    posts = [f"post /api/auth/{name}" for name in ("login", "refresh", "logout", "oidc/start", "oidc/token")]
    assert opened == ["get /api/health", "post /api/v1/webhooks", "get /api/auth/methods", *posts]


def _references(node: Any) -> Iterator[str]:
    if isinstance(node, dict):
        if isinstance(node.get("$ref"), str):
            yield node["$ref"]
        for value in node.values():
            yield from _references(value)
    elif isinstance(node, list):
        for value in node:
            yield from _references(value)
