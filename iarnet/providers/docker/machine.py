"""An existing virtual or cloud machine: a Docker engine over SSH, with a check of what the machine lacks."""

import asyncio
from collections.abc import Iterator, Mapping

from iarnet.errors import IarnetError
from iarnet.models.provider import MissingPrerequisite, ProviderHealth
from iarnet.models.quantity import format_size
from iarnet.models.resources import GIB, MIB
from iarnet.providers.docker.provider import DockerProvider

_MIN_MEMORY_BYTES = 256 * MIB
_MIN_DISK_BYTES = GIB
# POSIX shell. The socket's path arrives on stdin, so the script is a constant.
_FACTS_SCRIPT = """
read -r socket
PATH=$PATH:/usr/sbin:/sbin:/usr/local/sbin:/snap/bin
echo "system=$(uname -s)"
echo "user=$(id -un)"
echo "dockerd=$(command -v dockerd)"
if [ -S "$socket" ]; then echo socket=present; fi
if [ -w "$socket" ]; then echo access=granted; fi
sed -n 's/^MemTotal: *\\([0-9]*\\).*/memory_kib=\\1/p' /proc/meminfo
{ df -Pk /var/lib/docker || df -Pk /; } | { read -r _; read -r _ _ _ free _; echo "disk_kib=$free"; }
"""


class MachineProvider(DockerProvider):
    """The provider of the type `vm`. Implements `AccessCheck`."""

    async def check_access(self) -> ProviderHealth:
        """Log in, list everything that the machine lacks, and otherwise check its engine. Never raises."""
        tunnel = self.connection.tunnel
        assert tunnel, "a machine is reached over SSH"
        try:
            output = await asyncio.to_thread(tunnel.run_script, _FACTS_SCRIPT, f"{tunnel.remote_socket}\n")
        except IarnetError as error:
            return ProviderHealth(reachable=False, problem=error.message, hint=error.hint)
        facts = dict(line.partition("=")[::2] for line in output.splitlines())
        if missing := tuple(list_missing_prerequisites(facts, tunnel.remote_socket)):
            return _describe_missing(missing)
        if (health := await self.check_health()).reachable:
            return health
        fix = "Check that dockerd runs, and that sshd_config allows stream local and TCP forwarding."
        need = f"an engine that answers through SSH forwarding ({health.problem.removesuffix('.')})"
        return _describe_missing((MissingPrerequisite(need=need, fix=fix),))


def list_missing_prerequisites(facts: Mapping[str, str], socket: str) -> Iterator[MissingPrerequisite]:
    """Yield what a machine lacks, given the output of the script as a mapping."""
    if facts.get("system") != "Linux":
        yield MissingPrerequisite(need="Linux with a POSIX shell", fix="Use a Linux machine and a login shell.")
        return
    user = facts.get("user", "")[:64]
    if "socket" not in facts and not facts.get("dockerd"):
        yield MissingPrerequisite(need="Docker Engine", fix="Install Docker Engine 20.10 or newer.")
    elif "socket" not in facts:
        fix = "Start Docker with `sudo systemctl enable --now docker`, or append the socket's path to the URL."
        yield MissingPrerequisite(need=f"a running Docker engine at {socket}", fix=fix)
    elif "access" not in facts:
        fix = "Add the user to the group docker with `sudo usermod -aG docker USER`."
        yield MissingPrerequisite(need=f"access to {socket} for the user {user}", fix=fix)
    for key, minimum, name, fix in (
        ("memory_kib", _MIN_MEMORY_BYTES, "memory", "Give the machine more memory."),
        ("disk_kib", _MIN_DISK_BYTES, "free disk space", "Free or add disk space."),
    ):
        if (text := facts.get(key, "")[:18]).isdecimal() and (size := int(text) * 1024) < minimum:
            yield MissingPrerequisite(need=f"{format_size(minimum)} of {name} (it has {format_size(size)})", fix=fix)


def _describe_missing(missing: tuple[MissingPrerequisite, ...]) -> ProviderHealth:
    return ProviderHealth(
        reachable=False,
        problem=f"The machine lacks {'; '.join(each.need for each in missing)}.",
        hint=" ".join(each.fix for each in missing),
        missing_prerequisites=missing,
    )
