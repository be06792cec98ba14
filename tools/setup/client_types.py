"""Generates the API client's type stubs from the OpenAPI document: `client_types.py DOCUMENT DIRECTORY`."""

import json
import keyword
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HEADER = "# Generated from docs/schemas/openapi.json by `make openapi`. Do not edit."
_CONSTRAINT = re.compile(r"pattern|(min|max)(imum|Length|Items|Properties)|exclusiveM(in|ax)imum")
_GENERATOR_OPTIONS = (
    "--input-file-type=openapi",
    "--output-model-type=typing.TypedDict",
    "--target-python-version=3.11",
    "--formatters=builtin",
    "--strict-refs",
    "--disable-warnings",
    "--strict-nullable",
    "--untyped-value-type=object",
    "--no-use-closed-typed-dict",
    "--additional-imports=typing.final",
    f"--custom-file-header={HEADER}",
)
_ROUTES_PREAMBLE = f"""{HEADER}
# mypy: disable-error-code="overload-overlap"

from collections.abc import Iterable, Iterator
from typing import Generic, Literal, TypedDict, TypeVar, overload

from iarnet.cli.rest import schemas

_Name = TypeVar("_Name")
_Data = TypeVar("_Data")

class _Event(TypedDict, Generic[_Name, _Data]):
    event: _Name
    data: _Data

class Routes:
"""


def write_stubs(document: Path, directory: Path) -> None:
    """Write `schemas.pyi`, with a TypedDict for each schema, and `routes.pyi`, with an overload for each route."""
    parsed = json.loads(document.read_text(), object_hook=_drop_constraints)
    argv = [sys.executable, "-m", "datamodel_code_generator", *_GENERATOR_OPTIONS]
    schemas = subprocess.check_output(argv, input=json.dumps(parsed), text=True)
    # With `final`, `"key" in value` narrows a union. The generator does not decorate TypedDicts.
    (directory / "schemas.pyi").write_text(schemas.replace("\nclass ", "\n@final\nclass "))
    (directory / "routes.pyi").write_text(_format_routes(parsed["paths"]))


def _drop_constraints(node: dict[str, Any]) -> dict[str, Any]:
    """Remove limits on values. Each would become an alias that is named after its field and can displace a schema."""
    return {key: value for key, value in node.items() if isinstance(value, dict) or not _CONSTRAINT.fullmatch(key)}


def _format_routes(paths: dict[str, Any]) -> str:
    methods: dict[str, list[str]] = {}
    # The first overload that matches applies, and `tasks/queue` sorts before `tasks/{task_id}`.
    for path in sorted(each for each in paths if each.startswith(("/api/v1/", "/api/auth/"))):
        for verb, operation in paths[path].items():
            for name, signature in _list_signatures(verb, path, operation):
                methods.setdefault(name, []).append(f"    def {name}{signature}: ...\n")
    lines = (f"    @overload\n{line}" if len(each) > 1 else line for each in methods.values() for line in each)
    return _ROUTES_PREAMBLE + "".join(lines)


def _list_signatures(verb: str, path: str, operation: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the name and the signature of each method of `Routes` that can call an operation."""
    segments = path.split("/")[3:]
    query = [
        f"{each['name']}: object{'' if each.get('required') else ' = ...'}"
        for each in operation.get("parameters", ())
        if each["in"] == "query" and not keyword.iskeyword(each["name"])
    ]
    content = next(each for status, each in operation["responses"].items() if status[0] == "2").get("content", {})
    if stream := content.get("text/event-stream"):
        yield "follow", _format_signature(segments, query, _format_events(stream["itemSchema"]))
    if content and "application/json" not in content:
        return
    response = _format_type(content["application/json"]["schema"]) if content else "None"
    if path.startswith("/api/auth/"):
        yield "call_auth", _format_signature([verb.upper(), *segments], ["body: object = ..."], response)
    elif verb in ("get", "delete"):
        yield verb, _format_signature(segments, query, response)
    elif "requestBody" in operation and "application/json" not in operation["requestBody"]["content"]:
        yield "upload", _format_signature(segments, ["content: Iterable[bytes]", *query], response)
    else:
        yield verb, _format_signature(segments, ["body: object = ...", "within_s: float = ...", *query], response)


def _format_signature(segments: list[str], keywords: list[str], response: str) -> str:
    path = [
        f"_{index}: " + ("str" if each[0] == "{" else f'Literal["{each}"]') for index, each in enumerate(segments)
    ]
    return f"({', '.join(['self', *path, '/', *(['*', *keywords] if keywords else [])])}) -> {response}"


def _format_events(item: dict[str, Any]) -> str:
    variants = (each["properties"] for each in item["oneOf"])
    events = {each["event"]["const"]: _format_type(each["data"]["contentSchema"]) for each in variants}
    del events["error"]  # the client raises it
    return "Iterator[" + " | ".join(f'_Event[Literal["{name}"], {data}]' for name, data in events.items()) + "]"


def _format_type(schema: dict[str, Any]) -> str:
    if "$ref" not in schema:
        sys.exit(f"A route must return a model, but one returns {schema}.")
    return "schemas." + re.sub(r"\W", "", schema["$ref"].rpartition("/")[2])


if __name__ == "__main__":
    write_stubs(*map(Path, sys.argv[1:]))
