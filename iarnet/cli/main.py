"""Entry point and command tree of the `iarnet` CLI."""

import gc
import os
from collections.abc import Collection
from importlib.metadata import version as installed_version
from pathlib import Path
from typing import Annotated, Any, cast

import typer
from typer.core import TyperGroup, TyperOption
from typer.main import get_command

from iarnet.cli.commands import (
    adopt,
    allocations,
    analyze,
    app_details,
    apps,
    ca,
    changes,
    claims,
    code,
    console,
    doctor,
    domains,
    env,
    events,
    exec,
    gpus,
    groups,
    host,
    leases,
    logs,
    network,
    node,
    peers,
    pools,
    providers,
    reconcile,
    registries,
    repository,
    run,
    scheduler,
    secrets,
    simulate,
    task_files,
    task_templates,
    tasks,
    temporal,
    top,
    traffic,
    usage,
    volumes,
    why,
)
from iarnet.cli.exit_codes import EXIT_INTERRUPTED, exit_code_for
from iarnet.cli.help import PlainHelpCommand, format_command_sections
from iarnet.cli.output import ConsoleOutput
from iarnet.cli.session import CliSession
from iarnet.cli.suggestions import suggest_command
from iarnet.errors import IarnetError

GLOBAL_OPTIONS = {"--json": 0, "--server": 1, "--token": 1, "--config": 1, "--data-dir": 1}
"""Global options and the number of values that each takes."""
_EPILOG = "Global options: --json, --server, --token, --config, --data-dir. See `iarnet --help`."
HELP_SECTIONS = {
    "Deploy": ("deploy", "import", "branches", "analyze", "plan", "export", "retry", "rollback", "cancel", "code"),
    "Manage applications": ("start", "stop", "restart", "scale", "exec", "delete", "env", "secrets", "volumes"),
    "Tasks": ("run", "tasks", "claims", "allocations"),
    "Inspect": ("apps", "status", "usage", "top", "logs", "events", "why", "simulate", "replay"),
    "Traffic": ("domains", "routes", "endpoints", "ca"),
    "Node and providers": (
        "up",
        "api",
        "worker",
        "node",
        "providers",
        "gpus",
        "pools",
        "scheduler",
        "registries",
        "network",
        "peers",
        "groups",
        "leases",
        "adopt",
        "reconcile",
        "temporal",
        "console",
        "doctor",
        "config",
        "version",
    ),
}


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
        format_command_sections(self, HELP_SECTIONS, formatter)

    def invoke(self, ctx: Any) -> Any:
        """Run the command, printing errors without a traceback."""
        try:
            return super().invoke(ctx)
        except IarnetError as error:
            _get_output(ctx).print_error(error)
            raise typer.Exit(exit_code_for(error)) from error
        except KeyboardInterrupt:
            raise typer.Exit(EXIT_INTERRUPTED) from None
        except BrokenPipeError:
            # The reader closed the pipe. Redirect stdout so that the flush at exit does not fail too.
            os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
            raise typer.Exit(0) from None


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


def main() -> None:
    """Run the CLI."""
    # gRPC's core bypasses the log, and would print a line for every failed TLS handshake of a stranger.
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
    try:
        _program()
    finally:
        # Skip the garbage collection passes at exit, which take 0.2 s.
        gc.freeze()


def _print_version(requested: bool) -> None:
    if requested:
        typer.echo(f"iarnet {installed_version('iarnet')}")
        raise typer.Exit


def _create_session(
    ctx: typer.Context,
    as_json: Annotated[bool, typer.Option("--json", help="Print JSON; streams print one object per line.")] = False,
    server: Annotated[
        str | None, typer.Option(metavar="URL", help="Node URL. Defaults to IARNET_SERVER or the local node.")
    ] = None,
    token: Annotated[
        str | None,
        typer.Option("--token", metavar="TOKEN", help="API token. Defaults to IARNET_TOKEN or the local token."),
    ] = None,
    config: Annotated[
        Path | None,
        typer.Option(metavar="FILE", help="Configuration file. Defaults to IARNET_CONFIG or ./config.yaml."),
    ] = None,
    data_dir: Annotated[Path | None, typer.Option(metavar="DIR", help="The node's data directory.")] = None,
    version: Annotated[
        bool, typer.Option("--version", help="Show the version and exit.", callback=_print_version, is_eager=True)
    ] = False,
) -> None:
    """Deploy and manage applications from Git repositories."""
    environ = dict(os.environ)
    ctx.obj = CliSession(
        output=ConsoleOutput(as_json=as_json, environ=environ),
        environ=environ,
        cwd=Path.cwd(),
        config=config,
        data_dir=data_dir.absolute() if data_dir else None,
        server=server,
        token=token,
    )


