"""HTTP clients that raise an `IarnetError` for every failed request."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

import httpx

from .errors import InvalidInput, NodeUnreachable, create_error

GATEWAY_STATUSES = (502, 503, 504)
UNREACHABLE_HINT = "Check the URL, and that the node is running."


class HttpClient(httpx.Client):
    """The synchronous HTTP client."""

    def build_request(self, method: str, url: httpx.URL | str, **options: Any) -> httpx.Request:
        """Build a request. Raises `InvalidInput` if a name or a header cannot be sent."""
        _check_request(url, options.get("headers"))
        return super().build_request(method, url, **options)

    def send(self, request: httpx.Request, **options: Any) -> httpx.Response:
        """Send a request and return its successful response."""
        with translate_errors(self.base_url):
            response = super().send(request, **options)
            if _is_failure(response):
                response.read()
                raise _to_error(response)
            return response


class AsyncHttpClient(httpx.AsyncClient):
    """The asynchronous HTTP client."""

    def build_request(self, method: str, url: httpx.URL | str, **options: Any) -> httpx.Request:
        """Build a request. Raises `InvalidInput` if a name or a header cannot be sent."""
        _check_request(url, options.get("headers"))
        return super().build_request(method, url, **options)

    async def send(self, request: httpx.Request, **options: Any) -> httpx.Response:
        """Send a request and return its successful response."""
        with translate_errors(self.base_url):
            response = await super().send(request, **options)
            if _is_failure(response):
                await response.aread()
                raise _to_error(response)
            return response


@contextmanager
def translate_errors(url: httpx.URL) -> Iterator[None]:
    """Raise the block's connection errors and timeouts as `NodeUnreachable`."""
    try:
        yield
    except httpx.TransportError as error:
        message = f"The node is unreachable: {str(error) or type(error).__name__}"
        raise NodeUnreachable(message, where=str(url), hint=UNREACHABLE_HINT) from error


def _check_request(url: httpx.URL | str, headers: Mapping[str, str] | None) -> None:
    # httpx resolves dot segments, which would turn the deletion of a preview into that of its application.
    if {".", ".."} & {*str(url).split("/")}:
        raise InvalidInput("A name cannot be `.` or `..`.", where="path", hint="Check the arguments.")
    for name, value in (headers or {}).items():
        if not (value.isascii() and value.isprintable()):
            raise InvalidInput("A header has an invalid value.", where=name, hint="Use printable ASCII characters.")


def _is_failure(response: httpx.Response) -> bool:
    # No operation returns HTML, but a sign-in page of a proxy does.
    return not response.is_success or response.headers.get("content-type", "").startswith("text/html")


def _to_error(response: httpx.Response) -> Exception:
    if response.headers.get("content-type", "").startswith("application/problem+json"):
        with suppress(ValueError, KeyError, TypeError):
            return create_error(response.json())
    status, where = response.status_code, str(response.url)
    if status in GATEWAY_STATUSES:
        message = f"The node is unreachable: the server returned {status}."
        return NodeUnreachable(message, where=where, hint=UNREACHABLE_HINT, status=status)
    message = f"The server is not an IARNet node: it returned an unexpected response with status {status}."
    return InvalidInput(message, where=where, hint="Check the URL.", status=status)
