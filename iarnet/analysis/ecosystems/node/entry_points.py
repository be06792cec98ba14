"""Selection of the entry point of a Node.js package, and resolution of its start script."""

import re
import shlex
from dataclasses import dataclass, field, replace
from posixpath import dirname, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import find_manifests
from iarnet.analysis.dockerfiles import static_site
from iarnet.analysis.ecosystems.entry_ranking import (
    PROGRAM_NAMES,
    EntryPoint,
    Signal,
    find_loose_server,
    find_reachable_files,
    has_entry_name,
    is_auxiliary_file,
    select_entry_point,
)
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_string,
    join_path,
    list_file_names,
    list_parents,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.node.frameworks import (
    BUNDLERS,
    SERVER_FRAMEWORKS,
    SINGLE_PAGE_APP,
    NodeFramework,
    NodeServingPlan,
    detect_framework,
    lacks_production_start_script,
    plan_node_serving,
)
from iarnet.analysis.ecosystems.node.manifests import NodeProject, has_workspaces, read_node_project
from iarnet.analysis.ecosystems.node.monorepo_apps import MonorepoApp, is_nx_library, list_monorepo_apps
from iarnet.analysis.ecosystems.node.source_scanner import SCRIPT_SUFFIXES, find_relative_imports, read_node_sources
from iarnet.analysis.ecosystems.scan_results import SourceScanResult
from iarnet.analysis.ecosystems.start_commands import split_command
from iarnet.analysis.readme_instructions import read_readme

_PROGRAM_DIRS = ("", "src", "server", "app")
"""Where a conventional name marks a program. Elsewhere, such a file is often a script for the browser."""
_SERVER_CALL = re.compile(r"createServer\(|\.listen\(\s{0,9}(?:\d|process\.env|\w{0,30}(?i:port))")
_EXPORT = re.compile(r"^(?:export\b|module\.exports\b|exports\.)", re.MULTILINE)
_TOP_LEVEL_CALL = re.compile(r"^(?:await |void |if \()?[\w.]{1,80}[( ]?(?:\(|===)|^\S.{0,80}\.listen\(", re.MULTILINE)
_PREVIEW_COMMAND = re.compile(
    r"(?:npx )?(?:serve\b|vite preview|http-server|astro preview|gatsby serve|docusaurus serve)"
)
_START_SCRIPTS = ("start:prod", "start:production", "prod", "start")
_MONOREPO_COMMAND = re.compile(
    r"\b(?:turbo|lerna|nx|concurrently|npm-run-all)\b|(?:\s-w\s|--workspace|--filter|-r\s+run|workspaces )"
)
_CONSUMER_LIBRARIES = (
    "bullmq",
    "bull",
    "bee-queue",
    "amqplib",
    "kafkajs",
    "node-cron",
    "cron",
    "telegraf",
    "discord.js",
    "agenda",
)
_PUBLISHING_FIELDS = frozenset({"files", "exports", "types", "typings", "bin", "publishConfig", "browser"})


@dataclass(frozen=True)
class NodeProcess:
    """A process of a Node.js package.

    Attributes:
        display_command: The command as users know it (`npm run start`).
        command: The command that it resolves to.
        script: The name of the package script, if any.
        extra_packages: Packages that the command needs and the project doesn't declare.
    """

    display_command: str
    command: str
    file: str
    line: int | None = None
    script: str | None = None
    serving: NodeServingPlan = field(default_factory=NodeServingPlan)
    extra_packages: tuple[str, ...] = ()


def infer_project_without_manifest(files: RepoFiles, root: str, start: str | None) -> NodeProject | None:
    """Return a project for a plain Node.js server that has no `package.json`, or None."""
    file_names = list_file_names(files, root)
    named = [name for name in file_names if name.endswith("js") and has_entry_name(name, PROGRAM_NAMES)]
    runs = any(
        start or re.search(r"createServer|require\(|\.listen\(", files.text(join_path(root, n)) or "") for n in named
    )
    found = "index.html" not in file_names and (runs or find_loose_server(files, root, SCRIPT_SUFFIXES, _SERVER_CALL))
    return NodeProject(root, root, root, {}) if found or _find_started_file(files, root, start or "") else None


def _find_started_file(files: RepoFiles, root: str, command: str) -> str | None:
    """Return the file that a command such as `node shop.js` runs."""
    words = split_command(command)
    paths = (join_path(root, normpath(word)) for word in words[1:] if words[0] in ("node", "tsx", "bun"))
    return next((path for path in paths if path.endswith(SCRIPT_SUFFIXES) and files.exists(path)), None)


