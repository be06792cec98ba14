"""The node's own files, directories and sockets, which no task may read."""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from pydantic import BaseModel

from iarnet.config.settings import Settings
from iarnet.errors import InvalidConfig
from iarnet.providers.docker.factory import default_docker_sockets
from iarnet.providers.kubernetes.credentials import SERVICE_ACCOUNT_DIRECTORY

_CREDENTIAL_SETTINGS = ("key_file", "token_file", "kubeconfig")
# These lead to the files of every process and container.
_SYSTEM_PATHS = ("/proc", "/sys", "/var/lib/docker", "/run/containerd")


def list_private_paths(settings: Settings, config_files: Sequence[Path]) -> tuple[Path, ...]:
    """Return the absolute paths for a node whose settings were read from `config_files`."""
    urls = (settings.docker.host, *default_docker_sockets(Path.home(), os.getuid()))
    paths = [settings.data_dir, settings.workspace_dir, *config_files, *_list_credential_files(settings)]
    paths += [Path(url.removeprefix("unix://")) for url in urls if url.startswith("unix://")]
    paths.append(settings.task_file_storage.directory)
    if not settings.shares_store:
        paths.append(Path(settings.database_url.partition(":///")[2].partition("?")[0] or settings.data_dir))
    return tuple(path.absolute() for path in (*paths, SERVICE_ACCOUNT_DIRECTORY))


def check_host_directories(settings: Settings, config_files: Sequence[Path]) -> None:
    """Raise `InvalidConfig` if one of `volumes.host_directories` is, contains or lies within a private path."""
    for each in settings.volumes.host_directories:
        offered = Path(each.path).resolve()
        for private in (*list_private_paths(settings, config_files), *map(Path, _SYSTEM_PATHS)):
            if offered.is_relative_to(private.resolve()) or private.resolve().is_relative_to(offered):
                raise InvalidConfig(
                    f"{each.path} cannot be offered to tasks, because that would expose {private}.",
                    where="volumes.host_directories",
                    hint="Offer a directory that holds only data.",
                )


def _list_credential_files(section: BaseModel) -> Iterator[Path]:
    for name, value in section:
        if isinstance(value, BaseModel):
            yield from _list_credential_files(value)
        elif isinstance(value, Path) and name.endswith(_CREDENTIAL_SETTINGS):
            yield value
