"""The parts of the QEMU provider that need no QEMU."""

import email
import hashlib
import io
import os
import socket
import struct
import subprocess
import time
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
from pycdlib.pycdlib import PyCdlib
from pydantic import ValidationError

from iarnet.cli.vm_options import parse_published_port
from iarnet.errors import ImageUnavailable, InvalidInput, PortTaken, ProviderRefused
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.task import TaskSpec
from iarnet.models.workload import TASK_APP
from iarnet.providers.qemu.images import DiskImages
from iarnet.providers.qemu.ports import PortPool
from iarnet.providers.qemu.seed import build_seed_image, build_user_data
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.sources.downloads import SourceDownloader
from iarnet.sources.git import GitSourceStore

RAW = bytes(510) + b"\x55\xaa"


def build_qcow2(*, backing_file_offset: int = 0, encryption: int = 0, features: int = 0) -> bytes:
    fields = struct.pack(">4sIQIIQI", b"QFI\xfb", 3, backing_file_offset, 0, 16, 1 << 30, encryption)
    return (fields.ljust(72, b"\0") + struct.pack(">Q", features)).ljust(1024, b"\0")


def create_images(root: Path, *hosts: str, reserve_bytes: int = 0, **options: Any) -> DiskImages:
    (root / "images").mkdir(exist_ok=True)
    downloader = SourceDownloader(GitSourceStore, HostAllowlist(hosts), **options)
    return DiskImages(
        root / "images", root / "cache", downloader, max_cache_bytes=2 * len(RAW), reserve_bytes=reserve_bytes
    )


@pytest.fixture
def server(tmp_path: Path) -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as http:
        Thread(target=http.serve_forever, args=(0.01,)).start()
        yield f"http://127.0.0.1:{http.server_port}"
        http.shutdown()


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (build_qcow2(backing_file_offset=200), "backing file"),
        (build_qcow2(features=4), "external data file"),
        (build_qcow2(encryption=2), "encrypted"),
        (b'# Disk DescriptorFile\nRW 1 FLAT "/etc/shadow" 0\n'.ljust(1024), "neither"),
        (b"QFI\xfb", "neither"),
        (b"", "neither"),
    ],
    ids=["backing", "external", "encrypted", "vmdk", "truncated", "empty"],
)
def test_rejects_image_that_is_not_self_contained(tmp_path: Path, content: bytes, problem: str) -> None:
    images = create_images(tmp_path)
    (tmp_path / "images/disk.qcow2").write_bytes(content)
    with pytest.raises(ImageUnavailable, match=problem):
        images.find("disk")


def test_detects_format_by_content(tmp_path: Path) -> None:
    images = create_images(tmp_path)
    (tmp_path / "images/a.img").write_bytes(build_qcow2())
    (tmp_path / "images/b.qcow2").write_bytes(RAW)
    assert [images.find(name)[1:] for name in ("a", "b.qcow2")] == [("qcow2", 1 << 30), ("raw", 512)]


@pytest.mark.parametrize(
    "reference", ["../disk", "{root}/disk", "file://{root}/disk", "..", "a,file=b", "json:{{}}", "https://a/disk"]
)
def test_rejects_reference_outside_the_image_directory(tmp_path: Path, reference: str) -> None:
    (tmp_path / "disk").write_bytes(RAW)
    with pytest.raises(ImageUnavailable, match="neither an image name"):
        create_images(tmp_path).find(reference.format(root=tmp_path))


async def test_downloads_once_and_prunes_unused_images(tmp_path: Path, server: str) -> None:
    images, digest = create_images(tmp_path, "127.0.0.1"), hashlib.sha256(RAW).hexdigest()
    (tmp_path / "disk").write_bytes(RAW)
    (tmp_path / "cache/download-x").mkdir(parents=True)
    for name in ("a" * 64, "download-x/partial", "b" * 64):
        (tmp_path / "cache" / name).touch()
        os.utime(tmp_path / "cache" / name, None if name.startswith("b") else (0, 0))
    await images.ensure(reference := f"{server}/disk#sha256={digest}")
    (tmp_path / "disk").unlink()
    await images.ensure(reference)
    assert images.find(reference).path.read_bytes() == RAW
    assert {path.name for path in (tmp_path / "cache").iterdir()} == {digest, "b" * 64}


@pytest.mark.parametrize(
    ("hosts", "served", "expected", "problem"),
    [
        ((), RAW, RAW, "private network"),
        (("127.0.0.1",), RAW, b"other", "does not match"),
        (("127.0.0.1",), RAW * 3, RAW * 3, "larger than"),
        (("127.0.0.1",), build_qcow2(features=4), build_qcow2(features=4), "external data file"),
    ],
    ids=["private", "checksum", "size", "content"],
)
async def test_failed_download_caches_nothing(
    tmp_path: Path, server: str, hosts: tuple[str, ...], served: bytes, expected: bytes, problem: str
) -> None:
    (tmp_path / "disk").write_bytes(served)
    images = create_images(tmp_path, *hosts, max_bytes=1024)
    with pytest.raises(ImageUnavailable, match=problem) as error:
        await images.ensure(f"{server}/disk?signature=private#sha256={hashlib.sha256(expected).hexdigest()}")
    assert "signature" not in error.value.message
    assert list((tmp_path / "cache").iterdir()) == []


