"""The options that `iarnet run` and `iarnet claims create` share: limits, environment and placement."""

import re
from dataclasses import dataclass
from typing import Annotated

import typer

from iarnet.cli.arguments import parse_key_values
from iarnet.cli.placement_options import require_policy, require_price
from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import SpecFields, merge_fields, parse_quantity_options, parse_volume
from iarnet.cli.variables import parse_assignments, read_env_files
from iarnet.errors import InvalidInput

_Text = str | None
_Texts = list[str] | None


@dataclass(frozen=True, kw_only=True)
class WorkloadOptions:
    """Each field is an option of the commands that are decorated with `expand_options`."""

    name: Annotated[_Text, typer.Option("--name", metavar="NAME", help="Name to show in listings.")] = None
    cpu: Annotated[_Text, typer.Option(metavar="CORES", help="CPU limit, such as 0.5. Defaults to 1.")] = None
    memory: Annotated[
        _Text, typer.Option("--memory", "-m", metavar="SIZE", help="Memory limit. Defaults to 256Mi.")
    ] = None
    storage: Annotated[_Text, typer.Option(metavar="SIZE", help="Disk limit. Defaults to none.")] = None
    bandwidth: Annotated[
        _Text, typer.Option(metavar="RATE", help="Network limit in each direction, such as 10Mbit. Defaults to none.")
    ] = None
    shm_size: Annotated[_Text, typer.Option(metavar="SIZE", help="Size of /dev/shm. Defaults to the memory.")] = None
    pids_limit: Annotated[
        int | None, typer.Option(metavar="N", help="Most processes and threads. Follows the CPU and memory.", min=1)
    ] = None
    ulimits: Annotated[
        _Texts, typer.Option("--ulimit", metavar="NAME=N", help="Set a ulimit, such as memlock=-1. Repeatable.")
    ] = None
    gpu: Annotated[
        _Text, typer.Option("--gpus", "--gpu", metavar="N", help="Number of GPUs, or a share of one such as 0.5.")
    ] = None
    gpu_models: Annotated[
        _Texts, typer.Option("--gpu-model", metavar="MODEL", help="Use GPUs of one of these models. Repeatable.")
    ] = None
    gpu_memory: Annotated[_Text, typer.Option(metavar="SIZE", help="Least memory of each GPU, such as 24Gi.")] = None
    devices: Annotated[
        _Texts,
        typer.Option("--device", metavar="KIND=N", help="Use N devices of a kind, such as fpga=1. Repeatable."),
    ] = None
    env: Annotated[
        _Texts, typer.Option("--env", "-e", metavar="NAME=VALUE", help="Set an environment variable. Repeatable.")
    ] = None
    env_files: Annotated[
        _Texts, typer.Option("--env-file", metavar="FILE", help="Read variables from an env file. Repeatable.")
    ] = None
    secrets: Annotated[
        _Texts,
        typer.Option("--secret", metavar="NAME=SECRET", help="Set a variable from a stored secret. Repeatable."),
    ] = None
    volumes: Annotated[
        _Texts,
        typer.Option(
            "--volume",
            "-v",
            metavar="NAME:PATH[:ro]",
            help="Mount a named volume, or a /directory that a host offers. Repeatable.",
        ),
    ] = None
    entrypoint: Annotated[_Text, typer.Option(metavar="PROGRAM", help="Replace the image's entrypoint.")] = None
    workdir: Annotated[_Text, typer.Option("--workdir", "-w", metavar="DIR", help="Working directory.")] = None
    user: Annotated[_Text, typer.Option("--user", "-u", metavar="USER", help="User in the container.")] = None
    stop_grace_period: Annotated[
        _Text, typer.Option(metavar="DURATION", help="Time between SIGTERM and SIGKILL.")
    ] = None
    models: Annotated[
        list[str] | None,
        typer.Option("--model", metavar="MODEL", help="Set OPENAI_BASE_URL and a key for this model. Repeatable."),
    ] = None
    checkpoint_target: Annotated[
        _Text,
        typer.Option(metavar="NAME", help="Copy IARNET_CHECKPOINT_DIR, or a claim's home, to this backup target."),
    ] = None
    checkpoint_interval: Annotated[
        _Text, typer.Option(metavar="DURATION", help="Time between two copies. Defaults to 10m.")
    ] = None
    priority: Annotated[
        int | None, typer.Option(metavar="N", help="Higher starts first, and preempts lower. Defaults to 0.")
    ] = None
    preemptible: Annotated[
        bool | None,
        typer.Option("--preemptible/--no-preemptible", help="Let a higher priority stop it. On by default."),
    ] = None
    providers: Annotated[
        _Texts, typer.Option("--provider", metavar="ID", help="Run on one of these providers. Repeatable.")
    ] = None
    allocation: Annotated[_Text, typer.Option(metavar="ID", help="Run in the capacity of this allocation.")] = None
    pool: Annotated[_Text, typer.Option(metavar="NAME", help="Run on a provider of this pool.")] = None
    group: Annotated[
        _Text, typer.Option(metavar="NAME", help="Run on a member of this group, in the order of its leader.")
    ] = None
    regions: Annotated[
        _Texts, typer.Option("--region", metavar="NAME", help="Run in one of these regions. Repeatable.")
    ] = None
    labels: Annotated[
        _Texts, typer.Option("--label", metavar="KEY=VALUE", help="Run on a provider with this label. Repeatable.")
    ] = None
    policy: Annotated[
        _Text, typer.Option(metavar="NAME", help="Placement policy. See `iarnet providers policies ls`.")
    ] = None
    max_price: Annotated[
        float | None, typer.Option(metavar="PRICE", help="Most to pay per hour. The lowest quote wins.")
    ] = None
    affinity: Annotated[
        _Texts, typer.Option(metavar="WORKLOAD|KEY=VALUE", help="Prefer its node, or this label. Repeatable.")
    ] = None
    anti_affinity: Annotated[
        _Texts, typer.Option(metavar="WORKLOAD|KEY=VALUE", help="Never use its node, or this label. Repeatable.")
    ] = None
    data: Annotated[
        _Texts, typer.Option(metavar="NAME", help="Prefer a provider with this dataset or volume. Repeatable.")
    ] = None

    def to_fields(self, session: CliSession) -> SpecFields:
        """Convert the options that were given to fields of a `TaskSpec`. Raises `InvalidInput`."""
        placement = {
            "providers": self.providers or None,
            "regions": self.regions or None,
            "pool": self.pool,
            "group": self.group,
            "policy": None if self.policy is None else require_policy(self.policy, "--policy"),
            "max_price": None if self.max_price is None else require_price(self.max_price),
            "affinity": self.affinity or None,
            "anti_affinity": self.anti_affinity or None,
            "data": self.data or None,
            "labels": parse_key_values(self.labels, "--label", example="gpu=a100"),
        }
        devices = {"gpu_models": self.gpu_models or None, "counts": parse_device_counts(self.devices) or None}
        # One layer for each group of options.
        return merge_fields(
            {"name": self.name, "priority": self.priority, "preemptible": self.preemptible, "placement": placement},
            {"allocation": self.allocation, "working_dir": self.workdir, "user": self.user},
            {"entrypoint": None if self.entrypoint is None else [self.entrypoint] if self.entrypoint else []},
            {"env": read_env_files(session, self.env_files or ()) | parse_assignments(self.env or (), "--env")},
            {"volumes": [parse_volume(text, "--volume") for text in self.volumes or ()] or None},
            {"secrets": parse_assignments(self.secrets or (), "--secret")},
            parse_quantity_options(cpu=self.cpu, memory=self.memory, storage=self.storage, gpu=self.gpu),
            parse_quantity_options(stop_grace_period=self.stop_grace_period, gpu_memory=self.gpu_memory),
            parse_quantity_options(bandwidth=self.bandwidth, shm_size=self.shm_size),
            {"pids_limit": self.pids_limit, "options": _parse_ulimits(self.ulimits)},
            parse_quantity_options(checkpoint_interval=self.checkpoint_interval),
            {"checkpoint_target": self.checkpoint_target, "models": self.models or None},
            {"devices": devices if any(devices.values()) else None},
        )


