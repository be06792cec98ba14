"""Settings for tasks."""

from typing import Literal

from pydantic import Field

from iarnet.config.quantities import Seconds, SizeBytes
from iarnet.config.sections import FilePath
from iarnet.models.base import Value
from iarnet.models.resources import GIB, MIB
from iarnet.models.task import MAX_TIMEOUT_S
from iarnet.models.task_files import DEFAULT_MAX_FILES


class ProcessTaskSettings(Value):
    """The provider that runs tasks as processes on this machine."""

    enabled: bool = Field(default=True, description="run process tasks on this machine, if it can isolate them")
    network: bool = Field(
        default=True, description="let a process use this machine's network, including its loopback interface"
    )
    max_processes: int = Field(default=512, ge=8, le=2**20, description="processes and threads that a task may have")
    read_only_paths: tuple[FilePath, ...] = Field(
        default=(), description="paths that a sandbox shows in addition to the system directories"
    )
    work_dir: FilePath | None = Field(
        default=None,
        description="directory for the files of processes; by default /var/lib/iarnet-tasks for root, "
        "and otherwise in the data directory",
    )
    bubblewrap: str = Field(default="bwrap", description="name or path of the program that creates sandboxes")


class VmTaskSettings(Value):
    """The provider that runs tasks in virtual machines on this machine."""

    enabled: bool = Field(default=True, description="run virtual machines on this machine, if QEMU is installed")
    binary: str = Field(default="qemu-system-x86_64", description="name or path of QEMU's system emulator")
    accelerator: Literal["auto", "kvm", "tcg"] = Field(
        default="auto", description="`kvm`, `tcg` for emulation, or `auto` for KVM if a probe shows that it works"
    )
    network: bool = Field(
        default=False,
        description="let a guest open connections, including to this machine's loopback interface",
    )
    image_dir: FilePath | None = Field(
        default=None,
        description="directory of the disk images that tasks select by name; by default `vm-images` "
        "in the data directory",
    )
    max_image_bytes: SizeBytes = Field(
        default=10 * GIB, ge=MIB, alias="max_image_size", description="largest disk image that is downloaded"
    )
    max_cache_bytes: SizeBytes = Field(
        default=20 * GIB,
        ge=MIB,
        alias="max_cache_size",
        description="total size of downloaded disk images, beyond which the least recently used are deleted",
    )
    download_timeout_s: Seconds = Field(
        default=1800.0, ge=1, le=86400, alias="download_timeout", description="time limit of a disk image's download"
    )
    boot_timeout_s: Seconds = Field(
        default=240.0,  # less than a task's default timeout, which would hide the cause
        ge=0,
        le=86400,
        alias="boot_timeout",
        description="time in which a guest must start cloud-init, unless its task sets its own; 0 means none",
    )


class TaskSettings(Value):
    """Limits and defaults of the tasks that are submitted to this node."""

    max_concurrent: int = Field(
        default=10, ge=1, le=1000, description="tasks of this node that may run at a time, on all providers together"
    )
    timeout_s: Seconds = Field(
        default=300.0,
        ge=0,
        le=MAX_TIMEOUT_S,
        alias="timeout",
        description="run time after which a task is stopped, unless it sets its own; 0 means none",
    )
    cleanup: bool = Field(
        default=True, description="remove a task's instance when the task ends, rather than when it is removed"
    )
    max_log_bytes: SizeBytes = Field(
        default=10 * MIB,
        ge=MIB,
        alias="max_log_size",
        description="newest output that is kept of each task",
    )
    directory: FilePath | None = Field(
        default=None,
        description="directory of the uploads and outputs of tasks; by default `task-files` in the data directory",
    )
    max_files: int = Field(
        default=DEFAULT_MAX_FILES,
        ge=1,
        le=100_000,
        description="files and directories among a task's inputs, and likewise its outputs; also for peers' inputs",
    )
    retention_s: Seconds = Field(
        default=7 * 86400.0,
        ge=1,
        le=3650 * 86400,
        alias="retention",
        description="time after which a finished task is removed with its log and files",
    )
    failover_delay_s: Seconds = Field(
        default=60.0,
        ge=0,
        le=86400,
        alias="failover_delay",
        description="time for which a provider must be unreachable before claims, and tasks with retries, leave it",
    )
    process: ProcessTaskSettings = ProcessTaskSettings()
    vm: VmTaskSettings = VmTaskSettings()
