"""Which files of a directory are uploaded."""

import os
import subprocess
from pathlib import Path

import pytest

from iarnet.cli.directory_files import list_directory_files, mark_output_directory, read_link, record_outputs


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def test_checkout_has_the_files_that_git_lists(tmp_path: Path) -> None:
    root, environ = tmp_path / "shop", {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}

    def git(*words: str) -> list[str]:
        return subprocess.check_output(["git", *words], cwd=root / "web", env=environ, text=True).split()

    names = (
        "a.log keep.log dist/app.js dist/forced.js src/dist top src/top .env mine.swp notes docs/a/b.pdf docs/c.md"
    )
    write(root / "web", dict.fromkeys(names.split(), ""))
    write(root, {".gitignore": "*.log\ndist/\n", "web/.gitignore": "!keep.log\n/top\ndocs/*\n!docs/*.md\n"})
    write(tmp_path, {".gitconfig": "[core]\nexcludesFile = ~/ignored\n", "ignored": "*.swp"})
    git("init", "-q", "..")
    write(root, {".git/info/exclude": "notes"})
    git("add", "--force", "dist/forced.js", ".env")
    expected = sorted(git("ls-files", "--cached", "--others", "--exclude-standard"))
    git("config", "core.fsmonitor", f"touch {tmp_path}/ran")
    assert sorted(each.path for each in list_directory_files(root / "web", environ).files) == expected
    assert "app.js" in [each.path for each in list_directory_files(root / "web" / "dist", environ).files]
    assert not (tmp_path / "ran").exists()


def test_own_ignore_file_comes_first_and_the_defaults_last(tmp_path: Path) -> None:
    write(tmp_path, dict.fromkeys(("dist/app.js", "dist/.env", "data/big", "node_modules/x", "key.pem"), ""))
    write(tmp_path, {".gitignore": "dist/\n*.pem", "dist/key.pem": "", ".iarnetignore": "!dist/\ndata\n.*ignore"})
    assert [each.path for each in list_directory_files(tmp_path, {}).files] == ["dist/app.js"]


def test_links_are_not_followed(tmp_path: Path) -> None:
    write(tmp_path, {"secret": "", "shop/run": ""})
    root = tmp_path / "shop"
    (root / "run").chmod(0o755)
    os.mkfifo(root / "pipe")
    for name, target in {"up": "..", "through": "up/secret", "inside": root / "run", "here": "."}.items():
        (root / name).symlink_to(target)
    found = list_directory_files(root, {})
    assert [each[:2] for each in found.files] == [("here", "120000"), ("inside", "120000"), ("run", "100755")]
    assert (found.outside_links, read_link(root / "inside")) == (["through", "up"], b"run")


@pytest.mark.parametrize(
    "patterns",
    ["*\n!*/\n!*.md", "a/**\n!a/b", "**/b/", "a/**/c.md", "/*.md  \r\n#x", "\\#x\n[^a-b]", "**", "?/?", "/"],
)
def test_patterns_mean_the_same_as_in_git(tmp_path: Path, patterns: str) -> None:
    write(tmp_path, dict.fromkeys(("a/b/c.md", "a/c.md", "a/d", "b", "c.md", "#x"), "") | {".gitignore": patterns})
    found = sorted(each.path for each in list_directory_files(tmp_path, {}).files)
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    listing = ["git", "ls-files", "--others", "--exclude-per-directory=.gitignore"]
    assert found == subprocess.check_output(listing, cwd=tmp_path, text=True).split()


def test_downloaded_outputs_are_ignored_unless_they_are_asked_for(tmp_path: Path) -> None:
    write(tmp_path, {"exp/train.py": "", "exp/runs/a/code.py": "", "exp/runs/a/replaced.py": ""})
    root = tmp_path / "exp"
    for directory in (root / "runs" / "a", root, tmp_path / "elsewhere"):
        mark_output_directory(directory, root)
        record_outputs(directory, [directory / "model", directory / "replaced.py"])
    write(root, {"runs/a/model": "", "runs/a/later.py": ""})
    assert list_directory_files(root, {}).ignored == ["runs/a/.iarnet-outputs", "runs/a/model"]
    assert not (tmp_path / "elsewhere").exists()
    assert "model" in [file.path for file in list_directory_files(root / "runs" / "a", {}).files]
    write(root, {".iarnetignore": "!runs/a/"})
    assert "runs/a/model" in [file.path for file in list_directory_files(root, {}).files]
