"""Builds the GraphQL schema from the fields in `fields.py` and the OpenAPI document."""

import asyncio
import json
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from contextlib import aclosing
from dataclasses import dataclass
from inspect import Parameter, Signature
from typing import Annotated, Any
from urllib.parse import urlencode

import strawberry
from strawberry.schema.config import StrawberryConfig
from strawberry.tools import create_type
from strawberry.types.field import StrawberryField

from api.graphql.execution import GuardedSchema
from api.graphql.fields import (
    APPLICATION_STATE,
    LINKS,
    MUTATIONS,
    QUERIES,
    STREAMS,
    Reference,
    RestField,
    StreamField,
)
from api.graphql.loader import Loader
from api.graphql.rest_client import RestRequest
from api.graphql.types import SCALARS, JsonSchema, TypeBuilder, describe_value
from api.streaming.change_feed import ChangeFeed

_Info = strawberry.Info[Loader, None]
_BODY_ARGUMENT = "input"
_MIN_STATE_INTERVAL_S = 0.25
"""Each state is a request, which counts against the caller's rate limit."""
_STREAM_PARAMETERS = ("follow", "resumable", "last_event_id")
_CURSOR = {"type": "string", "description": "An opaque position in the stream."}


def build_schema(openapi: Mapping[str, Any]) -> GuardedSchema:
    """Return the schema for an OpenAPI document. Its operations take the connection as their context."""
    return _SchemaBuilder(openapi).build()


@dataclass(frozen=True)
class _Operation:
    """An operation of the OpenAPI document."""

    method: str
    path: str
    definition: Mapping[str, Any]

    @property
    def parameters(self) -> dict[str, Mapping[str, Any]]:
        """The parameters by their names as Python identifiers."""
        return {each["name"].lower().replace("-", "_"): each for each in self.definition.get("parameters", ())}

    @property
    def response(self) -> JsonSchema:
        success = next(each for status, each in self.definition["responses"].items() if status.startswith("2"))
        schema: JsonSchema = success["content"]["application/json"]["schema"] if "content" in success else {}
        return schema or {"type": "boolean"}

    def create_request(self, values: Mapping[str, Any]) -> RestRequest:
        places: dict[str, dict[str, Any]] = {"path": {}, "query": {}, "header": {}}
        for name, parameter in self.parameters.items():
            if values.get(name) is not None:
                places[parameter["in"]][parameter["name"]] = values[name]
        return RestRequest(
            operation=self.definition["operationId"],
            method=self.method,
            path=self.path.format_map(places["path"]),
            query=urlencode(places["query"], doseq=True),
            headers=tuple((name.lower(), str(value)) for name, value in places["header"].items()),
            body=b"" if values.get(_BODY_ARGUMENT) is None else json.dumps(values[_BODY_ARGUMENT]).encode(),
        )