def _build_app() -> typer.Typer:
    root = typer.Typer(
        cls=RootCommandGroup,
        callback=_create_session,
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
    )
    commands: dict[str, Any] = {
        "deploy": changes.deploy_app,
        "import": apps.import_app,
        "branches": repository.list_branches,
        "analyze": analyze.analyze,
        "plan": apps.show_plan,
        "export": repository.export_app,
        "retry": changes.retry_app,
        "rollback": changes.roll_back_app,
        "cancel": changes.cancel_change,
        "start": changes.start_app,
        "stop": changes.stop_app,
        "restart": changes.restart_app,
        "scale": changes.scale_app,
        "delete": changes.delete_app,
        "status": apps.show_status,
        "usage": usage.show_usage,
        "top": top.show_top,
        "gpus": gpus.list_gpus,
        "logs": logs.show_logs,
        "events": events.show_events,
        "why": why.explain_placement,
        "simulate": simulate.simulate_scenario,
        "replay": node.replay_run,
        "endpoints": traffic.list_endpoints,
        "ca": ca.print_ca_certificate,
        "console": console.print_sign_in_link,
        "up": node.start_node,
        "api": node.start_api_server,
        "worker": node.start_worker,
        "adopt": adopt.adopt_app,
        "reconcile": reconcile.reconcile_providers,
        "doctor": doctor.run_doctor,
        "config": node.show_config,
        "version": node.show_version,
    }
    for name, command in commands.items():
        root.command(name, cls=PlainHelpCommand, epilog=_EPILOG)(command)
    options_first = {"allow_interspersed_args": False}
    root.command("exec", cls=PlainHelpCommand, context_settings=options_first)(exec.exec_command)
    root.command("run", cls=PlainHelpCommand, context_settings=options_first, epilog=_EPILOG)(run.run_task)
    for group in (
        _build_tasks_group(),
        *(_build_claims_group(), _build_allocations_group(), _build_pools_group()),
        _build_scheduler_group(),
        _build_group("groups", "List and manage groups of nodes that share a queue.", **groups.COMMANDS),
        _build_group(
            "apps",
            "List and describe applications.",
            ls=apps.list_apps,
            edit=app_details.edit_app,
            diff=app_details.diff_revisions,
        ),
        _build_group(
            "routes",
            "List and manage traffic routes.",
            ls=traffic.list_routes,
            add=traffic.add_route,
            rm=traffic.remove_route,
        ),
        _build_group(
            "domains",
            "List and manage domains.",
            ls=domains.list_domains,
            add=domains.add_domain,
            rm=domains.remove_domain,
        ),
        _build_group(
            "env",
            "List and manage environment variables.",
            ls=env.list_variables,
            set=env.set_variables,
            unset=env.unset_variables,
            **{"import": env.import_variables},
        ),
        _build_group(
            "secrets",
            "List and manage secrets.",
            ls=secrets.list_secrets,
            set=secrets.set_secret,
            rm=secrets.delete_secret,
        ),
        _build_group(
            "registries",
            "List and manage registry credentials.",
            ls=registries.list_registries,
            login=registries.log_in,
            logout=registries.log_out,
        ),
        _build_group(
            "code",
            "Browse, edit and deploy source code.",
            ls=code.list_files,
            cat=code.print_file,
            diff=code.show_diff,
            save=code.save_files,
            log=code.list_edits,
            deploy=code.deploy_edits,
            patch=code.print_patch,
            discard=code.discard_edits,
        ),
        _build_group("volumes", "List and delete volumes.", ls=volumes.list_volumes, rm=volumes.delete_volume),
        _build_group(
            "leases",
            "List and evict other members' applications.",
            ls=leases.list_leases,
            evict=leases.evict_lease,
            readmit=leases.readmit_lease,
            purge=leases.purge_lease,
        ),
        _build_group(
            "providers",
            "List and manage providers.",
            ls=providers.list_providers,
            add=providers.add_provider,
            edit=providers.edit_provider,
            test=providers.check_provider,
            refresh=providers.refresh_provider,
            rm=providers.remove_provider,
        ),
        _build_group(
            "peers",
            "List, add and test the other nodes.",
            ls=peers.list_peers,
            add=peers.add_peer,
            test=peers.check_peer,
            rm=peers.remove_peer,
        ),
    ):
        root.add_typer(group, name=group.info.name)
    tools = typer.Typer(help="Use Temporal's own tools with this node.", no_args_is_help=True, rich_markup_mode=None)
    tools.command("setup", cls=PlainHelpCommand, epilog=_EPILOG)(temporal.set_up_temporal)
    root.add_typer(tools, name="temporal")
    this_node = typer.Typer(help="Show the node's host and its own log.", no_args_is_help=True, rich_markup_mode=None)
    this_node.command("info", cls=PlainHelpCommand, epilog=_EPILOG)(host.show_node_info)
    this_node.command("logs", cls=PlainHelpCommand, epilog=_EPILOG)(host.show_node_logs)
    root.add_typer(this_node, name="node")
    members = typer.Typer(
        help="Create, join and manage a network of nodes.", no_args_is_help=True, rich_markup_mode=None
    )
    for name, command in network.COMMANDS.items():
        members.command(name, cls=PlainHelpCommand, epilog=_EPILOG)(command)
    root.add_typer(members, name="network")
    return root


