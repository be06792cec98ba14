"""The store's interface for applications and their events."""

from collections.abc import Sequence
from datetime import datetime
from typing import Protocol

from iarnet.models.app import App, AppEvent, AppOverrides, AppStatus
from iarnet.models.app_details import AppDetails
from iarnet.models.problem import Problem
from iarnet.models.project import ProjectFilter
from iarnet.models.source import GitSource


class AppRepository(Protocol):
    """Storage of applications."""

    async def create(
        self,
        name: str,
        git: GitSource,
        title: str = "",
        description: str = "",
        *,
        project: str | None = None,
        take_from: ProjectFilter = frozenset(),
    ) -> App:
        """Create an app, or return the existing one with this name and repository unchanged.

        Without `project`, the app is in the project of its name, or in `default`. A name leaves another project only
        if that one is in `take_from` and nothing but history remains under the name. That history is deleted.

        Raises:
            AlreadyExists: The name belongs to another project, or to an app from another repository.
            NotFound: The project does not exist.
            InvalidInput: The name is invalid.
        """
        ...

    async def get(self, name: str) -> App:
        """Return an app, or raise `NotFound`."""
        ...

    async def list(self, projects: ProjectFilter = None) -> list[App]:
        """Return the apps of the projects, sorted by name."""

    async def set_status(self, name: str, status: AppStatus, epoch: int | None = None) -> None:
        """Set an app's status. With `epoch`, raise `StaleEpoch` if a newer change has started."""
        ...

    async def set_running(self, name: str, revision: int, commit: str, epoch: int) -> None:
        """Mark an app as running a revision, or raise `StaleEpoch` if a newer change has started."""
        ...

    async def set_problems(self, name: str, problems: tuple[Problem, ...], epoch: int) -> None:
        """Replace the result of an app's last smoke test. Raises like `set_running`."""
        ...

    async def set_revision(self, name: str, revision: int, epoch: int, commit: str = "") -> None:
        """Replace an app's revision, and its commit if one is given. Keep its status. Raises like `set_running`."""
        ...

    async def set_overrides(self, name: str, overrides: AppOverrides) -> None:
        """Replace an app's overrides."""

    async def record_job(self, name: str, component: str, version: str, *, is_complete: bool) -> None:
        """Record that a version of a job starts, or has completed. The last 100 are kept. Raises `NotFound`."""

    async def set_declared(self, name: str, declared: dict[str, str], epoch: int) -> None:
        """Record which settings come from `iarnet.yaml`. Raises `NotFound` or `StaleEpoch`."""
        ...

    async def set_git(self, name: str, git: GitSource) -> None:
        """Replace an app's Git source."""

    async def set_description(self, name: str, *, title: str | None, description: str | None) -> None:
        """Replace an app's title and description. None keeps the stored text."""

    async def delete(self, name: str) -> None:
        """Delete an app and all its records except events, deployments, volumes and secrets.

        A later app with the same name continues its deployment numbers and epochs.
        """
        ...

    async def discard(self, app: App, run_id: str = "") -> bool:
        """Delete an app if it is unused, and return whether it was deleted.

        An app is unused if it still equals `app`, has no imported commit, and no run other than `run_id` is deploying
        it.
        """
        ...


class AppDetailsRepository(Protocol):
    """Read access to the current records of applications."""

    async def load(self, apps: Sequence[App], local_provider_id: str) -> list[AppDetails]:
        """Return the records of each app, in order, without a query for each.

        Plans are read only for apps with a service on another provider than `local_provider_id`.
        """
        ...


class EventRepository(Protocol):
    """Storage of application events and build logs."""

    async def add(self, event: AppEvent) -> AppEvent:
        """Append an event and return it with its ID, which exceeds every ID that a reader may have seen.

        Within `deduplicate_events`, an event that is already recorded is returned instead.
        """
        ...

    async def list_latest(self, per_app: int) -> dict[str, list[AppEvent]]:
        """Return up to `per_app` of the latest events of each existing app, oldest first."""
        ...

    async def list(
        self, app: str | None = None, after: int = 0, limit: int = 200, projects: ProjectFilter = None
    ) -> list[AppEvent]:
        """Return the events with an ID greater than `after`, oldest first. An empty `app` selects node events."""
        ...

    async def list_before(self, app: str, before: int, limit: int) -> Sequence[AppEvent]:
        """Return the events with an ID less than `before`, newest first."""
        ...

    async def save_build_log(self, app: str, component: str, image: str, lines: tuple[str, ...]) -> None:
        """Replace a component's build log with the last 2,000 of these lines."""
        ...

    async def get_last_id(self) -> int:
        """Return the ID of the newest event, or 0."""
        ...

    async def get_build_log(self, app: str, component: str) -> tuple[str, ...]:
        """Return a component's build log, which is empty if none is stored."""
        ...

    async def get_last_build_lines(self, app: str, since: datetime) -> dict[str, str]:
        """Return the last log line, by component, of each build that has written since `since`."""
        ...
