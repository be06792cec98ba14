"""Applications that the tool of a workspace knows, and that have no `package.json` each.

https://nx.dev/reference/project-configuration, https://docs.nestjs.com/cli/monorepo
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import basename, dirname, join, normpath
from typing import Any

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import names, read_json, table, text_at
from iarnet.analysis.ecosystems.node.libraries import libraries, loaded_names
from iarnet.analysis.ecosystems.node.manifests import NodeProject, note_dependencies, read_project
from iarnet.analysis.ecosystems.notes import Notes

MAX_PROJECTS = 50
_NODE = re.compile(r"@n(?:x|rwl)/(?:node|js|webpack|esbuild|nest|express|rspack)\b")
_PAGES = re.compile(r"angular|vite|@n(?:x|rwl)/(?:web|react)\b")
_CONFIGURATIONS = {
    "next.config": "next",
    "vite.config": "vite",
    "webpack.config": "webpack",
    "rspack.config": "rspack",
}
_PATH = re.compile(
    r"\b(?:path|outDir)\s{0,9}:\s{0,9}(?:\w{0,9}\.?(?:join|resolve)\(__dirname,\s{0,9})?[\"']([\w./-]{1,200})"
)


@dataclass(frozen=True)
class Application:
    """`build` is a command, run where the workspace begins. There it makes `pages`, or what `start` runs."""

    root: str
    context: str
    file: str
    build: str
    start: str = ""
    pages: str | None = None
    framework: str = ""


def application(files: Files, root: str) -> Application | None:
    """The one in this folder."""
    if found := applications(files, root).get(root):
        return found
    above = root
    while above not in ("", "."):
        above = dirname(above) or "."
        if found := applications(files, above).get(root):
            return found
    return None


def by_nx(project: NodeProject) -> bool:
    """Whether its scripts leave all to Nx, as in a workspace with one application, at the top."""
    return any(re.match(r"(?:npx )?nx (?:build|serve|run)\b", project.scripts.get(n, "")) for n in ("build", "start"))


def applications(files: Files, context: str) -> dict[str, Application]:
    """By their folders, below a `package.json` that has their dependencies."""
    return files.once(f"node applications {context}", lambda: {each.root: each for each in _all(files, context)})


def is_library(files: Files, root: str) -> bool:
    """Whether Nx knows the folder as one."""
    return text_at(read_json(files, join(root, "project.json")), "projectType") == "library"


def _all(files: Files, context: str) -> Iterator[Application]:
    present = names(files, context)
    if "package.json" not in present:
        return
    if "nest-cli.json" in present:
        yield from _of_nest(files, context)
    if "nx.json" in present:
        yield from _of_nx(files, context)


def _of_nest(files: Files, context: str) -> Iterator[Application]:
    path = normpath(join(context, "nest-cli.json"))
    for name, settings in table(read_json(files, path), "projects").items():
        folder = text_at(settings, "root")
        if folder and text_at(settings, "type") == "application" and files.paths(normpath(join(context, folder))):
            start = f"node dist/{folder}/{text_at(settings, 'entryFile') or 'main'}"
            root = normpath(join(context, folder))
            yield Application(root, context, path, f"nest build {name}", start, framework="nest")


def _of_nx(files: Files, context: str) -> Iterator[Application]:
    known = dict[str, Any]()
    for name in ("workspace.json", "angular.json"):
        known |= table(read_json(files, normpath(join(context, name))), "projects")
    named = {normpath(join(context, at)): name for name, at in known.items() if isinstance(at, str)}
    for path in files.named(("project.json",), context, 5)[:MAX_PROJECTS]:
        settings, root = read_json(files, path), dirname(path) or "."
        name = named.get(root) or text_at(settings, "name") or basename(root)
        if found := _built(files, context, root, name, settings, path):
            yield found
    for name, settings in known.items():
        if folder := text_at(settings, "root"):
            root = normpath(join(context, folder))
            if found := _built(files, context, root, name, settings, normpath(join(context, "workspace.json"))):
                yield found


def _built(
    files: Files, context: str, root: str, name: str, settings: dict[str, Any], path: str
) -> Application | None:
    """None for a library, for tests, and for what no server runs. Where the workspace itself is one, its file says
    how it is built."""
    target = table(settings, "targets", "build") or table(settings, "architect", "build")
    if is_library(files, root) or root.endswith("-e2e") or (root == context and "executor" not in target):
        return None
    tool, text = _tool(files, root, target)
    inside = root if context == "." else root[len(context) + 1 :]
    output = _output(target, text, inside)
    options = table(target, "options")
    production = "production" in table(target, "configurations") and "defaultConfiguration" not in target
    build = f"nx build {name}" + (" --configuration=production" if production else "")
    if "next" in tool:
        start = f"next start {output if target else inside}"
        return Application(root, context, path, build, start, framework="next")
    node = options.get("target") == "node" or re.search(r"target\s{0,9}:\s{0,9}[\"']node", text) is not None
    if not node and (_PAGES.search(tool) or files.named(("index.html",), root, 2)):
        pages = f"{output}/browser" if tool.endswith(":application") else output
        return Application(root, context, path, build, pages=pages, framework=_framework(tool))
    if not _NODE.search(tool) and not node:
        return None
    return Application(root, context, path, build, f"node {output}/{'src/' if tool.endswith(':tsc') else ''}main.js")


def _framework(tool: str) -> str:
    return next((name for name in ("angular", "vite") if name in tool), "")


def _tool(files: Files, root: str, target: dict[str, Any]) -> tuple[str, str]:
    """What builds it, by its target; without one by the configuration that lies there, whose text comes with it."""
    for path in files.paths(root, 1):
        stem = basename(path).rpartition(".")[0]
        if stem in _CONFIGURATIONS:
            said = text_at(target, "executor") or text_at(target, "builder") or _CONFIGURATIONS[stem]
            return said, (files.text(path) or "")[:50_000]
    return text_at(target, "executor") or text_at(target, "builder") or "", ""


def _output(target: dict[str, Any], text: str, root: str) -> str:
    """Below the workspace: what the target says, then the tool's configuration."""
    said = text_at(target, "options", "outputPath") or text_at(target, "options", "outputPath", "base")
    if said:
        said = said.replace("{workspaceRoot}/", "").replace("{projectRoot}", root)
        return normpath(said)
    found = _PATH.search(text)
    return normpath(join(root, found[1]) if found else f"dist/{root}")


def project_of(files: Files, found: Application, notes: Notes) -> NodeProject:
    """The manifest that all share, without what only the others load. Drivers of databases are loaded by nobody."""
    project = read_project(files, found.context, Notes()) or NodeProject(found.root, found.context, {})
    own = _packages(files, found.context, found.root)
    others = [each for each in applications(files, found.context) if each != found.root]
    foreign = set().union(*(_packages(files, found.context, root) for root in others)) - own
    foreign |= {"prisma"} if "@prisma/client" in foreign else set()
    project.dependencies = project.dependencies & own if found.pages else project.dependencies - foreign
    project.development -= foreign
    project.root, project.build = found.root, found.build
    note_dependencies(files, project, notes)
    return project


def _packages(files: Files, context: str, root: str) -> set[str]:
    folders = [root, *libraries(files, context, root)]
    named = {name for folder in folders for name in loaded_names(files, folder)}
    return {"/".join(name.split("/")[: 2 if name[0] == "@" else 1]) for name in named}
