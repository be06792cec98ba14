"""Engine API requests that the SDK has no method for, or whose SDK method hides the response."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

import docker
import requests
from docker.errors import create_api_error_from_http_exception
from docker.types import CancellableStream
from docker.utils.json_stream import json_stream

from iarnet.providers.docker_engine.stream import BlockingStream

T = TypeVar("T")

_CONNECT_TIMEOUT_S = 60


def send_engine_request(client: docker.APIClient, method: str, path: str, **options: Any) -> requests.Response:
    """Send an Engine API request without a read timeout. Raises `docker.errors.APIError` for an error status."""
    url = f"{client.base_url}/v{client.api_version}{path}"
    response = client.request(method, url, timeout=(_CONNECT_TIMEOUT_S, None), **options)
    try:
        response.raise_for_status()
    except requests.HTTPError as e:
        # Despite its name, this function raises the error.
        create_api_error_from_http_exception(e)
    return response


def open_engine_stream(
    client: docker.APIClient,
    method: str,
    path: str,
    parse: Callable[[requests.Response], Iterator[T]],
    *,
    strict: bool = False,
    headers: Mapping[str, Any] | None = None,
    **options: Any,
) -> BlockingStream[T]:
    """Send a request and return its streaming response as the items that `parse` yields.

    A lost connection ends the stream silently, as in the SDK. With `strict` it raises instead.
    """
    # Closing a stream closes its socket, from another thread. The connection must never return to the pool, where
    # the next request could take it before that happens.
    headers = {**(headers or {}), "Connection": "close"}
    response = send_engine_request(client, method, path, stream=True, headers=headers, **options)
    items = parse(response)
    cancellable = CancellableStream(items, response)
    return _StrictStream(items, cancellable) if strict else cancellable


def read_json_messages(response: requests.Response) -> Iterator[Any]:
    """Yield the JSON progress messages of a pull or build as they arrive."""
    return json_stream(response.iter_content(None))


@dataclass(frozen=True)
class _StrictStream(Generic[T]):
    """Closes through the SDK's stream but reads past it, because it suppresses connection errors."""

    items: Iterator[T]
    cancellable: BlockingStream[T]

    def __iter__(self) -> Iterator[T]:
        return self.items

    def close(self) -> None:
        self.cancellable.close()
