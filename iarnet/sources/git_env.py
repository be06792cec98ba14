"""The environment of Git subprocesses, isolated from system and user configuration."""

import os
import shlex
from dataclasses import dataclass
from pathlib import Path

from iarnet.sources.url import RepositoryUrl

GitConfig = tuple[tuple[str, str], ...]

_HARDENED_CONFIG: GitConfig = (
    ("core.hooksPath", "/dev/null"),
    ("core.fsmonitor", "false"),
    ("credential.helper", ""),
    ("protocol.allow", "never"),
    ("http.followRedirects", "false"),
    ("http.lowSpeedLimit", "1000"),
    ("http.lowSpeedTime", "30"),
    ("transfer.fsckObjects", "true"),
    # Harmless defects in old commits of well-known repositories.
    ("fetch.fsck.badTimezone", "ignore"),
    ("fetch.fsck.missingSpaceBeforeDate", "ignore"),
    ("fetch.fsck.zeroPaddedFilemode", "ignore"),
    # One pack per fetch, so that a failed or oversized fetch can be rolled back.
    ("fetch.unpackLimit", "1"),
    ("fetch.recurseSubmodules", "false"),
    ("gc.auto", "0"),
    ("maintenance.auto", "false"),
    ("pack.threads", "2"),
    ("i18n.logOutputEncoding", "UTF-8"),
)


@dataclass(frozen=True)
class GitExecutableConfig:
    """How to run Git on this machine.

    `git` and `ssh` are absolute paths (`ssh` is empty if it is not installed). `home` is an empty directory to use as
    `HOME`. `ca_bundle` and `proxy` apply to HTTPS.
    """

    git: str
    ssh: str
    home: Path
    ca_bundle: Path | None = None
    proxy: str | None = None


def build_git_env(
    program: GitExecutableConfig, *, repository: Path | None = None, config: GitConfig = ()
) -> dict[str, str]:
    """Build the complete environment of a Git subprocess.

    `config` holds additional Git configuration. It is passed in the environment so that credentials do not show in
    `ps`.
    """
    env = {
        "PATH": os.pathsep.join((str(Path(program.git).parent), os.defpath)),
        "HOME": str(program.home),
        "XDG_CONFIG_HOME": str(program.home),
        "LC_ALL": "C",
        "LANGUAGE": "C",
        "GIT_CONFIG_NOSYSTEM": "1",
        "GIT_CONFIG_GLOBAL": "/dev/null",
        "GIT_CONFIG_SYSTEM": "/dev/null",
        "GIT_CONFIG_PARAMETERS": "",
        "GIT_TERMINAL_PROMPT": "0",
        "GIT_ASKPASS": "",
        "SSH_ASKPASS": "",
        "GIT_ATTR_NOSYSTEM": "1",
        "GIT_NO_REPLACE_OBJECTS": "1",
        "GIT_ALTERNATE_OBJECT_DIRECTORIES": "",
    }
    if program.ca_bundle:
        env["GIT_SSL_CAINFO"] = str(program.ca_bundle)
    if repository:
        env |= {"GIT_DIR": str(repository), "GIT_OBJECT_DIRECTORY": str(repository / "objects")}
    proxy = (("http.proxy", program.proxy),) if program.proxy else ()
    return env | _config_to_env(_HARDENED_CONFIG + proxy + config)


def pinned_remote_git_config(url: RepositoryUrl, addresses: tuple[str, ...]) -> GitConfig:
    """Return Git configuration that allows only the URL's protocol and pins its host to `addresses`.

    Pinning prevents DNS rebinding between the address check and the connection.
    """
    allowed: GitConfig = ((f"protocol.{url.scheme}.allow", "always"),)
    if url.scheme not in ("http", "https") or not addresses:
        return allowed
    hosts = ",".join(f"[{a}]" if ":" in a else a for a in addresses)
    return (*allowed, ("http.curloptResolve", f"{url.host}:{url.port}:{hosts}"))


def build_ssh_command(
    program: GitExecutableConfig, url: RepositoryUrl, address: str, *, key: Path | None, known_hosts: Path
) -> str:
    """Build the value of `GIT_SSH_COMMAND`, which ignores the user's SSH configuration and keys.

    Git passes the value to a shell, so every argument is quoted.
    """
    options = {
        "BatchMode": "yes",
        "StrictHostKeyChecking": "accept-new",
        "UserKnownHostsFile": _quote_ssh_path(known_hosts),
        "GlobalKnownHostsFile": "/dev/null",
        "HostKeyAlias": url.host if url.port == 22 else f"[{url.host}]:{url.port}",
        "HostName": address,
        "CheckHostIP": "no",
        "IdentitiesOnly": "yes",
        "IdentityAgent": "none",
        "IdentityFile": _quote_ssh_path(key) if key else "none",
        "PasswordAuthentication": "no",
        "KbdInteractiveAuthentication": "no",
        "ClearAllForwardings": "yes",
        "PermitLocalCommand": "no",
        "ConnectTimeout": "20",
        "ServerAliveInterval": "15",
        "ServerAliveCountMax": "2",
        "LogLevel": "ERROR",
    }
    argv = [program.ssh, "-F", "/dev/null"]
    return shlex.join(argv + [word for name, value in options.items() for word in ("-o", f"{name}={value}")])


def _quote_ssh_path(path: Path) -> str:
    return '"' + str(path).replace("%", "%%") + '"'


def _config_to_env(config: GitConfig) -> dict[str, str]:
    env = {"GIT_CONFIG_COUNT": str(len(config))}
    for n, (key, value) in enumerate(config):
        env |= {f"GIT_CONFIG_KEY_{n}": key, f"GIT_CONFIG_VALUE_{n}": value}
    return env