def parse_device_counts(options: list[str] | None) -> dict[str, int]:
    """Convert the values of `--device` to counts by kind. Raises `InvalidInput`."""
    counts = parse_key_values(options, "--device", example="fpga=1")
    if "gpu" in counts:
        raise InvalidInput("--device is for other kinds than gpu.", where="--device", hint="Pass --gpus N.")
    for kind, count in counts.items():
        if not (count.isdecimal() and len(count) <= len("9999") and int(count)):
            message = f"The number of {kind} devices must be a whole number from 1."
            raise InvalidInput(message, where="--device", hint=f"For example: --device {kind}=1.")
    return {kind: int(count) for kind, count in counts.items()}


def _parse_ulimits(options: list[str] | None) -> SpecFields | None:
    """Convert the values of `--ulimit`, which are `NAME=SOFT[:HARD]` as for Docker."""
    ulimits = {}
    for name, text in parse_key_values(options, "--ulimit", example="memlock=-1").items():
        if not (match := re.fullmatch(r"(-1|[0-9]{1,18})(?::(-1|[0-9]{1,18}))?", text)):
            hint = f"For example: --ulimit {name}=4096, or -1 for no limit."
            raise InvalidInput(f"The ulimit {name} must be a whole number.", where="--ulimit", hint=hint)
        ulimits[name] = {"soft": int(match[1]), "hard": int(match[2] or match[1])}
    return {"ulimits": ulimits} if ulimits else None
