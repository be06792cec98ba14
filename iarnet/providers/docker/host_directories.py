"""The directories of the engine's machine that its owner offers to tasks and claims (decision 0315)."""

import os
from collections.abc import Iterable
from typing import Any

from iarnet.errors import ProviderRefused
from iarnet.models.task_volumes import HostDirectory, HostMount, find_host_directory, is_within


class HostDirectories:
    """Checks mounts against the `offered` directories. Links in their own paths are followed once, here."""

    def __init__(self, offered: Iterable[HostDirectory] = ()) -> None:
        self._roots = {each: os.path.realpath(each.path) for each in offered}

    @property
    def offered(self) -> tuple[HostDirectory, ...]:
        """The directories, as they are configured."""
        return tuple(self._roots)

    def for_borrowers(self) -> "HostDirectories":
        """Return the directories that other members may mount."""
        lent = HostDirectories()
        lent._roots = {each: root for each, root in self._roots.items() if each.peers}
        return lent

    def build_mount(self, mount: HostMount, provider_id: str) -> dict[str, Any]:
        """Return the engine's description of a read-only bind mount. Blocking.

        Raises:
            ProviderRefused: The source is not offered, is no directory, or leaves the offered one through a link.
        """
        if (offer := find_host_directory(self._roots, mount.source)) is None:
            hint = "Ask the machine's owner to add it to volumes.host_directories."
            raise ProviderRefused(f"{provider_id} does not offer {mount.source}.", where="volumes", hint=hint)
        source = os.path.realpath(mount.source)
        # One message for both, which does not tell whether a path outside the directory exists.
        if not (is_within(source, self._roots[offer]) and os.path.isdir(source)):
            raise ProviderRefused(
                f"{mount.source} is not a directory within {offer.path} on {provider_id}.",
                where="volumes",
                hint=f"Correct the path. A symbolic link must not lead out of {offer.path}.",
            )
        # Before Docker 25, the file systems that are mounted below the source would stay writable.
        options = {"ReadOnly": True, "BindOptions": {"NonRecursive": True}}
        return {"Type": "bind", "Source": source, "Target": mount.path, **options}
