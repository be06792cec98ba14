"""Existing OpenAI-compatible servers, which are attached as external resources."""

import re
from contextlib import AsyncExitStack
from dataclasses import replace
from datetime import datetime
from urllib.parse import urlsplit

from iarnet.data.resources.external import require_allowed_host, store_password
from iarnet.errors import InvalidUrl
from iarnet.inference.replicas import ReplicaPool, open_client
from iarnet.inference.servers import describe_attached_server
from iarnet.models.managed_resource import ATTACHED_SERVER_TYPE, ManagedResource, ResourceHealth
from iarnet.models.project import ProjectFilter
from iarnet.models.resource_url import ResourceUrl, parse_resource_url
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store

_URL_HINT = "Use the prefix of the server's routes, such as http://gpu-1:8000/v1."
_MAX_HOST_IN_NAME = 24


def parse_server_url(text: str, key: str | None) -> ResourceUrl:
    """Parse a server's URL. A missing path stands for `/v1`. Raises `InvalidUrl`, without repeating it."""
    if not text.startswith(("http://", "https://")):
        raise InvalidUrl("The URL must start with http:// or https://.", where="url", hint=_URL_HINT)
    try:
        url = parse_resource_url(text)
    except ValueError as error:
        raise InvalidUrl(f"The URL {error}.", where="url", hint=_URL_HINT) from None
    parts = urlsplit(text)
    if "@" in parts.netloc or parts.query:
        hint = "Pass the API key with --key-file (API: `key`)."
        raise InvalidUrl("The URL must have neither credentials nor a query.", where="url", hint=hint)
    path = url.path.rstrip("/") or "/v1"
    return replace(url, text=parts._replace(path=path).geturl(), path=path, password=key)


def derive_server_name(url: ResourceUrl) -> str:
    """Return the default name of a server's resource, such as `openai-gpu-1-8000`."""
    return "-".join([ATTACHED_SERVER_TYPE, *re.findall("[a-z0-9]+", url.host[:_MAX_HOST_IN_NAME]), str(url.port)])


async def attach_server(
    store: Store,
    secrets: SecretStore,
    replicas: ReplicaPool,
    *,
    name: str,
    url: ResourceUrl,
    project: str,
    actor: str,
    allows_local: bool,
    take_from: ProjectFilter,
    now: datetime,
) -> None:
    """Check a server and store it. Its replicas have been checked when this returns.

    Raises:
        InvalidUrl: The address policy forbids its host.
        ServiceError: It does not answer, refuses the key or lists no models. Nothing is stored.
        AlreadyExists: The name is taken.
    """
    await require_allowed_host(url, allows_local=allows_local)
    resource = ManagedResource(
        name=name,
        project=project,
        kind="external",
        type=ATTACHED_SERVER_TYPE,
        url=url.text,
        has_password=url.password is not None,
        allows_local=allows_local,
        actor=actor,
        created_at=now,
    )
    async with AsyncExitStack() as stack:
        client = await open_client(stack, describe_attached_server(resource), replicas.providers)
        client.key = url.password or ""
        health = ResourceHealth(is_healthy=True, models=tuple(await client.list_models()), since=now)
        await client.check_key()
    await store.resources.create(resource.model_copy(update={"health": health}), take_from)
    await store_password(secrets, resource, url)
    await replicas.refresh(name)
