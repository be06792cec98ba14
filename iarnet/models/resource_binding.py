"""Bindings, which give an application access to a managed resource (decision 0183)."""

from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.errors import NotFound
from iarnet.models.base import AppName, ComponentName, StrictBoolean, Timestamp, Value, WorkflowRequest
from iarnet.models.component import EnvVar, SharedMount
from iarnet.models.container import ContainerPath

BindingPhase = Literal["copying", "bound", "unbinding"]
"""While `copying`, the replaced component runs without its clients. While `unbinding`, revisions ignore it."""

VariablePrefix = Annotated[str, StringConstraints(pattern=r"^([A-Za-z_][A-Za-z0-9_]{0,63})?$")]


class BindingOptions(Value):
    """How a resource is bound to an application."""

    resource: AppName = Field(examples=["main"])
    components: tuple[ComponentName, ...] = Field(
        default=(),
        max_length=100,
        description="The components that get it. By default, all except databases, caches and queues, or with "
        "`replaces`, the clients of that component.",
    )
    prefix: VariablePrefix = Field(default="", description="Put before the name of each environment variable.")
    replaces: ComponentName | None = Field(
        default=None, description="A database of the application that the resource replaces. Its volumes are kept."
    )
    copy_data: StrictBoolean | None = Field(
        default=None,
        description="Whether to replace all data in the resource with that of `replaces`. Required if it has data.",
    )
    path: ContainerPath | None = Field(default=None, description="Where a file resource is mounted.")
    read_only: StrictBoolean = Field(default=False, description="Mount a file resource read-only.")

    @model_validator(mode="after")
    def _require_replaced_component(self) -> Self:
        if self.copy_data is not None and not self.replaces:
            raise ValueError("copy_data needs replaces")
        if self.replaces in self.components:
            raise ValueError("the replaced component cannot be one of components")
        return self


class ResourceBinding(BindingOptions):
    """A stored binding, with all that planning needs to know about its resource.

    Attributes:
        env: The resource's variables, without the prefix. See `format_address_placeholder` for its address.
        port: The resource's port, if it is reached through a firewall rule.
        access_port: That rule's port at the gateway. The store assigns it.
        mount: The resource's volume, if components mount it.
        is_exclusive: Only one process may write to `mount`.
    """

    app: AppName
    phase: BindingPhase = "bound"
    env: tuple[EnvVar, ...] = ()
    port: int | None = None
    access_port: int | None = None
    mount: SharedMount | None = None
    is_exclusive: bool = False
    created_at: Timestamp
    created_by: str

    def find_conflict(self, other: "ResourceBinding") -> str:
        """Return why this binding cannot be added while the resource has `other`, or ""."""
        if self.phase == "copying":
            return "a copy would replace the data that it uses"
        if other.phase == "copying":
            return "its data is being copied"
        if self.is_exclusive and not (self.read_only and other.read_only):
            return "it allows either one writer or several readers"
        return ""


class BindRequest(BindingOptions, WorkflowRequest):
    """Input of `BindResource`."""

    app: AppName


class UnbindRequest(WorkflowRequest):
    """Input of `UnbindResource`. `restore_replaced` confirms that a replaced component returns with its old data."""

    app: AppName
    resource: AppName
    restore_replaced: bool = False


class BindingResult(Value):
    """Result of `BindResource` and `UnbindResource`. `revision` is 0 if the application is not running."""

    app: AppName
    resource: AppName
    revision: int = 0
    notes: tuple[str, ...] = ()


class RotateRequest(WorkflowRequest):
    """Input of `RotateCredentials`."""

    resource: AppName


class RotationResult(Value):
    """Result of `RotateCredentials`: the applications that were restarted, in order."""

    resource: AppName
    restarted: tuple[AppName, ...] = ()


def format_address_placeholder(resource: str, part: Literal["host", "port"]) -> str:
    """Return the text that stands for a part of a resource's address, which depends on the client's provider."""
    return f"{{{{{resource}.{part}}}}}"


def binding_not_found_error(app: str, resource: str) -> NotFound:
    """Return the error for a binding that does not exist."""
    hint = f"List its bindings with `iarnet resources bindings {app}`."
    return NotFound(f"{resource} is not bound to {app}.", where=resource, hint=hint)
