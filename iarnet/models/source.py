"""Git sources of applications, and their fetched snapshots."""

from pydantic import Field
from pydantic.json_schema import SkipJsonSchema

from iarnet.models.base import AppName, Timestamp, Value

UPLOAD_URL_PREFIX, IMAGE_URL_PREFIX = "upload:", "upload:image/"


class GitSource(Value):
    """A Git repository and the part of it to deploy.

    `ref` is a branch, tag or commit; empty selects the default branch. `credential` is the name of a stored secret (a
    token for HTTPS, a private key for SSH), never the value. `subdir` restricts the application to a directory of the
    repository. With a `declaration`, the source is generated: that text is its `iarnet.yaml`, and `url` only
    names it. A `url` that begins with `upload:` is also only a name, and `ref` is then the commit of an upload.
    """

    url: str = Field(min_length=1, max_length=2048)
    ref: str = Field(default="", max_length=255)
    credential: str | None = None
    subdir: str = ""
    declaration: SkipJsonSchema[str] = Field(default="", repr=False, exclude_if=lambda text: not text)
    # The path and the content of each further file of a generated source.
    files: SkipJsonSchema[tuple[tuple[str, str], ...]] = Field(default=(), repr=False, exclude_if=lambda all: not all)

    @property
    def is_upload(self) -> bool:
        """Whether the code is in the node's store instead of a Git repository."""
        return self.url.startswith(UPLOAD_URL_PREFIX)


class SourceEdit(Value):
    """The objects of a commit that was saved on a node and exists in no remote repository.

    `pack` is a thin Git pack, in Base64, with all objects that were added since the upstream commit `base`.
    """

    base: str = Field(pattern=r"^[0-9a-f]{40}$")
    pack: str = Field(repr=False)


class SourceSnapshot(Value):
    """A fetched or saved commit. `commit` and `tree` are hex object IDs in the node's Git object store.

    `fetched_at` is when it was last requested, so the newest snapshot is the wanted one even after a return to an
    older commit. `edit` is set if the commit was saved on a node.
    """

    app: AppName
    git: GitSource
    commit: str = Field(pattern=r"^[0-9a-f]{40}([0-9a-f]{24})?$")
    tree: str = Field(pattern=r"^[0-9a-f]{40}([0-9a-f]{24})?$")
    message: str = ""
    author: str = ""
    fetched_at: Timestamp
    edit: SourceEdit | None = None

    @property
    def app_tree(self) -> str:
        """The application's tree in Git notation, `tree` or `tree:subdir`. It is the key of the analysis."""
        return f"{self.tree}:{self.git.subdir}" if self.git.subdir else self.tree


class RemoteRefs(Value):
    """The branches and tags of a remote repository, sorted by name. `default_branch` is empty if it has none."""

    default_branch: str = Field(examples=["main"])
    branches: tuple[str, ...] = Field(examples=[["develop", "main"]])
    tags: tuple[str, ...] = Field(examples=[["v1.0.0"]])
    # The commit of every branch, however many there are.
    heads: SkipJsonSchema[dict[str, str]] = Field(default={}, exclude=True)
