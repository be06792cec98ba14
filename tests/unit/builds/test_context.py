import io
import subprocess
import tarfile
import time
from pathlib import Path

import pytest

from iarnet.builds.context import RECIPE, exceptions, history, ignored_patterns, write_context
from iarnet.builds.dockerignore import Patterns


def test_what_is_ignored_is_left_out_at_any_depth() -> None:
    old, new = io.BytesIO(), io.BytesIO()
    with tarfile.open(fileobj=old, mode="w") as tar:
        for name in ("a.py", "node_modules/x/y/z.js", "web/node_modules/x.js", "web/b.js", ".dockerignore"):
            tar.addfile(tarfile.TarInfo(name))
    old.seek(0)
    ignore = ignored_patterns("**/node_modules\n")
    write_context(old, new, recipe="FROM a\n", ignore=ignore, extra={"ca.pem": b"x"}, mtime=7.0)
    new.seek(0)
    with tarfile.open(fileobj=new) as tar:
        assert tar.getnames() == ["a.py", "web/b.js", RECIPE, "ca.pem"]


def test_a_pattern_of_many_stars_takes_no_longer_than_others() -> None:
    old = io.BytesIO()
    with tarfile.open(fileobj=old, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("a" * 60))
    old.seek(0)
    before = time.process_time()
    write_context(old, io.BytesIO(), recipe="", ignore=ignored_patterns("*a" * 7 + "*b"), extra={}, mtime=0.0)
    assert time.process_time() - before < 1


@pytest.mark.parametrize("copy", ["COPY .git/ .", "COPY --chown=1 go.mod .git /src/", 'ADD [".git", "/src/.git"]'])
def test_a_dockerfile_that_copies_the_repository_gets_one_that_knows_where_it_is(tmp_path: Path, copy: str) -> None:
    """To have a version compiled in; without `.git` the step fails."""
    for name, content in history(f"FROM a\n{copy}\n", "ab" * 20).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    told = subprocess.run(["git", "rev-parse", "HEAD"], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert told.stdout.strip() == "ab" * 20
    assert history("FROM a\nCOPY . .\nCOPY .github /x\n", "ab" * 20) == {}


@pytest.mark.parametrize(
    ("files", "copied"),
    [({".env.example": b"A=1"}, b"A=1"), ({}, b""), ({".env": b"A=2", ".env.example": b"A=1"}, b"A=2")],
)
def test_a_dockerfile_that_copies_the_settings_gets_those_of_the_example(
    files: dict[str, bytes], copied: bytes
) -> None:
    def settings(recipe: str) -> bytes | None:
        old, new = io.BytesIO(), io.BytesIO()
        with tarfile.open(fileobj=old, mode="w") as tar:
            for name, content in files.items():
                member = tarfile.TarInfo(name)
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content))
        old.seek(0)
        write_context(old, new, recipe=recipe, ignore=[], extra={}, mtime=0.0)
        new.seek(0)
        with tarfile.open(fileobj=new) as tar:
            held = tar.extractfile(".env") if ".env" in tar.getnames() else None
            return held.read() if held else None

    assert settings("FROM a\nCOPY --from=build /app/.env .\n") == copied
    assert settings("FROM a\nCOPY . .\n") == files.get(".env")


def test_a_generated_dockerfile_gets_what_it_names_whatever_another_one_ignores() -> None:
    recipe = 'FROM node AS pages\nCOPY ["web/package.json", "./"]\nCOPY web .\nFROM go\nCOPY . .\n'
    recipe += "COPY --from=pages /x /x\n"
    assert exceptions(recipe) == ["!web/package.json", "!web"]
    ignored = Patterns([*ignored_patterns("/web/\n/docs\n"), *exceptions(recipe)])
    assert [ignored.ignore(path) for path in ("web/src/main.ts", "docs/x.md")] == [False, True]