def process_from_command(project: NodeProject, start: str) -> NodeProcess:
    """Return the process for a declared start command, resolving scripts such as `npm start`."""
    found = re.fullmatch(r"(?:npm|pnpm|yarn|bun)\s+(?:run\s+)?([\w:.-]+)(?: --(?= ))?( -[^&;|]*)?", start.strip())
    script = found[1] if found and found[1] in project.scripts else None
    run = resolve_package_script(project, script) + (found[2] or "") if found and script else start
    missing = {"tsx"}.intersection(split_command(run)[:1]) - project.all_dependencies
    return NodeProcess(start, run, project.manifest_path, script=script, extra_packages=tuple(missing))


def process_from_monorepo_app(files: RepoFiles, app: MonorepoApp) -> NodeProcess:
    """Return the process of an application that Nx or the Nest CLI builds."""
    line = find_line_number(files.text(app.file), f'"{app.build.split()[2]}"')
    # Nx refuses to build if the project's Nx Cloud account has expired.
    build_env = ("NX_NO_CLOUD=true",) if app.build.startswith("nx ") else ()
    if app.static_dir is None:
        serving = NodeServingPlan(start=app.start, build_env=build_env)
        return NodeProcess(app.start, app.start, app.file, line, serving=serving)
    serving = NodeServingPlan(output=app.static_dir, site=SINGLE_PAGE_APP, build_env=build_env)
    return NodeProcess(static_site.NGINX_COMMAND, "", app.file, line, serving=serving)


def find_main_process(
    files: RepoFiles,
    project: NodeProject,
    framework: NodeFramework | None,
    facts: SourceScanResult,
    evidence: EvidenceCollector,
) -> NodeProcess | None:
    """Return the package's main process, or None for a library or the root of a monorepo.

    A script in the README comes first, then the framework's convention, a start script, and an entry file.
    """
    if _is_monorepo_root(files, project) or is_nx_library(files, project.root):
        return None
    if framework and framework.serves_html and _is_component_library(project):
        return None
    if documented := _readme_process(files, project, facts):
        return documented
    if (
        framework
        and framework.serves_html
        and (framework.name not in BUNDLERS or lacks_production_start_script(project) or not facts.listeners)
    ):
        return _framework_process(files, project, framework, facts)
    return _script_process(files, project) or _entry_file_process(files, project, facts, evidence)


def _is_component_library(project: NodeProject) -> bool:
    """Return whether the package is a published component library with nothing to build or start."""
    runs = {"build", "start", "dev", "serve", "preview", "generate"} & project.scripts.keys()
    return not runs and not _PUBLISHING_FIELDS.isdisjoint(project.package)


def _is_monorepo_root(files: RepoFiles, project: NodeProject) -> bool:
    """Return whether the package only starts its workspace members, which are separate components."""
    if list_monorepo_apps(files, project.root).keys() - {project.root}:
        return True
    if not has_workspaces(files, project.root, project.package):
        return False
    start = project.scripts.get("start", "")
    if not start and _is_runnable_root(files, project):
        return False
    return not start or bool(_MONOREPO_COMMAND.search(start)) or bool(re.match(r"(?:npm|pnpm|yarn|bun)\b", start))


def _is_runnable_root(files: RepoFiles, project: NodeProject) -> bool:
    """Return whether a workspace root is private, has its own entry file, and has only libraries as members."""
    entry = get_nested_string(project.package, "main") or get_nested_string(project.package, "module")
    if not (project.package.get("private") and entry and files.exists(join_path(project.root, normpath(entry)))):
        return False
    members = [
        path for path in files.find_by_name(("package.json",), project.root, 4) if path != project.manifest_path
    ][:80]
    return not any(re.search(r"\"(?:start|dev|serve)\"\s{0,9}:", files.text(path) or "") for path in members)


def _framework_process(
    files: RepoFiles, project: NodeProject, framework: NodeFramework, facts: SourceScanResult
) -> NodeProcess | None:
    found = plan_node_serving(files, project, framework)
    has_custom_server = not lacks_production_start_script(project) and not _PREVIEW_COMMAND.match(
        project.scripts["start"]
    )
    if found.output is not None and not (has_custom_server and facts.listeners and framework.name in BUNDLERS):
        line = find_line_number(files.text(project.manifest_path), '"build"')
        return NodeProcess(static_site.NGINX_COMMAND, "", project.manifest_path, line, serving=found)
    if has_custom_server and (process := _script_process(files, project)):
        return replace(process, serving=NodeServingPlan(port=found.port))
    return (
        NodeProcess(
            found.start, found.start, project.manifest_path, serving=found, extra_packages=found.extra_packages
        )
        if found.start
        else None
    )


