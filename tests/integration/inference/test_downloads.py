"""Downloads from a hub into a directory, through the program that runs in a volume helper."""

import asyncio
import json
import random
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, cast

import pytest

from iarnet.data.volumes.mounts import AGENT_COMMAND, MountedVolumes
from iarnet.errors import (
    AccessDenied,
    IarnetError,
    InsufficientCapacity,
    InvalidInput,
    ProviderRefused,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
)
from iarnet.inference.downloads import WeightsTransfer
from iarnet.inference.hub import HubClient
from iarnet.models.instance import OutputChunk
from iarnet.models.volume_transfer import TransferRequest
from iarnet.providers.base import Exec
from iarnet.runtime import transfer_agent
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.inference.fake_hub import FakeHub, run_fake_hub

WEIGHTS = "model.safetensors"
FILES = {"config.json": json.dumps({"n_layer": 2}).encode(), WEIGHTS: random.Random(0).randbytes(3 << 20)}
UNWANTED = {"modeling.py": b"raise SystemExit", "pytorch_model.bin": b"pickle"}


@dataclass
class Session:
    process: Any

    async def read(self) -> OutputChunk:
        return OutputChunk(stream="stdout", data=await self.process.stdout.read(1 << 16))

    async def write(self, data: bytes) -> None:
        self.process.stdin.write(data)
        await self.process.stdin.drain()

    def close(self) -> None:
        self.process.stdin.close()


@dataclass
class Volume:
    """Runs the helper's program on a directory of this machine."""

    root: Path
    client: HubClient
    reports: list[int] = field(default_factory=list)
    processes: list[Any] = field(default_factory=list)

    async def execute(self, name: str, command: Sequence[str], *, stdin: bool) -> Session:
        verb, _, path = command[len(AGENT_COMMAND) :]
        argv, pipe = ("-IS", transfer_agent.__file__, verb, str(self.root), path), asyncio.subprocess.PIPE
        self.processes.append(await asyncio.create_subprocess_exec(sys.executable, *argv, stdin=pipe, stdout=pipe))
        return Session(self.processes[-1])

    async def download(self, token_secret: str = "", **changes: object) -> None:
        async def report(done_bytes: int) -> None:
            self.reports.append(done_bytes)

        source, weights = await self.client.resolve("org/tiny", token_secret=token_secret)
        helper = TransferRequest(app="tiny", key="server/data", provider_id="here").build_helper("serve.tiny", "1")
        files = [file.model_copy(update=changes) for file in weights.files]
        transfer = WeightsTransfer(MountedVolumes(helper, cast(Exec, self), ["server/data"]), files, report)
        await transfer.download(partial(self.client.read_file, source))

    def read_files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in (self.root / "weights").iterdir()}


@pytest.fixture
def hub() -> Iterator[FakeHub]:
    with run_fake_hub({"org/tiny": FILES | UNWANTED}) as running:
        yield running


@pytest.fixture
async def volume(tmp_path: Path, hub: FakeHub) -> AsyncIterator[Volume]:
    made = Volume(tmp_path, HubClient(EncryptedSecretStore(MemoryCiphertextStore(), bytes(32)), hub.url))
    yield made
    await asyncio.gather(*(process.wait() for process in made.processes))


@pytest.mark.parametrize("ignores_ranges", [False, True])
async def test_interrupted_download_resumes_and_is_not_repeated(
    hub: FakeHub, volume: Volume, ignores_ranges: bool
) -> None:
    hub.cut_after, hub.ignores_ranges = 2 << 20, ignores_ranges
    await volume.download()
    assert volume.read_files() == FILES
    first, second = (offset for path, offset in hub.downloads if path == WEIGHTS)
    assert first == 0 < second <= 2 << 20
    assert volume.reports[-1] == sum(map(len, FILES.values()))
    hub.downloads.clear()
    volume.reports.clear()
    await volume.download()
    assert (hub.downloads, volume.reports) == ([("config.json", 0)], [])


async def test_only_verified_files_stay_in_a_used_volume(
    volume: Volume, tmp_path_factory: pytest.TempPathFactory
) -> None:
    await volume.download()
    (kept := tmp_path_factory.mktemp("outside") / "kept").write_text("mine")
    (volume.root / "ollama" / "blobs").mkdir(parents=True)
    (volume.root / "link").symlink_to(kept.parent)
    for name in ("ollama/blobs/template", "weights/modeling.py", "weights/config.json"):
        (volume.root / name).write_text("altered")
    await volume.download()
    assert ([path.name for path in volume.root.iterdir()], volume.read_files()) == (["weights"], FILES)
    assert kept.read_text() == "mine"


async def test_file_with_another_checksum_is_discarded(hub: FakeHub, volume: Volume) -> None:
    with pytest.raises(ProviderRefused, match=r"checksum of weights/config\.json"):
        await volume.download(checksum="1" * 40)
    hub.is_corrupt = True
    with pytest.raises(ProviderRefused, match=f"checksum of weights/{WEIGHTS}"):
        await volume.download()
    assert list(volume.read_files()) == ["config.json"]


async def test_full_disk_is_reported_before_anything_is_written(volume: Volume) -> None:
    with pytest.raises(InsufficientCapacity, match="no space left"):
        await volume.download(size_bytes=2**48)
    assert volume.read_files() == {}


async def test_gated_model_needs_its_token(hub: FakeHub, volume: Volume) -> None:
    hub.token = "hf_open"
    with pytest.raises(AccessDenied, match="gated") as raised:
        await volume.download()
    assert "--token-secret" in raised.value.hint
    await volume.client.secrets.put("hub-token", "hf_open\n")
    await volume.download("hub-token")
    assert volume.read_files() == FILES


@pytest.mark.parametrize(
    ("reference", "error"),
    [
        ("org/none", RepositoryNotFound),
        ("org/tiny@none", RefNotFound),
        ("tiny", InvalidInput),
        ("a/../b", InvalidInput),
    ],
)
async def test_unknown_model_is_refused(volume: Volume, reference: str, error: type[IarnetError]) -> None:
    with pytest.raises(error):
        await volume.client.resolve(reference)


async def test_unreachable_hub_is_named(volume: Volume) -> None:
    with pytest.raises(SourceError, match=r"connection to http://127\.0\.0\.1:1 failed"):
        await HubClient(volume.client.secrets, "http://127.0.0.1:1").resolve("org/tiny")
