"""Image build requests and results."""

import re

from pydantic import Field

from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.component import BuildSpec
from iarnet.models.project import DEFAULT_PROJECT, ProjectName

_LOCALLY_BUILT = re.compile(r"(?:(?:index\.)?docker\.io/)?iarnet/([a-z0-9-]+):[0-9a-f]{16}")

IMAGE_NAME_PATTERN = r"^[A-Za-z0-9][A-Za-z0-9_.:@-]*(/[A-Za-z0-9][A-Za-z0-9_.:@-]*)*$"
"""Accepts every valid image name, but no `..` or `?`, which would change the meaning of an Engine API URL."""


def is_image_name(image: str) -> bool:
    """Return whether an untrusted image name is safe to pass to an engine."""
    return re.fullmatch(IMAGE_NAME_PATTERN, image) is not None


def is_locally_built(image: str) -> bool:
    """Return whether an image has the name of a node's build (`iarnet/{app}:{16 hex digits}`).

    Such an image contains an application's code.
    """
    return _LOCALLY_BUILT.fullmatch(image) is not None


def find_image_app(image: str) -> str | None:
    """Return the application for which an image was built, or None if it does not have the name of a build."""
    found = _LOCALLY_BUILT.fullmatch(image)
    return found[1] if found else None


def can_execute(provider_architecture: str, image_architecture: str) -> bool:
    """Return whether a CPU runs an image without emulation. The 64-bit x86 and ARM CPUs also run 32-bit programs."""
    pair = (provider_architecture, image_architecture)
    return provider_architecture == image_architecture or pair in (("amd64", "386"), ("arm64", "arm"))


class BuildRequest(Value):
    """A request to build a component from `tree` and tag it with the content-derived name `image`.

    It is built once for each of `architectures`, or for that of any engine if there are none. `project` and
    `cache_scope` are set when the build starts. Builds share cached steps only if they have the same scope.
    `pull` pulls the base images again, and `no_cache` runs every step. `secret_values` is filled inside the
    activity that builds, so it is empty in every plan and workflow history.
    """

    app: AppName
    component: ComponentName
    tree: str
    subdir: str = ""
    build: BuildSpec
    image: str
    architectures: tuple[str, ...] = ()
    project: ProjectName = DEFAULT_PROJECT
    cache_scope: str = Field(default="", pattern=r"^([0-9a-f]{16})?$")
    pull: bool = False
    no_cache: bool = False
    secret_values: dict[str, str] = Field(default={}, repr=False, exclude_if=lambda values: not values)


class PeerBuildRequest(Value):
    """A build for a peer, which has no source: the Dockerfile's text, and the borrower's `builds` settings."""

    request: BuildRequest = Field(repr=False)
    dockerfile: str
    args: dict[str, str] = Field(default={}, repr=False)
    base_images: dict[str, str] = {}


class BuildResult(Value):
    """Result of a build. `cached` means that the image already existed; `log` holds the last output lines."""

    image: str
    digest: str
    cached: bool
    duration_s: float = Field(ge=0)
    log: tuple[str, ...] = ()