def _script_process(files: RepoFiles, project: NodeProject) -> NodeProcess | None:
    for script in _START_SCRIPTS:
        text = project.scripts.get(script)
        if text and not (
            script == "start"
            and (_DEV_START_COMMAND.match(text) or _WATCH_COMMAND.match(resolve_package_script(project, script)))
        ):
            line = find_line_number(files.text(project.manifest_path), f'"{script}"')
            return NodeProcess(
                format_script_command(project, script),
                resolve_package_script(project, script),
                project.manifest_path,
                line,
                script,
            )
    if "@nestjs/core" in project.all_dependencies:
        return NodeProcess("node dist/main", "node dist/main", project.manifest_path)
    return None


_DEV_START_COMMAND = re.compile(r"nest start(?!.*--prod)|(?:npx )?(?:expo|react-native) start")
"""Development commands, including those for mobile apps."""
_WATCH_COMMAND = re.compile(
    r"(?:[\w-]+=\S+ |npx |cross-env )*(?:tailwindcss|postcss|sass|webpack|rollup|esbuild|tsc|gulp|parcel)\b"
    r"[^&|;]{0,500} (?:-w|--watch|watch)(?![\w-])[^&|;]{0,500}$"
)
"""A build tool in watch mode, which produces the assets of another service."""


def format_script_command(project: NodeProject, script: str) -> str:
    """Return the command that runs a package script with the project's package manager."""
    return f"{project.manager} run {script}"


def resolve_package_script(project: NodeProject, script: str) -> str:
    """Return the command behind a package script, without nodemon or `cross-env`.

    This keeps the package manager from standing between the container engine and the process. Scripts with hooks or
    `npm_*` variables still run through it.
    """
    text = project.scripts[script].strip()
    hooked = f"pre{script}" in project.scripts or f"post{script}" in project.scripts
    if hooked or re.search(r"npm_\w+", text):
        return format_script_command(project, script)
    if watched := _NODEMON_EXEC.match(text):
        text = watched[1] or watched[2] or watched[3]
    text = re.sub(r"^(?:npx\s+)?nodemon\s+(?:--?\w+\s+)*(?=\S+\.js)", "node ", text)
    if "ts-node" in project.all_dependencies:
        text = re.sub(r"^(?:npx\s+)?nodemon\s+(?:--?\w+\s+)*(?=\S+\.ts)", "ts-node ", text)
    text = re.sub(r"^(?:npx\s+)?nodemon$", "node .", text)
    nested = re.fullmatch(r"(?:npm|pnpm|yarn|bun)\s+(?:run\s+)?([\w:.-]+)", text)
    if nested and nested[1] in project.scripts and nested[1] != script:
        return project.scripts[nested[1]]
    return re.sub(r"^cross-env\s+", "", text)


_NODEMON_EXEC = re.compile(
    r"(?:npx )?nodemon\b[^&|;]{0,300}? (?:--exec|-x)[ =](?:'([^']{1,500})'|\"([^\"]{1,500})\"|([^&|;'\"]{1,500}$))"
)
"""The command that nodemon restarts on changes; code in an image never changes."""


