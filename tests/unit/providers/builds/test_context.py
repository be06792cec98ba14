import io
import subprocess
import tarfile
import time
from pathlib import Path

import pytest

from iarnet.providers.builds.context import (
    CONTEXT_DOCKERFILE,
    dockerignore_exceptions_for_copy,
    git_stub_files,
    parse_dockerignore,
    write_build_context,
)
from iarnet.providers.builds.dockerignore import DockerignoreMatcher


def test_excludes_ignored_paths_at_any_depth() -> None:
    old, new = io.BytesIO(), io.BytesIO()
    with tarfile.open(fileobj=old, mode="w") as tar:
        for name in ("a.py", "node_modules/x/y/z.js", "web/node_modules/x.js", "web/b.js", ".dockerignore"):
            tar.addfile(tarfile.TarInfo(name))
    old.seek(0)
    ignore = parse_dockerignore("**/node_modules\n")
    write_build_context(old, new, dockerfile="FROM a\n", ignore=ignore, extra={"ca.pem": b"x"}, mtime=7.0)
    new.seek(0)
    with tarfile.open(fileobj=new) as tar:
        assert tar.getnames() == ["a.py", "web/b.js", CONTEXT_DOCKERFILE, "ca.pem"]


def test_pattern_with_many_stars_is_fast() -> None:
    old = io.BytesIO()
    with tarfile.open(fileobj=old, mode="w") as tar:
        tar.addfile(tarfile.TarInfo("a" * 60))
    old.seek(0)
    before = time.process_time()
    write_build_context(
        old, io.BytesIO(), dockerfile="", ignore=parse_dockerignore("*a" * 7 + "*b"), extra={}, mtime=0.0
    )
    assert time.process_time() - before < 1


@pytest.mark.parametrize("copy", ["COPY .git/ .", "COPY --chown=1 go.mod .git /src/", 'ADD [".git", "/src/.git"]'])
def test_dockerfile_that_copies_git_gets_stub_repository(tmp_path: Path, copy: str) -> None:
    """Such Dockerfiles compile a version into the binary, and fail without `.git`."""
    for name, content in git_stub_files(f"FROM a\n{copy}\n", "ab" * 20).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    result = subprocess.run(["git", "rev-parse", "HEAD"], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "ab" * 20
    assert git_stub_files("FROM a\nCOPY . .\nCOPY .github /x\n", "ab" * 20) == {}


@pytest.mark.parametrize(
    ("files", "copied"),
    [({".env.example": b"A=1"}, b"A=1"), ({}, b""), ({".env": b"A=2", ".env.example": b"A=1"}, b"A=2")],
)
def test_dockerfile_that_copies_env_gets_example_file(files: dict[str, bytes], copied: bytes) -> None:
    def env_file_content(dockerfile: str) -> bytes | None:
        old, new = io.BytesIO(), io.BytesIO()
        with tarfile.open(fileobj=old, mode="w") as tar:
            for name, content in files.items():
                member = tarfile.TarInfo(name)
                member.size = len(content)
                tar.addfile(member, io.BytesIO(content))
        old.seek(0)
        write_build_context(old, new, dockerfile=dockerfile, ignore=[], extra={}, mtime=0.0)
        new.seek(0)
        with tarfile.open(fileobj=new) as tar:
            env_file = tar.extractfile(".env") if ".env" in tar.getnames() else None
            return env_file.read() if env_file else None

    assert env_file_content("FROM a\nCOPY --from=build /app/.env .\n") == copied
    assert env_file_content("FROM a\nCOPY . .\n") == files.get(".env")


def test_generated_dockerfile_sources_override_dockerignore() -> None:
    dockerfile = 'FROM node AS pages\nCOPY ["web/package.json", "./"]\nCOPY web .\nFROM go\nCOPY . .\n'
    dockerfile += "COPY --from=pages /x /x\n"
    assert dockerignore_exceptions_for_copy(dockerfile) == ["!web/package.json", "!web"]
    ignored = DockerignoreMatcher(
        [*parse_dockerignore("/web/\n/docs\n"), *dockerignore_exceptions_for_copy(dockerfile)]
    )
    assert [ignored.is_ignored(path) for path in ("web/src/main.ts", "docs/x.md")] == [False, True]
