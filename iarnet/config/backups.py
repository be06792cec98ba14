"""Settings for backups."""

from pydantic import Field

from iarnet.config.sections import FilePath
from iarnet.models.base import Value


class BackupSettings(Value):
    """The restic program, and the defaults for backups."""

    restic: str = Field(default="restic", description="name or path of restic 0.14 or later")
    directory: FilePath | None = Field(
        default=None, description="directory of the backup target `local`; by default `backups` in the data directory"
    )
    nightly: bool = Field(default=True, description="give every new resource that holds data a nightly schedule")
