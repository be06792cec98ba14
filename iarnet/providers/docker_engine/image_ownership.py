"""Ownership of images, judged by the image that an engine resolves a reference to, not by its spelling."""

from collections.abc import Mapping
from typing import Any

from iarnet.models.image_pin import ImagePin
from iarnet.models.registry import ImageDescription, list_volume_paths, parse_image_reference
from iarnet.providers.claim_home import read_image_home

APP_LABEL = "iarnet.app"

BUILDER_LABEL = "iarnet.builder"
"""The installation that built an image. It is not `iarnet.owner`, because containers inherit their image's labels."""

BASE_LABEL = "iarnet.base"
"""The built image to which an overlay was added."""

BORROWED_IMAGE_PREFIX = "borrowed.iarnet.invalid/"
"""The start of the tags of images that members sent. No registry can have this host (RFC 6761)."""


def find_image_access_problem(app: str, reference: str, image: Mapping[str, Any] | None) -> str:
    """Return why an application must not use an image, as a sentence that starts with the reference, or "".

    `image` is the `docker inspect` data that the engine returned for `reference`, or None if it has no such image.
    """
    if image is None:
        return ""
    if problem := _find_reference_problem(reference, image):
        return problem
    owner = ((image.get("Config") or {}).get("Labels") or {}).get(APP_LABEL, app)
    return "" if owner == app else f"{reference} was built for another application and is private to it."


def describe_engine_image(reference: str, image: Mapping[str, Any] | None) -> ImageDescription | None:
    """Describe the `docker inspect` data of an image; None if it is missing, a member's, or was found by its ID."""
    if image is None or _find_reference_problem(reference, image):
        return None
    config = image.get("Config") or {}
    origins = {parse_image_reference(each).name for each in list_registry_digests(image)}
    return ImageDescription(
        id=image["Id"],
        architecture=image["Architecture"],
        volume_paths=list_volume_paths(config),
        labels=config.get("Labels") or {},
        is_pulled=parse_image_reference(reference).name in origins,
        user=config.get("User") or "",
        home=read_image_home(config),
        working_dir=config.get("WorkingDir") or "",
    )


def pin_engine_image(reference: str, image: Mapping[str, Any]) -> ImagePin:
    """Return the pin of an image from its `docker inspect` data, with its digest in the reference's repository."""
    name = parse_image_reference(reference).name
    origins = map(parse_image_reference, list_registry_digests(image))
    digests = (each.version for each in origins if each.name == name and each.version.startswith("sha256:"))
    return ImagePin(id=image["Id"], digest=next(digests, ""))


def list_registry_digests(image: Mapping[str, Any]) -> list[str]:
    """Return the `NAME@DIGEST` references in an image's `docker inspect` data; none if it was built or loaded.

    The containerd image store reports a digest for every image. There, BuildKit and `docker load` annotate the
    descriptor and the legacy builder records a parent, whereas a pull does neither (observed on Engine 28.5).
    """
    descriptor = image.get("Descriptor")
    if descriptor and (descriptor.get("annotations") or image.get("Parent")):
        return []
    return list(image.get("RepoDigests") or ())


def _find_reference_problem(reference: str, image: Mapping[str, Any]) -> str:
    # An engine also resolves ID prefixes, which are short enough to guess.
    is_id_prefix = image["Id"].removeprefix("sha256:").startswith(reference.removeprefix("sha256:"))
    if is_id_prefix and f"{reference}:latest" not in (image.get("RepoTags") or ()):
        return f"{reference} is an image ID, not an image name."
    tags = image.get("RepoTags") or ()
    if tags and all(tag.startswith(BORROWED_IMAGE_PREFIX) for tag in tags):
        return f"{reference} belongs to another node."
    return ""
