"""Retention: how much of an application's past a node keeps, and reports of what it removed (decision 0222)."""

from typing import Literal, NamedTuple

from pydantic import Field

from iarnet.models.base import Value, WorkflowRequest
from iarnet.models.deployment import DeploymentStatus
from iarnet.models.plan import ChangeCause

MAX_PRUNED_ITEMS = 2000
"""Keeps a report within the size limit of a workflow's result."""

PrunedKind = Literal[
    "image", "build-cache", "commit", "revision", "deployment", "import", "upload", "event", "saved-files"
]
PruneScope = Literal["retention", "images", "backups", "deleted-files"]
"""All that the retention policy covers, only its images and build cache, or deleted backups or saved files."""


class RetentionPolicy(Value):
    """The limits on the past of each application; see the `retention` settings. A null size means no limit."""

    images: int = 5
    commits: int = 20
    deployments: int = 100
    events: int = 10_000
    build_cache_bytes: int | None = None
    saved_files_days: float = 7
    saved_files_bytes: int = 100 * 1024 * 1024


class DeploymentOutcome(NamedTuple):
    """The part of a deployment that decides what is kept."""

    number: int
    cause: ChangeCause
    status: DeploymentStatus
    revision: int
    previous_revision: int


class StoredImage(Value):
    """An image on a provider.

    Attributes:
        name: The tag, digest reference or ID by which it is removed.
        size_bytes: Includes the layers that it shares with other images.
        digests: Its ID and the digests of its manifests.
        base: The built image to which it adds an overlay, or "".
        is_used: A container of any owner uses it, running or not.
    """

    name: str
    size_bytes: int = Field(ge=0)
    digests: tuple[str, ...] = ()
    base: str = ""
    is_used: bool = False


class ExpiredHistory(Value):
    """The records of an application to delete, unless its epoch is no longer `epoch`.

    `imports` are commits. The newest `kept_events` events stay.
    """

    app: str
    epoch: int
    deployments: tuple[int, ...]
    revisions: tuple[int, ...]
    imports: tuple[str, ...]
    kept_events: int


class PruneRequest(WorkflowRequest):
    """Input of `Prune`. `node` is the node's name, if the caller knows it."""

    node: str = ""
    scope: PruneScope = "retention"
    dry_run: bool = False


class PrunedItem(Value):
    """One image, or `count` objects of another kind. An image's size includes the layers that it shares."""

    kind: PrunedKind
    provider_id: str = Field(default="", examples=["local-docker"])
    app: str = Field(default="", examples=["shop"])
    name: str = Field(default="", examples=["iarnet/shop:c3feb16e37a45147"])
    count: int = 1
    size_bytes: int | None = None


class PruneProblem(Value):
    """Why a provider or an application was not pruned."""

    code: str = Field(examples=["ProviderUnavailable"])
    where: str = Field(examples=["rack-2"])
    message: str = Field(examples=["The provider is unreachable."])
    hint: str = ""


class PruneReport(Value):
    """The objects that a node has removed or, in a dry run, would remove.

    `items` is cut off after 2,000 entries, and `omitted` counts the rest. `busy_apps` were skipped because they are
    being changed.
    """

    node: str = Field(examples=["node-1"])
    items: tuple[PrunedItem, ...] = ()
    omitted: int = 0
    busy_apps: tuple[str, ...] = ()
    problems: tuple[PruneProblem, ...] = ()


class PurgeReport(PruneReport):
    """The report for the scope `backups`, which lists the IDs of `backups` instead of `items`."""

    backups: tuple[str, ...] = ()
