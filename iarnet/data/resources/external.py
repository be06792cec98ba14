"""Resources with a URL: existing databases and stores, and those of plugins."""

from contextlib import suppress
from urllib.parse import quote

from iarnet.data.resources.probes import resolve_allowed_addresses
from iarnet.errors import InvalidUrl, SourceError
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_url import FILE_TYPE, ResourceUrl, parse_resource_url
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Store


def require_resource_url(text: str) -> ResourceUrl:
    """Parse the URL of a resource. Raises `InvalidUrl`, without repeating it."""
    try:
        return parse_resource_url(text)
    except ValueError as error:
        hint = "Use a URL such as postgresql://USER:PASSWORD@HOST:5432/DATABASE."
        raise InvalidUrl(f"The URL {error}.", where="url", hint=hint) from None


async def require_allowed_host(url: ResourceUrl, *, allows_local: bool) -> None:
    """Raise `InvalidUrl` for a forbidden address. A host without an address is left to the health check."""
    if url.type != FILE_TYPE:
        with suppress(SourceError):
            await resolve_allowed_addresses(url, allows_local=allows_local)


def apply_url(resource: ManagedResource, url: ResourceUrl) -> ManagedResource:
    """Return a resource with a URL. An external one also gets the type of the URL's scheme."""
    changes = {"url": url.text, "has_password": url.password is not None}
    return resource.model_copy(update=changes | ({"type": url.type} if resource.kind == "external" else {}))


async def store_password(secrets: SecretStore, resource: ManagedResource, url: ResourceUrl) -> None:
    """Store the password of a resource's URL. An unchanged one keeps its version, so its clients do not restart."""
    password = url.password or ""
    for name, value in (
        (resource.password_secret, password),
        (resource.url_password_secret, quote(password, safe="")),
    ):
        if name and (not await secrets.get_version(name) or await secrets.get(name) != value):
            await secrets.put(name, value)


async def delete_password(secrets: SecretStore, resource: ManagedResource) -> None:
    """Delete the password of a resource's URL, if it has one."""
    for name in filter(None, (resource.password_secret, resource.url_password_secret)):
        await secrets.delete(name)


async def forget_resource(store: Store, secrets: SecretStore, resource: ManagedResource) -> None:
    """Delete a resource's row, and the password of its URL. Whatever stands behind it is not touched."""
    await delete_password(secrets, resource)
    await store.resources.delete(resource.name)
