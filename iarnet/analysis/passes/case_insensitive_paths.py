"""Files that code calls by another name than they have: Windows and macOS find `Header.php` as `header.php`, and
Windows also what is written with backslashes."""

import re
import shlex
from collections.abc import Iterator
from itertools import islice
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.base import Clue, Files, Match
from iarnet.analysis.draft import Draft, Findings
from iarnet.models.component import Build

_COPIED = re.compile(r"^COPY (?:--chown=\S+ )?(?![-\[])(\S+) (\S+)$", re.MULTILINE)
_SCRIPTS = (".js", ".jsx", ".mjs", ".ts", ".tsx", ".vue", ".svelte")
_PAGES = (".php", ".html", ".ejs")
_IMPORTED = r"\b(?:from|import|require)\b[\s(]{0,9}[\"'](\.[^\"'?]{1,200})[\"']"
_INCLUDED = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']([^\"'$:]{2,200})[\"']"
_SHOWN = r"\b(?:src|href)=[\"']([^\"'$:?#<{]{2,200})[\"']"
_LEFT_OUT = ("", *_SCRIPTS, ".json", *(f"/index{suffix}" for suffix in _SCRIPTS))
_MOST = 300


def spell(files: Files, findings: Findings) -> None:
    """In a generated image such a file has both names: the other one is a link."""
    for draft in findings.drafts:
        build = draft.build
        copied = _copied(files, build) if build else None
        if build is None or copied is None or draft.profile is None or draft.root is None:
            continue
        source = normpath(join(build.context, copied[1]))
        links = {called: file for called, file in _misspelt(files, draft) if f"{called}/".startswith(_below(source))}
        if links:
            steps = " && ".join(step for name in sorted(links) for step in _steps(files, name, links[name], source))
            steps = f"RUN {steps}" if copied[2] == "." else f"RUN cd {copied[2]} && {steps}"
            draft.write(f"{copied.string[: copied.end()]}\n{steps}{copied.string[copied.end() :]}")


def _copied(files: Files, build: Build) -> re.Match[str] | None:
    """The first line that copies a folder."""
    lines = _COPIED.finditer(build.dockerfile_inline or "")
    return next((line for line in lines if files.begins(_below(normpath(join(build.context, line[1]))))), None)


def _below(folder: str) -> str:
    return "" if folder == "." else f"{folder}/"


def _misspelt(files: Files, draft: Draft) -> Iterator[tuple[str, str]]:
    """As the code calls it, and as it is called."""
    root = draft.root or "."
    found = ((match, path) for match in _calls(files, root) if (path := _meant(files, root, match)))
    for match, (called, file) in islice(found, _MOST):
        draft.witness(Clue("build", f"{match.groups[0]} is {file}", match.path, match.line), "spelling")
        yield called, file


def _calls(files: Files, root: str) -> Iterator[Match]:
    yield from files.grep(_IMPORTED, root, _SCRIPTS)
    yield from files.grep(_INCLUDED, root, (".php",))
    yield from files.grep(_SHOWN, root, _PAGES)


def _meant(files: Files, root: str, match: Match) -> tuple[str, str] | None:
    """None where the file is there as it is called, or not at all."""
    called = match.groups[0]
    plain = re.sub(r"\\+", "/", called).lstrip("/")
    folders = (dirname(match.path),) if match.path.endswith(_SCRIPTS) else (dirname(match.path), root)
    paths = [normpath(join(folder, plain + end)) for folder in folders for end in _LEFT_OUT]
    if "\\" not in called and any(files.exists(path) or files.begins(f"{path}/") for path in paths):
        return None
    known = files.once("spelling", lambda: {path.lower(): path for path in files.paths()})
    path = next((path for path in paths if path.lower() in known), None)
    if path is None:
        return None
    as_written = join(dirname(match.path), re.sub(r"\\+", r"\\", called)) if "\\" in called else path
    return as_written, known[path.lower()]


def _steps(files: Files, called: str, file: str, source: str) -> Iterator[str]:
    """Not by way of another name for the folder: there may be folders of both names."""
    folder = dirname(called)
    if folder and not files.begins(f"{folder}/"):
        yield f"mkdir -p {shlex.quote(relpath(folder, source))}"
    yield f"ln -s {shlex.quote(relpath(file, folder or '.'))} {shlex.quote(relpath(called, source))}"
