"""Turns the command tree into Typer commands and groups."""

from collections.abc import Callable, Iterator, Mapping, MutableMapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import typer
from typer.core import TyperGroup, TyperOption
from typer.main import get_group

from iarnet.cli.app_selection import add_app_selection
from iarnet.cli.help import PlainHelpCommand
from iarnet.cli.suggestions import suggest_commands, suggest_usage

ALIASES = {"list": "ls", "get": "show", "add": "create", "create": "add", "delete": "rm", "db": "resources"}
HELP_OPTIONS = ("--help", "-h")
_EPILOG = "Global options: --json, --project, --context, --server and more. See `iarnet --help`."


@dataclass(frozen=True)
class Group:
    """Subcommands by name. `ls`, if there is one, is the default."""

    summary: str
    commands: Mapping[str, "Command"]


@dataclass(frozen=True)
class OptionsFirst:
    """A command that ends with another program's command line. Options end at the argument with this index."""

    function: Callable[..., None]
    argument_index: int = 0


Command = Callable[..., None] | Group | OptionsFirst


class CommandGroup(TyperGroup):
    """Command group that accepts aliases, defaults to `ls`, and looks up an unknown command in the whole tree."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Insert `ls` if the arguments name no subcommand."""
        is_for_list = not args or (args[0].startswith("-") and args[0] not in HELP_OPTIONS)
        # During shell completion the arguments may be incomplete.
        if is_for_list and "ls" in self.commands and not ctx.resilient_parsing:
            args = ["ls", *args]
        return super().parse_args(ctx, args)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        """Return the command with this name or alias, or None."""
        return self.commands.get(cmd_name) or self.commands.get(ALIASES.get(cmd_name, ""))

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Look up a command, or fail with the commands that may be meant."""
        if ctx.resilient_parsing or self.get_command(ctx, args[0]):
            return super().resolve_command(ctx, args)
        path = _get_path(ctx)
        usages = suggest_commands(path, args, [each for each, _ in walk_commands(ctx.find_root().command)])
        advice = f"The commands are: {', '.join(self.commands)}."
        if usages:
            advice = "Did you mean:" + "".join(f"\n  {usage}" for usage in usages)
        elif "ls" in self.commands and any("--app" in each.opts for each in self.commands["ls"].params):
            advice += f" To list those of an application, run `iarnet {' '.join(path)} -a APP`."
        return ctx.fail(f"No such command {args[0]!r}. {advice}")


class LeafCommand(PlainHelpCommand):
    """Command that adds advice to usage errors."""

    options_end_at: int | None = None

    @property
    def options_with_value(self) -> list[str]:
        """The names of the options that are not flags."""
        options = (each for each in self.params if isinstance(each, TyperOption) and not each.is_flag)
        return [name for option in options for name in option.opts]

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments, leaving those of another program alone."""
        try:
            return super().parse_args(ctx, self.mark_end_of_options(args))
        except typer.TyperException as error:
            options = {name for each in self.params for name in (*each.opts, *each.secondary_opts)}
            if advice := suggest_usage(_get_path(ctx), error.format_message(), options):
                ctx.fail(f"{error.format_message()}\n{advice}")
            raise

    def mark_end_of_options(self, args: list[str]) -> list[str]:
        """Return `args` with `--` before another program's command line."""
        end = self.find_end_of_options(args)
        return args if args[end : end + 1] in ([], ["--"]) else [*args[:end], "--", *args[end:]]

    def find_end_of_options(self, args: Sequence[str], global_options: Sequence[str] = ()) -> int:
        """Return the index at which options end. `global_options` are other options that take a value."""
        with_value = {*global_options, *self.options_with_value}
        count, remaining = 0, enumerate(args)
        for index, word in remaining:
            is_option = word.startswith("-")
            if word == "--" or (not is_option and count == self.options_end_at):
                return index
            count += not is_option
            # In a cluster such as `-de NAME=1`, the first option with a value takes the rest or the next word.
            cluster = [word] if word.startswith("--") else [f"-{letter}" for letter in word[1:]]
            if is_option and with_value.intersection(cluster[-1:]) and with_value.isdisjoint(cluster[:-1]):
                next(remaining, None)
        return len(args)


class LazyCommands(MutableMapping[str, Any]):
    """The subcommands of a group, each of which is loaded and built when it is first looked up."""

    def __init__(self, loaders: Mapping[str, Callable[[], Command]]) -> None:
        self._loaders = loaders
        self._built: dict[str, Any] = dict.fromkeys(loaders)

    def __getitem__(self, name: str) -> Any:
        if self._built[name] is None:
            self._built[name] = _build_command(name, self._loaders[name]())
        return self._built[name]

    def __setitem__(self, name: str, command: Any) -> None:
        self._built[name] = command

    def __delitem__(self, name: str) -> None:
        del self._built[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._built)

    def __len__(self) -> int:
        return len(self._built)


def walk_commands(group: TyperGroup, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield each group and command below `group` with its path, such as `("env", "set")`."""
    for name, command in group.commands.items():
        yield (*path, name), command
        if isinstance(command, TyperGroup):
            yield from walk_commands(command, (*path, name))


def _build_command(name: str, command: Command) -> Any:
    if isinstance(command, Group):
        return _build_group(name, command)
    cls: type[LeafCommand] = LeafCommand
    parent = typer.Typer(rich_markup_mode=None)
    if isinstance(command, OptionsFirst):
        cls = type("OptionsFirstCommand", (LeafCommand,), {"options_end_at": command.argument_index})
        command = command.function
    parent.command(name, cls=cls, epilog=_EPILOG)(add_app_selection(command))
    return get_group(parent).commands[name]


def _build_group(name: str, group: Group) -> Any:
    summary = f"{group.summary}\n\nThe default command is `ls`." if "ls" in group.commands else group.summary
    built = get_group(
        typer.Typer(name=name, help=summary, cls=CommandGroup, no_args_is_help=True, rich_markup_mode=None)
    )
    # The help lists commands before groups.
    names = sorted(group.commands, key=lambda each: isinstance(group.commands[each], Group))
    built.commands = LazyCommands({each: partial(group.commands.__getitem__, each) for each in names})
    return built


def _get_path(ctx: Any) -> tuple[str, ...]:
    return (*_get_path(ctx.parent), ctx.command.name) if ctx.parent else ()
