"""Groups of options that several commands share. Typer has none; it reads a command's options from its signature."""

import inspect
from collections.abc import Callable
from dataclasses import is_dataclass
from functools import wraps
from typing import Any


def expand_options(command: Callable[..., None]) -> Callable[..., None]:
    """Replace each keyword parameter of the command whose type is a dataclass with the fields of that class."""
    own = inspect.signature(command).parameters
    names = [name for name, each in own.items() if is_dataclass(each.annotation)]
    groups = {name: inspect.signature(own[name].annotation).parameters for name in names}

    @wraps(command)
    def run_command(**arguments: Any) -> None:
        options = {
            group: own[group].annotation(**{name: arguments.pop(name) for name in shared})
            for group, shared in groups.items()
        }
        command(**arguments, **options)

    parameters = [each for name in own for each in (groups[name].values() if name in groups else [own[name]])]
    run_command.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    run_command.__annotations__ = {each.name: each.annotation for each in parameters}
    return run_command
