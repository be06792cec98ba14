"""File references that work only on Windows or macOS.

Both resolve `header.php` to `Header.php`, and Windows also accepts backslashes.
"""

import re
import shlex
from collections.abc import Iterator
from itertools import islice
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, GrepMatch, RepoFiles
from iarnet.models.component import BuildSpec
from iarnet.models.source_rewrite import SourceRewrite

_COPY_INSTRUCTION = re.compile(r"^COPY (?:--chown=\S+ )?(?![-\[])(\S+) (\S+)$", re.MULTILINE)
_SCRIPT_SUFFIXES = (".js", ".jsx", ".mjs", ".ts", ".tsx", ".vue", ".svelte")
_TEMPLATE_SUFFIXES = (".php", ".html", ".ejs")
_JS_IMPORT = r"\b(?:from|import|require)\b[\s(]{0,9}[\"'](\.[^\"'?]{1,200})[\"']"
_PHP_INCLUDE = r"\b(?:include|require)(?:_once)?\b[\s(]{0,9}(?:__DIR__\s?\.\s?)?[\"']([^\"'$:]{2,200})[\"']"
_HTML_LINK = r"\b(?:src|href)=[\"']([^\"'$:?#<{]{2,200})[\"']"
_IMPLICIT_SUFFIXES = ("", *_SCRIPT_SUFFIXES, ".json", *(f"/index{suffix}" for suffix in _SCRIPT_SUFFIXES))
_MAX_LINKS = 300


def symlink_case_mismatched_paths(files: RepoFiles, app: AppDraft) -> None:
    """Add a symlink to the generated image for each file that the code references by a miscased path."""
    for draft in app.drafts:
        build = draft.build
        copied = _first_directory_copy(files, build) if build else None
        if build is None or copied is None or draft.profile is None or draft.root is None:
            continue
        source = normpath(join(build.context, copied[1]))
        links = {
            referenced: file
            for referenced, file in _miscased_references(files, draft)
            if f"{referenced}/".startswith(_as_prefix(source))
        }
        if links:
            steps = " && ".join(
                step for name in sorted(links) for step in _link_commands(files, name, links[name], source)
            )
            steps = f"RUN {steps}" if copied[2] == "." else f"RUN cd {copied[2]} && {steps}"
            draft.set_dockerfile(f"{copied.string[: copied.end()]}\n{steps}{copied.string[copied.end() :]}")
            reason = "The code uses this path, which is valid only on Windows or macOS"
            draft.rewrites += [
                SourceRewrite(file=name, new=f"a symbolic link to `{file}`", reason=reason, step=step)
                for name, file in sorted(links.items())
                for *_, step in [_link_commands(files, name, file, source)]
            ]


def _first_directory_copy(files: RepoFiles, build: BuildSpec) -> re.Match[str] | None:
    """Return the first `COPY` instruction that copies a directory."""
    lines = _COPY_INSTRUCTION.finditer(build.dockerfile_inline or "")
    return next(
        (line for line in lines if files.has_prefix(_as_prefix(normpath(join(build.context, line[1]))))), None
    )


def _as_prefix(directory: str) -> str:
    return "" if directory == "." else f"{directory}/"


def _miscased_references(files: RepoFiles, draft: ComponentDraft) -> Iterator[tuple[str, str]]:
    """Yield each miscased reference as (referenced path, actual path)."""
    root = draft.root or "."
    found = (
        (match, path) for match in _file_references(files, root) if (path := _resolve_reference(files, root, match))
    )
    for match, (referenced, file) in islice(found, _MAX_LINKS):
        draft.add_evidence(
            FieldEvidence("build", f"{match.groups[0]} resolves to {file}", match.path, match.line),
            "case_insensitive_paths",
        )
        yield referenced, file


def _file_references(files: RepoFiles, root: str) -> Iterator[GrepMatch]:
    yield from files.grep(_JS_IMPORT, root, _SCRIPT_SUFFIXES, literals=('".', "'."))
    yield from files.grep(_PHP_INCLUDE, root, (".php",), literals=("include", "require"))
    yield from files.grep(_HTML_LINK, root, _TEMPLATE_SUFFIXES, literals=("src=", "href="))


def _resolve_reference(files: RepoFiles, root: str, match: GrepMatch) -> tuple[str, str] | None:
    """Resolve a reference to (referenced path, actual path). Return None if it is correct or matches no file."""
    referenced = match.groups[0]
    normalized = re.sub(r"\\+", "/", referenced).lstrip("/")
    directories = (dirname(match.path),) if match.path.endswith(_SCRIPT_SUFFIXES) else (dirname(match.path), root)
    paths = [normpath(join(directory, normalized + end)) for directory in directories for end in _IMPLICIT_SUFFIXES]
    if "\\" not in referenced and any(files.exists(path) or files.has_prefix(f"{path}/") for path in paths):
        return None
    known = files.memoize("paths by lowercase", lambda: {path.lower(): path for path in files.paths()})
    path = next((path for path in paths if path.lower() in known), None)
    if path is None:
        return None
    as_written = join(dirname(match.path), re.sub(r"\\+", r"\\", referenced)) if "\\" in referenced else path
    return as_written, known[path.lower()]


def _link_commands(files: RepoFiles, referenced: str, file: str, source: str) -> Iterator[str]:
    """Yield the commands that link one file. Directories are not linked, since both spellings may exist."""
    directory = dirname(referenced)
    if directory and not files.has_prefix(f"{directory}/"):
        yield f"mkdir -p {shlex.quote(relpath(directory, source))}"
    yield f"ln -s {shlex.quote(relpath(file, directory or '.'))} {shlex.quote(relpath(referenced, source))}"
