"""Selection of the listeners in the files that a Node.js process runs."""

import re
from dataclasses import replace
from posixpath import dirname, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.ecosystems.node.entry_points import NodeProcess
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.analysis.ecosystems.scan_results import SourceScanResult
from iarnet.analysis.ecosystems.server_commands import expand_scripts

_RELATIVE_IMPORT = re.compile(r"\b(?:from|import|require)[\s(]{1,9}[\"'](\.[^\"'\n]{1,200})[\"']")
_SUFFIXES = ("", ".js", ".ts", ".mjs", ".mts", ".cjs", ".tsx", "/index.js", "/index.ts")
_MAX_FILES = 200


def select_listeners(
    files: RepoFiles, project: NodeProject, process: NodeProcess, facts: SourceScanResult
) -> NodeProcess:
    """Remove from `facts` the listeners that the process does not run, and add the handler that it exports.

    Returns the process. One that analysis chose and that only exports a handler is changed to run with Bun.
    """
    entries = _list_named_files(files, project.root, expand_scripts(files, project.root, process.command))
    reached = list(entries)
    for path in reached if facts.listeners else ():
        imports = _RELATIVE_IMPORT.findall(files.text(path) or "") if len(reached) < _MAX_FILES else ()
        reached += sorted({_resolve(files, dirname(path) or ".", name) for name in imports[:99]} - {"", *reached})
    others = _list_named_files(files, project.root, " ".join(project.scripts.values()))
    own = [listener for listener in facts.listeners if listener.file in reached]
    facts.listeners = own or [each for each in facts.listeners if not entries or each.file not in others]
    handlers = [] if own else [handler for handler in facts.handlers if handler.file in entries]
    if handlers and process.file in entries:
        command = f"bun {process.command.partition(' ')[2]}"
        process = replace(process, display_command=command, command=command)
    if handlers and re.search(r"\bbun\b", process.command):
        facts.listeners = handlers
        return replace(process, extra_packages=() if project.manager == "bun" else ("bun",))
    return process


def _list_named_files(files: RepoFiles, root: str, command: str) -> list[str]:
    """Return the source files that a command names. A file in the build output stands for its source."""
    words = re.findall(r"[\w./-]{0,200}[./][\w-]{1,80}|(?<=node )\w{1,80}", command[:4_000])[:99]
    names = (name for word in words for name in (word, re.sub(r"^(?:\./)?(?:dist|build|out)/", "src/", word)))
    return sorted({_resolve(files, root, name) for name in names} - {""})


def _resolve(files: RepoFiles, directory: str, name: str) -> str:
    stem = normpath(join_path(directory, re.sub(r"\.[cm]?js$", "", name)))
    found = (stem + suffix for suffix in _SUFFIXES if not stem.startswith(("..", "/")))
    return next((path for path in found if files.exists(path)), "")
