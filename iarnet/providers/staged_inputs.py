"""The input archives that a provider keeps between `stage_files` and `deploy`."""

from typing import IO

from iarnet.errors import ProviderRefused


class StagedInputs:
    """Open archives by instance name. They belong to the caller of `stage_files`, which closes them."""

    def __init__(self, provider_id: str) -> None:
        self._provider_id = provider_id
        self._archives: dict[str, IO[bytes]] = {}

    def add(self, name: str, archive: IO[bytes]) -> None:
        """Keep an instance's archive, and forget those that have been closed."""
        self._archives = {key: each for key, each in self._archives.items() if not each.closed} | {name: archive}

    def find(self, name: str) -> IO[bytes] | None:
        """Return an instance's archive, rewound, or None."""
        if (archive := self._archives.get(name)) is None or archive.closed:
            return None
        archive.seek(0)
        return archive

    def require(self, name: str) -> IO[bytes]:
        """Return an instance's archive, rewound. Raises `ProviderRefused`, so that it never starts without it."""
        if (archive := self.find(name)) is None:
            message = f"The input files of {name} have not been staged."
            raise ProviderRefused(message, where=self._provider_id, hint="Submit the task again.")
        return archive

    def discard(self, name: str) -> None:
        """Forget an instance's archive."""
        self._archives.pop(name, None)
