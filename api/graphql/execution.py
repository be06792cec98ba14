"""Runs the GraphQL operations of both transports within the limits, and reports errors as the REST API does."""

import re
from collections.abc import AsyncGenerator, Iterable
from contextlib import aclosing
from typing import Any

import strawberry
from graphql import GraphQLError
from strawberry.types import ExecutionContext, ExecutionResult
from strawberry.types.execution import PreExecutionError
from strawberry.types.graphql import OperationType

from api.errors import to_iarnet_error, to_problem_details
from api.graphql.limits import check_document
from api.graphql.loader import Loader
from api.graphql.rest_client import RestClient, RestError
from iarnet.errors import IarnetError, InvalidInput, PayloadTooLarge, TooManyRequests

_SCHEMA_HINT = "See docs/schemas/schema.graphql. Subscriptions need a WebSocket."
_ECHOED_VALUE = re.compile(r", found:? .*", re.DOTALL)
"""graphql-core repeats an invalid input object, which may contain a secret."""


class GuardedSchema(strawberry.Schema):
    """A schema whose `stream` applies the limits, and gives each error the `extensions` of a REST error."""

    async def stream(
        self,
        query: str | None,
        variable_values: dict[str, Any] | None = None,
        context_value: Any = None,
        root_value: Any = None,
        operation_name: str | None = None,
        operation_extensions: dict[str, Any] | None = None,
        allowed_operation_types: Iterable[OperationType] | None = None,
    ) -> AsyncGenerator[ExecutionResult]:
        """Return the results of an operation: one, unless it is a subscription. The context is the connection."""
        loader = Loader(RestClient(context_value))
        results = await super().stream(
            query,
            variable_values,
            loader,
            operation_name=operation_name,
            allowed_operation_types=allowed_operation_types,
        )
        return _guard(results, query or "", loader)

    def process_errors(self, errors: list[GraphQLError], execution_context: ExecutionContext | None = None) -> None:
        """Log nothing. Strawberry would log every error with a part of the document, which may contain a secret."""


def convert_error(error: Exception, *, is_request_error: bool = False) -> GraphQLError:
    """Return an error with the members of its problem document as `extensions`. An unexpected one is an incident.

    `is_request_error` means that the operation was refused before any field was resolved.
    """
    located = error if isinstance(error, GraphQLError) else GraphQLError("", original_error=error)
    cause = located.original_error or located
    retry_after_s = cause.retry_after_s if isinstance(cause, RestError | TooManyRequests) else 0
    if isinstance(cause, RestError):
        problem = cause.problem
    elif isinstance(cause, IarnetError) or located.path or not (is_request_error or located.locations):
        problem = to_problem_details(to_iarnet_error(cause))
    else:
        where = next((f"query:{each.line}:{each.column}" for each in located.locations or ()), "query")
        message = _ECHOED_VALUE.sub(".", located.message)
        problem = to_problem_details(InvalidInput(message, where=where, hint=_SCHEMA_HINT))
    extensions = problem.model_dump(mode="json", exclude={"type", "title", "detail"})
    return GraphQLError(
        problem.detail,
        source=located.source,
        positions=located.positions,
        path=located.path,
        extensions=extensions | ({"retryAfterS": retry_after_s} if retry_after_s else {}),
    )


async def _guard(results: AsyncGenerator[Any], query: str, loader: Loader) -> AsyncGenerator[ExecutionResult]:
    try:
        check_document(query)
    except (GraphQLError, PayloadTooLarge) as error:
        yield PreExecutionError(data=None, errors=[convert_error(error, is_request_error=True)])
        return
    async with aclosing(results):
        async for result in results:
            yield _convert_result(result, loader)


def _convert_result(result: ExecutionResult, loader: Loader) -> ExecutionResult:
    data, errors = result.data, result.errors or []
    if loader.budget.is_exceeded:
        # Every remaining field has failed for the same reason. Changes that were made are still reported.
        first = next((each for each in errors if isinstance(each.original_error, PayloadTooLarge)), None)
        others = [each for each in errors if not isinstance(each.original_error, PayloadTooLarge)]
        errors = [*filter(None, [first]), *(others if loader.has_sent_change else ())]
        data = data if loader.has_sent_change else None
    is_request_error = isinstance(result, PreExecutionError)
    converted = [convert_error(error, is_request_error=is_request_error) for error in errors]
    # On a WebSocket, this type makes the first result an `error` message.
    return (PreExecutionError if data is None else ExecutionResult)(data=data, errors=converted or None)
