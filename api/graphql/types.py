"""Derives Strawberry types from the JSON Schemas of the OpenAPI document."""

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, NewType

import strawberry
from graphql import GRAPHQL_MAX_INT
from strawberry.scalars import JSON
from strawberry.types.field import StrawberryField
from strawberry.utils.str_converters import to_camel_case

JsonSchema = Mapping[str, Any]

Int64 = NewType("Int64", int)
DateTime = NewType("DateTime", str)

# Models declare no maximum for amounts that are only reported.
_INT64_SUFFIXES = ("bytes", "bps", "millis", "offset")
_PRIMITIVES = {"string": str, "boolean": bool, "number": float}


def _parse_int64(value: object) -> int:
    if type(value) is not int:
        raise ValueError("Int64 must be an integer.")
    return value


def _parse_date_time(value: object) -> str:
    if not isinstance(value, str):
        raise ValueError("DateTime must be a string, such as 2026-01-31T12:00:00Z.")
    return value


SCALARS: Mapping[object, Any] = {
    Int64: strawberry.scalar(
        name="Int64", description="An integer that may exceed 32 bits, as a JSON number.", parse_value=_parse_int64
    ),
    DateTime: strawberry.scalar(name="DateTime", description="A time in RFC 3339.", parse_value=_parse_date_time),
}


class TypeBuilder:
    """Creates each type once. The values of output types are the JSON objects of the REST API.

    Enumerations become strings, because values such as `rolled-back` are not GraphQL names. Maps and mixed unions
    become `JSON`.

    Attributes:
        json_keys: The JSON property of each GraphQL field name.
    """

    def __init__(
        self, schemas: Mapping[str, JsonSchema], create_links: Callable[[str], Mapping[str, StrawberryField]]
    ) -> None:
        self.json_keys: dict[str, str] = {}
        self._schemas = schemas
        self._create_links = create_links
        self._classes: dict[tuple[str, bool], type] = {}
        self._properties: dict[str, tuple[str, Any]] = {}

    def resolve(self, schema: JsonSchema) -> JsonSchema:
        """Return the schema that a reference leads to, or any other schema itself."""
        return self._schemas[schema["$ref"].rpartition("/")[2]] if "$ref" in schema else schema

    def convert(self, schema: JsonSchema, name: str = "", *, is_input: bool = False) -> Any:
        """Return the annotation for the schema of the property or parameter `name`."""
        if variants := schema.get("anyOf") or schema.get("oneOf"):
            types = {self.convert(each, name, is_input=is_input) for each in variants if each.get("type") != "null"}
            merged = types.pop() if len(types) == 1 else JSON
            return merged | None if {"type": "null"} in variants else merged
        if "$ref" in schema and "properties" in self.resolve(schema):
            return self.create_class(schema["$ref"].rpartition("/")[2], self.resolve(schema), is_input=is_input)
        schema = self.resolve(schema)
        if "items" in schema:
            return list[self.convert(schema["items"], name, is_input=is_input)]  # type: ignore[misc]
        if schema.get("type") == "integer":
            is_large = schema["maximum"] > GRAPHQL_MAX_INT if "maximum" in schema else name.endswith(_INT64_SUFFIXES)
            return Int64 if is_large else int
        return DateTime if schema.get("format") == "date-time" else _PRIMITIVES.get(schema.get("type", ""), JSON)

    def create_class(self, name: str, schema: JsonSchema, *, is_input: bool = False) -> type:
        """Return the type of an object. An input field is optional unless the schema requires it."""
        name = name.removesuffix("-Input").removesuffix("-Output")
        if known := self._classes.get((name, is_input)):
            return known
        # Registered before its fields are converted, because links form cycles.
        cls = self._classes[name, is_input] = type(name, (), {"__annotations__": {}})
        for key, each in schema["properties"].items():
            # A property's name may be a Python keyword, and its default differs between types.
            attribute = f"field_{len(self._properties)}"
            self._properties[attribute] = key, each.get("default")
            self.json_keys[to_camel_case(key)] = key
            annotation = self.convert(each, key, is_input=is_input)
            is_optional = is_input and key not in schema.get("required", ())
            cls.__annotations__[attribute] = annotation | None if is_optional else annotation
            default = strawberry.UNSET if is_optional else dataclasses.MISSING
            description = describe_value(each, is_input=is_input)
            setattr(
                cls, attribute, strawberry.field(name=to_camel_case(key), description=description, default=default)
            )
        if is_input:
            return strawberry.input(
                cls, name=f"{name.removesuffix('Body')}Input", description=schema.get("description")
            )
        for attribute, link in self._create_links(name).items():
            setattr(cls, attribute, link)
        return strawberry.type(cls, description=schema.get("description"))

    def read_property(self, source: Mapping[str, Any], attribute: str) -> Any:
        """Resolve a field of an output type. The REST API leaves out some properties that have their default."""
        return source.get(*self._properties[attribute])

    def to_json(self, value: Any) -> Any:
        """Convert an argument to JSON, without the fields that the client has left out."""
        if isinstance(value, list):
            return [self.to_json(item) for item in value]
        if not dataclasses.is_dataclass(value):
            return value
        given = {attribute: each for attribute, each in vars(value).items() if each is not strawberry.UNSET}
        return {self._properties[attribute][0]: self.to_json(each) for attribute, each in given.items()}


def describe_value(schema: JsonSchema, *, is_input: bool) -> str | None:
    """Return a schema's description, followed by its enumerated values and, for an input, its default."""
    variants = (schema, schema.get("items", {}), *schema.get("anyOf", ()))
    values = ", ".join(str(value) for each in variants for value in each.get("enum", ()))
    default = schema.get("default") if is_input else None
    parts = (
        schema.get("description", "").removesuffix("."),
        f"Values: {values}" if values else "",
        f"Default: {str(default).lower()}" if isinstance(default, bool | int | float | str) and default != "" else "",
    )
    return " ".join(f"{part}." for part in parts if part) or None