def _readme_process(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> NodeProcess | None:
    """Return the script that the README tells users to run, for a server without a `start` script."""
    if not facts.listeners or "start" in project.scripts:
        return None
    readme = read_readme(files, project.root)[1]
    for name in re.findall(r"\b(?:npm run|yarn(?: run)?|pnpm(?: run)?|bun run) ([\w:.-]{1,60})", readme):
        if _RUNTIME_COMMAND.search(project.scripts.get(name, "")) and not _DEV_SCRIPT_NAME.search(name):
            return NodeProcess(
                format_script_command(project, name),
                resolve_package_script(project, name),
                project.manifest_path,
                script=name,
            )
    return None


_RUNTIME_COMMAND = re.compile(r"(?:^|&& ?)(?:node|ts-node|tsx|babel-node|bun) ")
_DEV_SCRIPT_NAME = re.compile(r"dev|test|watch|lint|build|seed|migrat|debug")


def _entry_file_process(
    files: RepoFiles, project: NodeProject, facts: SourceScanResult, evidence: EvidenceCollector
) -> NodeProcess | None:
    """Return the process for the best entry file; in a library, only for one that starts a server.

    `main` comes first if it exists, unless it is a module that leaves starting the server to another file.
    """
    name = get_nested_string(project.package, "main") or get_nested_string(project.package, "module") or ".."
    listed = [normpath(name + suffix) for suffix in ("", ".js", "/index.js")]
    main = next((p for n in listed if not n.startswith("..") and files.exists(p := join_path(project.root, n))), None)
    candidates = _list_entry_points(files, project, facts)
    graph, servers = {c.path: c.imports for c in candidates}, {each.file for each in facts.listeners}

    def serves(path: str) -> bool:
        return not servers.isdisjoint(find_reachable_files(graph, path))

    entry = main if main and (main not in graph or serves(main) or not servers) else None
    if entry is None:
        best = select_entry_point([c for c in candidates if not is_auxiliary_file(project.root, c.path)], evidence)
        starts = best and (has_entry_name(best.path) or not best.passive) and (serves(best.path) or not main)
        entry = best.path if best and starts else main
    if entry is None:
        return None
    is_application = _PUBLISHING_FIELDS.isdisjoint(project.package) or _is_only_package(files, project)
    is_obvious = entry in servers and (entry == main or (not main and _has_program_name(project, entry)))
    if not (_is_runnable(files, project) or is_obvious or (is_application and entry != main and serves(entry))):
        return None
    return replace(process_from_command(project, _format_file_command(project, entry)), file=entry)


def _list_entry_points(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> list[EntryPoint]:
    """Return a candidate for each script. A script that uses a queue, scheduler or bot library is a program."""
    texts = {path: text for path, text in read_node_sources(files, project.root) if path.endswith(SCRIPT_SUFFIXES)}
    listening = {each.file for each in facts.listeners if each.port or each.env_var or each.port_symbol is None}
    consumers = [
        f"{quote}{name}{quote}" for name in project.dependencies & set(_CONSUMER_LIBRARIES) for quote in "'\""
    ]
    candidates = []
    for path, text in texts.items():
        serves = path in listening or (_SERVER_CALL.search(text) is not None and ".listen(" in text)
        passive = bool(_EXPORT.search(text)) and not (serves and _TOP_LEVEL_CALL.search(text))
        runs = _has_program_name(project, path) or (not passive and any(name in text for name in consumers))
        signal = Signal.SERVER if serves else Signal.PROGRAM if runs else Signal.NONE
        imports = find_relative_imports(path, text, texts)
        candidates.append(EntryPoint(path, _format_file_command(project, path), signal, imports, passive))
    return candidates


def _has_program_name(project: NodeProject, path: str) -> bool:
    directory = dirname(strip_root_prefix(project.root, path))
    return directory in _PROGRAM_DIRS and has_entry_name(path, PROGRAM_NAMES)


def _format_file_command(project: NodeProject, path: str) -> str:
    runtime = "bun" if project.manager == "bun" else "tsx" if path.endswith("ts") else "node"
    return shlex.join((runtime, strip_root_prefix(project.root, path)))


def _is_runnable(files: RepoFiles, project: NodeProject) -> bool:
    """Return whether the manifest alone shows that the package is meant to be run."""
    consumes = bool(project.dependencies & set(_CONSUMER_LIBRARIES)) and _PUBLISHING_FIELDS.isdisjoint(
        project.package
    )
    return (
        consumes
        or not project.manifests
        or _is_standalone_package(files, project)
        or _is_server_application(files, project)
    )


def _is_standalone_package(files: RepoFiles, project: NodeProject) -> bool:
    """Return whether this is the repository's only package and is not published, so that it is meant to be run.

    A package inside another project doesn't count, as it may only hold that project's assets. A workspace that only
    starts its members is no such project.
    """
    for path in (path for directory in list_parents(project.root) for path in find_manifests(files, directory, 1)):
        outer = read_node_project(files, dirname(path) or ".", EvidenceCollector())
        if not (outer and outer.manifest_path == path and _is_monorepo_root(files, outer)):
            return False
    is_application = _PUBLISHING_FIELDS.isdisjoint(project.package) and _is_only_package(files, project)
    return is_application or has_workspaces(files, project.root, project.package)


def _is_only_package(files: RepoFiles, project: NodeProject) -> bool:
    directories = {dirname(path) or "." for path in files.find_by_name(("package.json",))}
    return directories <= {project.root, *list_parents(project.root)}


def _is_server_application(files: RepoFiles, project: NodeProject) -> bool:
    framework = detect_framework(files, project)
    return framework is not None and framework.name in SERVER_FRAMEWORKS and "files" not in project.package
