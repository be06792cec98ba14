"""The providers that run tasks directly on the node's machine (decision 0142)."""

import asyncio
import platform
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from iarnet.config.settings import Settings
from iarnet.models.provider import LOCAL_PROCESS_ID, LOCAL_VM_ID, ProviderInfo, ProviderType
from iarnet.providers.base import Provider, SecretReader
from iarnet.providers.docker.engine_info import parse_architecture
from workers.adapters.analysis import create_downloader

LOCAL_MACHINE = "local"
"""`ProviderInfo.machine` of the providers on the node's own machine."""


@dataclass(frozen=True)
class HostProviderCandidate:
    """A provider that the node attaches if it is enabled and usable.

    Attributes:
        setting: The configuration key that enables it.
        create: Returns the provider for `info`, or raises an `IarnetError` that says what the machine lacks. It runs
            in the background and is repeated, so it must import and probe off the event loop.
    """

    info: ProviderInfo
    setting: str
    is_enabled: bool
    create: Callable[[ProviderInfo], Awaitable[Provider]]


def list_host_candidates(
    settings: Settings, owner: str, secrets: SecretReader, config_files: Sequence[Path], process: str = ""
) -> list[HostProviderCandidate]:
    """Return the node's candidates. `config_files` must be kept from tasks. See `describe_host_provider`."""

    def create_process_provider(info: ProviderInfo) -> Provider:
        from iarnet.providers.process.isolation import detect_isolation
        from iarnet.providers.process.options import build_process_options
        from iarnet.providers.process.provider import ProcessProvider

        options = build_process_options(settings, config_files)
        directory = settings.data_dir / "processes"
        return ProcessProvider(info, directory, owner, secrets, options, detect_isolation(options))

    def create_vm_provider(info: ProviderInfo) -> Provider:
        from iarnet.providers.qemu.installation import find_programs

        vm = settings.tasks.vm
        find_programs(vm.binary)  # most machines have none, and need not import the rest
        from iarnet.providers.qemu.factory import create_qemu_provider

        downloader = replace(
            create_downloader(settings),
            max_bytes=vm.max_image_bytes,
            max_bytes_setting="tasks.vm.max_image_size",
            timeout_s=vm.download_timeout_s,
            timeout_setting="tasks.vm.download_timeout",
        )
        return create_qemu_provider(info, settings, owner, secrets, downloader)

    return [
        HostProviderCandidate(
            describe_host_provider(settings, LOCAL_PROCESS_ID, "process", "Processes on this machine", process),
            "tasks.process.enabled",
            settings.tasks.process.enabled,
            lambda info: asyncio.to_thread(create_process_provider, info),
        ),
        HostProviderCandidate(
            describe_host_provider(settings, LOCAL_VM_ID, "qemu", "Virtual machines on this machine", process),
            "tasks.vm.enabled",
            settings.tasks.vm.enabled,
            lambda info: asyncio.to_thread(create_vm_provider, info),
        ),
    ]


def describe_host_provider(
    settings: Settings, local_id: str, type: ProviderType, name: str, process: str = ""
) -> ProviderInfo:
    """Return a candidate's description.

    Its tasks cannot move to another machine. So if the leader is not the process after which the node is named,
    `local-process` becomes `process-{process}`.
    """
    is_first = process in ("", settings.node_name)
    return ProviderInfo(
        id=local_id if is_first else f"{local_id.removeprefix('local-')}-{process}"[:63],
        name=name,
        type=type,
        home=settings.node_name,
        machine=LOCAL_MACHINE if is_first else process,
        region=settings.agent.region,
        datacenter=settings.agent.datacenter,
        attributes=settings.provider_attributes,
        architecture=parse_architecture({"Architecture": platform.machine()}),
    )
