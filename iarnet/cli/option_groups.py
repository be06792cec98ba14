"""Groups of options that several commands share. Typer has none; it reads a command's options from its signature."""

import inspect
from collections.abc import Callable
from dataclasses import is_dataclass
from functools import wraps
from typing import Any


def expand_options(command: Callable[..., None]) -> Callable[..., None]:
    """Replace the command's keyword parameter whose type is a dataclass with the fields of that class."""
    own = inspect.signature(command).parameters
    (group,) = (each for each in own.values() if is_dataclass(each.annotation))
    shared = inspect.signature(group.annotation).parameters

    @wraps(command)
    def run_command(**arguments: Any) -> None:
        options = group.annotation(**{name: arguments.pop(name) for name in shared})
        command(**arguments, **{group.name: options})

    parameters = [each for name in own for each in (shared.values() if name == group.name else [own[name]])]
    run_command.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    run_command.__annotations__ = {each.name: each.annotation for each in parameters}
    return run_command