class _SchemaBuilder:
    def __init__(self, openapi: Mapping[str, Any]) -> None:
        self._types = TypeBuilder(openapi["components"]["schemas"], self._create_links)
        self._operations = {
            definition["operationId"]: _Operation(method.upper(), path, definition)
            for path, methods in openapi["paths"].items()
            for method, definition in methods.items()
        }

    def build(self) -> GuardedSchema:
        streams = [self._create_stream(name, each) for name, each in STREAMS.items()]
        return GuardedSchema(
            query=create_type("Query", [self._create_call(name, each) for name, each in QUERIES.items()]),
            mutation=create_type("Mutation", [self._create_call(name, each) for name, each in MUTATIONS.items()]),
            subscription=create_type("Subscription", [self._create_state_stream(), *streams]),
            config=StrawberryConfig(default_resolver=self._types.read_property, scalar_map=SCALARS),
        )

    def _create_links(self, type_name: str) -> dict[str, StrawberryField]:
        return {
            name: self._create_call(name, link)
            if isinstance(link, RestField)
            else self._create_lookup(name, link, type_name)
            for name, link in LINKS.get(type_name, {}).items()
        }

    def _create_call(self, name: str, field: RestField) -> StrawberryField:
        operation = self._operations[field.operation]

        async def resolve(root: Any, info: _Info, **arguments: Any) -> Any:
            inherited = {parameter: root[key] for parameter, key in field.from_parent.items()}
            response = await info.context.load(self._create_request(operation, arguments | inherited))
            data = response[field.select] if field.select else response
            # A change has been made by now, so its result must not be refused.
            return self._charge(info, data) if operation.method == "GET" else data

        arguments = self._list_arguments(operation, omit=(*field.omit, *field.from_parent))
        # Nullable, so that an error in one field does not discard the results of the others.
        result = self._types.convert(self._select_response(operation, field.select)) | None
        return _create_field(name, resolve, arguments, result, operation.definition["summary"] + ".")

    def _create_lookup(self, name: str, reference: Reference, type_name: str) -> StrawberryField:
        collection, operation = reference.collection, self._operations[reference.collection.operation]
        request = operation.create_request({})

        async def resolve(root: Any, info: _Info) -> Any:
            ids, index = root[reference.id_property], await info.context.load_index(collection, request)
            return self._charge(info, [index[each] for each in ids if each in index] if is_list else index.get(ids))

        is_list = "items" in self._types.resolve({"$ref": type_name})["properties"][reference.id_property]
        items = self._select_response(operation, collection.select)
        result = self._types.convert(items if is_list else items["items"]) | None
        return _create_field(name, resolve, [], result, "Only what exists and is visible to the caller is returned.")

    def _create_state_stream(self) -> StrawberryField:
        operation = self._operations[APPLICATION_STATE.operation]

        async def resolve(root: Any, info: _Info, app: str) -> AsyncGenerator[Any]:
            client, request = info.context.client, operation.create_request({"app": app})
            # The feed only tells when to ask again. Each request is authorized, as the name may change projects.
            feed: ChangeFeed = client.connection.app.state.change_feed
            state = await client.send(request)
            yield self._begin_result(info, state)
            with feed.subscribe(app) as changes:
                while True:
                    await changes.take()
                    previous, state = state, await client.send(request)
                    if state != previous:
                        yield self._begin_result(info, state)
                    await asyncio.sleep(_MIN_STATE_INTERVAL_S)

        description = "Follow an application's state. The first result is the current state, so it needs no cursor."
        result = self._types.convert(operation.response)
        arguments = self._list_arguments(operation)
        return _create_field("application", resolve, arguments, result, description, is_subscription=True)

    def _create_stream(self, name: str, field: StreamField) -> StrawberryField:
        operation = self._operations[field.operation]

        async def resolve(root: Any, info: _Info, **arguments: Any) -> AsyncGenerator[Any]:
            fixed = {"follow": True, "resumable": True, "last_event_id": arguments.get("cursor")}
            request = self._create_request(operation, arguments | fixed)
            async with aclosing(info.context.client.follow(request)) as events:
                async for event, event_id, data in events:
                    if field.type_name:
                        data = {event: data, "cursor": event_id}
                    yield self._begin_result(info, data["progress"] if event == "done" else data)

        events = {event: {"$ref": schema} for event, schema in field.events.items()}
        if field.type_name:
            properties: dict[str, Any] = {key: {"anyOf": [each, {"type": "null"}]} for key, each in events.items()}
            schema = {
                "description": f"One result of a subscription. At most one of `{'` and `'.join(events)}` is set.",
                "properties": properties | ({"cursor": _CURSOR} if field.has_cursor else {}),
            }
            result = self._types.create_class(field.type_name, schema)
        else:
            result = self._types.convert(next(iter(events.values())))
        arguments = self._list_arguments(operation, omit=(*field.omit, *_STREAM_PARAMETERS))
        if field.has_cursor:
            arguments.append(
                Parameter("cursor", Parameter.KEYWORD_ONLY, annotation=str | None, default=strawberry.UNSET)
            )
        return _create_field(name, resolve, arguments, result, field.description, is_subscription=True)

    def _list_arguments(self, operation: _Operation, omit: Iterable[str] = ()) -> list[Parameter]:
        inputs = {name: each for name, each in operation.parameters.items() if name not in omit}
        if body := operation.definition.get("requestBody"):
            inputs[_BODY_ARGUMENT] = body | body["content"]["application/json"]
        arguments = []
        for name, each in inputs.items():
            annotation = self._types.convert(each["schema"], name, is_input=True)
            documented = strawberry.argument(description=describe_value(each["schema"], is_input=True))
            default = Parameter.empty if each.get("required") else strawberry.UNSET
            annotation = Annotated[annotation if each.get("required") else annotation | None, documented]
            arguments.append(Parameter(name, Parameter.KEYWORD_ONLY, annotation=annotation, default=default))
        return arguments

    def _select_response(self, operation: _Operation, select: str) -> JsonSchema:
        return self._types.resolve(operation.response)["properties"][select] if select else operation.response

    def _create_request(self, operation: _Operation, arguments: Mapping[str, Any]) -> RestRequest:
        given = {name: self._types.to_json(each) for name, each in arguments.items() if each is not strawberry.UNSET}
        return operation.create_request(given)

    def _begin_result(self, info: _Info, data: Any) -> Any:
        info.context.reset()
        return self._charge(info, data)

    def _charge(self, info: _Info, data: Any) -> Any:
        for field in info.selected_fields:
            info.context.budget.charge_values(data, field.selections, self._types.json_keys)
        return data


def _create_field(
    name: str,
    resolver: Callable[..., Any],
    arguments: Iterable[Parameter],
    result: Any,
    description: str,
    *,
    is_subscription: bool = False,
) -> StrawberryField:
    """Give a resolver the signature from which Strawberry reads the field's arguments and type."""
    reserved = (
        Parameter("root", Parameter.KEYWORD_ONLY),
        Parameter("info", Parameter.KEYWORD_ONLY, annotation=_Info),
    )
    resolver.__name__ = name
    resolver.__signature__ = Signature([*reserved, *arguments], return_annotation=result)  # type: ignore[attr-defined]
    field: StrawberryField = strawberry.field(resolver, description=description, is_subscription=is_subscription)
    return field
