"""The CLI for `CliRunner`, which would otherwise build all commands again for each invocation."""

from typing import Any

import typer
from typer.core import TyperGroup
from typer.main import get_command

from iarnet.cli import main

_COMMAND = get_command(main.app)


class _BuiltGroup(TyperGroup):
    def __new__(cls, **_: Any) -> Any:
        return _COMMAND


app = typer.Typer(cls=_BuiltGroup, callback=lambda: None, add_completion=False)
