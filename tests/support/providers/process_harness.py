"""The harness of the process provider, with the isolation that this machine offers."""

import asyncio
import os
import shutil
import socket
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from iarnet.errors import PrerequisiteMissing
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderInfo
from iarnet.providers.host.directories import remove_directory
from iarnet.providers.host.provider import HostRecord
from iarnet.providers.process.isolation import Isolation, detect_isolation
from iarnet.providers.process.options import ProcessOptions
from iarnet.providers.process.provider import ProcessProvider
from tests.conftest import skip_missing
from tests.support.providers.provider_harness import PlainSecrets, eventually
from tests.support.tiers import require

# Like the test container, it serves HTTP and runs the shell commands that it reads from a pipe.
_MAIN_SCRIPT = """
serve() { busybox httpd -f -p "127.0.0.1:$0" -h . 2>/dev/null & server=$!; }
serve; mkfifo x; exec 3<>x; while read -r line <&3; do eval "$line"; done
"""


class _ProviderOnFreePort(ProcessProvider):
    """Processes share the machine's ports, so each harness serves on a port of its own."""

    port = 0

    def get_host_port(self, record: HostRecord, port: int) -> int:
        return self.port


class ProcessHarness:
    def __init__(self, directory: Path, options: ProcessOptions, isolation: Isolation) -> None:
        self.owner, self.app, self.image = "test", "shop", ""
        self.directory, self.options, self.isolation = directory, options, isolation
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self._port = listener.getsockname()[1]
        self.spec_defaults: dict[str, Any] = {
            "workload": "process",
            "command": ("sh", "-c", _MAIN_SCRIPT, str(self._port)),
        }
        self.provider = self.restarted()

    def restarted(self) -> ProcessProvider:
        return self._create_provider(self.directory)

    def unreachable(self) -> ProcessProvider:
        return self._create_provider(Path(os.devnull, "processes"))

    async def create_foreign(self, name: str) -> None:
        (self.directory / self.owner / name / "foreign").mkdir(parents=True)

    async def foreign_exists(self, name: str) -> bool:
        return (self.directory / self.owner / name / "foreign").exists()

    async def crash_before_start(self, spec: InstanceSpec) -> None:
        async with self.provider.lock_instance(spec) as record:
            await self.provider.build_launch(record)

    async def exit_instance(self, name: str, exit_code: int) -> None:
        await self._send(name, f"exit {exit_code}")
        program = self.provider.get_program(await self.provider.require_record(name))
        await eventually(lambda: asyncio.to_thread(lambda: not program.is_supervised()), f"{name} exits")

    async def write_log(self, name: str, text: str, stream: str = "stdout") -> None:
        await self._send(name, f"echo '{text}' >&{1 if stream == 'stdout' else 2}")
        log = self.directory / self.owner / name / "log.0"
        await eventually(lambda: asyncio.to_thread(lambda: text in log.read_text()), f"{name} prints {text}")

    async def break_readiness(self, name: str) -> None:
        await self._send(name, "kill $server; wait $server 2>/dev/null")

    async def restore_readiness(self, name: str) -> None:
        await self._send(name, "serve")

    async def remove_externally(self, name: str) -> None:
        await self.restarted().remove(name, 1)

    async def has_network(self) -> bool:
        return False

    async def _send(self, name: str, command: str) -> None:
        pipe = Path((await self.provider.require_record(name)).details["files"], "data/work/x")

        async def write() -> bool:
            try:
                descriptor = os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)
            except OSError:
                return False
            os.write(descriptor, f"{command}\n".encode())
            os.close(descriptor)
            return True

        await eventually(write, f"{name} reads commands")

    def _create_provider(self, directory: Path) -> ProcessProvider:
        info = ProviderInfo(id="local-process", name="test", type="process")
        provider = _ProviderOnFreePort(info, directory, self.owner, PlainSecrets(), self.options, self.isolation)
        provider.port = self._port
        return provider


@contextmanager
def create_public_directory() -> Iterator[Path]:
    """Create a temporary directory that, unlike those of pytest, the user of a task can enter."""
    directory = Path(mkdtemp(prefix="iarnet-test-"))
    directory.chmod(0o755)
    try:
        yield directory
    finally:
        remove_directory(directory)


def require_sandbox(options: ProcessOptions = ProcessOptions(work_dir=Path())) -> Isolation:
    """Return this machine's isolation, or skip the test unless it includes a sandbox."""
    require("debian-package")
    try:
        isolation = detect_isolation(options)
    except PrerequisiteMissing as error:
        skip_missing(error.message)
    if not (isolation.bubblewrap and shutil.which("busybox")):
        skip_missing("a working bubblewrap and busybox")
    return isolation


@asynccontextmanager
async def process_harness(**changes: Any) -> AsyncIterator[ProcessHarness]:
    """Yield a harness, and remove its instances afterwards. `changes` replace fields of the `Isolation`."""
    with create_public_directory() as root:
        options = ProcessOptions(work_dir=root / "work", private_paths=(root / "data",), max_processes=32)
        harness = ProcessHarness(root / "data", options, replace(require_sandbox(options), **changes))
        try:
            yield harness
        finally:
            provider = harness.restarted()
            for instance in await provider.list_instances(harness.owner):
                await provider.remove(instance.name, 2**32)
