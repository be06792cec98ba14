"""Discovery of the applications in Nx and Nest CLI monorepos, which share one `package.json`.

https://nx.dev/reference/project-configuration, https://docs.nestjs.com/cli/monorepo
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import basename, dirname, join, normpath
from typing import Any

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    get_nested_mapping,
    get_nested_string,
    list_file_names,
    list_parents,
    read_json,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.node.manifests import NodeProject, read_node_project, record_dependencies
from iarnet.analysis.ecosystems.node.workspace_libraries import find_workspace_libraries, list_import_specifiers

MAX_PROJECTS = 50
_NODE_EXECUTOR = re.compile(r"@n(?:x|rwl)/(?:node|js|webpack|esbuild|nest|express|rspack)\b")
_FRONTEND_EXECUTOR = re.compile(r"angular|vite|@n(?:x|rwl)/(?:web|react)\b")
_TOOL_BY_CONFIG = {
    "next.config": "next",
    "vite.config": "vite",
    "webpack.config": "webpack",
    "rspack.config": "rspack",
}
_OUTPUT_PATH = re.compile(
    r"\b(?:path|outDir)\s{0,9}:\s{0,9}(?:\w{0,9}\.?(?:join|resolve)\(__dirname,\s{0,9})?[\"']([\w./-]{1,200})"
)


@dataclass(frozen=True)
class MonorepoApp:
    """An application that a monorepo tool builds.

    Attributes:
        context: The workspace root.
        file: The config file that declares the application.
        build: The build command, run in the workspace root.
        start: The start command of a server.
        static_dir: The output directory of a static front end.
    """

    root: str
    context: str
    file: str
    build: str
    start: str = ""
    static_dir: str | None = None
    framework: str = ""


def find_monorepo_app(files: RepoFiles, root: str) -> MonorepoApp | None:
    """Return the monorepo application in `root`, searching the enclosing workspaces, or None."""
    found = (list_monorepo_apps(files, directory).get(root) for directory in (root, *list_parents(root)))
    return next(filter(None, found), None)


def delegates_to_nx(project: NodeProject) -> bool:
    """Return whether the package's scripts delegate to Nx, as in a workspace with one top-level application."""
    return any(re.match(r"(?:npx )?nx (?:build|serve|run)\b", project.scripts.get(n, "")) for n in ("build", "start"))


def list_monorepo_apps(files: RepoFiles, context: str) -> dict[str, MonorepoApp]:
    """Return the applications of the workspace in `context`, by directory."""
    return files.memoize(
        f"node applications {context}", lambda: {each.root: each for each in _discover_apps(files, context)}
    )


def is_nx_library(files: RepoFiles, root: str) -> bool:
    """Return whether Nx declares the directory as a library."""
    return get_nested_string(read_json(files, join(root, "project.json")), "projectType") == "library"


def _discover_apps(files: RepoFiles, context: str) -> Iterator[MonorepoApp]:
    file_names = list_file_names(files, context)
    if "package.json" not in file_names:
        return
    if "nest-cli.json" in file_names:
        yield from _nest_apps(files, context)
    if "nx.json" in file_names:
        yield from _nx_apps(files, context)


def _nest_apps(files: RepoFiles, context: str) -> Iterator[MonorepoApp]:
    path = normpath(join(context, "nest-cli.json"))
    for name, config in get_nested_mapping(read_json(files, path), "projects").items():
        directory = get_nested_string(config, "root")
        if (
            directory
            and get_nested_string(config, "type") == "application"
            and files.paths(normpath(join(context, directory)))
        ):
            start = f"node dist/{directory}/{get_nested_string(config, 'entryFile') or 'main'}"
            root = normpath(join(context, directory))
            yield MonorepoApp(root, context, path, f"nest build {name}", start, framework="nest")


def _nx_apps(files: RepoFiles, context: str) -> Iterator[MonorepoApp]:
    projects = dict[str, Any]()
    for name in ("workspace.json", "angular.json"):
        projects |= get_nested_mapping(read_json(files, normpath(join(context, name))), "projects")
    name_by_root = {normpath(join(context, at)): name for name, at in projects.items() if isinstance(at, str)}
    for path in files.find_by_name(("project.json",), context, 5)[:MAX_PROJECTS]:
        config, root = read_json(files, path), dirname(path) or "."
        name = name_by_root.get(root) or get_nested_string(config, "name") or basename(root)
        if found := _nx_app(files, context, root, name, config, path):
            yield found
    for name, config in projects.items():
        if directory := get_nested_string(config, "root"):
            root = normpath(join(context, directory))
            if found := _nx_app(files, context, root, name, config, normpath(join(context, "workspace.json"))):
                yield found


