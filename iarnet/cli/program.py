"""The root command of the `iarnet` CLI, with its global options and error handling."""

import gc
import os
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.core import TyperCommand

from iarnet import __version__
from iarnet.cli.app_selection import add_app_selection
from iarnet.cli.arguments import is_app_name
from iarnet.cli.command_groups import HELP_OPTIONS, CommandGroup, LazyCommands, LeafCommand
from iarnet.cli.command_tree import COMMANDS, HELP_SECTIONS
from iarnet.cli.exit_codes import EXIT_INTERRUPTED, exit_code_for
from iarnet.cli.help import format_command_sections
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.suggestions import suggest_usage
from iarnet.errors import IarnetError, InvalidInput, PrerequisiteMissing

GLOBAL_OPTIONS = {
    "--json": 0,
    "--server": 1,
    "--token": 1,
    "--context": 1,
    "--project": 1,
    "--config": 1,
    "--data-dir": 1,
}
"""Global options and the number of values that each takes."""


class RootCommandGroup(CommandGroup):
    """Root command group: accepts global options in any position and maps errors to exit codes."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        self.commands = LazyCommands(COMMANDS)

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Move global options to the front, then parse."""
        try:
            return super().parse_args(ctx, reorder_arguments(ctx, args))
        except typer.TyperException as error:
            if advice := suggest_usage((), error.format_message(), ()):
                ctx.fail(f"{error.format_message()}\n{advice}")
            raise

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        """List the commands by section."""
        format_command_sections(self, HELP_SECTIONS, formatter)

    def invoke(self, ctx: Any) -> Any:
        """Run the command, printing errors without a traceback."""
        with _report_errors(ctx):
            return super().invoke(ctx)


def build_app() -> typer.Typer:
    """Return the root command."""
    return typer.Typer(
        cls=RootCommandGroup,
        callback=_create_session,
        context_settings={"help_option_names": HELP_OPTIONS},
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
    )


def run_program(program: Callable[[], object]) -> None:
    """Run a command as the whole program of this process."""
    # gRPC's core bypasses the log, and would print a line for every failed TLS handshake of a stranger.
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
    # An empty or relative entry would find `git` or `ssh` in the working directory, also for child processes.
    os.environ["PATH"] = os.pathsep.join(filter(os.path.isabs, os.get_exec_path())) or os.defpath
    try:
        program()
    finally:
        # Skip the garbage collection passes at exit, which take 0.2 s.
        gc.freeze()


def run_with_defaults(command: Callable[..., None], app: str | None = None) -> None:
    """Call a command as if it had been given no option. This skips Typer's parser, which imports Pydantic."""
    ctx = typer.Context(TyperCommand("iarnet"))
    try:
        with _report_errors(ctx):
            _create_session(ctx)
            add_app_selection(command)(ctx, app_option=app)
    except typer.Exit as error:
        sys.exit(error.exit_code)


@contextmanager
def _report_errors(ctx: Any) -> Iterator[None]:
    try:
        with _explain_missing_modules():
            yield
    except IarnetError as error:
        _get_output(ctx).print_error(error)
        raise typer.Exit(exit_code_for(error)) from error
    except KeyboardInterrupt:
        raise typer.Exit(EXIT_INTERRUPTED) from None
    except BrokenPipeError:
        # The reader closed the pipe. Redirect stdout so that the flush at exit does not fail too.
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        raise typer.Exit(0) from None


@contextmanager
def _explain_missing_modules() -> Iterator[None]:
    """In the client package, turn an import of the node's code into an error with a next step."""
    try:
        yield
    except ModuleNotFoundError as error:
        if find_spec("iarnet.store"):
            raise
        hint = "Run it on the node's machine, or replace the package iarnet-client with iarnet."
        if error.name == "mcp":
            hint = "Install iarnet-client with the extra `mcp`."
        message = "This command needs more than the client package."
        raise PrerequisiteMissing(message, where=error.name or "", hint=hint) from error


def _print_version(requested: bool) -> None:
    if requested:
        typer.echo(f"iarnet {__version__}")
        raise typer.Exit


def _create_session(
    ctx: typer.Context,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON; streams print one object per line.")] = False,
    server: Annotated[
        str | None, typer.Option(metavar="URL", help="Node URL. Defaults to IARNET_SERVER or the context.")
    ] = None,
    token: Annotated[
        str | None,
        typer.Option("--token", metavar="TOKEN", help="API token. Defaults to IARNET_TOKEN or the context."),
    ] = None,
    context: Annotated[
        str | None, typer.Option(metavar="NAME", help="Context. Defaults to IARNET_CONTEXT or the current one.")
    ] = None,
    project: Annotated[
        str | None, typer.Option(metavar="NAME", help="Project. Defaults to IARNET_PROJECT or that of the context.")
    ] = None,
    config: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Configuration file. Defaults to IARNET_CONFIG."),
    ] = None,
    data_dir: Annotated[Path | None, typer.Option(metavar="DIR", help="The node's data directory.")] = None,
    version: Annotated[
        bool, typer.Option("--version", help="Show the version and exit.", callback=_print_version, is_eager=True)
    ] = False,
) -> None:
    """Deploy and manage applications from Git repositories.

    Name an application with -a APP, or run the command in its repository.
    """
    environ = dict(os.environ)
    for selected in (project, environ.get("IARNET_PROJECT")):
        if selected and not is_app_name(selected):
            hint = "Use lowercase letters, digits and dashes. List projects with `iarnet admin projects ls`."
            raise InvalidInput("The name of the project is invalid.", where="--project", hint=hint)
    ctx.obj = CliSession(
        output=ConsoleOutput(as_json=as_json, environ=environ),
        environ=environ,
        cwd=Path.cwd(),
        config=config,
        data_dir=data_dir.absolute() if data_dir else None,
        server=server,
        token=token,
        context=context,
        project=project,
    )


def reorder_arguments(ctx: Any, args: list[str]) -> list[str]:
    """Put global options before the command, and `-a` and `help` after it. Another program's arguments stay."""
    front: list[str] = []
    path: list[str] = []
    own: list[str] = []
    command, rest = ctx.command, list(args)
    while rest and isinstance(command, CommandGroup):
        if taken := _take_option(rest, GLOBAL_OPTIONS):
            front += taken
        elif taken := _take_option(rest, {"-a": 1, "--app": 1, "help": 0}):
            own += ["--help"] if taken == ["help"] else taken
        elif command := command.get_command(ctx, rest[0]):
            path.append(rest.pop(0))
    foreign, own_options = [], {}
    if isinstance(command, LeafCommand):
        end = command.find_end_of_options(rest, [name for name, values in GLOBAL_OPTIONS.items() if values])
        rest, foreign = rest[:end], rest[end:]
        own_options = dict.fromkeys(command.options_with_value, 1)
    remaining = []
    while rest:
        if taken := _take_option(rest, GLOBAL_OPTIONS):
            front += taken
        else:
            remaining += _take_option(rest, own_options) or [rest.pop(0)]
    # An unknown command must come first, or it would be taken for an argument of the group's `ls`.
    return [*front, *path, *(own + remaining if command else remaining + own), *foreign]


def _take_option(args: list[str], options: Mapping[str, int]) -> list[str]:
    """Remove and return the first argument with its value, if it is one of `options`."""
    name, equals, _ = args[0].partition("=")
    count = 0 if name not in options else 1 if equals else 1 + options[name]
    taken, args[:count] = args[:count], []
    return taken


def _get_output(ctx: Any) -> ConsoleOutput:
    return ctx.obj.output if isinstance(ctx.obj, CliSession) else ConsoleOutput(as_json=False, environ={})
