"""Changes that an image or a container makes to the user's source code or configuration."""

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.container import ContainerFile


class SourceRewrite(Value):
    """One change to a file of the repository. The repository itself is never modified.

    Attributes:
        file: Path in the repository. A directory stands for the files that are built from it.
        old: The replaced text, or `""` if the file is added.
        reason: The problem that the change solves, as a sentence without a final period.
        step: Text that identifies the lines of `dockerfile_inline` that make the change.
        container_file: The file that makes the change instead of a Dockerfile line.
    """

    file: str
    line: int | None = Field(default=None, ge=1)
    old: str = ""
    new: str
    reason: str
    step: str = ""
    container_file: ContainerFile | None = None
