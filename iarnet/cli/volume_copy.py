"""The client's end of `iarnet volumes cp`. `iarnet.runtime.transfer_agent` describes the protocol."""

import json
import os
import posixpath
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

from websockets.exceptions import ConnectionClosed, InvalidHandshake
from websockets.frames import CloseCode
from websockets.sync.client import ClientConnection

from iarnet.cli.client import error_from_problem_details
from iarnet.cli.output import to_single_line
from iarnet.cli.session import CliSession
from iarnet.cli.transfers import show_progress
from iarnet.errors import (
    Conflict,
    IarnetError,
    InsufficientCapacity,
    InvalidInput,
    NodeUnreachable,
    NotFound,
    ProviderError,
    ProviderRefused,
    Unauthorized,
    VolumeUnavailable,
)
from iarnet.models.quantity import format_size
from iarnet.runtime.exec_protocol import CLOSE, STATUS, STDIN, STDOUT, encode_exec_frame
from iarnet.runtime.transfer_agent import (
    RESULT,
    Channel,
    HelperError,
    Receiver,
    Report,
    Sender,
    TransferError,
    Tree,
    translate_errors,
)

# Together they exceed the 40 s that a node needs to notice a lost client, whose helper has locked its partial file.
_RETRY_DELAYS_S = (1, 2, 5, 15, 30)
# A helper that works sends a frame every five seconds. The first one may have to pull its image.
_SILENCE_TIMEOUT_S, _START_TIMEOUT_S = 120.0, 1800.0
_ERRORS: dict[str, tuple[type[IarnetError], str]] = {
    "missing": (NotFound, "Check the path."),
    "invalid": (InvalidInput, "Check the path."),
    "space": (InsufficientCapacity, "Existing files are intact. Free up space, then repeat the command."),
    "io": (ProviderError, "Repeat the command to resume."),
}


