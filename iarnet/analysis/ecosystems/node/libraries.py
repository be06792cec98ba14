"""The libraries of a workspace that a program loads, directly or not: what they read and need, it does."""

import re
from posixpath import dirname, normpath

from iarnet.analysis import jsonc
from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, matches, read_json, sources, strings, table, text_at

MAX_LIBRARIES = 60
SUFFIXES = (".ts", ".tsx", ".js", ".mjs", ".jsx")
_LOADED = re.compile(r"\b(?:from|import|require\(|import\()\s{0,9}[\"']([\w@][\w./@-]{0,200})[\"']")


def libraries(files: Files, context: str, root: str) -> list[str]:
    """Their folders, the nearest first."""
    known = files.once(f"node libraries {context}", lambda: _known(files, context))
    found, waiting = list[str](), [root]
    while known and waiting and len(found) < MAX_LIBRARIES:
        for name in sorted(loaded_names(files, waiting.pop(0))):
            folder = next((at for alias, at in known.items() if f"{name}/".startswith(f"{alias}/")), None)
            if folder and folder not in (root, *found):
                found.append(folder)
                waiting.append(folder)
    return found


def loaded_names(files: Files, root: str) -> frozenset[str]:
    """What the code of a folder imports, as it is written there."""
    return files.once(f"node imports {root}", lambda: _names(files, root))


def _names(files: Files, root: str) -> frozenset[str]:
    paths = sources(files, root, SUFFIXES, ("package.json", "project.json"))
    return frozenset(found[1] for path in paths for found in matches(_LOADED, (files.text(path) or "")[:200_000]))


def _known(files: Files, context: str) -> dict[str, str]:
    """Folders by the names that TypeScript knows them by, and by those of their packages."""
    found = {}
    for name in ("tsconfig.base.json", "tsconfig.json"):
        options = table(_lenient(files.text(join(context, name))), "compilerOptions")
        base = text_at(options, "baseUrl") or "."
        for alias, places in table(options, "paths").items():
            place = next(iter(strings(places)), "")
            folder = re.split(r"/(?:src|lib|index\.\w+|\*)(?:/|$)", f"{place}/")[0].rstrip("/")
            found[alias.removesuffix("/*")] = normpath(join(context, normpath(join(base, folder))))
    for path in files.named(("package.json",), context, 4)[:MAX_LIBRARIES]:
        package = text_at(read_json(files, path), "name")
        if package and dirname(path) not in ("", context):
            found[package] = dirname(path)
    return {alias: folder for alias, folder in found.items() if folder not in (".", context) and files.paths(folder)}


def _lenient(text: str | None) -> object:
    try:
        return jsonc.loads((text or "{}")[:100_000])
    except (ValueError, RecursionError):
        return {}
