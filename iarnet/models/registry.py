"""Image references, registry credentials and the descriptions of images.

The grammar of references is that of https://github.com/distribution/reference.
"""

import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

DOCKER_HUB = "docker.io"

DOCKER_HUB_AUTH_KEY = "https://index.docker.io/v1/"
"""The name of Docker Hub in Docker's configuration files."""

REGISTRY_HINT = (
    "Set builds.registry to a registry that the cluster can pull from, such as ghcr.io/acme, or register the cluster "
    "with `--config-value registry=HOST/PATH`."
)
"""The next step for a cluster that has no registry."""

PREBUILT_REPOSITORY = "iarnet.prebuilt"
"""Holds the images that only an engine has. An application's name has no dot, so its builds never go there."""

_HOST = r"(?:\[[0-9a-f:.]+\]|[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?)(?::[0-9]{1,5})?"
_SEGMENT = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
_DOCKER_HUB_ALIASES = ("index.docker.io", "registry-1.docker.io")
_MAX_PREFIX_LENGTH = 200


@dataclass(frozen=True)
class ImageReference:
    """A parsed image name. `version` is a digest if the name has one, and otherwise a tag."""

    registry: str
    repository: str
    version: str

    @property
    def name(self) -> str:
        """The registry and the repository, without a tag or digest."""
        return f"{self.registry}/{self.repository}"


@dataclass(frozen=True)
class RegistryCredential:
    """The username and the password or access token for one registry."""

    registry: str
    username: str
    password: str = field(repr=False)

    @property
    def server_address(self) -> str:
        """The name by which Docker and the kubelet look up the credential."""
        return get_server_address(self.registry)


@dataclass(frozen=True)
class ImageDescription:
    """The properties of an image, according to an engine or a registry.

    Attributes:
        id: The digest of its configuration.
        digest: The digest of its manifest or index, if a registry described it.
        is_pulled: An engine has it from the repository that its name refers to, so others can pull it too.
        user: Its `USER`, or "" for root.
        home: Its variable `HOME`, or "".
        working_dir: Its `WORKDIR`, or "".
    """

    id: str
    architecture: str
    volume_paths: tuple[str, ...] = ()
    labels: Mapping[str, str] = field(default_factory=dict)
    digest: str = ""
    is_pulled: bool = False
    user: str = ""
    home: str = ""
    working_dir: str = ""


def get_server_address(registry: str) -> str:
    """Return the name of a registry in Docker's configuration files and in pull secrets."""
    return DOCKER_HUB_AUTH_KEY if registry == DOCKER_HUB else registry


def parse_registry(image: str) -> str:
    """Return the registry of an image name as `HOST` or `HOST:PORT`."""
    registry, slash, _ = image.partition("/")
    return registry if slash and _is_host(registry) and registry != "index.docker.io" else DOCKER_HUB


def parse_image_reference(image: str) -> ImageReference:
    """Split an image name, adding Docker's defaults: Docker Hub, `library/` and `latest`."""
    name, _, digest = image.partition("@")
    first, slash, rest = name.partition("/")
    repository, _, tag = (rest if slash and _is_host(first) else name).partition(":")
    registry = normalize_registry(parse_registry(image))
    if registry == DOCKER_HUB and "/" not in repository:
        repository = f"library/{repository}"
    return ImageReference(registry, repository, digest or tag or "latest")


def normalize_registry(registry: str) -> str:
    """Return a registry's host in lowercase, and `docker.io` for the other names of Docker Hub."""
    return DOCKER_HUB if registry.lower() in _DOCKER_HUB_ALIASES else registry.lower()


def validate_registry_host(text: str) -> str:
    """Return a registry's normalized `HOST` or `HOST:PORT`. Raises `ValueError`."""
    host = normalize_registry(text)
    if len(host) > _MAX_PREFIX_LENGTH or not (re.fullmatch(_HOST, host) and _is_host(host)):
        raise ValueError("must be a registry's host without a scheme or path, such as ghcr.io or registry.lan:5000")
    return host


def validate_registry_prefix(text: str) -> str:
    """Return `HOST[:PORT][/PATH]`, under which images are pushed, or "" for none. Raises `ValueError`."""
    prefix = text.removesuffix("/")
    is_valid = re.fullmatch(f"{_HOST}(?:/{_SEGMENT})*", prefix[:_MAX_PREFIX_LENGTH]) and _is_host(
        prefix.split("/")[0]
    )
    if text and not (is_valid and len(prefix) <= _MAX_PREFIX_LENGTH):
        raise ValueError(
            "must be a registry's host and an optional path in lowercase, without a scheme, such as ghcr.io/acme"
        )
    return prefix


def list_volume_paths(config: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the normalized `VOLUME` paths in the `config` section of an image's configuration."""
    return tuple(posixpath.normpath(f"/{path.lstrip('/')}") for path in config.get("Volumes") or ())


def _is_host(component: str) -> bool:
    # Any other first component of a name is a user on Docker Hub.
    return "." in component or ":" in component or component == "localhost" or component != component.lower()
