"""The root command of the `iarnet` CLI, with its global options and error handling."""

import gc
import os
import sys
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated, Any, cast

import typer
from typer.core import TyperCommand, TyperGroup, TyperOption

from iarnet.cli.arguments import is_app_name
from iarnet.cli.command_groups import Command, add_commands
from iarnet.cli.exit_codes import EXIT_INTERRUPTED, exit_code_for
from iarnet.cli.help import format_command_sections
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.suggestions import suggest_command
from iarnet.errors import IarnetError, InvalidInput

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


class RootCommandGroup(TyperGroup):
    """Root command group: accepts global options in any position and maps errors to exit codes."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Move global options to the front, then parse."""
        commands = (self.commands["run"], cast(TyperGroup, self.commands["claims"]).commands["create"])
        options = (each for command in commands for each in command.params if isinstance(each, TyperOption))
        run_options = {name for option in options if not option.is_flag for name in option.opts}
        return super().parse_args(ctx, _hoist_global_options(args, run_options))

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        """Look up a command, suggesting the equivalent of one that is known from other tools."""
        if not ctx.resilient_parsing and (suggestion := suggest_command(args[0])):
            ctx.fail(f"No such command {args[0]!r}. {suggestion}")
        return super().resolve_command(ctx, args)

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        """List the commands by section."""
        from iarnet.cli.command_tree import HELP_SECTIONS

        format_command_sections(self, HELP_SECTIONS, formatter)

    def invoke(self, ctx: Any) -> Any:
        """Run the command, printing errors without a traceback."""
        with _report_errors(ctx):
            return super().invoke(ctx)


def build_app(commands: Mapping[str, Command]) -> typer.Typer:
    """Return the root command with these subcommands."""
    root = typer.Typer(
        cls=RootCommandGroup,
        callback=_create_session,
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
    )
    add_commands(root, commands)
    return root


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


def run_with_defaults(command: Callable[..., None], *arguments: str) -> None:
    """Call a command as if it had been given no option. This skips Typer's parser, which imports Pydantic."""
    ctx = typer.Context(TyperCommand("iarnet"))
    try:
        with _report_errors(ctx):
            _create_session(ctx)
            command(ctx, *arguments)
    except typer.Exit as error:
        sys.exit(error.exit_code)


@contextmanager
def _report_errors(ctx: Any) -> Iterator[None]:
    try:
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


def _print_version(requested: bool) -> None:
    if requested:
        from importlib.metadata import version as installed_version

        typer.echo(f"iarnet {installed_version('iarnet')}")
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
    """Deploy and manage applications from Git repositories."""
    environ = dict(os.environ)
    for selected in (project, environ.get("IARNET_PROJECT")):
        if selected and not is_app_name(selected):
            hint = "Use lowercase letters, digits and dashes. List projects with `iarnet projects ls`."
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


def _hoist_global_options(args: list[str], run_options: Collection[str]) -> list[str]:
    """Move global options to the front (`status shop --json` -> `--json status shop`).

    Arguments after `--`, `exec` or the image of `run` and `claims create` are left in place. `run_options` are their
    options that take a value.
    """
    front: list[str] = []
    rest: list[str] = []
    remaining = list(args)
    while remaining:
        arg = remaining.pop(0)
        is_run = rest[:1] == ["run"] or rest[:2] == ["claims", "create"]
        if arg == "--" or (arg == "exec" and not rest) or (is_run and not arg.startswith("-")):
            rest += [arg, *remaining]
            break
        if is_run and arg in run_options and remaining:
            rest += [arg, remaining.pop(0)]
            continue
        name, equals, _ = arg.partition("=")
        # `providers add` has its own --context, which is that of a kubeconfig.
        if name not in GLOBAL_OPTIONS or (name == "--context" and rest[:2] == ["providers", "add"]):
            rest.append(arg)
            continue
        front.append(arg)
        if GLOBAL_OPTIONS[name] and not equals and remaining:
            front.append(remaining.pop(0))
    return front + rest


def _get_output(ctx: Any) -> ConsoleOutput:
    return ctx.obj.output if isinstance(ctx.obj, CliSession) else ConsoleOutput(as_json=False, environ={})