def _build_tasks_group() -> typer.Typer:
    group = _build_group(
        "tasks",
        "List and manage tasks and their templates.",
        ls=tasks.list_tasks,
        show=tasks.show_task,
        logs=tasks.show_task_logs,
        files=task_files.list_task_files,
        download=task_files.download_task_files,
        queue=tasks.show_queue,
        submit=tasks.submit_tasks,
        wait=tasks.wait_for_tasks,
        stop=tasks.stop_tasks,
        rm=tasks.remove_tasks,
    )
    templates = _build_group(
        "templates",
        "List and manage task templates.",
        ls=task_templates.list_templates,
        show=task_templates.show_template,
        set=task_templates.set_template,
        rm=task_templates.delete_template,
    )
    group.add_typer(templates, name="templates")
    return group


def _build_allocations_group() -> typer.Typer:
    return _build_group(
        "allocations",
        "List, reserve and release capacity.",
        ls=allocations.list_allocations,
        show=allocations.show_allocation,
        create=allocations.create_allocation,
        renew=allocations.renew_allocation,
        release=allocations.release_allocation,
    )


def _build_scheduler_group() -> typer.Typer:
    summary = "Show and set the placement policy."
    return _build_group(
        "scheduler", summary, ls=scheduler.list_policies, set=scheduler.set_policy, reset=scheduler.reset_policy
    )


def _build_pools_group() -> typer.Typer:
    return _build_group(
        "pools",
        "List and manage pools of nodes and providers.",
        ls=pools.list_pools,
        show=pools.show_pool,
        create=pools.create_pool,
        edit=pools.edit_pool,
        rm=pools.delete_pool,
    )


def _build_claims_group() -> typer.Typer:
    group = _build_group(
        "claims",
        "Claim GPUs for containers that are kept running.",
        ls=claims.list_claims,
        get=claims.show_claim,
        logs=claims.show_claim_logs,
        release=claims.release_claims,
        rm=claims.remove_claims,
    )
    options_first = {"allow_interspersed_args": False}
    group.command("create", cls=PlainHelpCommand, context_settings=options_first, epilog=_EPILOG)(claims.create_claim)
    return group


def _build_group(name: str, summary: str, **commands: Any) -> typer.Typer:
    group = typer.Typer(
        name=name, help=f"{summary}\n\nThe default command is `ls`.", cls=DefaultListGroup, rich_markup_mode=None
    )
    for command_name, command in commands.items():
        group.command(command_name, cls=PlainHelpCommand, epilog=_EPILOG)(command)
    return group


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
        if name not in GLOBAL_OPTIONS:
            rest.append(arg)
            continue
        front.append(arg)
        if GLOBAL_OPTIONS[name] and not equals and remaining:
            front.append(remaining.pop(0))
    return front + rest


def _get_output(ctx: Any) -> ConsoleOutput:
    return ctx.obj.output if isinstance(ctx.obj, CliSession) else ConsoleOutput(as_json=False, environ={})


app = _build_app()
_program = get_command(app)
