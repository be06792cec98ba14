"""Post-processing that makes FastAPI's OpenAPI schema as strict as the API."""

from collections.abc import Iterator
from typing import Any

_CHANGES = ("deploy", "stop", "start", "retry", "rollback", "scale", "restart", "delete")
# By operation ID: the path parameter that identifies the created resource, and the response field that holds it.
_RESOURCE_IDS = {
    "createApp": ("app", "app"),
    "compatCreateApp": ("app", "id"),
    "addProvider": ("provider_id", "id"),
    "compatAddProvider": ("provider_id", "id"),
    "compatCreateTask": ("task_id", "id"),
    "submitTasks": ("task_id", "tasks/0/id"),
    "putTaskTemplate": ("template", "name"),
    "addRoute": ("route_id", "id"),
    "compatAddRoute": ("route_id", "id"),
    "addEndpoint": ("instance", "instance"),
    "compatAddEndpoint": ("instance", "instance"),
    "addDomain": ("host", "host"),
    "compatAddDomain": ("host", "host"),
}
LINK_PARAMETERS = {
    **{operation: {parameter: f"$response.body#/{field}"} for operation, (parameter, field) in _RESOURCE_IDS.items()},
    **{f"{verb}App": {part: f"$response.body#/{part}" for part in ("workflow_id", "run_id")} for verb in _CHANGES},
}
"""Operations that create a resource, with the OpenAPI link parameters that identify it."""


def tighten_openapi_schema(schema: dict[str, Any]) -> dict[str, Any]:
    """Tighten an OpenAPI schema in place and return it.

    Maps reject keys that don't match their pattern, parameters are not nullable, and each creating operation links to
    the operations on the created resource.
    """
    for node in _walk_objects(schema):
        if "patternProperties" in node:
            node.setdefault("additionalProperties", False)
        if node.get("in") in ("path", "query", "header"):
            node["schema"] = _without_null(node["schema"])
    for operation in _operations(schema):
        if parameters := LINK_PARAMETERS.get(operation["operationId"]):
            success = next(success for status, success in operation["responses"].items() if status.startswith("2"))
            success["links"] = {
                target: {"operationId": target, "parameters": parameters}
                for target in _operations_with_parameters(schema, parameters)
            }
    return schema


def _operations_with_parameters(schema: dict[str, Any], parameters: dict[str, str]) -> list[str]:
    """Return the IDs of the operations that have exactly these path parameters."""
    return [
        operation["operationId"]
        for operation in _operations(schema)
        if {each["name"] for each in operation.get("parameters", ()) if each["in"] == "path"} == set(parameters)
    ]


def _operations(schema: dict[str, Any]) -> Iterator[dict[str, Any]]:
    for methods in schema["paths"].values():
        yield from methods.values()


def _without_null(schema: dict[str, Any]) -> dict[str, Any]:
    kinds = [kind for kind in schema.get("anyOf", ()) if kind != {"type": "null"}]
    return {key: value for key, value in schema.items() if key != "anyOf"} | kinds[0] if len(kinds) == 1 else schema


def _walk_objects(node: Any) -> Iterator[dict[str, Any]]:
    if isinstance(node, dict):
        yield node
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        yield from _walk_objects(child)
