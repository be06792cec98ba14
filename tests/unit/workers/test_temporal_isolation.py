"""Telling a container's own network from that of a host."""

from pathlib import Path

import pytest

from workers.temporal.isolation import find_host_interface


@pytest.mark.parametrize(
    ("others", "has_device", "expected"),
    [
        ({}, False, ""),
        ({"eth1": "0x1003", "tunl0": "0x80"}, False, ""),
        ({}, True, "eth0"),
        ({"docker0": "0x1003"}, False, "docker0"),
        ({"veth12ab": "0x1003"}, False, "veth12ab"),
    ],
    ids=["container", "two-networks-and-unused-tunnel", "host", "nested-engine", "nested-cluster"],
)
def test_finds_host_interface(tmp_path: Path, others: dict[str, str], has_device: bool, expected: str) -> None:
    (tmp_path / "bonding_masters").touch()
    for name, flags in ({"lo": "0x9", "eth0": "0x1003"} | others).items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "flags").write_text(f"{flags}\n")
    if has_device:
        (tmp_path / "eth0" / "device").mkdir()
    assert find_host_interface(tmp_path) == expected
