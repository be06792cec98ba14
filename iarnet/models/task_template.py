"""Task templates: stored task specs with parameters."""

import re
from collections.abc import Mapping
from typing import Annotated, Self

from pydantic import Field, StringConstraints, ValidationError, model_validator

from iarnet.errors import InvalidInput
from iarnet.models.base import ComponentName, Timestamp, Value
from iarnet.models.project import DEFAULT_PROJECT, ProjectName
from iarnet.models.task import TaskSpec

_NAME = r"[A-Za-z_][A-Za-z0-9_]{0,63}"
_PLACEHOLDER = re.compile(rf"\{{\{{ *({_NAME}) *\}}\}}")
_MAX_PARAMETERS = 64
_MAX_SUBSTITUTED_CHARACTERS = 2**20

ParameterName = Annotated[str, StringConstraints(pattern=rf"^{_NAME}$")]
ParameterValue = Annotated[str, StringConstraints(pattern=r"^[^\x00]*$", max_length=64 * 1024)]
TemplateArguments = Annotated[dict[ParameterName, ParameterValue], Field(max_length=_MAX_PARAMETERS)]


class TaskTemplateDefinition(Value):
    """A task spec whose command and environment values may contain placeholders such as `{{name}}`.

    `parameters` maps each placeholder's name to its default. A parameter that is null or not listed is required.
    """

    description: Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]*$", max_length=500)] = ""
    spec: TaskSpec
    parameters: dict[ParameterName, ParameterValue | None] = Field(default={}, max_length=_MAX_PARAMETERS)

    @model_validator(mode="after")
    def _require_usable_template(self) -> Self:
        used = set(_list_placeholders(self.spec))
        if unused := self.parameters.keys() - used:
            raise ValueError(f"parameter {min(unused)} is used in neither command nor env")
        if len(used) > _MAX_PARAMETERS:
            raise ValueError(f"a template can have at most {_MAX_PARAMETERS} parameters")
        others = (self.spec.image, self.spec.user, self.spec.working_dir, *(self.spec.entrypoint or ()))
        if any(_PLACEHOLDER.search(text or "") for text in (*others, *self.spec.secrets.values())):
            raise ValueError("placeholders are replaced only in command and env")
        # Both refer to things that expire, while a template is kept.
        for name in ("depends_on", "inputs"):
            if getattr(self.spec, name):
                raise ValueError(f"{name} does not apply to a template; add it when you run the template")
        if self.spec.source and self.spec.source.is_upload:
            raise ValueError("the source of a template must be a Git URL, because an upload expires")
        return self

    def list_parameters(self) -> dict[str, str | None]:
        """Return the default of every placeholder, in the order of first use. None means that it is required."""
        return {name: self.parameters.get(name) for name in _list_placeholders(self.spec)}


class TaskTemplate(TaskTemplateDefinition):
    """A stored template. Its `parameters` are complete, and `actor` stored this version."""

    name: ComponentName
    project: ProjectName = DEFAULT_PROJECT
    actor: str
    updated_at: Timestamp

    def render(self, arguments: Mapping[str, str]) -> TaskSpec:
        """Return the spec with its placeholders replaced. A value is never split, or searched for placeholders.

        Raises:
            InvalidInput: A parameter is unknown or missing, or the result is too long.
        """
        values = {name: value for name, value in self.parameters.items() if value is not None} | dict(arguments)
        hint = f"The parameters of template {self.name} are: {', '.join(self.parameters) or 'none'}."
        if unknown := values.keys() - self.parameters.keys():
            raise InvalidInput(f"Unknown parameter {min(unknown)}.", where=f"parameters.{min(unknown)}", hint=hint)
        if missing := self.parameters.keys() - values.keys():
            where = f"parameters.{min(missing)}"
            raise InvalidInput(f"Parameter {min(missing)} needs a value.", where=where, hint=hint)
        too_long = InvalidInput("The parameter values are too long.", where="parameters", hint="Use an input file.")
        if sum(len(values[name]) for name in _list_placeholders(self.spec)) > _MAX_SUBSTITUTED_CHARACTERS:
            raise too_long

        def substitute(text: str) -> str:
            return _PLACEHOLDER.sub(lambda match: values[match[1]], text)

        command = [substitute(argument) for argument in self.spec.command]
        env = {name: substitute(value) for name, value in self.spec.env.items()}
        try:
            return TaskSpec.model_validate(dict(self.spec) | {"command": command, "env": env})
        except ValidationError:
            raise too_long from None


def build_template_key(project: str, name: str) -> str:
    """Return a template's key in the store and in change notices: `PROJECT/NAME`, or `NAME` by default."""
    return name if project == DEFAULT_PROJECT else f"{project}/{name}"


def _list_placeholders(spec: TaskSpec) -> list[str]:
    return [name for text in (*spec.command, *spec.env.values()) for name in _PLACEHOLDER.findall(text)]
