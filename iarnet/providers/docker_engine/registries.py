"""Pulling and pushing images, and the check of the registry that an image name refers to."""

import re
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from typing import Any
from urllib.parse import urlsplit

import docker
from docker.auth import encode_header, get_config_header, resolve_repository_name
from docker.utils import parse_repository_tag

from iarnet.errors import (
    IarnetError,
    ImageUnavailable,
    InvalidUrl,
    NotFound,
    ProviderError,
    ProviderUnavailable,
    SourceError,
)
from iarnet.models.registry import DOCKER_HUB, RegistryCredential, parse_registry
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.raw_requests import open_engine_stream, read_json_messages
from iarnet.providers.docker_engine.stream import BlockingStream
from iarnet.runtime.ssrf_guard import HostAllowlist, resolve_host_addresses

CredentialLookup = Callable[[str, str], Awaitable[RegistryCredential | None]]
"""Given an image name and a project, returns the project's credential for the image's registry."""

PullCheck = Callable[[str, str], Awaitable[None]]
"""Given an image name and a project, raises an `IarnetError` unless the project could pull the image by itself."""

_AUTH_HEADER = "X-Registry-Auth"
_PUSH_ATTEMPTS = 3
_TAG_REMOVED = re.compile(r"does not exist locally|tag does not exist")
_DENIED = re.compile(r"unauthorized|denied|no basic auth credentials|authentication required", re.IGNORECASE)


async def find_no_credential(image: str, project: str) -> None:
    """Return None. This is the `CredentialLookup` of a caller that has no stored credentials."""


async def allow_any_pull(image: str, project: str) -> None:
    """Do nothing. This is the `PullCheck` of a caller that has no stored credentials."""


async def require_allowed_registry(image: str, allowlist: HostAllowlist) -> None:
    """Check that an image is on Docker Hub, on a host with only public addresses, or on an allowed host.

    The engine resolves the host again and follows the registry's redirects; see docs/security.md.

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


async def pull_image(
    engine: DockerEngineClient,
    image: str,
    platform: str = "",
    *,
    credential: RegistryCredential | None = None,
    anonymous: bool = False,
) -> None:
    """Pull an image with `credential`, or else as the user of `docker login` unless `anonymous`.

    Raises:
        ProviderError, NotFound: The pull failed.
    """

    def start(client: docker.APIClient) -> BlockingStream[Any]:
        repository, tag = parse_repository_tag(image)
        headers = {} if anonymous else _build_auth_headers(client, repository, credential)
        parameters = {"fromImage": repository, "tag": tag or "latest", "platform": platform or None}
        return open_engine_stream(
            client, "POST", "/images/create", read_json_messages, params=parameters, headers=headers
        )

    await _read_progress(engine, start)


async def inspect_distribution(
    engine: DockerEngineClient, image: str, credential: RegistryCredential | None
) -> dict[str, Any]:
    """Return the descriptor and the platforms of an image in its registry. Raises `ProviderError` or `NotFound`."""
    auth = _format_auth(credential) if credential else None
    return await engine.query(lambda c: c.inspect_distribution(image, auth))  # type: ignore[no-untyped-call]


async def push_image(
    engine: DockerEngineClient,
    image: str,
    target: str,
    credential: RegistryCredential | None,
    *,
    use_login: bool = True,
) -> None:
    """Push an image under the name `target`, which the engine has only for the duration of the push.

    Without `credential`, it is pushed as the user of `docker login` if `use_login`, or else anonymously.

    Raises:
        ImageUnavailable: The registry refused the push.
        ProviderError: The push failed for another reason. The error is retryable.
    """
    repository, tag = parse_repository_tag(target)

    def start(client: docker.APIClient) -> BlockingStream[Any]:
        # The engine requires the header even for an anonymous push.
        headers = _build_auth_headers(client, repository, credential) if credential or use_login else {}
        headers = headers or {_AUTH_HEADER: encode_header({})}
        path = f"/images/{repository}/push"
        return open_engine_stream(
            client, "POST", path, read_json_messages, strict=True, params={"tag": tag}, headers=headers
        )

    for attempt in range(1, _PUSH_ATTEMPTS + 1):
        try:
            await engine.call(lambda c: c.tag(image, repository, tag))
            await _read_progress(engine, start)
            return
        except ProviderUnavailable:
            raise
        except (ProviderError, NotFound) as error:
            # A concurrent push of the same image has finished, and removed the tag.
            if attempt == _PUSH_ATTEMPTS or not _TAG_REMOVED.search(error.message):
                raise _push_error(target, error.message, engine.connection.url) from error
        finally:
            with suppress(IarnetError):
                await engine.call(lambda c: c.remove_image(target, noprune=True))


def is_access_denied(message: str) -> bool:
    """Return whether an engine's error message says that a registry wants another credential."""
    return _DENIED.search(message) is not None


async def _read_progress(
    engine: DockerEngineClient, start: Callable[[docker.APIClient], BlockingStream[Any]]
) -> None:
    async with aclosing(engine.stream(start)) as progress:
        async for step in progress:
            if "error" in step:
                raise ProviderError(str(step["error"]))


def _build_auth_headers(
    client: docker.APIClient, repository: str, credential: RegistryCredential | None
) -> dict[str, Any]:
    registry, _ = resolve_repository_name(repository)
    encoded = encode_header(_format_auth(credential)) if credential else get_config_header(client, registry)
    return {_AUTH_HEADER: encoded} if encoded else {}


def _format_auth(credential: RegistryCredential) -> dict[str, str]:
    return {
        "username": credential.username,
        "password": credential.password,
        "serveraddress": credential.server_address,
    }


def _push_error(target: str, reason: str, engine_url: str) -> ProviderError:
    registry, message = parse_registry(target), f"Pushing image {target} failed: {reason}"
    if is_access_denied(reason):
        hint = f"Store a credential that may push: `iarnet admin registries set {registry} --username NAME`."
        return ImageUnavailable(message, where=registry, hint=hint)
    if "HTTP response to HTTPS client" in reason or "x509" in reason:
        hint = f"Install the registry's CA on the engine's host, or add {registry} to its `insecure-registries`."
        return ImageUnavailable(message, where=engine_url, hint=hint)
    return ProviderError(message, where=engine_url, hint=f"Check that the build engine's host can reach {registry}.")
