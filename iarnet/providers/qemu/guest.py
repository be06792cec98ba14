"""A supervised QEMU process: its files, its shutdown through QMP, and the result that its guest reports."""

import asyncio
import os
import re
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from iarnet.providers.host.supervision import POLL_INTERVAL_S, ProgramExit, ProgramStatus, SupervisedProgram
from iarnet.providers.host.supervisor import create_memory_file
from iarnet.providers.qemu.command_line import GuestFiles

BOOT_TIMEOUT_EXIT_CODE = 124
NO_RESULT_EXIT_CODE = 125

_TERMINATED, _KILLED = 143, 137
_STATUS_BYTES = 512
_EXIT_REPORT = re.compile(rb"exit (\d{1,3})\n")
_POWERDOWN_INTERVAL_S = 1.0
_QMP_TIMEOUT_S = 5.0


class SupervisedGuest(SupervisedProgram):
    """A guest, which reports its boot and its command's exit code on a disk of one sector that it cannot enlarge.

    Args:
        directory: The instance's directory.
        has_command: Whether the guest must report an exit code.
        boot_timeout_s: The time within which it must report its boot. Zero if it need not.
        grace_period_s: The time that it gets to power off.
    """

    def __init__(self, directory: Path, *, has_command: bool, boot_timeout_s: float, grace_period_s: float) -> None:
        super().__init__(directory)
        self.overlay = directory / "overlay.qcow2"
        self.status_disk = directory / "status.raw"
        self._stop_marker = directory / "stop-requested"
        self._kill_marker = directory / "killed"
        self._has_command = has_command
        self._boot_timeout_s = boot_timeout_s
        self._grace_period_s = grace_period_s

    def open_files(self, image: Path, seed: bytes) -> GuestFiles:
        """Reset the previous run's result, and open the files for QEMU. The caller must close them."""
        self.forget_run()
        for path in (self._stop_marker, self._kill_marker, self.directory / "qmp.sock"):
            path.unlink(missing_ok=True)
        self.status_disk.write_bytes(bytes(_STATUS_BYTES))
        with ExitStack() as stack:
            # The seed contains secrets, so it exists only in memory.
            memory = stack.enter_context(open(create_memory_file("seed"), "wb"))
            memory.write(seed)
            memory.flush()
            monitor = stack.enter_context(socket.socket(socket.AF_UNIX))
            with self._locate_monitor() as address:
                monitor.bind(address)
            monitor.listen()
            seed_path = Path(f"/proc/self/fd/{memory.fileno()}")
            modes = ((image, "rb"), (self.overlay, "r+b"), (seed_path, "rb"), (self.status_disk, "r+b"))
            opened = [stack.enter_context(path.open(mode)).fileno() for path, mode in modes]
            return GuestFiles(*map(os.dup, (*opened, monitor.fileno())))

    def read_status(self) -> ProgramStatus:
        """Return the state, with the exit code of the guest's command in place of QEMU's."""
        status = super().read_status()
        if status.exit is None:
            return status
        code, message = self._interpret_exit(status.exit)
        return status._replace(exit=status.exit.model_copy(update={"exit_code": code, "message": message}))

    async def stop(self) -> bool:
        """Press the ACPI power button, and end QEMU after the grace period. Return whether that was necessary.

        A guest that has not booted yet cannot react and has no work to lose, so it is ended at once.
        """
        if not self.is_supervised():
            return False
        with suppress(FileNotFoundError):  # it is being removed by another caller
            self._stop_marker.touch()
        is_killed = False
        if self._read_report() or not self._boot_timeout_s:
            is_killed = not await self._power_down()
        if is_killed:
            with suppress(FileNotFoundError):
                self._kill_marker.touch()
        return await super().stop() or is_killed

    async def _power_down(self) -> bool:
        """Return whether the guest has powered off in time. The request is repeated: a booting guest misses it."""
        deadline, press_at = time.monotonic() + self._grace_period_s, 0.0
        while self.is_supervised():
            if (left_s := deadline - time.monotonic()) <= 0:
                return False
            if time.monotonic() >= press_at:
                await self._press_power_button(min(left_s, _QMP_TIMEOUT_S))
                press_at = time.monotonic() + _POWERDOWN_INTERVAL_S
            await asyncio.sleep(POLL_INTERVAL_S)
        return True

    async def _press_power_button(self, timeout_s: float) -> None:
        from qemu.qmp import QMPClient, QMPError

        client = QMPClient()
        try:
            with suppress(QMPError, OSError, EOFError), self._locate_monitor() as address:
                async with asyncio.timeout(timeout_s):
                    await client.connect(address)
                    await client.execute("system_powerdown")
        finally:
            with suppress(QMPError, OSError, EOFError):  # QEMU may have exited
                await client.disconnect()

    @contextmanager
    def _locate_monitor(self) -> Iterator[str]:
        """Yield an address of the QMP socket within the limit of 107 bytes, however long the directory's path is."""
        directory = os.open(self.directory, os.O_PATH)
        try:
            yield f"/proc/self/fd/{directory}/qmp.sock"
        finally:
            os.close(directory)

    def _read_report(self) -> bytes:
        return self._read(self.status_disk.name).rstrip(b"\0")

    def _interpret_exit(self, ended: ProgramExit) -> tuple[int, str]:
        report = self._read_report()
        if self._has_command and (match := _EXIT_REPORT.fullmatch(report)):
            return int(match[1]), ""
        if ended.is_startup_timed_out:
            advice = "Check that the image boots with BIOS and has cloud-init, or raise its memory or boot timeout."
            return BOOT_TIMEOUT_EXIT_CODE, f"The guest did not boot within {self._boot_timeout_s:g} s. {advice}"
        if self._stop_marker.exists():
            return _KILLED if self._kill_marker.exists() or ended.is_forced else _TERMINATED, ""
        if ended.exit_code:
            return ended.exit_code, ended.message or "QEMU failed."
        if not report and (self._has_command or self._boot_timeout_s):
            advice = "Check that the image boots with BIOS and has cloud-init, or request more memory."
            return NO_RESULT_EXIT_CODE, f"The guest powered off or reset before it had booted. {advice}"
        if self._has_command:
            return NO_RESULT_EXIT_CODE, "The guest powered off or reset before its command had finished."
        return 0, ""
