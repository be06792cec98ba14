"""Databases, stores and capacity as resources of their own (decision 0178)."""

from typing import Annotated, Literal

from pydantic import StringConstraints

from iarnet.errors import Conflict, NotFound
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.environment import PreviewOwner
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.quantity import format_size
from iarnet.models.replication import ReplicationReport

ManagedKind = Literal["template", "external", "capacity", "plugin"]
"""What stands behind a resource: an application of the same name, a URL, an allocation, or a plugin's code."""

ATTACHED_SERVER_TYPE = "openai"
"""The type of an external resource that is a model server. Its password is its API key."""

ResourceConfig = dict[str, bool | int | float | str]
_PlacementName = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x20\x7f,]{1,255}$")]


class ResourceHealth(Value):
    """The latest result of the health check of an external resource, a plugin's or a model server.

    Attributes:
        models: The AI models that an attached model server last listed.
        since: When it first had this result.
    """

    is_healthy: bool
    message: str = ""
    models: tuple[str, ...] = ()
    since: Timestamp


class ResourcePlacement(Value):
    """Where a resource is created. Null restricts nothing."""

    provider: _PlacementName | None = None
    region: _PlacementName | None = None
    pool: ComponentName | None = None


class ModelPreparation(Value):
    """The progress of a model server that has not answered its first request yet.

    Until the step `starting`, its instance only holds its capacity and its volume.
    """

    step: Literal["reserving", "downloading", "uploading", "starting"] = "reserving"
    done_bytes: int = 0
    total_bytes: int = 0

    def describe(self) -> str:
        """Return a sentence for lists of resources and replicas."""
        if self.step in ("reserving", "starting"):
            return "Reserving capacity." if self.step == "reserving" else "Loading the model."
        sizes = f"{format_size(self.done_bytes)}B of {format_size(self.total_bytes)}B"
        return f"{self.step.capitalize()} the weights: {sizes}."


class ManagedResource(Value):
    """A database, a store or capacity. Resources and applications share one name space.

    Attributes:
        type: The name of its type. An external resource is named after the protocol of its URL.
        settings: The value of every setting of its type, including defaults.
        url: The address of an external resource or a plugin's, without the password. See `password_secret`.
        has_password: Whether `url` had a password.
        allows_local: Whether `url` may name the node's machine or a private network, as an administrator's may.
        configured_by: The node whose configuration file declares it, if any.
        allocation_id: The allocation that holds its capacity.
        replication: The latest state of its members, while it runs with several replicas.
        last_primary: The member that was last seen as the primary, also while there is none or all are stopped.
        preview: The preview that has created it, with which it is deleted (decision 0264).
        is_deleting: Its deletion has begun, so nothing may be bound to it.
        is_upgrading: A major upgrade has begun and not ended, so nothing may write to it (decision 0180).
        upgrade_backup_id: The backup of that upgrade, once it is complete.
        model: For a type with an `engine`, the name by which clients request its model.
        preparation: Set until that model has answered its first request. Until then, it gets no others.
    """

    name: AppName
    project: str = DEFAULT_PROJECT
    kind: ManagedKind = "template"
    type: str
    settings: ResourceConfig = {}
    placement: ResourcePlacement = ResourcePlacement()
    url: str = ""
    has_password: bool = False
    allows_local: bool = False
    configured_by: str = ""
    allocation_id: str = ""
    health: ResourceHealth | None = None
    replication: ReplicationReport | None = None
    last_primary: str = ""
    preview: PreviewOwner | None = None
    is_deleting: bool = False
    is_upgrading: bool = False
    upgrade_backup_id: str = ""
    model: str = ""
    preparation: ModelPreparation | None = None
    actor: str = SYSTEM_ACTOR
    created_at: Timestamp

    @property
    def is_attached_server(self) -> bool:
        """Whether it is a model server that runs outside IARNet."""
        return self.kind == "external" and self.type == ATTACHED_SERVER_TYPE

    @property
    def is_model_server(self) -> bool:
        """Whether it serves AI models, inside or outside IARNet."""
        return bool(self.model) or self.is_attached_server

    @property
    def password_secret(self) -> str | None:
        """The stored name of the secret that holds the password of `url`, not percent-encoded."""
        return f"apps/{self.name}/.resource/password" if self.has_password else None

    @property
    def url_password_secret(self) -> str | None:
        """The stored name of the percent-encoded password, which bindings put into URLs."""
        return f"apps/{self.name}/.resource/url-password" if self.has_password else None

    def require_bindable(self, app: str) -> None:
        """Raise `Conflict` if it is being deleted, or would be deleted while `app` uses it."""
        name, hint = self.name, "Bind another resource."
        if self.is_deleting:
            raise Conflict(f"Resource {name} is being deleted.", where=name, hint=hint)
        if self.preview and self.preview.app != app:
            raise Conflict(f"Resource {name} is deleted with the preview {self.preview.app}.", where=name, hint=hint)

    def require_writable(self) -> None:
        """Raise `Conflict` during a major upgrade, which would lose what a new client writes."""
        if self.is_upgrading:
            hint = f"Wait until it is `ready`. If the upgrade has stopped, run `iarnet resources set {self.name}`."
            raise Conflict(f"Resource {self.name} is being upgraded.", where=self.name, hint=hint)


def resource_not_found_error(name: str) -> NotFound:
    """Return the error for a resource that does not exist."""
    return NotFound(f"Resource {name!r} not found.", where=name, hint="List resources with `iarnet resources ls`.")
