"""Translation of Docker SDK and engine errors to `IarnetError`."""

import re
from http.client import HTTPException

import docker.errors
import requests
from urllib3.exceptions import HTTPError

from iarnet.errors import (
    Conflict,
    IarnetError,
    ImageUnavailable,
    InsufficientCapacity,
    NotFound,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
)
from iarnet.models.provider import RELAY_SCHEME

SDK_ERRORS = (docker.errors.DockerException, requests.RequestException, HTTPError, HTTPException, OSError)
"""The exceptions that an SDK call raises for engine and connection errors."""

_PORT = re.compile(r"(?:listen (?:tcp|udp)\d? |bind for |bind host port (?:for )?)\S*?:(\d+)", re.IGNORECASE)
_PORT_IN_USE = ("port is already allocated", "address already in use")
_START_FAILURES = (
    "unable to find user",
    "OCI runtime create failed",
    "executable file not found",
    "failed to create task",
)
# The engine was killed while it started the container, which can never be started again.
_INTERRUPTED_START = "id already in use"
_NO_ADDRESS = "no available IPv4 addresses"
_NO_SPACE = "no space left on device"
_NOT_LISTENING_HINT = "Start Docker, or set its address in the provider's URL (`docker.host` for the local engine)."
_REJECTION_HINTS = (
    (
        "minimum memory limit",
        "A number without a unit means bytes. Add a unit: `iarnet retry APP --set COMPONENT.memory=512MiB`.",
    ),
    ("range of cpus", "Request no more CPUs than the host has: `iarnet retry APP --set COMPONENT.cpu_limit=1`."),
)
_DEFAULT_REJECTION_HINT = (
    "Correct the option that the engine names in the repository's Compose file or manifest and deploy again,"
    " or override it with `iarnet retry APP --set KEY=VALUE`."
)
_CONNECTION_HINTS = (
    (
        "permission denied",
        "Give this user access to the engine's socket, usually by adding it to the `docker` group.",
    ),
    ("no such file", _NOT_LISTENING_HINT),
    ("filenotfounderror", _NOT_LISTENING_HINT),
    ("connection refused", _NOT_LISTENING_HINT),
    ("certificate", "Check the provider's CA and client certificates, and the hostname in its URL."),
    ("ssl", "Check the provider's CA and client certificates."),
    ("name or service not known", "Check the hostname in the provider's URL."),
    ("name resolution", "Check the hostname in the provider's URL."),
    ("timed out", "Check that the host is up and that no firewall blocks the connection."),
)


def translate_docker_error(error: Exception, where: str) -> IarnetError:
    """Translate an SDK exception from the engine at URL `where`. Any other exception is raised again."""
    if isinstance(error, docker.errors.APIError):
        return _from_api_error(error, where)
    if isinstance(error, SDK_ERRORS):
        return unreachable_error(_describe_connection_error(error), where)
    raise error


def unreachable_error(reason: str, where: str) -> ProviderUnavailable:
    """Return a `ProviderUnavailable` error with a hint that matches the reason."""
    text = reason.lower()
    hint = next(
        (h for fragment, h in _CONNECTION_HINTS if fragment in text), "Check that the Docker engine is running."
    )
    if where.startswith(f"{RELAY_SCHEME}://"):
        hint = "Check that Docker and the node's process run on that machine. `iarnet doctor` lists the processes."
    return ProviderUnavailable(f"The Docker engine is unreachable: {reason}", where=where, hint=hint)


def parse_conflicting_port(error: IarnetError) -> int | None:
    """Return the host port of a port conflict error, 0 if the error doesn't name it, or None for other errors."""
    if not any(fragment in error.message for fragment in _PORT_IN_USE):
        return None
    found = _PORT.search(error.message)
    return int(found[1]) if found else 0


def is_container_start_failure(error: IarnetError) -> bool:
    """Return whether the error means that the container's command could not be executed."""
    return any(fragment in error.message for fragment in _START_FAILURES)


def _describe_connection_error(error: BaseException) -> str:
    """Return the operating system's reason, if there is one. The SDK's message is a `repr` of nested exceptions."""
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, ConnectionError | FileNotFoundError | PermissionError) and cause.strerror:
            return f"{cause.strerror}: {cause.filename}." if cause.filename else f"{cause.strerror}."
        cause = cause.__cause__ or cause.__context__
    return str(error)


def _rejection_hint(message: str) -> str:
    text = message.lower()
    return next((hint for fragment, hint in _REJECTION_HINTS if fragment in text), _DEFAULT_REJECTION_HINT)


def _from_api_error(error: docker.errors.APIError, where: str) -> IarnetError:
    message = str(error.explanation or error)
    if isinstance(error, docker.errors.ImageNotFound):
        return ImageUnavailable(message, where=where, hint="Build or pull the image first.")
    if error.status_code == 404 or _INTERRUPTED_START in message:
        return NotFound(message, where=where)
    if error.status_code == 409:
        return Conflict(message, where=where)
    if _NO_ADDRESS in message:
        hint = "Run `iarnet apps stop APP` and deploy again. The network is then recreated with a larger subnet."
        return InsufficientCapacity("The application's network has no free IP addresses.", where=where, hint=hint)
    if _NO_SPACE in message:
        return ProviderError(
            message, where=where, hint="Free disk space on the engine's host, for example with `docker system prune`."
        )
    if error.status_code in (400, 403):
        return ProviderRefused(message, where=where, hint=_rejection_hint(message))
    return ProviderError(
        message,
        where=where,
        hint="Check the Docker engine's log on its host, for example with `journalctl -u docker`.",
    )
