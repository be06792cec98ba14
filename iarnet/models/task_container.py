"""The container options of tasks and claims, and the defaults that follow from their size."""

import math
from typing import Self

from pydantic import Field, model_validator

from iarnet.models.base import Value
from iarnet.models.container import (
    DEFAULT_PIDS_LIMIT,
    MEMORY_BYTES_PER_PID,
    ContainerOptions,
    ContainerPath,
    HostName,
    IpAddress,
    SysctlName,
    Ulimit,
    compute_max_pids_limit,
)
from iarnet.models.peer_workloads import find_container_refusal

MAX_DEFAULT_PIDS_LIMIT = 16_384


class TaskContainerOptions(Value):
    """The options of `ContainerOptions` that apply to a task. They are limited to what needs no permission."""

    ulimits: dict[str, Ulimit] = Field(default={}, max_length=16)
    tmpfs: dict[ContainerPath, str] = Field(default={}, max_length=32)
    sysctls: dict[SysctlName, str] = Field(default={}, max_length=32)
    groups: tuple[str, ...] = Field(default=(), max_length=64)
    cap_drop: tuple[str, ...] = Field(default=(), max_length=64)
    extra_hosts: dict[HostName, IpAddress] = Field(default={}, max_length=256)
    dns_search: tuple[str, ...] = Field(default=(), max_length=32)
    dns_options: tuple[str, ...] = Field(default=(), max_length=32)
    stop_signal: str | None = Field(default=None, pattern=r"^[A-Za-z0-9+-]{1,20}$")

    @model_validator(mode="after")
    def _require_unprivileged(self) -> Self:
        options = dict(self)
        if any(options.values()) and (refusal := find_container_refusal(ContainerOptions(**options))):
            raise ValueError(f"a task cannot have {refusal.request}")
        return self


def compute_pids_limit(cpu_millis: int, memory_bytes: int) -> int:
    """Return the default limit on processes and threads: 512 for each core, or one for each 2 MiB if that is more."""
    wanted = max(DEFAULT_PIDS_LIMIT * math.ceil(cpu_millis / 1000), memory_bytes // MEMORY_BYTES_PER_PID)
    return min(wanted, MAX_DEFAULT_PIDS_LIMIT, compute_max_pids_limit(memory_bytes))
