"""Transfers of files between a client and a volume (decision 0320)."""

from typing import Literal

from pydantic import Field

from iarnet.models.base import AppName, Value, WorkflowRequest
from iarnet.models.volume_helper import HelperVolume, VolumeHelper

TRANSFER_WORKFLOW = "TransferFiles"
# The purpose of other helpers may be the name of a component, which has no space.
TRANSFER_PURPOSE = "file transfer"
RENEWAL_INTERVAL_S = 30.0
IDLE_TIMEOUT_S = 3 * RENEWAL_INTERVAL_S


class TransferRequest(WorkflowRequest):
    """Input of `TransferFiles`. `node` is the node's name, if the caller knows it."""

    app: AppName
    key: str
    provider_id: str
    writable: bool = False
    node: str = ""

    def build_helper(self, workflow_id: str, run_id: str) -> VolumeHelper:
        """Return the helper of a run."""
        return VolumeHelper(
            app=self.app,
            provider_id=self.provider_id,
            volumes=(HelperVolume(key=self.key),),
            workflow_id=workflow_id,
            run_id=run_id,
            purpose=TRANSFER_PURPOSE,
            writable=self.writable,
        )


class VolumeFile(Value):
    """An entry of a directory in a volume. Only a file has a size."""

    name: str = Field(max_length=1024, examples=["train.csv"])
    type: Literal["directory", "file", "symlink", "special"]
    size_bytes: int = Field(ge=0)


class VolumeFileList(Value):
    """The first 1,000 entries of a directory by name, and the number of all."""

    files: list[VolumeFile]
    count: int = Field(ge=0)


class FileState(Value):
    """How much of a file a volume has."""

    is_complete: bool
    partial_bytes: int = Field(ge=0)


class StoredVolumeFile(Value):
    """A file as the volume has received it."""

    size_bytes: int = Field(ge=0)
    sha256: str = Field(pattern=r"^[0-9a-f]{64}$", examples=["0" * 64])
