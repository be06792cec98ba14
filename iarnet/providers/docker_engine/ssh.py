"""An SSH tunnel that forwards a remote engine's socket to a local one, using the system's `ssh` client."""

import io
import selectors
import shlex
import signal
import subprocess
import tempfile
import threading
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, cast
from urllib.parse import urlsplit

from iarnet.errors import PrerequisiteMissing, ProviderUnavailable

_ENGINE_SOCKET = "/var/run/docker.sock"
_OPEN_TIMEOUT_S = 20.0
_MAX_OUTPUT_BYTES = 64 * 1024
_SSH_FAILURE = 255
_HINTS = (
    (
        "Host key verification failed",
        "Pass the host's public key as `known_hosts`. Get it with `ssh-keyscan HOST` and verify it.",
    ),
    ("Permission denied", "Check the user in the URL, and that the key is in that user's `authorized_keys`."),
    ("forwarding", "Check the path of the engine's socket, and that the SSH user has access to it."),
)


@dataclass(frozen=True)
class SshLogin:
    """SSH credentials. Where a field is None, the user's SSH configuration applies.

    Attributes:
        key: Private key file with mode 0600.
        known_hosts: File with the only host keys to accept.
    """

    key: Path | None = None
    known_hosts: Path | None = None


class SshTunnel:
    """A tunnel to `ssh://[user@]host[:port][/path/to/docker.sock]`.

    `directory` holds the tunnel's Unix sockets, so it must be private to the tunnel and have a short path.
    """

    def __init__(self, url: str, login: SshLogin, directory: Path) -> None:
        parts = urlsplit(url)
        self.url = url
        self._host = parts.hostname or ""
        self._user = parts.username
        self._port = parts.port
        self.remote_socket = parts.path if len(parts.path) > 1 else _ENGINE_SOCKET
        self._login = login
        self._socket = directory / "engine.sock"
        self._control = directory / "control.sock"
        self._stderr_path = directory / "ssh.log"
        self._process: subprocess.Popen[bytes] | None = None
        self._lock = threading.Lock()

    def open(self) -> str:
        """Return the local URL of the forwarded socket, starting or restarting `ssh` if necessary. Blocks."""
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                self._process = self._start()
            return f"unix://{self._socket}"

    def close(self) -> None:
        """Terminate the `ssh` process."""
        with self._lock:
            if self._process is None:
                return
            self._process.terminate()
            try:
                self._process.wait(timeout=5)
            except subprocess.TimeoutExpired:
                self._process.kill()
                self._process.wait()
            self._process = None

    def dial_command(self, host: str, port: int) -> list[str]:
        """Return a command that connects its stdin and stdout to `host:port` from the engine's host."""
        return [*self._command(), "-W", f"{host}:{port}", "--", self._host]

    def run_script(self, script: str, stdin: str) -> str:
        """Run a constant POSIX shell script on the host, and return the first 64 KiB of its output. Blocks.

        Raises:
            ProviderUnavailable: The login failed or took more than 20 s.
        """
        # The protocol carries a command line, which the user's login shell parses.
        command = [*self._command(), "-T", "--", self._host, shlex.join(["sh", "-c", script])]
        with tempfile.TemporaryFile() as stderr, _spawn(command, self.url, stderr) as process:
            assert process.stdin is not None
            assert process.stdout is not None
            timer = threading.Timer(_OPEN_TIMEOUT_S, process.kill)
            timer.start()
            with suppress(BrokenPipeError):
                process.stdin.write(stdin.encode())
            process.stdin.close()
            with io.BufferedReader(cast(io.RawIOBase, process.stdout)) as stdout:
                output = stdout.read(_MAX_OUTPUT_BYTES)
            status = process.wait()
            timer.cancel()
            if status in (_SSH_FAILURE, -signal.SIGKILL):
                stderr.seek(0)
                raise self._connection_error(stderr.read(_MAX_OUTPUT_BYTES), "The machine")
        return output.decode(errors="replace")

    def _start(self) -> subprocess.Popen[bytes]:
        for stale_socket in (self._socket, self._control):
            stale_socket.unlink(missing_ok=True)
        forward = f"{self._socket}:{self.remote_socket}"
        options = ["-M", "-T", "-L", forward, "-o", "ExitOnForwardFailure=yes"]
        # The remote `cat` exits when its stdin closes, so the tunnel can't outlive this process. Its echo shows that
        # the login succeeded and the socket is forwarded.
        command = [*self._command(), *options, "--", self._host, "cat"]
        with self._stderr_path.open("wb") as stderr:
            process = _spawn(command, self.url, stderr)
        if not _wait_for_echo(process):
            process.kill()
            process.wait()
            raise self._connection_error(self._stderr_path.read_bytes(), "The Docker engine")
        return process

    def _connection_error(self, stderr: bytes, subject: str) -> ProviderUnavailable:
        message = stderr.decode(errors="replace").strip().replace("\r", "") or "no response"
        hint = next(
            (h for fragment, h in _HINTS if fragment in message), "Connect with `ssh` manually to see the cause."
        )
        return ProviderUnavailable(f"{subject} is unreachable over SSH: {message}", where=self.url, hint=hint)

    def _command(self) -> list[str]:
        options = {
            "BatchMode": "yes",
            "StrictHostKeyChecking": "yes",
            "ControlPath": str(self._control),
            "ConnectTimeout": "10",
            "ServerAliveInterval": "10",
            "ServerAliveCountMax": "3",
        }
        command = ["ssh"]
        if self._login.key is not None:
            command += ["-i", str(self._login.key), "-o", "IdentitiesOnly=yes"]
        if self._login.known_hosts is not None:
            options["UserKnownHostsFile"] = str(self._login.known_hosts)
        if self._user:
            command += ["-l", self._user]
        if self._port:
            command += ["-p", str(self._port)]
        return command + [part for k, v in options.items() for part in ("-o", f"{k}={v}")]


def _spawn(command: list[str], url: str, stderr: IO[bytes]) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, bufsize=0)
    except FileNotFoundError as e:
        raise PrerequisiteMissing(
            "The `ssh` command is not installed.", where=url, hint="Install the OpenSSH client."
        ) from e


def _wait_for_echo(process: subprocess.Popen[bytes]) -> bool:
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        process.stdin.write(b"up\n")
    except BrokenPipeError:
        return False
    # `select.select` fails for descriptors from 1,024.
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        readable = selector.select(_OPEN_TIMEOUT_S)
    return bool(readable) and process.stdout.read(3) == b"up\n"
