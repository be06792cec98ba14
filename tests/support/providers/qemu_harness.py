"""The harness of the QEMU provider, which emulates the minimal guest."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import Resources
from iarnet.providers.host.cgroups import find_cgroups
from iarnet.providers.probe import dial_tcp
from iarnet.providers.qemu.images import DiskImages
from iarnet.providers.qemu.installation import inspect_installation
from iarnet.providers.qemu.ports import PortPool
from iarnet.providers.qemu.provider import QEMU_OVERHEAD_BYTES, QemuOptions, QemuProvider
from iarnet.sources.downloads import SourceDownloader
from iarnet.sources.git import GitSourceStore
from tests.support.providers.guests import GUEST_MEMORY_BYTES, find_guest, reserve_emulator
from tests.support.providers.provider_harness import PORT, PlainSecrets, eventually

BOOT_TIMEOUT_S = 200.0

_CONTROL_PORT = 9000
# Like the test container, it serves HTTP and runs the shell commands that it receives.
_MAIN_SCRIPT = f"""
serve() {{ httpd -p {PORT} -h /tmp; }}
serve; mkfifo /tmp/x; exec 3<>/tmp/x
nc -ll -p {_CONTROL_PORT} -e sh -c 'echo ready; head -n 1 >/tmp/x' >/dev/null 2>&1 &
while read -r line <&3; do eval "$line"; done
"""
_inspect_installation = cache(inspect_installation)


class QemuHarness:
    start_timeout_s = BOOT_TIMEOUT_S
    memory_overhead_bytes = QEMU_OVERHEAD_BYTES
    scratch_file = "/dev/vda"  # the guest keeps its files in memory

    def __init__(self, directory: Path, options: QemuOptions, sockets: ExitStack) -> None:
        self.owner, self.app, self.image = "test", "shop", "minimal"
        self.directory, self.options, self._sockets = directory, options, sockets
        self.spec_defaults: dict[str, Any] = {
            "workload": "vm",
            "command": ("sh", "-c", _MAIN_SCRIPT),
            "ports": (PortBinding(port=PORT), PortBinding(port=_CONTROL_PORT)),
            "resources": Resources(cpu_millis=1000, memory_bytes=GUEST_MEMORY_BYTES),
        }
        self.provider = self.restarted()

    def restarted(self) -> QemuProvider:
        return self._create_provider(self.directory)

    def unreachable(self) -> QemuProvider:
        return self._create_provider(Path(os.devnull, "vms"))

    async def create_foreign(self, name: str) -> None:
        (self.directory / self.owner / name / "foreign").mkdir(parents=True)

    async def foreign_exists(self, name: str) -> bool:
        return (self.directory / self.owner / name / "foreign").exists()

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        async with self.provider.lock_instance(spec) as record:
            for descriptor in (await self.provider.build_launch(record)).descriptors:
                os.close(descriptor)

    async def exit_instance(self, name: str, exit_code: int) -> None:
        await self.send(name, f"exit {exit_code}")
        await self.wait_for_exit(name)

    async def wait_for_exit(self, name: str) -> None:
        guest = self.provider.get_program(await self.provider.require_record(name))
        await eventually(lambda: asyncio.to_thread(lambda: not guest.is_supervised()), "an exit", BOOT_TIMEOUT_S)

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None:
        await self.send(name, f"echo '{text}' >&{1 if stream == 'stdout' else 2}")
        log = self.directory / self.owner / name / "log.0"
        await eventually(lambda: asyncio.to_thread(lambda: text in log.read_text()), f"{name} prints {text}")

    async def break_readiness(self, name: str) -> None:
        await self.send(name, "killall httpd")

    async def restore_readiness(self, name: str) -> None:
        await self.send(name, "serve")

    async def remove_externally(self, name: str) -> None:
        await self.restarted().remove(name, 1)

    async def hold_port(self) -> int:
        return int(self._sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1])

    async def free_port(self) -> int:
        with socket.create_server(("127.0.0.1", 0)) as listener:
            return int(listener.getsockname()[1])

    async def has_network(self) -> bool:
        return False

    async def send(self, name: str, command: str) -> None:
        """Run a shell command in the guest's main process, once it has booted."""
        record = await self.provider.require_record(name)
        guest = self.provider.get_program(record)

        async def deliver() -> bool:
            # QEMU accepts a connection long before the guest does.
            if not guest.status_disk.read_bytes().startswith(b"booted"):
                return False
            with suppress(ConnectionError):
                async with dial_tcp("127.0.0.1", self.provider.get_host_port(record, _CONTROL_PORT)) as streams:
                    if await streams[0].readline():
                        streams[1].write(f"{command}\n".encode())
                        return True
            return False

        await eventually(deliver, f"{name} reads commands", BOOT_TIMEOUT_S)

    def _create_provider(self, directory: Path) -> QemuProvider:
        info = ProviderInfo(id="local-vm", name="test", type="qemu")
        return QemuProvider(info, directory, self.owner, PlainSecrets(), self.options)


@asynccontextmanager
async def qemu_harness(**changes: Any) -> AsyncIterator[QemuHarness]:
    """Yield a harness, and remove its instances afterwards. `changes` replace fields of the `QemuOptions`."""
    with reserve_emulator(), TemporaryDirectory(prefix="iarnet-test-") as root, ExitStack() as sockets:
        options = QemuOptions(
            installation=_inspect_installation("qemu-system-x86_64", "tcg"),
            images=DiskImages(
                find_guest().parent,
                Path(root, "cache"),
                SourceDownloader(GitSourceStore),
                max_cache_bytes=2**30,
                reserve_bytes=0,
            ),
            ports=PortPool("0.0.0.0", range(19_000, 20_000)),
            cgroups=find_cgroups(),
            boot_timeout_s=BOOT_TIMEOUT_S,
        )
        harness = QemuHarness(Path(root, "vms"), replace(options, **changes), sockets)
        try:
            yield harness
        finally:
            provider = harness.restarted()
            for instance in await provider.list_instances(harness.owner):
                await provider.remove(instance.name, 2**32)
