"""A pool's account at its vendor, through Apache Libcloud. The library is imported by the first call."""

import asyncio
import hashlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlsplit

from iarnet.errors import IarnetError, InvalidInput, InvalidUrl, NotFound, ProviderRefused, ProviderUnavailable
from iarnet.models.cloud import CloudSettings, MachineType
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.runtime.ssrf_guard import parse_ip, require_allowed_tls_host
from iarnet.secrets.base import SecretStore

T = TypeVar("T")

_ENDED_STATES = ("shutting-down", "terminated")
_INSTALLATION_TAG, _POOL_TAG, _MACHINE_TAG = "iarnet:installation", "iarnet:pool", "iarnet:machine"
_VOLUMES_TAG = "iarnet:volumes"
_TIMEOUT_S = 30
_ARCHITECTURES = {"x86_64": "amd64", "arm64": "arm64"}
_DEFAULT_DISK_GIB = 8
# What the kernel, the system and Docker take.
_SYSTEM_MEMORY_SHARE, _SYSTEM_RESERVE = 0.05, Resources(memory_bytes=256 * MIB, storage_bytes=3 * GIB)
# https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html
_TRANSIENT_CODES = ("RequestLimitExceeded", "InternalError", "InternalFailure", "ServiceUnavailable", "Unavailable")
_MAX_ERROR_LENGTH = 300


class CloudInstance(NamedTuple):
    """An instance that this installation has created for a pool, and that is not terminated."""

    id: str
    machine: str
    address: str
    has_volumes: bool


class CloudVendor:
    """The instances of one pool.

    All methods raise `ProviderRefused` if the vendor rejects a request, `ProviderUnavailable` if it may succeed
    later, and `NotFound`, `InvalidInput` or `InvalidUrl` for unusable settings.
    """

    def __init__(self, pool: str, settings: CloudSettings, secrets: SecretStore, owner: str) -> None:
        self._pool = pool
        self._settings = settings
        self._secrets = secrets
        self._owner = owner

    async def describe_type(self) -> MachineType:
        """Check the credential, the size, the image and the subnet, and return what a machine would have."""
        return await self._call(self._describe_type)

    async def list_instances(self) -> list[CloudInstance]:
        """Return the pool's instances. Tags can be copied to another instance, so the client token must match too."""
        filters = {f"tag:{_INSTALLATION_TAG}": self._owner, f"tag:{_POOL_TAG}": self._pool}
        nodes = await self._call(lambda driver: driver.list_nodes(ex_filters=filters))
        return [
            _to_instance(node)
            for node in nodes
            if node.extra["status"] not in _ENDED_STATES
            and node.extra["client_token"] == self._derive_token(node.extra["tags"].get(_MACHINE_TAG, ""))
        ]

    async def is_terminated(self, instance_id: str) -> bool:
        """Return whether the vendor reports an instance as terminated, which EC2 does for about an hour."""
        nodes = await self._call(lambda driver: driver.list_nodes(ex_filters={"instance-id": instance_id}))
        return any(node.id == instance_id and node.extra["status"] in _ENDED_STATES for node in nodes)

    async def create_instance(self, machine: str, size: str, user_data: str) -> CloudInstance:
        """Create a machine's instance, with its tags. The client token makes the vendor ignore a repetition."""
        settings = self._settings

        def create(driver: Any) -> Any:
            from libcloud.compute.base import NodeImage, NodeSize

            groups = "ex_security_group_ids" if settings.subnet else "ex_security_groups"
            return driver.create_node(
                machine,
                NodeSize(size, size, 0, 0, None, 0.0, driver),
                NodeImage(settings.image, settings.image, driver),
                ex_userdata=user_data,
                ex_metadata={_INSTALLATION_TAG: self._owner, _POOL_TAG: self._pool, _MACHINE_TAG: machine},
                ex_clienttoken=self._derive_token(machine),
                ex_subnet=self._find_subnet(driver),
                **{groups: settings.security_group or None},
            )

        return _to_instance(await self._call(create))

    async def mark_volumes(self, instance_id: str, *, has_volumes: bool) -> None:
        """Note at the vendor whether an instance holds volumes, for a store that no longer knows the machine."""
        # `ex_create_tags` numbers its parameters from 0, which not every compatible API accepts.
        tag = {"Tag.1.Key": _VOLUMES_TAG, "Tag.1.Value": str(has_volumes).lower()}
        parameters = {"Action": "CreateTags", "ResourceId.1": instance_id, **tag}
        await self._call(lambda driver: driver.connection.request(driver.path, params=parameters))

    async def destroy_instance(self, instance_id: str) -> None:
        """Terminate an instance that `list_instances` has returned."""
        if not await self._call(lambda driver: driver.destroy_node(_refer_to(driver, instance_id))):
            hint = "Check the instance in the vendor's console."
            raise ProviderUnavailable(f"The vendor did not terminate {instance_id}.", where=self._pool, hint=hint)

    def _derive_token(self, machine: str) -> str:
        return hashlib.sha256(f"{self._owner}/{machine}".encode()).hexdigest()

    def _describe_type(self, driver: Any) -> MachineType:
        settings = self._settings
        images = driver.list_images(ex_filters={"image-id": settings.image})
        if not images or images[0].extra["architecture"] not in _ARCHITECTURES:
            message = f"Region {settings.region} has no image {settings.image} for x86-64 or arm64."
            raise NotFound(message, where="cloud.image", hint="Image IDs differ between regions.")
        if not (size := next((each for each in driver.list_sizes() if each.id == settings.size), None)):
            message = f"Size {settings.size} is not known in region {settings.region}."
            raise NotFound(message, where="cloud.size", hint="Name an instance type, such as m5.large.")
        self._find_subnet(driver)
        disks = (each.get("ebs", {}).get("volume_size") for each in images[0].extra["block_device_mapping"])
        resources = Resources(
            cpu_millis=int(size.extra["vcpu"]) * 1000,
            memory_bytes=int(size.ram * MIB),
            storage_bytes=(next(filter(None, disks), None) or _DEFAULT_DISK_GIB) * GIB,
        )
        system = _SYSTEM_RESERVE + Resources(memory_bytes=int(resources.memory_bytes * _SYSTEM_MEMORY_SHARE))
        architecture = _ARCHITECTURES[images[0].extra["architecture"]]
        return MachineType(resources=resources, usable=resources.minus(system), architecture=architecture)

    def _find_subnet(self, driver: Any) -> Any:
        if not (subnet := self._settings.subnet):
            return None
        if not (found := driver.ex_list_subnets(filters={"subnet-id": subnet})):
            message = f"Region {self._settings.region} has no subnet {subnet}."
            raise NotFound(message, where="cloud.subnet", hint="Give a subnet's ID, or none for the default one.")
        return found[0]

    async def _call(self, request: Callable[[Any], T]) -> T:
        name = self._settings.credential
        key, _, secret = (await self._secrets.get(name)).strip().partition(":")
        if not (key.isascii() and key.isalnum() and secret):
            hint = f"Store ACCESS_KEY_ID:SECRET_ACCESS_KEY with `iarnet env secrets set {name}`."
            raise InvalidInput(f"The credential {name!r} is malformed.", where="cloud.credential", hint=hint)

        def call() -> T:
            # A driver is not thread-safe, so each call has its own.
            driver = _connect(self._settings, key, secret)
            with driver.connection.connection.session:
                return request(driver)

        try:
            return await asyncio.to_thread(call)
        except IarnetError:
            raise
        except Exception as error:
            raise _explain(error, self._settings) from None


