"""Pulling images, and the check of the registry that an image name refers to."""

from contextlib import aclosing
from typing import Any
from urllib.parse import urlsplit

import docker
from docker.auth import get_config_header, resolve_repository_name
from docker.utils import parse_repository_tag

from iarnet.docker_engine.client import DockerEngineClient
from iarnet.docker_engine.raw_requests import open_engine_stream, read_json_messages
from iarnet.docker_engine.stream import BlockingStream
from iarnet.errors import ImageUnavailable, InvalidUrl, ProviderError, SourceError
from iarnet.runtime.ssrf_guard import HostAllowlist, resolve_host_addresses

DOCKER_HUB = "docker.io"


def parse_registry(image: str) -> str:
    """Return the registry of an image name as `HOST` or `HOST:PORT`."""
    registry, slash, _ = image.partition("/")
    # The rule of https://github.com/distribution/reference: any other first component is a user on Docker Hub.
    is_host = slash and (
        "." in registry or ":" in registry or registry == "localhost" or registry != registry.lower()
    )
    return registry if is_host and registry != "index.docker.io" else DOCKER_HUB


async def require_allowed_registry(image: str, allowlist: HostAllowlist) -> None:
    """Check that an image is on Docker Hub, on a host with only public addresses, or on an allowed host.

    The engine resolves the host again and follows the registry's redirects; see SECURITY.md.

    Raises:
        InvalidUrl: The registry is private.
        ImageUnavailable: This machine cannot resolve the registry's host, so it cannot tell.
    """
    registry = parse_registry(image)
    if registry == DOCKER_HUB:
        return
    try:
        parts = urlsplit(f"//{registry}")
        host, port = parts.hostname or "", parts.port or 443
    except ValueError:
        raise ImageUnavailable(
            f"{image} is not a valid image name.", where=image, hint="Check its registry."
        ) from None
    if allowlist.allows(host, port):
        return
    try:
        await resolve_host_addresses(host, port, allow_private=False)
    except InvalidUrl:
        raise InvalidUrl(
            f"The registry of image {image} is in a private network or on this machine.",
            where=image,
            hint=allowlist.hint(host, port),
        ) from None
    except SourceError as error:
        raise ImageUnavailable(
            f"The registry of image {image} was not found. {error.message}",
            where=image,
            hint="Check the image name, or load the image on the engine. If only the engine can resolve the host, "
            "add it to builds.allowed_hosts.",
        ) from error


async def pull_image(engine: DockerEngineClient, image: str, platform: str = "", *, anonymous: bool = False) -> None:
    """Pull an image, as the user of `docker login` unless `anonymous`. Raises `ProviderError` or `NotFound`."""
    async with aclosing(engine.stream(lambda c: _start_pull(c, image, platform, anonymous=anonymous))) as progress:
        async for step in progress:
            if "error" in step:
                raise ProviderError(str(step["error"]))


def _start_pull(client: docker.APIClient, image: str, platform: str, *, anonymous: bool) -> BlockingStream[Any]:
    repository, tag = parse_repository_tag(image)
    registry, _ = resolve_repository_name(repository)
    credentials = None if anonymous else get_config_header(client, registry)
    headers = {"X-Registry-Auth": credentials} if credentials else {}
    parameters = {"fromImage": repository, "tag": tag or "latest", "platform": platform or None}
    return open_engine_stream(
        client, "POST", "/images/create", read_json_messages, params=parameters, headers=headers
    )
