"""Opens links in the user's browser."""

import html
import sys
import time
import webbrowser
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile

from iarnet.cli.session import CliSession

_BROWSER_START_S = 10.0


def open_in_browser(session: CliSession, url: str) -> None:
    """Open an HTTP or HTTPS URL if the command runs in a terminal on a desktop."""
    # Without a desktop, `webbrowser` would start a text browser.
    has_desktop = sys.platform != "linux" or session.environ.keys() & {"BROWSER", "DISPLAY", "WAYLAND_DISPLAY"}
    is_interactive = session.output.out.is_terminal and not session.output.json
    if has_desktop and is_interactive and url.startswith(("http://", "https://")):
        _open_privately(url)


def _open_privately(url: str) -> None:
    """Open a link through a private file, because every local user can read a browser's arguments."""
    # Sandboxed browsers can read neither /tmp nor hidden directories.
    with suppress(OSError), NamedTemporaryFile("w", prefix="iarnet-", suffix=".html", dir=Path.home()) as page:
        print(f'<meta http-equiv="refresh" content="0; url={html.escape(url)}">', file=page, flush=True)
        if webbrowser.open(Path(page.name).as_uri()):
            time.sleep(_BROWSER_START_S)
