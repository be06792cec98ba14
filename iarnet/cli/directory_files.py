"""The files of a directory that make up an application: those that no ignore file excludes."""

import os
import shutil
import stat
import subprocess
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal, NamedTuple

from iarnet.cli.checkout import Checkout, find_checkout, read_small_file
from iarnet.cli.ignore_patterns import IgnorePattern, parse_ignore_patterns
from iarnet.cli.transfers import translate_os_errors
from iarnet.errors import InvalidInput
from iarnet.sources.directory_tree import DirectoryTree

IGNORE_FILE = ".iarnetignore"
ENV_FILES = (".env", ".env.local", ".env.*.local")
OUTPUT_MARKER = ".iarnet-outputs"
"""The file that lists, one per line, the outputs of tasks that were downloaded into its directory."""
_DEFAULT_PATTERNS = (
    "node_modules/",
    ".venv/",
    "__pycache__/",
    ".DS_Store",
    ".iarnet/",
    ".iarnet-partial-*",
    OUTPUT_MARKER,
    *ENV_FILES,
)


class LocalFile(NamedTuple):
    """A regular file or a symbolic link, with its Git mode. `path` is relative and has forward slashes."""

    path: str
    mode: Literal["100644", "100755", "120000"]
    size_bytes: int


@dataclass(frozen=True)
class DirectoryFiles:
    """The selected files, the topmost paths that are ignored, and the links that lead out of the directory."""

    root: Path
    files: list[LocalFile] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)
    outside_links: list[str] = field(default_factory=list)


class _Rules(NamedTuple):
    directory: Path
    patterns: list[IgnorePattern]


def list_directory_files(root: Path, environ: Mapping[str, str]) -> DirectoryFiles:
    """Select the files below `root`, a resolved path. See *What is sent* in `docs/how-to/deploy-without-git.md`.

    Raises:
        InvalidInput: A directory or an ignore file cannot be read.
    """
    checkout, found = find_checkout(root), DirectoryFiles(root)
    try:
        rules = [_Rules(root, parse_ignore_patterns(_DEFAULT_PATTERNS))]
        if checkout:
            rules += _read_checkout_rules(checkout, root, environ)
        _Scanner(found, _list_tracked_paths(checkout) if checkout else {}).scan(root, rules, [])
    except OSError as error:
        raise build_read_error(error) from error
    return found


def open_directory_tree(root: Path, environ: Mapping[str, str]) -> DirectoryTree:
    """Return the files that an upload would have, for an analysis."""
    return DirectoryTree(root, only=[each.path for each in list_directory_files(root, environ).files])


def mark_output_directory(directory: Path, root: Path) -> None:
    """Create a directory for outputs, and if it is below `root`, have `record_outputs` keep them out of uploads."""
    if root in directory.resolve().parents:
        with translate_os_errors("create", directory):
            directory.mkdir(parents=True, exist_ok=True)
            (directory / OUTPUT_MARKER).touch()


def record_outputs(directory: Path, files: Iterable[Path]) -> None:
    """List the files that a download is about to create in a marked directory. Raises `OSError`.

    A file that exists is not added, because it may be code.
    """
    if (marker := directory / OUTPUT_MARKER).is_file():
        new = {each for each in files if not os.path.lexists(each)} - _read_outputs(directory)
        with marker.open("ab") as file:
            file.writelines(os.fsencode(f"{each.relative_to(directory).as_posix()}\n") for each in sorted(new))


def read_link(path: Path) -> bytes:
    """Return the target of a link inside the directory, as a relative path."""
    return os.fsencode(Path(os.path.relpath(os.path.realpath(path), path.parent)).as_posix())


def build_read_error(error: OSError) -> InvalidInput:
    """Return the error for a file of the directory that cannot be read."""
    hint = f"Correct its permissions, or list it in {IGNORE_FILE}."
    return InvalidInput(f"Cannot read a file: {error.strerror}.", where=str(error.filename), hint=hint)


