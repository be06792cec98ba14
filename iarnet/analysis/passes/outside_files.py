"""Files that a program reads from outside its own directory, which its generated image would lack."""

import re
from collections.abc import Iterator
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import FieldEvidence, GrepMatch, RepoFiles
from iarnet.analysis.directory_roles import find_manifests, rank_auxiliary_dir
from iarnet.analysis.ecosystems.manifests import join_path, list_parents, strip_root_prefix

_SUFFIXES = (".py", ".js", ".mjs", ".cjs", ".ts", ".go", ".java", ".kt", ".rb", ".php", ".rs", ".yml", ".yaml",
             ".properties")  # fmt: skip
_JOINED_STRINGS = re.compile(r"[\"'`]\s{0,9}[,/+]\s{0,9}[\"'`]")
_PATH = re.compile(
    r"(?:[\"'`]|[=:] ?(?=\.\./)|\bfile:(?://)?|(?<=\})/|\+ ?[\"'`]/)((?:/?\.\.?/){0,6}\w[\w./-]{0,200})"
)
_PATH_OPERATION = re.compile(r"(?i)path|dir|folder|join|resolve|open\(|static|\s/\s")
_PYTHON_IMPORT = re.compile(r"^\s{0,40}(?:from|import) (\w{1,80})")
_MAX_PATHS, _MAX_NAMES = 20, 200


def add_outside_files(files: RepoFiles, app: AppDraft) -> None:
    """Add the files and directories around a project that its code names to its generated image.

    They are an overlay, so a commit to any other part of the repository does not rebuild the image. Each is placed
    where it is in the repository (`../weights`), and in the working directory (`weights`) for a program that is
    meant to be started from a parent directory.
    """
    for draft in app.drafts:
        build, root = draft.build, draft.profile.root if draft.profile else "."
        if not (build and draft.user) or build.is_custom or root == "." or draft.kind == "static":
            continue
        workdir = re.findall(r"^WORKDIR (\S+)$", f"WORKDIR /\n{draft.generated_dockerfile}", re.MULTILINE)[-1]
        overlay = dict.fromkeys(build.overlay)
        for base, name, is_upward, match in _find_references(files, root):
            source = join_path(base, name)
            targets = [normpath(join(workdir, relpath(source, root)))]
            if f"{targets[0]}/".startswith((f"{workdir}/", "/dev/", "/proc/", "/sys/")) or (
                workdir != "/app" and source.startswith(join_path(build.context, ""))
            ):
                targets = []  # The image has the file there already, or the place is taken.
            is_present = workdir == "/app" and base == build.context
            if not (is_upward or is_present or _exists(files, join_path(root, name.partition("/")[0]))):
                targets.append(join(workdir, name))
            for target in targets:
                is_data = any(f"{target}/".startswith(f"{volume.path}/") for volume in draft.volumes)
                if not is_data and (source, target) not in overlay and len(overlay) < _MAX_PATHS:
                    overlay[source, target] = None
                    draft.add_evidence(
                        FieldEvidence("build.overlay", source, match.path, match.line), "outside_files"
                    )
        draft.facts["build"] = build.model_copy(update={"overlay": tuple(overlay)})


def _find_references(files: RepoFiles, root: str) -> Iterator[tuple[str, str, bool, GrepMatch]]:
    """Yield a parent directory, a path in it, whether the code reaches it with `..`, and the line that does."""
    bases = list_parents(root)
    entries = (strip_root_prefix(base, path) for base in bases for path in files.paths(base, 3))
    names = tuple(dict.fromkeys(entry.partition("/")[0] for entry in entries if entry[0] != "."))[:_MAX_NAMES]
    for match in files.grep("^", root, _SUFFIXES, literals=names):
        if rank_auxiliary_dir(match.local_path) == 2 or match.text.lstrip().startswith(("#", "//", "*")):
            continue
        found = [*_PATH.findall(match.text), *_PATH.findall(_JOINED_STRINGS.sub("/", match.text))]
        paths = [path for path in found if re.search(r"[./]", path) or _PATH_OPERATION.search(match.text)]
        modules = _PYTHON_IMPORT.findall(match.text) if match.path.endswith(".py") else []
        packages = [m for m in modules for base in bases if files.find_by_suffix((".py",), join_path(base, m))]
        for path in (*paths, *packages, *(f"{module}.py" for module in modules)):
            name, is_upward = normpath(path.lstrip("./")), "../" in path
            own = normpath(join(dirname(match.path), path.lstrip("/"))), join_path(root, name)
            if any(each.startswith(f"{root}/") and _exists(files, each) for each in own[: 1 if is_upward else 2]):
                continue
            for base in bases:
                if selected := _select_path(files, root, base, name):
                    yield base, selected, is_upward, match
                    break


def _select_path(files: RepoFiles, root: str, base: str, name: str) -> str | None:
    """Return the outermost part of the path `name` in `base` that is not a whole project, a database or hidden."""
    parts = name.split("/")
    for depth in range(1, min(len(parts), 8) + 1):
        selected = "/".join(parts[:depth])
        path = join_path(base, selected)
        if (
            parts[depth - 1].startswith(".")
            or path.endswith((".db", ".sqlite", ".sqlite3"))
            or not _exists(files, path)
        ):
            return None
        if not (f"{root}/".startswith(f"{path}/") or find_manifests(files, path, 2)):
            return selected
    return None


def _exists(files: RepoFiles, path: str) -> bool:
    return files.exists(path) or files.has_prefix(f"{path}/")
