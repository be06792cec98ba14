"""SSH into a claim: OpenSSH's `ProxyCommand` is this program, which runs `sshd -i` through exec (decision 0322)."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping
from io import BytesIO
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from iarnet.cli.exec_terminal import attach_terminal
from iarnet.cli.session import CliSession
from iarnet.config.locations import get_contexts_file
from iarnet.errors import InvalidInput, PrerequisiteMissing

_PUBLIC_KEY = re.compile(r"^((?:ssh|ecdsa|sk)-[\w@.-]+ [A-Za-z0-9+/=]+)(?= |\r?$)", re.MULTILINE)
# The container is not trusted, and these values go into the user's SSH configuration.
_PREPARED = re.compile(r"(\w[\w.-]*)\n(ssh-ed25519 [A-Za-z0-9+/=]+)[^\n]*\n(/[\w./-]+)\n", re.ASCII)
_TIMEOUT_S = 30


class SshServer(NamedTuple):
    """A prepared container. `script` is the path of the script in it that serves one connection."""

    user: str
    script: str


def build_host_alias(claim_id: str) -> str:
    """Return the name under which `ssh` knows a claim."""
    return f"iarnet-{claim_id}"


def require_ssh() -> str:
    """Return the path of `ssh`. Raises `PrerequisiteMissing`."""
    if path := shutil.which("ssh"):
        return path
    hint = "Install the OpenSSH client, or use `iarnet claims exec`."
    raise PrerequisiteMissing("The program `ssh` was not found.", where="PATH", hint=hint)


def prepare_server(session: CliSession, claim_id: str, key: Path | None) -> SshServer:
    """Have the container accept the user's keys, installing sshd if necessary, and store its host key locally.

    Raises:
        InvalidInput: The user has no public key.
        Conflict: The claim is not running.
        PrerequisiteMissing: The container cannot run sshd. It has written the reason to stderr.
    """
    script = Path(__file__).with_suffix(".sh").read_text()
    body = {"command": ["sh", "-c", script, "iarnet", *_list_public_keys(claim_id, key)]}
    output = BytesIO()
    with session.client.open_websocket("tasks", claim_id, "exec", body=body) as connection:
        code = attach_terminal(connection, reads=False, terminal=False, stdout=output)
    if code or not (found := _PREPARED.fullmatch(output.getvalue().decode(errors="replace"))):
        hint = f"Use an image with the package openssh-server, or open a shell with `iarnet claims exec {claim_id}`."
        raise PrerequisiteMissing(f"Claim {claim_id} cannot serve SSH.", where=claim_id, hint=hint)
    user, host_key, path = found.groups()
    _replace_file(_get_known_hosts_file(session, claim_id), f"{build_host_alias(claim_id)} {host_key}\n")
    return SshServer(user, path)


def relay_connection(session: CliSession, claim_id: str, server: SshServer) -> int:
    """Connect stdin and stdout to a new sshd in the container, and return its exit code."""
    body = {"command": ["sh", server.script], "reads": True}
    with session.client.open_websocket("tasks", claim_id, "exec", body=body) as connection:
        return attach_terminal(connection, reads=True, terminal=False)


def build_ssh_options(session: CliSession, claim_id: str, server: SshServer, key: Path | None) -> dict[str, str]:
    """Return the options of ssh_config(5) that reach a claim, with quoted values. They contain no token.

    Raises:
        InvalidInput: A path contains a character that the file cannot express.
    """
    # With -P, a directory named `iarnet` in the working directory is not imported.
    proxy = [sys.executable, "-P", "-m", "iarnet", *_select_node(session), "claims", "ssh", claim_id, "--stdio"]
    options = {
        "User": server.user,
        "ProxyCommand": shlex.join(_escape(word) for word in (*proxy, *(("--key", str(key)) if key else ()))),
        "HostKeyAlias": build_host_alias(claim_id),
        "UserKnownHostsFile": f'"{_escape(str(_get_known_hosts_file(session, claim_id)))}"',
        "StrictHostKeyChecking": "yes",
        "UpdateHostKeys": "no",
    }
    return options | ({"IdentityFile": f'"{_escape(str(key))}"', "IdentitiesOnly": "yes"} if key else {})


def build_proxy_environment(session: CliSession) -> Mapping[str, str]:
    """Return the environment of `ssh`. It carries a token of `--token`, which arguments would show to other users."""
    return {**session.environ, **({"IARNET_TOKEN": session.token} if session.token else {})}


def _select_node(session: CliSession) -> list[str]:
    """Return the global options that select this session's node, because an editor has another environment."""
    if session.selected_context and not session.token:
        return ["--context", session.selected_context[0]]
    if session.remote_address:
        return ["--server", session.remote_address]
    config = ["--config", str(session.selected_config.absolute())] if session.selected_config else []
    return ["--data-dir", str(session.settings.data_dir), *config]


def _list_public_keys(claim_id: str, key: Path | None) -> list[str]:
    """Return the public half of `key`, or else of the keys that `ssh` would offer: its files and its agent's."""
    if key:
        texts = [_read_public_half(key)]
    else:
        settings = _run(require_ssh(), "-G", build_host_alias(claim_id))
        files = re.findall(r"^identityfile (.+)$", settings, re.MULTILINE)
        texts = [_read_public_half(Path(os.path.expanduser(file))) for file in files]
        texts += [_run(agent, "-L")] if (agent := shutil.which("ssh-add")) else []
    if keys := _PUBLIC_KEY.findall("\n".join(texts)):
        return keys
    if key:
        hint = "Pass an SSH key that has its public half beside it, in a file with the suffix .pub."
        raise InvalidInput(f"There is no public key for {key}.", where="--key", hint=hint)
    hint = "Create one with `ssh-keygen -t ed25519`, or pass --key."
    raise InvalidInput("No SSH key was found in ~/.ssh or in the agent.", where="--key", hint=hint)


def _read_public_half(key: Path) -> str:
    try:
        return (key if key.suffix == ".pub" else Path(f"{key}.pub")).read_text(errors="replace")
    except OSError:
        return ""


def _run(*command: str) -> str:
    """Return a program's output, which is empty if it fails. It must not read stdin, which may be the connection."""
    try:
        return subprocess.check_output(
            command, stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL, text=True, timeout=_TIMEOUT_S
        )
    except subprocess.SubprocessError:
        return ""


def _get_known_hosts_file(session: CliSession, claim_id: str) -> Path:
    return get_contexts_file(session.environ).absolute().parent / "known_hosts" / claim_id


def _replace_file(file: Path, text: str) -> None:
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        with NamedTemporaryFile("w", dir=file.parent, delete=False) as new:
            new.write(text)
        os.replace(new.name, file)
    except OSError as error:
        hint = "Make the directory writable, or set XDG_CONFIG_HOME."
        raise InvalidInput(f"Cannot store the host key: {error.strerror}.", where=str(file), hint=hint) from error


def _escape(word: str) -> str:
    if not word.isprintable() or '"' in word:
        raise InvalidInput(f"SSH cannot be configured with {word!r}.", where=word, hint="Use a simpler path.")
    return word.replace("%", "%%")