@dataclass(frozen=True)
class _Scanner:
    found: DirectoryFiles
    tracked: Mapping[Path, str]

    def scan(
        self,
        directory: Path,
        git: Sequence[_Rules],
        own: Sequence[_Rules],
        *,
        only_tracked: bool = False,
        outputs: frozenset[Path] = frozenset(),
    ) -> None:
        git = [*git, *_read_rules(directory, directory / ".gitignore")]
        own = [*own, *_read_rules(directory, directory / IGNORE_FILE)]
        for path in sorted(each for each in directory.iterdir() if each.name != ".git"):
            status, name = path.lstat(), path.relative_to(self.found.root).as_posix()
            suffix = "/" * stat.S_ISDIR(status.st_mode)
            decision = _match(own, path, suffix)
            is_output = not suffix and path in outputs
            is_ignored_by_git = decision is None and bool(only_tracked or is_output or _match(git, path, suffix))
            if decision or (is_ignored_by_git and path not in self.tracked):
                self.found.ignored.append(name + suffix)
            elif stat.S_ISREG(status.st_mode):
                # Windows has no executable bit.
                is_executable = self.tracked.get(path) == "100755" if os.name == "nt" else status.st_mode & 0o100
                self.found.files.append(LocalFile(name, "100755" if is_executable else "100644", status.st_size))
            elif not (target := Path(os.path.realpath(path))).is_relative_to(self.found.root):
                self.found.outside_links.append(name)
            elif target != path:  # also a junction on Windows
                self.found.files.append(LocalFile(name, "120000", len(read_link(path))))
            elif suffix:
                below = outputs | _read_outputs(path) if decision is None else frozenset()
                self.scan(path, git, own, only_tracked=is_ignored_by_git, outputs=below)


def _read_outputs(directory: Path) -> frozenset[Path]:
    lines = marker.read_bytes().splitlines() if (marker := directory / OUTPUT_MARKER).is_file() else []
    return frozenset(directory / os.fsdecode(line) for line in lines)


def _match(rules: Sequence[_Rules], path: Path, suffix: str) -> bool | None:
    """Return whether the nearest file with a matching pattern ignores the path, or None if there is no such file."""
    for directory, patterns in reversed(rules):
        names = path.parts[len(directory.parts) :]
        for pattern in reversed(patterns):
            if pattern.matches(names, is_directory=bool(suffix)):
                return not pattern.is_negated
    return None


def _read_rules(directory: Path, file: Path) -> list[_Rules]:
    if not (file.is_file() and file.stat().st_size):
        return []
    try:
        return [_Rules(directory, parse_ignore_patterns(file.read_text("utf-8-sig").splitlines()))]
    except ValueError as error:  # without its rules, secrets could be sent
        hint = "Use the syntax of .gitignore, in UTF-8."
        raise InvalidInput(f"The ignore file is invalid: {error}", where=str(file), hint=hint) from None


def _read_checkout_rules(checkout: Checkout, root: Path, environ: Mapping[str, str]) -> list[_Rules]:
    """Return the rules from outside `root`."""
    home = Path(environ.get("XDG_CONFIG_HOME") or Path(environ.get("HOME") or Path.home(), ".config"))
    configured = _run_git("config", "--global", "--includes", "--path", "core.excludesFile", env=environ).strip()
    common = checkout.git_directory / read_small_file(checkout.git_directory / "commondir")
    rules = _read_rules(checkout.root, Path(configured or home / "git" / "ignore"))
    rules += _read_rules(checkout.root, common / "info" / "exclude")
    for parent in reversed([each for each in root.parents if each.is_relative_to(checkout.root)]):
        rules += _read_rules(parent, parent / ".gitignore")
    return rules


def _list_tracked_paths(checkout: Checkout) -> dict[Path, str]:
    """Map the files in Git's index to their modes, and their directories to ""."""
    if not (index := checkout.git_directory / "index").is_file():
        return {}
    # An empty repository reads the index, because the checkout's own configuration can run programs.
    with tempfile.TemporaryDirectory(prefix="iarnet-") as directory:
        env = {"GIT_DIR": directory, "GIT_INDEX_FILE": str(index), "GIT_CONFIG_NOSYSTEM": "1"}
        _run_git("init", "--bare", "--template=", env=env)
        lines = _run_git("ls-files", "--stage", "-z", env=env).split("\0")[:-1]
    files = {checkout.root / line.partition("\t")[2]: line[:6] for line in lines}
    parents = {file.parent for file in files}
    return {each: "" for parent in parents for each in (parent, *parent.parents)} | files


def _run_git(*words: str, env: Mapping[str, str]) -> str:
    """Return Git's output, or nothing if it is not installed."""
    # On Windows, `which` also finds a program in the working directory, under a relative path.
    if not (git := shutil.which("git")) or not os.path.isabs(git):
        return ""
    try:
        done = subprocess.run(
            [git, *words], env=env, cwd=Path(git).parent, capture_output=True, timeout=60, check=False
        )
    except subprocess.TimeoutExpired:
        raise InvalidInput("Git did not finish within a minute.", where=git, hint="Check `git status`.") from None
    return os.fsdecode(done.stdout)
