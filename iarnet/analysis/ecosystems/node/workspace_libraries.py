"""Discovery of the workspace libraries that a Node.js service imports and whose requirements it inherits."""

import re
from posixpath import dirname, normpath

from iarnet.analysis import jsonc
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import (
    find_regex_matches,
    get_nested_mapping,
    get_nested_string,
    get_string_list,
    join_path,
    list_source_files,
    read_json,
)

MAX_LIBRARIES = 60
_SOURCE_SUFFIXES = (".ts", ".tsx", ".js", ".mjs", ".jsx")
_IMPORT_SPECIFIER = re.compile(r"\b(?:from|import|require\(|import\()\s{0,9}[\"']([\w@][\w./@-]{0,200})[\"']")


def find_workspace_libraries(files: RepoFiles, context: str, root: str) -> list[str]:
    """Return the directories of the workspace libraries that `root` imports transitively, breadth first."""
    by_alias = files.memoize(f"node libraries {context}", lambda: _directories_by_alias(files, context))
    found, pending = list[str](), [root]
    while by_alias and pending and len(found) < MAX_LIBRARIES:
        for name in sorted(list_import_specifiers(files, pending.pop(0))):
            directory = next(
                (target for alias, target in by_alias.items() if f"{name}/".startswith(f"{alias}/")), None
            )
            if directory and directory not in (root, *found):
                found.append(directory)
                pending.append(directory)
    return found


def list_import_specifiers(files: RepoFiles, root: str) -> frozenset[str]:
    """Return the non-relative import specifiers in the sources below `root`."""
    return files.memoize(f"node imports {root}", lambda: _scan_imports(files, root))


def _scan_imports(files: RepoFiles, root: str) -> frozenset[str]:
    paths = list_source_files(files, root, _SOURCE_SUFFIXES, ("package.json", "project.json"))
    return frozenset(
        found[1]
        for path in paths
        for found in find_regex_matches(_IMPORT_SPECIFIER, (files.text(path) or "")[:200_000])
    )


def _directories_by_alias(files: RepoFiles, context: str) -> dict[str, str]:
    """Return library directories by TypeScript path alias and by package name."""
    found = {}
    for name in ("tsconfig.base.json", "tsconfig.json"):
        options = get_nested_mapping(_parse_jsonc(files.text(join_path(context, name))), "compilerOptions")
        base = get_nested_string(options, "baseUrl") or "."
        for alias, targets in get_nested_mapping(options, "paths").items():
            target = next(iter(get_string_list(targets)), "")
            directory = re.split(r"/(?:src|lib|index\.\w+|\*)(?:/|$)", f"{target}/")[0].rstrip("/")
            found[alias.removesuffix("/*")] = normpath(join_path(context, normpath(join_path(base, directory))))
    for path in files.find_by_name(("package.json",), context, 4)[:MAX_LIBRARIES]:
        package = get_nested_string(read_json(files, path), "name")
        if package and dirname(path) not in ("", context):
            found[package] = dirname(path)
    return {
        alias: directory
        for alias, directory in found.items()
        if directory not in (".", context) and files.paths(directory)
    }


def _parse_jsonc(text: str | None) -> object:
    try:
        return jsonc.parse_jsonc((text or "{}")[:100_000])
    except (ValueError, RecursionError):
        return {}
