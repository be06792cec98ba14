"""The required variables of an application that have no value. They are reported together."""

from collections.abc import Iterable, Sequence

from iarnet.errors import MissingVariable
from iarnet.models.analysis import Analysis, format_location
from iarnet.models.component import Component
from iarnet.models.deployment import UnsetVariable
from iarnet.models.variables import UNSET_VALUE, format_variable_key, is_sensitive


def list_unset_variables(analysis: Analysis, components: Iterable[Component] = ()) -> tuple[UnsetVariable, ...]:
    """Return the required variables that the analyzed Compose project and `components` lack, in that order."""
    locations = {each.fact: each.location for each in reversed(analysis.evidence)}
    interpolated = {each.name: each for each in analysis.compose_variables.missing}
    found = [
        UnsetVariable(name=name, location=format_location(each.file, each.line), message=each.message)
        for name, each in interpolated.items()
    ]
    found += [
        UnsetVariable(
            name=each.name,
            component=c.name,
            location=locations.get(format_variable_key(each.name, c.name)) or locations.get(f"{c.name}.env", ""),
        )
        for c in components
        for each in c.env
        if each.required and not each.is_set
        if not (each.name in interpolated and each.name in _list_declared(analysis, c))
    ]
    return tuple(each.model_copy(update={"sensitive": is_sensitive(each.name)}) for each in found)


def check_required_variables(app: str, unset: Sequence[UnsetVariable]) -> None:
    """Raise `MissingVariable` for these variables, if there are any, with one command that sets them all."""
    if not unset:
        return
    described: dict[str, str] = {}
    for each in unset:
        place, reason = each.location and f" ({each.location})", each.message and f": {each.message}"
        described.setdefault(each.name, f"{each.name}{place}{reason}")
    hint = f"Run {format_setting_command(app, unset)}. In a terminal, `iarnet deploy {app}` asks for the values."
    if any(each.component for each in unset):
        hint += f" If a component does not need a variable, give it the value {UNSET_VALUE}."
    raise MissingVariable(
        f"Required variables are not set: {'; '.join(described.values()).removesuffix('.')}.",
        where=unset[0].location or format_variable_key(unset[0].name, unset[0].component),
        hint=hint,
        variables=tuple(each.model_dump() for each in unset),
    )


def format_setting_command(app: str, unset: Sequence[UnsetVariable], placeholder: str = "VALUE") -> str:
    """Return the command that sets the variables, in backticks. It stores the sensitive ones as secrets."""
    options = [
        f"--set {format_variable_key(each.name, each.component)}={placeholder}"
        if each.component
        else f"--env {each.name}={placeholder}"
        for each in unset
        if not each.sensitive
    ]
    if lines := dict.fromkeys(f"{each.name}={placeholder}" for each in unset if each.sensitive):
        command = " ".join((f"iarnet deploy {app}", *options, "--secret-env-file FILE"))
        return f"`{command}`, where FILE is outside the repository and has a line for each secret: {', '.join(lines)}"
    return f"`iarnet deploy {app} {' '.join(options)}`"


def _list_declared(analysis: Analysis, component: Component) -> set[str]:
    """Return the variables that a Compose file declares for a component, and which it fills in itself."""
    prefix = format_variable_key("", component.name)
    return {each.fact.removeprefix(prefix) for each in analysis.evidence if each.detector == "compose"}