def _nx_app(
    files: RepoFiles, context: str, root: str, name: str, config: dict[str, Any], path: str
) -> MonorepoApp | None:
    """Return the application of an Nx project; None for libraries, end-to-end tests and non-server targets.

    The workspace root counts only if its build target names an executor.
    """
    target = get_nested_mapping(config, "targets", "build") or get_nested_mapping(config, "architect", "build")
    if is_nx_library(files, root) or root.endswith("-e2e") or (root == context and "executor" not in target):
        return None
    tool, text = _build_tool(files, root, target)
    inside = strip_root_prefix(context, root)
    output = _output_dir(target, text, inside)
    options = get_nested_mapping(target, "options")
    production = "production" in get_nested_mapping(target, "configurations") and "defaultConfiguration" not in target
    build = f"nx build {name}" + (" --configuration=production" if production else "")
    if "next" in tool:
        start = f"next start {output if target else inside}"
        return MonorepoApp(root, context, path, build, start, framework="next")
    node = options.get("target") == "node" or re.search(r"target\s{0,9}:\s{0,9}[\"']node", text) is not None
    if not node and (_FRONTEND_EXECUTOR.search(tool) or files.find_by_name(("index.html",), root, 2)):
        static_dir = f"{output}/browser" if tool.endswith(":application") else output
        return MonorepoApp(root, context, path, build, static_dir=static_dir, framework=_frontend_framework(tool))
    if not _NODE_EXECUTOR.search(tool) and not node:
        return None
    return MonorepoApp(root, context, path, build, f"node {output}/{'src/' if tool.endswith(':tsc') else ''}main.js")


def _frontend_framework(tool: str) -> str:
    return next((name for name in ("angular", "vite") if name in tool), "")


def _build_tool(files: RepoFiles, root: str, target: dict[str, Any]) -> tuple[str, str]:
    """Return the target's executor, else the bundler whose config file is present, and the text of that file."""
    for path in files.paths(root, 1):
        stem = basename(path).rpartition(".")[0]
        if stem in _TOOL_BY_CONFIG:
            executor = (
                get_nested_string(target, "executor") or get_nested_string(target, "builder") or _TOOL_BY_CONFIG[stem]
            )
            return executor, (files.text(path) or "")[:50_000]
    return get_nested_string(target, "executor") or get_nested_string(target, "builder") or "", ""


def _output_dir(target: dict[str, Any], text: str, root: str) -> str:
    """Return the output directory relative to the workspace: from the target, else from the bundler's config."""
    output_path = get_nested_string(target, "options", "outputPath") or get_nested_string(
        target, "options", "outputPath", "base"
    )
    if output_path:
        output_path = output_path.replace("{workspaceRoot}/", "").replace("{projectRoot}", root)
        return normpath(output_path)
    found = _OUTPUT_PATH.search(text)
    return normpath(join(root, found[1]) if found else f"dist/{root}")


def read_monorepo_project(files: RepoFiles, app: MonorepoApp, evidence: EvidenceCollector) -> NodeProject:
    """Return the shared manifest as the application's project, without packages that only others import.

    Packages that no application imports, such as database drivers, are kept for servers.
    """
    project = read_node_project(files, app.context, EvidenceCollector())
    project = project or NodeProject(app.root, app.context, app.context, {})
    imported = _imported_packages(files, app.context, app.root)
    others = [each for each in list_monorepo_apps(files, app.context) if each != app.root]
    unused = set().union(*(_imported_packages(files, app.context, root) for root in others)) - imported
    unused |= {"prisma"} if "@prisma/client" in unused else set()
    project.dependencies = project.dependencies & imported if app.static_dir else project.dependencies - unused
    project.dev_dependencies -= unused
    project.root, project.monorepo_build = app.root, app.build
    record_dependencies(files, project, evidence)
    return project


def _imported_packages(files: RepoFiles, context: str, root: str) -> set[str]:
    directories = [root, *find_workspace_libraries(files, context, root)]
    specifiers = {name for directory in directories for name in list_import_specifiers(files, directory)}
    return {"/".join(name.split("/")[: 2 if name[0] == "@" else 1]) for name in specifiers}
