"""The build arguments and secrets that a Dockerfile reads. Pure."""

import csv
import posixpath
import re
from dataclasses import dataclass

from iarnet.runtime.dockerfile_parser import parse_dockerfile

SHELL_VARIABLE = re.compile(r"[A-Za-z_]\w*", re.ASCII)
"""A name that a step can receive as an environment variable."""

_REFERENCE = re.compile(r"\$\{?(\w+)")


@dataclass(frozen=True)
class DockerfileInputs:
    """The names that a Dockerfile takes from its build.

    Attributes:
        args: The arguments that `ARG` declares.
        defaults: Those that have a default.
        expanded: The variables that the builder expands itself, such as in `ENV` or `FROM`. Their values become part
            of the image's configuration or of the build's log, so they cannot be secret.
        secrets: The IDs of the secret mounts.
    """

    args: frozenset[str] = frozenset()
    defaults: frozenset[str] = frozenset()
    expanded: frozenset[str] = frozenset()
    secrets: frozenset[str] = frozenset()


def read_dockerfile_inputs(text: str) -> DockerfileInputs | None:
    """Return the build inputs of all stages of a Dockerfile, or None if it is invalid."""
    try:
        commands = parse_dockerfile(text.lstrip("\ufeff"))
    except ValueError:
        return None
    args = [word.partition("=") for each in commands if each.cmd.upper() == "ARG" for word in each.value]
    flags = [flag for each in commands for flag in each.flags]
    # A shell expands the commands of these instructions.
    words = [w for c in commands if c.cmd.upper() not in ("RUN", "CMD", "ENTRYPOINT", "HEALTHCHECK") for w in c.value]
    return DockerfileInputs(
        args=frozenset(name for name, _, _ in args),
        defaults=frozenset(name for name, equals, _ in args if equals),
        expanded=frozenset(_REFERENCE.findall(" ".join((*words, *flags)))),
        secrets=frozenset(mount["id"] for mount in map(parse_secret_mount, flags) if mount),
    )


def parse_secret_mount(flag: str) -> dict[str, str] | None:
    """Return the options of `--mount=type=secret` without aliases and with an `id`, or None for any other flag.

    Reference: https://docs.docker.com/reference/dockerfile/#run---mounttypesecret
    """
    option, _, value = flag.partition("=")
    try:
        fields = [each.partition("=") for each in next(csv.reader([value], strict=True))]
    except csv.Error:
        return None
    aliases = {"dst": "target", "destination": "target", "source": "id", "src": "id"}
    mount = {aliases.get(key.lower(), key.lower()): text if equals else "true" for key, equals, text in fields}
    if option != "--mount" or mount.get("type", "").lower() != "secret":
        return None
    return mount | {"id": mount.get("id") or posixpath.basename(mount.get("target", "")) or mount.get("env", "")}
