"""Warning about uncommitted changes in an application's local repository."""

import shutil
from contextlib import suppress
from pathlib import Path

from iarnet.cli.rest import schemas
from iarnet.cli.session import CliSession
from iarnet.errors import SourceError

_GIT_TIMEOUT_S = 5.0


def warn_about_uncommitted_changes(session: CliSession, app: schemas.AppView) -> None:
    """Warn that uncommitted changes won't be deployed."""
    source = app["git"]
    is_here = session.client.is_local and not app["controller"]
    if session.output.json or not is_here or not source["url"].startswith(("file://", "/")):
        return
    directory = Path(source["url"].removeprefix("file://"))
    git = shutil.which(session.settings.git.binary)
    if not git or not directory.is_absolute() or not (directory / ".git").exists():
        return
    import asyncio

    from iarnet.sources.work_tree_status import count_uncommitted_changes

    count, head = 0, ""
    with suppress(TimeoutError, SourceError):
        count, head = asyncio.run(
            asyncio.wait_for(count_uncommitted_changes(directory, source["subdir"], git=git), _GIT_TIMEOUT_S)
        )
    if count:
        files = "1 file has" if count == 1 else f"{count} files have"
        deployed = source["ref"] or head[:12]
        session.output.print_note(f"{files} uncommitted changes; only {deployed} is deployed.", style="yellow")
