"""Prompts for the required variables that a deployment lacks."""

import sys
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

import typer

from iarnet.cli.session import CliSession
from iarnet.errors import IarnetError


def can_ask_for_variables(session: CliSession, error: IarnetError) -> bool:
    """Return whether the error lists variables, and a person can enter them."""
    return bool(error.variables) and session.output.err.is_terminal and sys.stdin.isatty() and not session.output.json


def ask_for_variables(session: CliSession, error: IarnetError) -> dict[str, object]:
    """Ask once for each name in the error, and return the body of the retry that sets them on the same commit."""
    from iarnet.models.variables import UNSET_VALUE, format_variable_key

    uses: dict[str, list[Mapping[str, Any]]] = defaultdict(list)
    for variable in error.variables:
        uses[variable["name"]].append(variable)
    session.output.print_note(error.message, style="yellow")
    fields: dict[str, dict[str, Any]] = defaultdict(dict)
    for name, variables in uses.items():
        value = _ask(name, variables)
        is_secret = bool(value) and variables[0]["sensitive"]
        for component in (each["component"] for each in variables):
            if not component:
                fields["secret_env" if is_secret else "env"][name] = value
            elif is_secret:
                fields["component_secret_env"].setdefault(component, {})[name] = value
            else:
                fields["settings"][format_variable_key(name, component)] = value or UNSET_VALUE
    return {**fields, "fetch": False}


def _ask(name: str, variables: list[Mapping[str, Any]]) -> str:
    # Analysis can be wrong about code, but not about a Compose file.
    is_optional, is_hidden = all(each["component"] for each in variables), variables[0]["sensitive"]
    remarks = [*(["secret"] if is_hidden else []), *(["Enter leaves it unset"] if is_optional else [])]
    label = f"{name} ({'; '.join(remarks)})" if remarks else name
    default = "" if is_optional else None
    return str(typer.prompt(label, default=default, show_default=False, hide_input=is_hidden, err=True))
