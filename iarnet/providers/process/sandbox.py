"""The file system and the namespaces that a process gets from bubblewrap. See bwrap(1)."""

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

SANDBOX_UID = 65534
"""The user `nobody`, which a process sees as its own."""
WRAPPER_DEPTH = 2
"""Bubblewrap itself, and its process 1 in the sandbox."""

_SYSTEM_DIRECTORIES = ("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/sys/devices/system/cpu")
# An allow list, because /etc often holds credentials that the node's user can read.
_CONFIGURATION = (
    *("ld.so.*", "ld-musl-*", "alternatives", "passwd", "group", "nsswitch.conf", "os-release", "localtime"),
    *("resolv.conf", "hosts", "host.conf", "gai.conf", "services", "protocols", "mime.types", "timezone"),
    *("ssl/certs", "ssl/cert.pem", "ssl/openssl.cnf", "pki/ca-trust", "pki/tls/certs", "pki/tls/cert.pem"),
    *("ca-certificates", "crypto-policies", "fonts", "java*", "perl", "python3*", "R"),
)


class Mount(NamedTuple):
    """A path of the machine, and where the process sees it."""

    source: Path
    target: Path
    is_writable: bool = False


def list_system_mounts(extra_paths: Sequence[Path]) -> list[Mount]:
    """Return the read-only mounts of every sandbox."""
    configuration = [path for pattern in _CONFIGURATION for path in Path("/etc").glob(pattern)]
    paths = [*map(Path, _SYSTEM_DIRECTORIES), *configuration, *extra_paths]
    return [Mount(path, path) for path in paths if os.path.exists(path)]


def build_sandbox_options(mounts: Sequence[Mount], private_paths: Sequence[Path], *, has_network: bool) -> list[str]:
    """Return bubblewrap's options for a sandbox that has only `mounts`, with `private_paths` hidden in them."""
    options = ["--unshare-all", "--unshare-user", "--die-with-parent", *(["--share-net"] if has_network else [])]
    options += ["--uid", str(SANDBOX_UID), "--gid", str(SANDBOX_UID), "--proc", "/proc", "--dev", "/dev"]
    # Parents first, because a mount covers what is below it.
    for mount in sorted(mounts, key=lambda mount: mount.target):
        options += ["--bind" if mount.is_writable else "--ro-bind", str(mount.source), str(mount.target)]
    hidden = dict(_list_exposed(mounts, private_paths))
    directories = [target for target, source in hidden.items() if source.is_dir()]
    for target in (each for each in hidden if not any(parent in directories for parent in each.parents)):
        as_empty_directory = ["--tmpfs", str(target), "--remount-ro", str(target)]
        options += as_empty_directory if target in directories else ["--ro-bind", os.devnull, str(target)]
    # Both are in memory, where no disk limit would apply.
    return [*options, "--remount-ro", "/dev", "--remount-ro", "/"]


def encode_arguments(options: Sequence[str], env: Mapping[str, str]) -> str:
    """Return the content for `--args`. The environment is set there, so that it cannot affect bubblewrap's loader."""
    variables = (word for name, value in env.items() for word in ("--setenv", name, value))
    return "".join(f"{word}\0" for word in (*options, *variables))


def find_host_path(mounts: Sequence[Mount], path: Path) -> Path | None:
    """Return the machine's path for a path in the sandbox, or None if nothing is mounted there."""
    covering = [mount for mount in mounts if path.is_relative_to(mount.target)]
    mount = max(covering, key=lambda mount: len(mount.target.parts), default=None)
    return mount.source / path.relative_to(mount.target) if mount else None


def _list_exposed(mounts: Sequence[Mount], private_paths: Sequence[Path]) -> Iterator[tuple[Path, Path]]:
    """Yield the path in the sandbox and on the machine of each private path that a system mount contains."""
    private = [path.resolve() for path in private_paths if os.path.exists(path)]
    for mount in (each for each in mounts if each.source == each.target):
        source = mount.source.resolve()
        for path in private:
            if path.is_relative_to(source):
                # The task's user cannot mount below a directory that it cannot enter, so that one is hidden instead.
                closed = (p for p in reversed(path.parents) if p.is_relative_to(source) and not p.stat().st_mode & 1)
                hidden = next(closed, path)
                yield mount.target / hidden.relative_to(source), hidden
