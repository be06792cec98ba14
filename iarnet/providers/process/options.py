"""The options of the process provider, derived from the node's settings."""

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from pydantic import BaseModel

from iarnet.config.settings import Settings
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.resources import MIB
from iarnet.providers.docker.factory import default_docker_sockets
from iarnet.providers.kubernetes.credentials import SERVICE_ACCOUNT_DIRECTORY

_ROOT_WORK_DIR = Path("/var/lib/iarnet-tasks")
_CREDENTIAL_SETTINGS = ("key_file", "token_file", "kubeconfig")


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
    urls = (settings.docker.host, *default_docker_sockets(Path.home(), os.getuid()))
    private_paths = [settings.data_dir, settings.workspace_dir, *config_files, *_list_credential_files(settings)]
    private_paths += [Path(url.removeprefix("unix://")) for url in urls if url.startswith("unix://")]
    if not settings.shares_store:
        private_paths.append(Path(settings.database_url.partition(":///")[2].partition("?")[0] or settings.data_dir))
    return ProcessOptions(
        work_dir=process.work_dir or (_ROOT_WORK_DIR if os.geteuid() == 0 else settings.data_dir / "process-files"),
        private_paths=tuple(path.absolute() for path in (*private_paths, SERVICE_ACCOUNT_DIRECTORY)),
        read_only_paths=tuple(path.absolute() for path in process.read_only_paths),
        bubblewrap=process.bubblewrap,
        has_network=process.network,
        egress=settings.egress,
        max_processes=process.max_processes,
        log_bytes=settings.tasks.max_log_bytes,
    )


def _list_credential_files(section: BaseModel) -> Iterator[Path]:
    for name, value in section:
        if isinstance(value, BaseModel):
            yield from _list_credential_files(value)
        elif isinstance(value, Path) and name.endswith(_CREDENTIAL_SETTINGS):
            yield value
