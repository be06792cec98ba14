"""Ownership of images, judged by the image that an engine resolves a reference to, not by its spelling."""

from collections.abc import Mapping
from typing import Any

APP_LABEL = "iarnet.app"

BORROWED_IMAGE_PREFIX = "borrowed.iarnet.invalid/"
"""The start of the tags of images that members sent. No registry can have this host (RFC 6761)."""


def find_image_access_problem(app: str, reference: str, image: Mapping[str, Any] | None) -> str:
    """Return why an application must not use an image, as a sentence that starts with the reference, or "".

    `image` is the `docker inspect` data that the engine returned for `reference`, or None if it has no such image.
    """
    if image is None:
        return ""
    # An engine also resolves ID prefixes, which are short enough to guess.
    is_id_prefix = image["Id"].removeprefix("sha256:").startswith(reference.removeprefix("sha256:"))
    if is_id_prefix and f"{reference}:latest" not in (image.get("RepoTags") or ()):
        return f"{reference} is an image ID, not an image name."
    tags = image.get("RepoTags") or ()
    if tags and all(tag.startswith(BORROWED_IMAGE_PREFIX) for tag in tags):
        return f"{reference} belongs to another node."
    owner = ((image.get("Config") or {}).get("Labels") or {}).get(APP_LABEL, app)
    return "" if owner == app else f"{reference} was built for another application and is private to it."
