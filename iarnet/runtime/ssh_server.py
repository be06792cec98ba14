"""Runs `server.sh` on a server through OpenSSH, so that the user's keys, known hosts and jump hosts apply."""

import getpass
import io
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Literal

from iarnet.errors import Forbidden, IarnetError, InvalidInput, NodeUnreachable, PrerequisiteMissing, Unauthorized

Action = Literal["inspect", "inspect-node", "install", "upgrade", "uninstall", "engine"]

_DESTINATION = re.compile(
    r"(?:ssh://)?(?P<user>\w[\w.-]*@)?(?:(?P<name>\w[\w.-]*)|\[(?P<ip>[\da-fA-F:.]+)\])(?::(?P<port>\d{1,5}))?",
    re.ASCII,
)
# The command never varies. Its standard input has the sudo password, and then an archive with everything else.
_COMMAND = (
    "sh -c 'IFS= read -r p; d=$(mktemp -d) || exit; echo; "
    'tar -xmof - -C "$d" && printf "%s\\n" "$p" | sh "$d/server.sh"; s=$?; rm -rf "$d"; exit $s\''
)
_OPTIONS = ("-T", "-oConnectTimeout=20", "-oServerAliveInterval=15", "-oRemoteCommand=none", "-oForwardAgent=no")
_SSH_FAILED = 255
_TIMEOUT_S = 30.0
_REPEAT_HINT = "Run the same command again. It continues where it stopped."


def read_release_switch() -> dict[str, bytes]:
    """Return the program that the action `upgrade` installs, by its name."""
    return {"release_switch.py": Path(__file__).with_name("release_switch.py").read_bytes()}


class SshServer:
    """A machine that the user reaches as `[USER@]HOST[:PORT]`.

    With `unattended`, a list of options for `ssh`, nothing is asked even in a terminal.

    Attributes:
        host: Its real name or address, also if the destination is an alias in the user's SSH configuration.
    """

    def __init__(self, destination: str, *, unattended: Sequence[str] = ()) -> None:
        if not (parts := _DESTINATION.fullmatch(destination)):
            hint = "Use USER@HOST or USER@HOST:PORT, with an IPv6 address in brackets."
            raise InvalidInput("Invalid SSH destination.", where="DESTINATION", hint=hint)
        if not (program := shutil.which("ssh")):
            raise PrerequisiteMissing("The program ssh is missing.", where="PATH", hint="Install OpenSSH's client.")
        self._destination, self._password = destination, ""
        target = (parts["user"] or "") + (parts["name"] or parts["ip"])
        self._target = ["-p", parts["port"], target] if parts["port"] else [target]
        argv = [program, "-G", *self._target]
        found = subprocess.run(
            argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=_TIMEOUT_S, check=False
        )
        if found.returncode:
            raise InvalidInput(found.stderr.strip(), where=destination, hint="Check it and your SSH configuration.")
        config = dict(line.partition(" ")[::2] for line in found.stdout.splitlines())
        self.host = config["hostname"]
        self._known_as = self.host if config["port"] == "22" else f"'[{self.host}]:{config['port']}'"
        self._is_interactive = not unattended and sys.stdin.isatty()
        # The first value of an option applies.
        self._program = [program, *unattended, *_OPTIONS, *([] if self._is_interactive else ["-oBatchMode=yes"])]
        if config["stricthostkeychecking"] == "false":  # which would also accept a changed key
            self._program.append("-oStrictHostKeyChecking=accept-new")

    def run(
        self,
        action: Action,
        files: Mapping[str, bytes] | None = None,
        on_step: Callable[[str], None] = lambda _: None,
    ) -> dict[str, str]:
        """Run an action as root, and return what it reports. In a terminal, ask for the sudo password if needed.

        Raises:
            Unauthorized: The server's host key or the user's sign-in was refused.
            Forbidden: The user cannot become root.
            NodeUnreachable: The connection failed or was lost.
            PrerequisiteMissing: A step failed.
        """
        reports: dict[str, str] = {}
        with tempfile.TemporaryFile() as errors:
            argv, pipe = [*self._program, *self._target, _COMMAND], subprocess.PIPE
            with subprocess.Popen(argv, stdin=pipe, stdout=pipe, stderr=errors) as process:
                assert process.stdin
                assert process.stdout
                self._send(process.stdin, {**(files or {}), "action": action.encode()})
                for line in process.stdout:
                    name, _, value = line.decode(errors="replace").strip().partition(" ")
                    if name.startswith("@"):
                        reports[name[1:]] = value
                    if name == "@step":
                        on_step(value)
            errors.seek(0)
            log = tuple(errors.read().decode(errors="replace").strip().splitlines())
        if process.returncode == 0 and reports:
            return reports
        if reports.get("sudo") == "refused" and not self._password and self._is_interactive:
            self._password = getpass.getpass(f"sudo password of {self._destination}: ")
            if self._password:
                return self.run(action, files, on_step)
        raise self._explain(process.returncode, reports, log)

    def _send(self, stdin: IO[bytes], files: Mapping[str, bytes]) -> None:
        script = Path(__file__).with_name("server.sh").read_text().encode()
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            # The script is last, so an incomplete archive runs nothing.
            for name, content in (*files.items(), ("server.sh", script)):
                member = tarfile.TarInfo(name)
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content))
        with suppress(OSError), stdin:  # ssh reports why it has stopped reading
            stdin.write(f"{self._password}\n".encode() + archive.getvalue())

    def _explain(self, status: int, reports: Mapping[str, str], log: tuple[str, ...]) -> IarnetError:
        where, text = self._destination, "\n".join(log)
        if reports.get("sudo") in ("missing", "refused"):
            hint = f"Connect as root@{self.host}, or as a user with sudo. A sudo password needs a terminal."
            return Forbidden("The user cannot become root with sudo.", where=where, hint=hint, log=log[-3:])
        if 0 <= status < _SSH_FAILED:
            if not reports:
                hint = "Use Debian or Ubuntu, as a user who has a shell."
                return PrerequisiteMissing(
                    "The server cannot run the installer.", where=where, hint=hint, log=log[-5:]
                )
            hint = "Correct the cause below, and run the command again. The log is /var/log/iarnet-install.log."
            return PrerequisiteMissing("A step failed on the server.", where=where, hint=hint, log=log[-15:])
        if "HOST IDENTIFICATION HAS CHANGED" in text:
            message = (
                f"The host key of {self.host} has changed, so another machine may be answering. Nothing was sent."
            )
            hint = f"If you have reinstalled the server, remove its old key with `ssh-keygen -R {self._known_as}`."
            return Unauthorized(message, where=where, hint=hint)
        command = " ".join(["ssh", *self._target])
        if "Host key verification failed" in text:
            hint = f"Run `{command}` once, and compare the fingerprint with the server's."
            return Unauthorized(f"The host key of {self.host} is not known.", where=where, hint=hint)
        if reports or "client_loop" in text or "closed by remote host" in text:
            return NodeUnreachable("The SSH connection was lost.", where=where, hint=_REPEAT_HINT, log=log[-1:])
        kind = Unauthorized if "Permission denied" in text else NodeUnreachable
        return kind("Cannot connect over SSH.", where=where, hint=f"Check that `{command}` works.", log=log[-3:])
