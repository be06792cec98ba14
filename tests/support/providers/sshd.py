"""A private OpenSSH server for tests."""

import shlex
import shutil
import socket
import subprocess
import time
from contextlib import suppress
from pathlib import Path

from tests.conftest import skip_missing
from tests.support.ports import find_free_port
from tests.support.tiers import require

SSHD = shutil.which("sshd", path="/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin")
_START_TIMEOUT_S = 20.0


class Sshd:
    """Listens on a free loopback port, accepts the keys passed to `allow` and records the requested commands."""

    def __init__(self, directory: Path) -> None:
        require("debian-package")
        if SSHD is None:
            skip_missing("sshd (openssh-server)")
        directory.mkdir(mode=0o700, exist_ok=True)
        directory.chmod(0o700)
        self._directory = directory
        self._command_log = directory / "commands.log"
        self.port = find_free_port()
        self._make_host_key()

    @property
    def known_hosts(self) -> str:
        return f"[127.0.0.1]:{self.port} {(self._directory / 'host.pub').read_text()}"

    def change_host_key(self) -> None:
        self._stop()
        self._make_host_key()
        self._start()

    def allow(self, public_key: str, *, programs: Path | None = None) -> None:
        """Accept a key. `programs` is a directory to add to the `PATH` of its commands."""
        path = f'PATH={shlex.quote(str(programs))}:"$PATH"\n' if programs else ""
        script = self._directory / "record.sh"
        script.write_text(
            f'echo "$SSH_ORIGINAL_COMMAND" >> {shlex.quote(str(self._command_log))}\n'
            f'{path}eval "$SSH_ORIGINAL_COMMAND"\n'
        )
        with (self._directory / "authorized_keys").open("a") as file:
            file.write(f'command="sh {script}" {public_key}')

    def commands(self) -> list[str]:
        return self._command_log.read_text().splitlines() if self._command_log.exists() else []

    def __enter__(self) -> "Sshd":
        self._start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()

    def _make_host_key(self) -> None:
        for name in ("host", "host.pub"):
            (self._directory / name).unlink(missing_ok=True)
        make_key(self._directory / "host")

    def _start(self) -> None:
        # sshd requires this directory when it runs as root, and only root can create it.
        with suppress(PermissionError):
            Path("/run/sshd").mkdir(exist_ok=True)
        settings = {
            "Port": str(self.port),
            "ListenAddress": "127.0.0.1",
            "HostKey": str(self._directory / "host"),
            "AuthorizedKeysFile": str(self._directory / "authorized_keys"),
            "PasswordAuthentication": "no",
            "PermitRootLogin": "prohibit-password",
            "StrictModes": "no",
            "UsePAM": "no",
            "PidFile": "none",
            "Subsystem": "sftp /usr/lib/openssh/sftp-server",  # for `scp`
        }
        options = [argument for key, value in settings.items() for argument in ("-o", f"{key}={value}")]
        log = self._directory / "sshd.log"
        with log.open("wb") as out:
            self._process = subprocess.Popen([str(SSHD), "-D", "-e", "-f", "/dev/null", *options], stderr=out)
        deadline = time.monotonic() + _START_TIMEOUT_S
        while not _is_listening(self.port):
            assert self._process.poll() is None, log.read_text()
            assert time.monotonic() < deadline, log.read_text()
            time.sleep(0.02)

    def _stop(self) -> None:
        self._process.terminate()
        self._process.wait()


def make_key(path: Path) -> str:
    """Generate a private key at `path` and return its public key."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", path], check=True)
    return path.with_suffix(".pub").read_text()


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