def _connect(settings: CloudSettings, key: str, secret: str) -> Any:
    from libcloud.compute.providers import get_driver

    kind: Any = get_driver(settings.vendor)
    if settings.region not in kind.list_regions():
        hint = f"Use one of {', '.join(sorted(kind.list_regions()))}."
        raise NotFound(f"Region {settings.region} is not known.", where="cloud.region", hint=hint)
    server = _parse_endpoint(settings.endpoint) if settings.endpoint else {}
    driver = kind(key, secret, region=settings.region, signature_version="4", timeout=_TIMEOUT_S, **server)
    session = driver.connection.connection.session
    # A redirect would lead to an address that was not checked.
    session.max_redirects, session.trust_env = 0, server.get("secure", True)
    return driver


def _parse_endpoint(url: str) -> dict[str, Any]:
    """Return the driver's arguments for an endpoint. Requests carry a host key, so a remote one needs TLS."""
    with suppress(ValueError):
        parts = urlsplit(url)
        host, is_secure = parts.hostname or "", parts.scheme == "https"
        require_allowed_tls_host(host)
        if host and (is_secure or parse_ip(host).is_loopback):
            port = parts.port or (443 if is_secure else 80)
            return {"host": f"[{host}]" if ":" in host else host, "port": port, "secure": is_secure}
    hint = "Use https://HOST[:PORT], or http://127.0.0.1:PORT on the node's machine."
    raise InvalidUrl("The endpoint is malformed, or lacks TLS.", where="cloud.endpoint", hint=hint)


def _explain(error: Exception, settings: CloudSettings) -> IarnetError:
    from libcloud.common.exceptions import BaseHTTPError
    from libcloud.common.types import InvalidCredsError

    where = settings.endpoint or f"{settings.vendor} {settings.region}"
    if isinstance(error, InvalidCredsError):
        message = f"The vendor rejected the credential {settings.credential!r}: {_shorten(error.value)}"
        hint = f"Store a valid one with `iarnet env secrets set {settings.credential}`."
        return ProviderRefused(message, where="cloud.credential", hint=hint)
    if not isinstance(error, BaseHTTPError):
        # The text of a connection error has the request's URL, and so the user data.
        message = f"The vendor's API did not answer properly ({type(error).__name__})."
        return ProviderUnavailable(message, where=where, hint="Check the endpoint and the node's network.")
    text = _shorten(error.message or f"HTTP status {error.code}")
    code = text.partition(":")[0]
    if code in _TRANSIENT_CODES or not error.message:
        return ProviderUnavailable(f"The vendor is unavailable: {text}", where=where, hint="It is asked again.")
    hint = "Check the pool's settings, and the permissions of its credential."
    if code.endswith(("LimitExceeded", "Capacity")):
        hint = "Ask the vendor for a higher quota, or choose another size or a lower maximum."
    return ProviderRefused(f"The vendor refused: {text}", where=where, hint=hint)


def _shorten(text: object) -> str:
    return " ".join(str(text).split())[:_MAX_ERROR_LENGTH].removesuffix(".") + "."


def _refer_to(driver: Any, instance_id: str) -> Any:
    from libcloud.compute.base import Node
    from libcloud.compute.types import NodeState

    return Node(instance_id, instance_id, NodeState.UNKNOWN, [], [], driver)


def _to_instance(node: Any) -> CloudInstance:
    # A pending instance may not have its public address yet.
    addresses = (*node.public_ips, *node.private_ips) if node.extra["status"] == "running" else ()
    tags = node.extra["tags"]
    return CloudInstance(node.id, tags[_MACHINE_TAG], next(iter(addresses), ""), tags.get(_VOLUMES_TAG) == "true")
