"""Build requests to the BuildKit builder of a Docker engine, which the Docker SDK doesn't support.

API: https://docs.docker.com/reference/api/engine/version/v1.41/#tag/Image/operation/ImageBuild
"""

import json
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import aclosing
from typing import IO, Any

import docker
from docker import auth

from iarnet.errors import ProviderError
from iarnet.providers.builds.secret_session import serve_build_secrets
from iarnet.providers.docker_engine.client import EngineAddress, connect_docker_engine
from iarnet.providers.docker_engine.raw_requests import open_engine_stream, read_json_messages
from iarnet.providers.docker_engine.stream import BlockingStream

_BUILDKIT_VERSION = "2"
_UPLOAD_CHUNK_BYTES = 1 << 20
_MAX_BUFFERED_MESSAGES = 100


async def run_build(
    address: EngineAddress,
    context: IO[bytes],
    on_message: Callable[[dict[str, Any]], None],
    *,
    tag: str,
    dockerfile: str,
    build_args: Mapping[str, str] | None = None,
    secrets: Mapping[str, str] | None = None,
    labels: Mapping[str, str] | None = None,
    target: str | None = None,
    network_mode: str | None = None,
    no_cache: bool = False,
) -> None:
    """Build an image from a tar context on an engine. Cancelling the call aborts the build.

    `on_message` runs on the event loop for each progress message, at most 100 messages behind the reader. A failed
    build step is reported as a message, not as an exception. `secrets` holds the values of secret mounts by their ID.

    Raises:
        ProviderUnavailable: The engine is unreachable, or the connection was lost.
        IarnetError: The engine rejected the request.
    """
    params = {
        "version": _BUILDKIT_VERSION,
        "t": tag,
        "dockerfile": dockerfile,
        "buildargs": json.dumps(dict(build_args or {})),
        "labels": json.dumps(dict(labels or {})),
        "target": target or None,
        "networkmode": network_mode or None,
        "nocache": "1" if no_cache else None,
    }
    aborted = threading.Event()

    def start(client: docker.APIClient) -> BlockingStream[Any]:
        # Another machine's engine gets a credential only for the registry from which it pulls.
        headers = {"Content-Type": "application/tar", **(_registry_headers() if isinstance(address, str) else {})}
        body = _read_context(context, aborted)
        query = params | {"session": session_id}
        return open_engine_stream(
            client, "POST", "/build", read_json_messages, strict=True, params=query, headers=headers, data=body
        )

    async with (
        connect_docker_engine(address) as engine,
        serve_build_secrets(engine, secrets or {}) as session_id,
        aclosing(engine.stream(start, max_buffered=_MAX_BUFFERED_MESSAGES)) as messages,
    ):
        try:
            async for message in messages:
                on_message(message)
        finally:
            aborted.set()


async def import_image(address: EngineAddress, archive: IO[bytes], *, tag: str, labels: Mapping[str, str]) -> None:
    """Create an image with the files of a tar archive on an engine. Raises `ProviderError`."""
    params = {"fromSrc": "-", "repo": tag, "changes": [f"LABEL {name}={value}" for name, value in labels.items()]}
    aborted = threading.Event()

    def start(client: docker.APIClient) -> BlockingStream[Any]:
        headers, body = {"Content-Type": "application/x-tar"}, _read_context(archive, aborted)
        return open_engine_stream(
            client,
            "POST",
            "/images/create",
            read_json_messages,
            strict=True,
            params=params,
            headers=headers,
            data=body,
        )

    async with connect_docker_engine(address) as engine, aclosing(engine.stream(start)) as messages:
        try:
            async for message in messages:
                if "error" in message:
                    raise ProviderError(
                        str(message["error"]), where=engine.connection.url, hint="Check the engine's free disk space."
                    )
        finally:
            aborted.set()


def _registry_headers() -> dict[str, Any]:
    """Return the credentials of `docker login` for all registries, as the SDK sends them with a build."""
    credentials = auth.load_config().get_all_credentials()  # type: ignore[no-untyped-call]
    if auth.INDEX_NAME in credentials:
        credentials.setdefault(auth.INDEX_URL, credentials[auth.INDEX_NAME])
    return {"X-Registry-Config": auth.encode_header(credentials)} if credentials else {}


def _read_context(context: IO[bytes], aborted: threading.Event) -> Iterator[bytes]:
    """Yield the request body. Until the response begins, failing here is the only way to abort the build."""
    while not aborted.is_set():
        if not (chunk := context.read(_UPLOAD_CHUNK_BYTES)):
            return
        yield chunk
    raise ConnectionAbortedError("the build was cancelled")
