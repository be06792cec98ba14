"""The source code of a task, and the build of its image (decision 0321)."""

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.source import UPLOAD_URL_PREFIX

BUILD_ATTEMPT = 0
"""The `attempt` of the log lines that a build writes."""


class TaskSource(Value):
    """The code from which a task's image is built. The fields are those of an application's source.

    Attributes:
        url: A Git URL, or `upload:NAME` for an upload.
        ref: A branch, tag or commit, or the commit of the upload. Empty selects the default branch.
        credential: The name of a stored Git token or deploy key.
        subdir: The directory of the repository to build.
    """

    url: str = Field(min_length=1, max_length=2048, examples=["https://github.com/acme/experiments.git"])
    ref: str = Field(default="", max_length=255)
    credential: str | None = Field(default=None, max_length=512)
    subdir: str = Field(default="", max_length=1024)

    @property
    def is_upload(self) -> bool:
        """Whether the code is in the node's store instead of a Git repository."""
        return self.url.startswith(UPLOAD_URL_PREFIX)


class TaskBuild(Value):
    """The build of a task's image. The elements of an array share it.

    Attributes:
        commit: The commit that the source's ref named when the build began.
        image: The name of the image. Like `commit`, it is empty until the ref has been resolved.
        architectures: Those for which the image exists. Empty until it has been built.
    """

    commit: str = ""
    image: str = ""
    architectures: tuple[str, ...] = ()
