"""Container runtime options of a component."""

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, StringConstraints

from iarnet.models.base import Value
from iarnet.models.quantity import format_bandwidth

RESERVED_LABEL_PREFIXES = ("iarnet.", "com.docker.")
"""Label prefixes that IARNet and Docker use to find their own resources."""


def _reject_reserved_label(label: str) -> str:
    if label.startswith(RESERVED_LABEL_PREFIXES):
        raise ValueError(f"labels starting with {' or '.join(RESERVED_LABEL_PREFIXES)} are reserved")
    return label


_IPV4_ADDRESS = re.compile(r"[0-9]{1,3}(\.[0-9]{1,3}){3}")
HostName = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252}[A-Za-z0-9_])?$")]
SysctlName = Annotated[
    str, StringConstraints(pattern=r"^(net\.|kernel\.(msg|shm|sem)|fs\.mqueue\.)[a-zA-Z0-9_./-]*$")
]
"""Name of a namespaced sysctl, which affects only its own container."""
LabelKey = Annotated[str, StringConstraints(min_length=1, max_length=256), AfterValidator(_reject_reserved_label)]
IpAddress = Annotated[str, StringConstraints(pattern=r"^[0-9A-Fa-f.:]{2,45}$")]
ContainerPath = Annotated[str, StringConstraints(pattern=r"^/[^\x00:]*$", max_length=4096)]

DEFAULT_STOP_GRACE_PERIOD_S = 10.0
"""Default time between the stop signal and SIGKILL."""
MAX_STOP_GRACE_PERIOD_S = 600.0
MAX_DRAIN_TIMEOUT_S = 600.0
"""The timeout for removing an instance allows for both of these maximums."""
DEFAULT_PIDS_LIMIT = 512
MAX_PIDS_LIMIT = 4096
"""The most processes and threads of a component. A large task may have more, up to `MAX_TASK_PIDS_LIMIT`."""
MAX_TASK_PIDS_LIMIT = 65_536
MEMORY_BYTES_PER_PID = 2 * 1024**2
MIN_CPU_LIMIT_MILLIS, MAX_CPU_LIMIT_MILLIS = 10, 1_000_000
"""Docker refuses a limit below the minimum."""
MAX_FILE_BYTES = 64 * 1024
"""Maximum size of one file. Its content is included in every plan and record of a deployment."""
MIN_BANDWIDTH_BPS = 100_000
MAX_BANDWIDTH_BPS = 25_000_000_000
"""Below the minimum, health checks time out. The maximum fits the 32-bit byte rate of a Linux token bucket filter."""


def require_valid_bandwidth(bits_per_s: int) -> int:
    """Return a bandwidth limit unchanged. Raises `ValueError` unless it is 0 or within the supported range."""
    if bits_per_s and not MIN_BANDWIDTH_BPS <= bits_per_s <= MAX_BANDWIDTH_BPS:
        lowest, highest = format_bandwidth(MIN_BANDWIDTH_BPS), format_bandwidth(MAX_BANDWIDTH_BPS)
        raise ValueError(f"must be between {lowest} and {highest}, or 0 for no limit")
    return bits_per_s


BandwidthLimit = Annotated[int, Field(ge=0, le=MAX_BANDWIDTH_BPS), AfterValidator(require_valid_bandwidth)]
"""Bits per second in each direction. Zero means no limit."""


def compute_max_pids_limit(memory_bytes: int) -> int:
    """Return the highest process limit for a memory limit. Process IDs are a resource of the whole machine."""
    return min(max(MAX_PIDS_LIMIT, memory_bytes // MEMORY_BYTES_PER_PID), MAX_TASK_PIDS_LIMIT)


def is_ipv4_address(host: str) -> bool:
    """Return whether a host name looks like an IPv4 address.

    A static address that a repository declares for a component is treated as one of the component's aliases.
    """
    return _IPV4_ADDRESS.fullmatch(host) is not None


class Ulimit(Value):
    """Soft and hard value of a ulimit. -1 means unlimited."""

    soft: int = Field(ge=-1)
    hard: int = Field(ge=-1)


class ContainerFile(Value):
    """A file that is copied into the container before it starts.

    `value` and `secret` work as for an environment variable. If neither is set, the user must still provide the
    content. `mode` holds the permission bits, as for chmod.
    """

    name: str = Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,127}$")
    path: ContainerPath
    value: str | None = Field(default=None, max_length=MAX_FILE_BYTES)
    secret: str | None = None
    mode: int = Field(default=0o444, ge=0, le=0o7777)
    uid: int = Field(default=0, ge=0, le=2**31 - 1)
    gid: int = Field(default=0, ge=0, le=2**31 - 1)


class ContainerOptions(Value):
    """Container runtime options. Unset options keep the defaults of the image and the engine.

    No option gives access to the host or to another application, so a repository may request any of them. Host
    devices, directories and namespaces are not supported.

    `network="none"` disables networking. `extra_hosts` maps host names to addresses; `host-gateway` is the engine's
    host. `cap_drop` lists Linux capabilities to drop; `ALL` drops all except the requested ones. `tmpfs` maps
    in-memory directories to their mount options. An `oom_score` above 0 makes the kernel kill the container earlier
    when memory runs out. `runtime` names a runtime configured in the engine. `code_volumes` lists the `VOLUME`
    paths that the build fills with code; each image gets new volumes there, or the old code would keep running.
    `bandwidth_bps` limits the bits per second that each instance sends, and separately those that it receives.
    `cpu_limit_millis` is the most CPU that each instance may use; 0 selects its request, but at least one core.

    Before an instance stops, its in-flight requests get `drain_timeout_s` to finish; None selects the default. It
    then gets the stop signal, and SIGKILL after `stop_grace_period_s`. With `restart="on-failure"`, an instance that
    exits with code 0 by itself is complete and is not started again.
    """

    network: Literal["app", "none"] = "app"
    hostname: HostName | None = None
    domain: HostName | None = None
    extra_hosts: dict[HostName, IpAddress | Literal["host-gateway"]] = {}
    dns: tuple[IpAddress, ...] = ()
    dns_search: tuple[str, ...] = ()
    dns_options: tuple[str, ...] = ()
    init: bool = True
    tty: bool = False
    stdin: bool = False
    stop_signal: str | None = Field(default=None, pattern=r"^[A-Za-z0-9+-]{1,20}$")
    stop_grace_period_s: float = Field(default=DEFAULT_STOP_GRACE_PERIOD_S, ge=0, le=MAX_STOP_GRACE_PERIOD_S)
    drain_timeout_s: float | None = Field(default=None, ge=0, le=MAX_DRAIN_TIMEOUT_S)
    restart: Literal["always", "on-failure"] = "always"
    read_only: bool = False
    tmpfs: dict[ContainerPath, str] = {}
    code_volumes: tuple[str, ...] = ()
    shm_bytes: int = Field(default=0, ge=0)
    cpu_limit_millis: int = Field(default=0, ge=0, le=MAX_CPU_LIMIT_MILLIS)
    pids: int = Field(default=DEFAULT_PIDS_LIMIT, ge=1, le=MAX_TASK_PIDS_LIMIT)
    bandwidth_bps: BandwidthLimit = 0
    ulimits: dict[str, Ulimit] = {}
    sysctls: dict[SysctlName, str] = {}
    groups: tuple[str, ...] = ()
    cap_drop: tuple[str, ...] = ()
    oom_score: int = Field(default=0, ge=0, le=1000)
    runtime: str | None = Field(default=None, pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,127}$")
    labels: dict[LabelKey, str] = {}
