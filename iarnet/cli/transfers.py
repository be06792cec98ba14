"""Downloads that resume and are verified, and the display of a transfer's progress."""

import errno
import hashlib
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from rich.control import Control
from rich.segment import ControlType
from rich.text import Text

from iarnet.cli.output import ConsoleOutput, to_single_line
from iarnet.errors import Conflict, InsufficientCapacity, InvalidInput

_STATUS_INTERVAL_S = 30.0
_PARTIAL_PREFIX = ".iarnet-partial-"
# Windows has no O_NOFOLLOW, and only Windows has O_BINARY.
_OPEN_FLAGS = os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)


class PartialFile:
    """A file that is being downloaded. Its content waits beside the target, also for a later command.

    All methods raise `OSError`.

    Attributes:
        position: How many bytes have been received, and thus where the download continues.
    """

    def __init__(self, target: Path, size_bytes: int, sha256: str, *, is_executable: bool = False) -> None:
        self.target = target
        self.size_bytes = size_bytes
        self._sha256 = sha256
        self._mode = 0o777 if is_executable else 0o666
        key = hashlib.sha256(os.fsencode(f"{sha256} {target.name}")).hexdigest()
        self._path = target.with_name(_PARTIAL_PREFIX + key[:32])
        self._digest = hashlib.sha256()
        found = self._path.lstat().st_size if os.path.lexists(self._path) else 0
        self.position = found if found <= size_bytes else 0

    @contextmanager
    def open(self) -> Iterator[Callable[[bytes], None]]:
        """Yield a function that appends content. A file that is complete afterward replaces its target.

        Raises:
            Conflict: The complete content has another checksum. It was discarded, so a repetition starts over.
        """
        with os.fdopen(os.open(self._path, _OPEN_FLAGS, self._mode), "r+b") as file:
            file.truncate(self.position)
            self._digest = hashlib.file_digest(file, "sha256")
            yield lambda data: self._append(file, data)
        if self.position < self.size_bytes:
            return
        if self._digest.hexdigest() != self._sha256:
            self._path.unlink()
            self.position = 0
            message = f"The content that was received for {self.target.name} does not match its checksum."
            raise Conflict(message, where=str(self.target), hint="Run the command again.")
        self._path.replace(self.target)

    def _append(self, file: IO[bytes], data: bytes) -> None:
        file.write(data)
        self._digest.update(data)
        self.position += len(data)


class StatusLine:
    """Progress as text, which a terminal shows in place. Elsewhere, a line is printed every half minute."""

    def __init__(self, output: ConsoleOutput) -> None:
        self._output = output
        self._is_shown = False
        self._printed_at = float("-inf")

    def show(self, text: str) -> None:
        """Replace the text."""
        if self._output.live:
            self.close()
            self._output.err.print(Text(to_single_line(text)[: self._output.err.width - 1]), end="")
            self._is_shown = True
        elif time.monotonic() - self._printed_at >= _STATUS_INTERVAL_S:
            self._output.print_note(text)
            self._printed_at = time.monotonic()

    def close(self) -> None:
        """Erase the text, so that other output can follow. It can be shown again."""
        if self._is_shown:
            self._output.err.control(Control(ControlType.CARRIAGE_RETURN, (ControlType.ERASE_IN_LINE, 2)))
            self._is_shown = False


def has_content(path: Path, size_bytes: int, sha256: str) -> bool:
    """Return whether a path is a regular file with this size and hexadecimal SHA-256. Raises `OSError`."""
    if path.is_symlink() or not path.is_file() or path.stat().st_size != size_bytes:
        return False
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest() == sha256


@contextmanager
def show_progress(
    output: ConsoleOutput, label: str, total_bytes: int | None, done_bytes: int = 0
) -> Iterator[Callable[[int], None]]:
    """Yield a function that counts transferred bytes. On a terminal, a progress bar shows them during the block."""
    if not output.live or output.json:
        yield lambda _: None
        return
    from rich import progress

    columns = (
        progress.TextColumn("{task.description}", markup=False),
        progress.BarColumn(),
        progress.DownloadColumn(binary_units=True),
        progress.TransferSpeedColumn(),
        progress.TimeRemainingColumn(),
    )
    with progress.Progress(*columns, console=output.err, transient=True, redirect_stdout=False) as bar:
        task = bar.add_task(to_single_line(label), total=total_bytes, completed=done_bytes)
        yield lambda count: bar.advance(task, count)


@contextmanager
def translate_os_errors(verb: str, path: Path) -> Iterator[None]:
    """Translate an `OSError` of the block, which acts on a local path as `verb` says.

    Raises:
        InsufficientCapacity: The disk is full.
        InvalidInput: Any other failure.
    """
    try:
        yield
    except OSError as error:
        where = str(error.filename2 or error.filename or path)
        message = f"Cannot {verb} {where}: {error.strerror}."
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            hint = "Existing files are intact. Free up space, then resume with `iarnet tasks download ID`."
            raise InsufficientCapacity(
                message, where=where, hint=hint if verb == "write" else "Free up space."
            ) from None
        raise InvalidInput(message, where=where, hint="Check the path.") from None
