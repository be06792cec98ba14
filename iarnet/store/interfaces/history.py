"""The interface through which retention reads and deletes the past of applications."""

from datetime import datetime
from typing import Protocol

from iarnet.models.retention import DeploymentOutcome, ExpiredHistory, PrunedKind
from iarnet.models.source import SourceSnapshot


class HistoryRepository(Protocol):
    """The deployments, revisions, imports and events of applications, as a whole."""

    async def list_outcomes(self, app: str) -> list[DeploymentOutcome]:
        """Return all stored deployments of an application, newest first."""
        ...

    async def list_sources(self, app: str) -> list[SourceSnapshot]:
        """Return an application's imports and edits, most recently requested first."""
        ...

    async def delete_expired(self, expired: ExpiredHistory, *, dry_run: bool) -> dict[PrunedKind, int]:
        """Delete records in one transaction, and count them by kind.

        The analyses of deleted imports and the finished rollouts of deleted deployments go with them.
        Nothing is deleted if a change of the application has begun since they were selected.
        """
        ...

    async def delete_abandoned(self, before: datetime, *, dry_run: bool) -> dict[str, dict[PrunedKind, int]]:
        """Delete the deployments and events of deleted applications, and count them by name and kind.

        A name keeps them if one is not older than `before`, or if it still has volumes, backups or saved files.
        """
        ...
