"""Applications whose repository is a folder of this machine."""

import asyncio
import shutil
from contextlib import suppress
from pathlib import Path

from iarnet.cli.session import Session
from iarnet.errors import SourceError
from iarnet.sources.uncommitted import uncommitted

_WITHIN_S = 5.0


def mention_uncommitted(session: Session, app: str) -> None:
    """Who forgot to commit a repair would wonder why nothing has changed. Raises `NotFound` without such an app."""
    if session.show.json or not session.node.is_local:
        return
    source = session.node.get("apps", app)["git"]
    folder = Path(source["url"].removeprefix("file://"))
    git = shutil.which(session.settings.git.binary)
    if not git or not folder.is_absolute() or not (folder / ".git").exists():
        return
    count, head = 0, ""
    with suppress(TimeoutError, SourceError):
        count, head = asyncio.run(asyncio.wait_for(uncommitted(folder, source["subdir"], git=git), _WITHIN_S))
    if count:
        files = "1 file is" if count == 1 else f"{count} files are"
        what = source["ref"] or head[:12]
        session.show.note(f"{files} changed and not committed: what runs is {what}", style="yellow")
