"""The options of the process provider, derived from the node's settings."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from iarnet.config.settings import Settings
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.resources import MIB
from iarnet.providers.host.private_paths import list_private_paths

_ROOT_WORK_DIR = Path("/var/lib/iarnet-tasks")


@dataclass(frozen=True)
class ProcessOptions:
    """The configuration of the process provider. See `ProcessTaskSettings`.

    Attributes:
        private_paths: The node's files, directories and sockets, which no task may read.
        log_bytes: How much of the newest output is kept at least.
    """

    work_dir: Path
    private_paths: tuple[Path, ...] = ()
    read_only_paths: tuple[Path, ...] = ()
    bubblewrap: str = "bwrap"
    has_network: bool = True
    egress: EgressSettings = DEFAULT_EGRESS
    max_processes: int = 512
    log_bytes: int = 10 * MIB


def build_process_options(settings: Settings, config_files: Sequence[Path]) -> ProcessOptions:
    """Return the options of a node whose settings were read from `config_files`."""
    process = settings.tasks.process
    return ProcessOptions(
        work_dir=process.work_dir or (_ROOT_WORK_DIR if os.geteuid() == 0 else settings.data_dir / "process-files"),
        private_paths=list_private_paths(settings, config_files),
        read_only_paths=tuple(path.absolute() for path in process.read_only_paths),
        bubblewrap=process.bubblewrap,
        has_network=process.network,
        egress=settings.egress,
        max_processes=process.max_processes,
        log_bytes=settings.tasks.max_log_bytes,
    )
