"""The files that are written for cgroup v2. The integration tests use whichever version the machine has."""

import os
from pathlib import Path

import pytest

from iarnet.providers.host.cgroups import find_cgroups
from iarnet.providers.host.supervision import Launch


@pytest.mark.parametrize(("is_root", "base"), [(True, ""), (False, "iarnet.service")])
def test_limits_are_set_below_the_root_or_the_delegated_cgroup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_root: bool, base: str
) -> None:
    (tmp_path / "iarnet.service/node").mkdir(parents=True)
    (tmp_path / "cgroup.controllers").touch()
    (tmp_path / "own").write_text("0::/iarnet.service/node\n")
    monkeypatch.setattr(os, "access", lambda path, mode: is_root)
    cgroups = find_cgroups(tmp_path, tmp_path / "own")
    assert cgroups
    launch = cgroups.confine(Launch(argv=("true",)), "task", memory_bytes=4096, cpu_millis=1500, processes=9)
    cgroup = tmp_path / base / "iarnet/task"
    assert (launch.cgroups, launch.oom_file) == ((str(cgroup),), str(cgroup / "memory.events"))
    limits = {file.name: file.read_text() for file in cgroup.iterdir()}
    assert limits == {"memory.max": "4096", "cpu.max": "150000 100000", "pids.max": "9"}
    assert {(each / "cgroup.subtree_control").read_text() for each in cgroup.parents[:2]} == {"+memory +pids +cpu"}


def test_machine_without_cgroups_has_none(tmp_path: Path) -> None:
    assert find_cgroups(tmp_path, tmp_path / "own") is None
