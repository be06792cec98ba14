"""Settings for access to the data of volumes."""

from pydantic import Field

from iarnet.config.quantities import SizeBytes
from iarnet.models.base import Value
from iarnet.models.resources import GIB
from iarnet.models.task_volumes import MAX_HOST_DIRECTORIES, HostDirectory
from iarnet.models.volume_helper import HELPER_IMAGE


class VolumeSettings(Value):
    """The storage of workloads, and the containers through which backups and moves read and write volumes."""

    helper_image: str = Field(
        default=HELPER_IMAGE,
        pattern=r"^\S+$",
        description="image of the containers that read and write volumes for backups and moves",
    )
    default_allowance_bytes: SizeBytes = Field(
        default=GIB,
        alias="default_allowance",
        description="storage above which a workload without a request can be stopped for filling the disk",
    )
    host_directories: tuple[HostDirectory, ...] = Field(
        default=(),
        max_length=MAX_HOST_DIRECTORIES,
        description="directories of this machine that tasks and claims may mount read-only, as `{path: /srv/data}`; "
        "with `peers: true`, also those of other members",
    )