@dataclass
class VolumeCopy:
    """A copy between the absolute path `local` and the path `remote` in the volume `name` at the API's `route`.

    An upload reads `local` from `tree`, if that is set.
    `volume` selects an earlier volume of a task or claim.
    """

    session: CliSession
    route: tuple[str, ...]
    name: str
    remote: str
    local: str
    is_upload: bool
    tree: Tree | None = None
    volume: str = ""

    def run(self) -> None:
        """Copy and print the result. Raises like `transfer`."""
        self._print_result(*self.transfer())

    def transfer(self) -> tuple[Report, int]:
        """Copy, and resume a few times after an interruption. Return the last report, and all bytes that were sent.

        Raises:
            Conflict: Files changed while they were read. All others were copied.
            IarnetError: The copy has failed. Files that existed have their old or their new content.
        """
        report, sent_bytes, kept_bytes, failures = Report(), 0, 0, 0
        while True:
            report = Report(is_nested=report.is_nested)
            try:
                self._attempt(report)
                break
            except IarnetError as error:
                sent_bytes += report.sent_bytes
                if report.done_bytes - report.sent_bytes > kept_bytes:  # the previous attempt has made progress
                    kept_bytes, failures = report.done_bytes - report.sent_bytes, 0
                # A node or a provider that was never reached is reported at once.
                is_lost = report.is_nested is not None and isinstance(error, NodeUnreachable | VolumeUnavailable)
                if not (error.retryable or is_lost) or failures == len(_RETRY_DELAYS_S):
                    raise
                self.session.output.print_note(f"{error.message} Resuming in {_RETRY_DELAYS_S[failures]} s...")
                time.sleep(_RETRY_DELAYS_S[failures])
                failures += 1
        self._require_complete(report)
        return report, sent_bytes + report.sent_bytes

    def _attempt(self, report: Report) -> None:
        source = self.local if self.is_upload else self.remote
        name = posixpath.basename(source.rstrip("/"))
        name = "" if name in (".", "..") else name
        with ExitStack() as stack:
            link = _Link(self._connect(stack))
            channel, show = Channel(link.read, link.write), self._track_progress(stack, report, name)

            def check_and_show() -> None:
                channel.check_for_failure(link.has_input)
                show()

            with self._explain_errors():
                if self.is_upload:
                    Sender(channel, self.tree or Tree("/"), report, check_and_show).send(self.local, name)
                else:
                    Receiver(channel, Tree("/"), report, show).receive(self.local, name)
                channel.receive(RESULT)
                link.finish()

    def _connect(self, stack: ExitStack) -> ClientConnection:
        client, direction = self.session.client, "upload" if self.is_upload else "download"
        try:
            return stack.enter_context(
                client.open_websocket(*self.route, "copy", direction=direction, path=self.remote, volume=self.volume)
            )
        except (OSError, InvalidHandshake) as error:
            hint = "Check that a proxy in front of the node allows WebSockets."
            raise NodeUnreachable(f"The node is unreachable: {error}.", where=client.address, hint=hint) from error

    def _track_progress(self, stack: ExitStack, report: Report, name: str) -> Callable[[], None]:
        """Return a function that shows the progress. Its first call, when the total is known, adds the bar."""
        advance: Callable[[int], None] | None = None
        shown = 0

        def show() -> None:
            nonlocal advance, shown
            if advance is None:
                advance = stack.enter_context(
                    show_progress(self.session.output, name or self.name, report.total_bytes)
                )
            advance(report.done_bytes - shown)
            shown = report.done_bytes

        return show

    @contextmanager
    def _explain_errors(self) -> Iterator[None]:
        try:
            with translate_errors():
                yield
        except TransferError as error:
            is_remote = isinstance(error, HelperError)
            place, where = (
                (f"volume {self.name}", f"{self.name}:{self.remote}") if is_remote else ("this machine", self.local)
            )
            kind, hint = _ERRORS.get(error.kind, (ProviderRefused, "Remove the cause, then repeat the command."))
            raise kind(
                f"The copy failed on {place}: {to_single_line(error.message)}.", where=where, hint=hint
            ) from error

    def _require_complete(self, report: Report) -> None:
        output, volume = self.session.output, f"{self.name}:{self.remote}"
        if report.omitted:
            more = report.omitted_count - len(report.omitted)
            names = to_single_line(", ".join(report.omitted)) + (f" and {more:,} more" if more else "")
            output.print_note(
                f"warning: Not copied, as special files or links that leave the copy: {names}", "yellow"
            )
        if report.changed:
            names = to_single_line(", ".join(each or "the source" for each in report.changed))
            hint = "The other files were copied. Stop whatever writes to these, then repeat the command."
            raise Conflict(
                f"Files changed while they were read, and were not copied: {names}.", where=volume, hint=hint
            )

    def _print_result(self, report: Report, sent_bytes: int) -> None:
        output, volume = self.session.output, f"{self.name}:{self.remote}"
        files = report.copied_files + report.equal_files
        result = {
            "files": files,
            "size_bytes": report.total_bytes,
            "sent_bytes": sent_bytes,
            "omitted": report.omitted_count,
        }
        text = f"Copied {files:,} file{'s' * (files != 1)} ({format_size(report.total_bytes)}B)"
        text += f" to {volume if self.is_upload else os.path.normpath(self.local)}"
        if sent_bytes < report.total_bytes:
            text += f", of which {format_size(report.total_bytes - sent_bytes)}B were already there"
        output.print_result(result, text)


class _Link:
    """The byte stream to the helper. Its methods raise the node's error, or `NodeUnreachable`."""

    def __init__(self, connection: ClientConnection) -> None:
        self._connection = connection
        self._next = b""
        self._timeout_s = _START_TIMEOUT_S

    def read(self) -> bytes:
        data, self._next = self._next or self._receive(self._timeout_s), b""
        self._timeout_s = _SILENCE_TIMEOUT_S
        if data is None:
            raise TransferError("io", "the volume helper does not respond")
        return data[1:] if data[0] == STDOUT else b""

    def has_input(self) -> bool:
        self._next = self._next or self._receive(0) or b""
        return bool(self._next)

    def write(self, data: bytes, channel: int = STDIN) -> None:
        with suppress(ConnectionClosed):  # the next read tells why
            self._connection.send(encode_exec_frame(channel, data))

    def finish(self) -> None:
        """Wait until the node confirms that the volume is still the one in use."""
        self.write(bytes((STDIN,)), CLOSE)
        while self.read():
            continue

    def _receive(self, timeout_s: float) -> bytes | None:
        try:
            data = self._connection.recv(timeout_s, decode=False)
        except TimeoutError:
            return None
        except ConnectionClosed as closed:
            if closed.rcvd and closed.rcvd.code == CloseCode.POLICY_VIOLATION:
                raise Unauthorized("Your access was revoked or reduced.", hint="Sign in again.") from None
            raise NodeUnreachable("Lost the connection to the node.", hint="Repeat the command to resume.") from None
        if data[0] == STATUS and "exit_code" not in (status := json.loads(data[1:])):
            raise error_from_problem_details(status)
        return data
