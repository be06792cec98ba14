"""Settings for retention."""

from pydantic import Field

from iarnet.config.quantities import SizeBytes
from iarnet.models.base import Value
from iarnet.models.retention import RetentionPolicy

_DEFAULTS = RetentionPolicy()


class RetentionSettings(Value):
    """How much of each application's past is kept."""

    automatic: bool = Field(default=True, description="prune after deployments and every hour")
    images: int = Field(default=_DEFAULTS.images, ge=2, description="deployed versions whose images are kept")
    commits: int = Field(default=_DEFAULTS.commits, ge=2, description="deployed commits that are kept on disk")
    # Planning and rollbacks read the last 50 deployments.
    deployments: int = Field(
        default=_DEFAULTS.deployments, ge=50, description="deployments that are kept, with their revisions"
    )
    events: int = Field(default=_DEFAULTS.events, ge=100, description="events that are kept")
    build_cache_bytes: SizeBytes | None = Field(
        default=None,
        alias="build_cache",
        description="size limit of each engine's whole build cache, including that of other programs, such as `20Gi`",
    )
    saved_files_days: float = Field(
        default=_DEFAULTS.saved_files_days,
        gt=0,
        le=3650,
        description="days for which the files that a removed instance wrote outside its volumes are kept",
    )
    saved_files_bytes: SizeBytes = Field(
        default=_DEFAULTS.saved_files_bytes,
        alias="saved_files_size",
        description="size limit of one instance's saved files; above it, the stopped container is kept",
    )

    def to_policy(self) -> RetentionPolicy:
        """Return the limits."""
        return RetentionPolicy(**{name: getattr(self, name) for name in RetentionPolicy.model_fields})
