"""Turns the command tree into Typer commands and groups."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import typer
from typer.core import TyperGroup

from iarnet.cli.help import PlainHelpCommand

_EPILOG = "Global options: --json, --project, --context, --server and more. See `iarnet --help`."


@dataclass(frozen=True)
class Group:
    """Subcommands by name. `ls`, if there is one, is the default."""

    summary: str
    commands: Mapping[str, "Command"]


@dataclass(frozen=True)
class OptionsFirst:
    """A command whose options end at its first argument, because another program's command line follows."""

    function: Callable[..., None]
    has_global_options: bool = True


Command = Callable[..., None] | Group | OptionsFirst


class DefaultListGroup(TyperGroup):
    """Command group that defaults to `ls`, as in `iarnet apps` and `iarnet routes shop`."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Insert `ls` if the arguments name no subcommand."""
        takes_argument = any(parameter.param_type_name == "argument" for parameter in self.commands["ls"].params)
        is_for_list = not args or (
            (takes_argument or args[0][:1] == "-") and args[0] not in (*self.commands, "--help")
        )
        # During shell completion the arguments may be incomplete.
        if is_for_list and not ctx.resilient_parsing:
            args = ["ls", *args]
        return super().parse_args(ctx, args)


def add_commands(parent: typer.Typer, commands: Mapping[str, Command]) -> None:
    """Register commands, and the subcommands of groups, in the given order."""
    for name, command in commands.items():
        if isinstance(command, Group):
            parent.add_typer(_build_group(command), name=name)
        elif isinstance(command, OptionsFirst):
            epilog = _EPILOG if command.has_global_options else None
            settings = {"allow_interspersed_args": False}
            parent.command(name, cls=PlainHelpCommand, context_settings=settings, epilog=epilog)(command.function)
        else:
            parent.command(name, cls=PlainHelpCommand, epilog=_EPILOG)(command)


def _build_group(group: Group) -> typer.Typer:
    if "ls" in group.commands:
        summary = f"{group.summary}\n\nThe default command is `ls`."
        built = typer.Typer(help=summary, cls=DefaultListGroup, rich_markup_mode=None)
    else:
        built = typer.Typer(help=group.summary, no_args_is_help=True, rich_markup_mode=None)
    add_commands(built, group.commands)
    return built
