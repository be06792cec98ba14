"""The `run` command."""

from collections.abc import Sequence
from typing import Annotated

import typer

from iarnet.cli.arguments import parse_key_values
from iarnet.cli.option_groups import expand_options
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.task_download import save_outputs
from iarnet.cli.task_fields import SpecFields, merge_fields, parse_quantity_options, render_template
from iarnet.cli.task_run import (
    DetachTasksOption,
    IdempotencyKeyOption,
    OutputOption,
    exit_with_result,
    prepare_output,
    reserve_exit_codes,
    run_attached,
    submit_detached,
)
from iarnet.cli.task_sources import SourceOptions
from iarnet.cli.task_transfer import parse_input_options
from iarnet.cli.vm_options import BootTimeoutOption, CloudInitOption, PublishOption, parse_vm_options
from iarnet.cli.workload_options import WorkloadOptions
from iarnet.errors import InvalidInput

_Text = str | None
_Texts = list[str] | None


@expand_options
def run_task(
    ctx: typer.Context,
    image: Annotated[
        _Text,
        typer.Argument(
            metavar="IMAGE", help="Image, directory (.), Git URL, or the program of a process.", show_default=False
        ),
    ] = None,
    command: Annotated[
        _Texts, typer.Argument(metavar="COMMAND...", help="Defaults to the image's command.", show_default=False)
    ] = None,
    *,
    workload: WorkloadOptions,
    source: SourceOptions,
    kind: Annotated[_Text, typer.Option("--type", metavar="TYPE", help="container (default), process or vm.")] = None,
    cloud_init: CloudInitOption = None,
    publish: PublishOption = None,
    boot_timeout: BootTimeoutOption = None,
    timeout: Annotated[
        _Text,
        typer.Option(metavar="DURATION", help="Time limit of each attempt; 0 for none. Defaults to tasks.timeout."),
    ] = None,
    retries: Annotated[int | None, typer.Option(metavar="N", help="How often to repeat a failed attempt.")] = None,
    failover: Annotated[
        bool | None,
        typer.Option("--failover/--no-failover", help="Retry elsewhere if its host is unreachable. On by default."),
    ] = None,
    cleanup: Annotated[
        bool | None,
        typer.Option("--cleanup/--no-cleanup", help="Remove the instance at the end. Defaults to tasks.cleanup."),
    ] = None,
    count: Annotated[
        int | None, typer.Option(metavar="N", help="Run an array of N tasks, each with its IARNET_TASK_INDEX.")
    ] = None,
    gang: Annotated[
        bool | None, typer.Option("--gang/--no-gang", help="Start the array only as a whole, and fail it as a whole.")
    ] = None,
    spread: Annotated[
        _Text, typer.Option(metavar="DOMAIN", help="Spread the array by node, datacenter or region.")
    ] = None,
    depends_on: Annotated[
        _Texts, typer.Option(metavar="ID", help="Start after this task has succeeded. Repeatable.")
    ] = None,
    inputs: Annotated[
        _Texts,
        typer.Option(
            "--input", metavar="PATH[:NAME]", help="Copy a file or directory to IARNET_INPUT_DIR. Repeatable."
        ),
    ] = None,
    input_tasks: Annotated[
        _Texts,
        typer.Option("--input-from", metavar="ID[:NAME]", help="Use another task's outputs as input. Repeatable."),
    ] = None,
    output: OutputOption = None,
    keep_outputs: Annotated[
        bool, typer.Option("--keep-outputs", help="Keep the files in IARNET_OUTPUT_DIR. Implied by --output.")
    ] = False,
    template: Annotated[
        _Text, typer.Option(metavar="NAME", help="Run a stored template instead of IMAGE. Options override it.")
    ] = None,
    parameters: Annotated[
        _Texts, typer.Option("--param", metavar="NAME=VALUE", help="Set a parameter of the template. Repeatable.")
    ] = None,
    idempotency_key: IdempotencyKeyOption = None,
    detach: DetachTasksOption = False,
) -> None:
    """Run a task and exit with its exit code.

    A directory or a Git URL is built first, as in `iarnet run . python train.py`.

    The task waits for capacity, and its output is streamed. Ctrl-C stops it; a second Ctrl-C detaches. Options end
    at IMAGE. Other exit codes: 124 timed out, 125 could not be run, 143 stopped.
    """
    session = get_session(ctx)
    with reserve_exit_codes(session):
        words = [] if image is None else [image, *_drop_separator(command or [], kind)]
        # One layer for each group of options.
        spec = merge_fields(
            _select_workload(session, kind, words, template, parameters),
            workload.to_fields(session),
            {"type": kind, "count": count, "depends_on": depends_on or None, "retries": retries, "cleanup": cleanup},
            {"failover": failover, "gang": gang, "placement": {"spread": spread}},
            parse_vm_options(session, cloud_init, publish or (), boot_timeout),
            parse_quantity_options(timeout=timeout),
        )
        directory = prepare_output(session, output, detach=detach)
        spec = source.apply(session, spec, directory)
        staged = parse_input_options(session, inputs or (), input_tasks or ())
        spec = merge_fields(spec, {"inputs": staged or None, "outputs": keep_outputs or bool(directory) or None})
        if detach:
            submit_detached(session, [spec], idempotency_key)
            return
        tasks = run_attached(session, [spec], idempotency_key)
        if directory:
            save_outputs(session, tasks, directory)
        exit_with_result(session, tasks)


def _drop_separator(command: list[str], kind: str | None) -> list[str]:
    """Accept `IMAGE -- COMMAND`, as kubectl does. After a program, `--` is one of its arguments."""
    return command[1:] if command[:1] == ["--"] and kind != "process" else command


def _select_workload(
    session: CliSession, kind: str | None, words: Sequence[str], template: str | None, parameters: list[str] | None
) -> SpecFields:
    if template is not None:
        if words:
            hint = "Pass values with --param NAME=VALUE."
            raise InvalidInput("--template replaces IMAGE and COMMAND.", where="IMAGE", hint=hint)
        return render_template(session, template, parse_key_values(parameters, "--param", example="size=10"))
    if parameters:
        raise InvalidInput("--param needs a template.", where="--param", hint="Pass --template NAME.")
    if not words:
        hint = "For example: `iarnet run busybox:stable echo hello`."
        raise InvalidInput("Nothing to run.", where="IMAGE", hint=hint)
    return {"command": words} if kind == "process" else {"image": words[0], "command": words[1:]}
