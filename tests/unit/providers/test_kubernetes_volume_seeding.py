"""The init container's script merges commits into a volume, with GNU's programs and with those of BusyBox."""

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from iarnet.providers.kubernetes.volume_seeding import COPY_SCRIPT
from tests.conftest import skip_missing

Deliver = Callable[[dict[str, str]], str]


@pytest.fixture(params=["system", pytest.param("busybox", marks=pytest.mark.needs("debian-package"))])
def deliver(request: pytest.FixtureRequest, tmp_path: Path) -> Deliver:
    """Return a function that delivers an image with some files to the volume, and returns the script's report."""
    image, report, environment = tmp_path / "image", tmp_path / "report", {"PATH": "/usr/bin:/bin"}
    if request.param == "busybox":
        if not (busybox := shutil.which("busybox")):
            skip_missing("busybox")
        (programs := tmp_path / "bin").mkdir()
        subprocess.run([str(busybox), "--install", "-s", programs], check=True, timeout=60)
        environment = {"PATH": str(programs)}

    def run(files: dict[str, str]) -> str:
        shutil.rmtree(image, ignore_errors=True)
        write(image, files)
        report.write_text("")
        script = COPY_SCRIPT.replace("/dev/termination-log", str(report))
        argv = ["sh", "-c", script, "sh", str(image), str(tmp_path / "claim"), "manifest"]
        subprocess.run(argv, env=environment, check=True, timeout=60)
        return report.read_text().replace(f"{image}/", "")

    return run


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).symlink_to(text[2:]) if text.startswith("->") else (root / name).write_text(text)


def read(root: Path) -> dict[str, str]:
    found = {str(each.relative_to(root)): each for each in root.rglob("*") if each.is_symlink() or each.is_file()}
    return {name: f"->{each.readlink()}" if each.is_symlink() else each.read_text() for name, each in found.items()}


def test_commit_applies_where_the_program_has_changed_nothing(deliver: Deliver, tmp_path: Path) -> None:
    volume = tmp_path / "claim" / "data"
    write(volume, {"notes.db": "rows"})
    first = {"a  b.txt": "1", "old/x": "1", "link": "->one", "kind/x": "1", "same": "1", "gone": "1"}
    assert deliver(first) == ""
    assert read(volume) == first | {"notes.db": "rows"}
    write(volume, {"same": "edited"})
    (volume / "gone").unlink()
    second = {"a  b.txt": "2", "new/-x": "2", "link": "->two", "kind": "2", "same": "1", "gone": "1"}
    assert deliver(second) == ""
    assert read(volume) | {"gone": "1"} == second | {"notes.db": "rows", "same": "edited"}
    assert not any((volume / name).exists() for name in ("old", "gone"))


def test_conflict_keeps_data_and_replaces_code(deliver: Deliver, tmp_path: Path) -> None:
    volume = tmp_path / "claim" / "data"
    deliver({"app.db": "1", "app.py": "1"})
    write(volume, {"app.db": "rows", "app.py": "edited"})
    second = {"app.db": "2", "app.py": "2"}
    assert deliver(second) == "kept app.db\nreplaced app.py\n"
    assert sorted(read(volume).values()) == ["2", "edited", "rows"]
    assert read(volume)["app.py"] == "2"
    (volume / "app.db").unlink()
    assert (deliver(second), read(volume)["app.db"]) == ("", "2")