async def test_download_displaces_the_least_recently_used_image(tmp_path: Path, server: str) -> None:
    images, digests = create_images(tmp_path, "127.0.0.1"), {}
    for time_s, name in enumerate("abac", int(time.time()) - 100):
        (tmp_path / name).write_bytes(content := name.encode() + RAW[1:])
        digests[name] = hashlib.sha256(content).hexdigest()
        await images.ensure(f"{server}/{name}#sha256={digests[name]}")
        os.utime(tmp_path / "cache" / digests[name], (time_s, time_s))
    assert {path.name for path in (tmp_path / "cache").iterdir()} == {digests["a"], digests["c"]}


async def test_download_leaves_the_reserve_free(tmp_path: Path, server: str) -> None:
    (tmp_path / "disk").write_bytes(RAW)
    images = create_images(tmp_path, "127.0.0.1", reserve_bytes=2**62)
    with pytest.raises(ImageUnavailable, match="less free disk space"):
        await images.ensure(f"{server}/disk#sha256={hashlib.sha256(RAW).hexdigest()}")
    assert list((tmp_path / "cache").iterdir()) == []


def test_seed_keeps_user_data_and_quotes_the_command() -> None:
    config, hostile = "#cloud-config\nruncmd: [echo ä]\n", "'\"; $(exit 1) `exit 2`\n\\ ä"
    user_data = build_user_data(config, ["sh", "-c", 'printf "%s|%s" "$0" "$A"', hostile], {"A": hostile})
    iso, stored = PyCdlib(), io.BytesIO()
    iso.open_fp(io.BytesIO(build_seed_image("id", "host", user_data, has_name_server=False)))
    iso.get_file_from_iso_fp(stored, rr_path="/user-data")
    parts = list(email.message_from_bytes(stored.getvalue()).walk())[1:]
    assert [part.get_content_subtype() for part in parts] == ["cloud-boothook", "cloud-config", "x-shellscript"]
    _, kept, script = (part.get_payload(decode=True) for part in parts)
    assert kept == config.encode()
    assert isinstance(script, bytes)
    # Only the call is run, because the functions would power this machine off.
    call = script.decode().rpartition("\nrun_command ")[2]
    assert subprocess.run(["sh", "-c", call], capture_output=True, text=True).stdout == f"{hostile}|{hostile}"


def describe_instance(*ports: PortBinding) -> InstanceSpec:
    names = {"name": "task", "app": TASK_APP, "component": "id", "owner": "test", "image": "disk"}
    return InstanceSpec(**names, kind="job", revision=1, replica=1, epoch=1, ports=ports)


def test_allocates_only_free_ports_of_the_range() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        bound = listener.getsockname()[1]
        pool, spec = (
            PortPool("127.0.0.1", range(bound - 50, bound + 1)),
            describe_instance(*[PortBinding(port=80)] * 2),
        )
        first, second = pool.allocate(spec, {bound - 1: "other"})
        assert bound - 50 <= (second.host_port or 0) < (first.host_port or 0) < bound - 1
        assert first.host_ip == "127.0.0.1"
        with pytest.raises(PortTaken, match="No port in the range"):
            PortPool("127.0.0.1", range(bound, bound + 1)).allocate(spec, {})


@pytest.mark.parametrize("fields", [{"host_port": 80}, {"protocol": "udp"}, {"host_ip": "::1"}])
def test_refuses_port_that_qemu_cannot_forward(fields: dict[str, Any]) -> None:
    with pytest.raises(ProviderRefused):
        PortPool("127.0.0.1", range(0)).allocate(describe_instance(PortBinding(port=80, **fields)), {})


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"vm": {"cloud_init": "#include\nhttp://host/"}}, "must begin with"),
        ({"env": {"A": "b"}}, "has none"),
        ({"ports": [{"port": 80, "host_ip": "1.2.3.4,smb=/"}]}, "address"),
        ({"ports": [{"port": 80, "host_port": 8080}], "count": 2}, "only once"),
        ({"ports": [{"port": 80}], "type": "container"}, "does not apply"),
    ],
)
def test_rejects_invalid_task(fields: dict[str, Any], problem: str) -> None:
    with pytest.raises(ValidationError, match=problem):
        TaskSpec.model_validate({"type": "vm", "image": "disk"} | fields)


@pytest.mark.parametrize(
    ("text", "fields"),
    [
        ("80", {}),
        ("8080:80", {"host_port": 8080}),
        ("127.0.0.1:8080:80", {"host_ip": "127.0.0.1", "host_port": 8080}),
        ("127.0.0.1::80", {"host_ip": "127.0.0.1"}),
    ],
)
def test_parses_published_port(text: str, fields: dict[str, Any]) -> None:
    assert parse_published_port(text) == {"port": 80} | fields


@pytest.mark.parametrize("text", ["", "80/udp", "127.0.0.1:80", "1:2:3:4"])
def test_rejects_malformed_published_port(text: str) -> None:
    with pytest.raises(InvalidInput):
        parse_published_port(text)
