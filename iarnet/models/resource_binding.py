"""Bindings, which give an application access to a managed resource or a model (decisions 0183 and 0335)."""

from typing import Annotated, Any, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.errors import Conflict, NotFound
from iarnet.models.base import AppName, ComponentName, StrictBoolean, Timestamp, Value, WorkflowRequest
from iarnet.models.change_lock import Initiator
from iarnet.models.component import EnvVar, SharedMount
from iarnet.models.container import ContainerPath
from iarnet.models.devices import ModelName
from iarnet.models.model_binding import name_model_binding

BindingPhase = Literal["copying", "bound", "unbinding"]
"""While `copying`, the replaced component runs without its clients. While `unbinding`, revisions ignore it."""

VariablePrefix = Annotated[str, StringConstraints(pattern=r"^([A-Za-z_][A-Za-z0-9_]{0,63})?$")]


class BindingOptions(Value):
    """How a resource or a model is bound to an application."""

    resource: AppName = Field(
        default="",
        validate_default=False,
        description="Omit it with `model`, from which it is then derived.",
        examples=["main"],
    )
    model: ModelName | None = Field(default=None, description="A model of any trusted node.", examples=[None])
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

    @property
    def title(self) -> str:
        """The name of the model or the resource."""
        return self.model or self.resource

    @model_validator(mode="before")
    @classmethod
    def _derive_resource(cls, data: Any) -> Any:
        if isinstance(data, dict) and isinstance(data.get("model"), str) and not data.get("resource"):
            return data | {"resource": name_model_binding(data["model"])}
        return data

    @model_validator(mode="after")
    def _require_one_subject(self) -> Self:
        if not self.resource or (self.model and self.resource != name_model_binding(self.model)):
            raise ValueError("needs either resource or model")
        if self.model and (self.replaces or self.path or self.read_only):
            raise ValueError("replaces, path and read_only do not apply to a model")
        return self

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
        password_secret: The stored name of the resource's password, if it has one.
        port: The resource's port, if it is reached through a firewall rule.
        access_port: That rule's port at the gateway. The store assigns it.
        read_port: The port of a replicated resource that leads to its replicas. It has a rule of its own.
        read_access_port: That rule's port at the gateway.
        mount: The resource's volume, if components mount it.
        is_exclusive: Only one process may write to `mount`.
    """

    app: AppName
    phase: BindingPhase = "bound"
    env: tuple[EnvVar, ...] = ()
    password_secret: str | None = None
    port: int | None = None
    access_port: int | None = None
    read_port: int | None = None
    read_access_port: int | None = None
    mount: SharedMount | None = None
    is_exclusive: bool = False
    created_at: Timestamp
    created_by: str

    def list_variables(self) -> list[EnvVar]:
        """Return the variables under the names that components get."""
        return [variable.model_copy(update={"name": self.prefix + variable.name}) for variable in self.env]

    def require_compatible(self, other: "ResourceBinding") -> None:
        """Raise `Conflict` if this binding cannot be added while its resource has `other`."""
        if reason := self._find_conflict(other):
            hint = f"Bind another resource, or run `iarnet resources unbind -a {other.app} {self.resource}`."
            raise Conflict(f"{self.resource} is bound to {other.app}, and {reason}.", where=self.resource, hint=hint)

    def _find_conflict(self, other: "ResourceBinding") -> str:
        if self.phase == "copying":
            return "a copy would replace the data that it uses"
        if other.phase == "copying":
            return "its data is being copied"
        if self.is_exclusive and not (self.read_only and other.read_only):
            return "it allows either one writer or several readers"
        return ""


class AppliedBinding(Value):
    """A binding as a revision has it, and the components that it applies to."""

    binding: ResourceBinding
    components: tuple[ComponentName, ...] = ()


class BindRequest(BindingOptions, WorkflowRequest):
    """Input of `BindResource`. `may_add_capabilities` is passed on to the application's changes."""

    app: AppName
    may_add_capabilities: bool = True


class UnbindRequest(WorkflowRequest):
    """Input of `UnbindResource`. `restore_replaced` confirms that a replaced component returns with its old data."""

    app: AppName
    resource: AppName
    restore_replaced: bool = False
    may_add_capabilities: bool = True


class BindInput(Value):
    """Input of the activity that stores a binding. `time` makes a repeated call store the same one."""

    request: BindRequest
    actor: str
    time: Timestamp


class BindingUpdate(Value):
    """A binding's next phase. None deletes it."""

    app: AppName
    resource: AppName
    phase: BindingPhase | None


class CopyRequest(WorkflowRequest):
    """Input of `CopyData`, which serves the binding of `resource` to `app` while that is in the phase `copying`."""

    app: AppName
    resource: AppName


class CopyResult(Value):
    """Result of `CopyData`: the resource that now has the data."""

    resource: str


class BindingResult(Value):
    """Result of `BindResource` and `UnbindResource`. `revision` is 0 if the application is not running."""

    app: AppName
    resource: AppName
    revision: int = 0
    notes: tuple[str, ...] = ()


class RotateRequest(WorkflowRequest):
    """Input of `RotateCredentials` and `ChangePassword`. `resume` only restarts what has an earlier password."""

    resource: AppName
    resume: bool = False


class PasswordSwitch(Value):
    """A resource whose server has its new password. `revision` is the one to restart."""

    revision: int
    is_replicated: bool = False


class RestartQuery(Value):
    """An application that may run with an earlier password of a resource."""

    app: AppName
    resource: AppName
    initiator: Initiator = "user"


class RotationResult(Value):
    """Result of `RotateCredentials`: the applications that were restarted, in order."""

    resource: AppName
    restarted: tuple[AppName, ...] = ()
    notes: tuple[str, ...] = ()


def format_address_placeholder(resource: str, part: Literal["host", "port", "read_port"]) -> str:
    """Return the text that stands for a part of a resource's address, which depends on the client's provider."""
    return f"{{{{{resource}.{part}}}}}"


def binding_not_found_error(app: str, resource: str) -> NotFound:
    """Return the error for a binding that does not exist."""
    hint = f"List its bindings with `iarnet resources bindings {app}`."
    return NotFound(f"{resource} is not bound to {app}.", where=resource, hint=hint)
