"""The CLI for `CliRunner`, which would otherwise build all commands again for each invocation."""

from collections.abc import Sequence
from typing import Any

import typer
from typer.core import TyperGroup
from typer.main import get_command

from iarnet.cli import main
from iarnet.cli.command_groups import HELP_OPTIONS, walk_commands
from iarnet.cli.program import reorder_arguments

_COMMAND = get_command(main.app)
GROUPS = {path: each for path, each in walk_commands(_COMMAND) if isinstance(each, TyperGroup)}
LEAVES = {path: each for path, each in walk_commands(_COMMAND) if path not in GROUPS}


class _BuiltGroup(TyperGroup):
    def __new__(cls, **_: Any) -> Any:
        return _COMMAND


app = typer.Typer(cls=_BuiltGroup, callback=lambda: None, add_completion=False)


def find_usage_error(words: Sequence[str], *, is_complete: bool = False) -> str:
    """Parse a command line without running it, and return its usage error or "".

    Values are not checked, because they may be placeholders. Unless `is_complete`, required ones may be left out.
    """
    command: Any = _COMMAND
    ctx = typer.Context(command, info_name="iarnet", **command.context_settings)
    args = [word for word in reorder_arguments(ctx, list(words)) if word not in HELP_OPTIONS]
    try:
        args = command.make_parser(ctx).parse_args(args)[1]
        while isinstance(command, TyperGroup):
            if not args:
                return ""
            name, command, args = command.resolve_command(ctx, ["ls", *args] if args[0].startswith("-") else args)
            ctx = typer.Context(command, ctx, name)
        values, extra, _ = command.make_parser(ctx).parse_args(command.mark_end_of_options(args))
    except typer.TyperException as error:
        return error.message if is_complete or "requires an argument" not in error.message else ""
    if extra:
        return f"Unexpected arguments: {extra}"
    missing = [each.name for each in command.params if each.required and values.get(each.name) in (None, ())]
    return f"Missing: {missing}" if missing and is_complete else ""
