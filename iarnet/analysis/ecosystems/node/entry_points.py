"""Selection of the entry point of a Node.js package, and resolution of its start script."""

import re
from dataclasses import dataclass, field, replace
from posixpath import normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import has_manifest
from iarnet.analysis.dockerfiles import static_site
from iarnet.analysis.ecosystems.manifests import find_line_number, get_nested_string, join_path, list_file_names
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
from iarnet.analysis.ecosystems.node.manifests import NodeProject, has_workspaces
from iarnet.analysis.ecosystems.node.monorepo_apps import MonorepoApp, is_nx_library, list_monorepo_apps
from iarnet.analysis.ecosystems.scan_results import SourceScanResult

_ENTRY_FILES = tuple(
    f"{prefix}{name}.{suffix}"
    for suffix in ("js", "mjs", "cjs", "ts", "mts")
    for prefix in ("", "src/", "server/", "app/")
    for name in ("index", "server", "app", "main", "bot", "worker")
)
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
    entry = next((name for name in _ENTRY_FILES[:24] if name in list_file_names(files, root)), None)
    if entry is None or "index.html" in list_file_names(files, root):
        return None
    serves = re.search(r"createServer|require\(|\.listen\(", files.text(join_path(root, entry)) or "")
    return NodeProject(root, root, {}) if start or serves else None


def process_from_command(project: NodeProject, start: str) -> NodeProcess:
    """Return the process for a declared start command, resolving scripts such as `npm start`."""
    found = re.fullmatch(r"(?:npm|pnpm|yarn|bun)\s+(?:run\s+)?([\w:.-]+)", start.strip())
    script = found[1] if found and found[1] in project.scripts else None
    run = resolve_package_script(project, script) if script else start
    return NodeProcess(start, run, project.manifest_path, script=script)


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
    files: RepoFiles, project: NodeProject, framework: NodeFramework | None, facts: SourceScanResult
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
    return _script_process(files, project) or _entry_file_process(files, project, facts)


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
    members = [path for path in files.find_by_name(("package.json",), project.root, 4) if "/" in path][:80]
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
    readme = (files.text(join_path(project.root, "README.md")) or "")[:100_000]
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


def _entry_file_process(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> NodeProcess | None:
    """Return the process for `main` or a conventional entry file; in a library, the one that opens a port."""
    main = get_nested_string(project.package, "main") or get_nested_string(project.package, "module")
    listed = [normpath(main), normpath(f"{main}.js"), normpath(f"{main}/index.js")] if main else []
    inside = [name for name in (*listed, *_ENTRY_FILES) if not name.startswith("..")]
    found = [name for name in inside if files.exists(join_path(project.root, name))]
    listening_files = {listener.file for listener in facts.listeners}
    entry = (
        found[0]
        if found and (_is_runnable(files, project) or join_path(project.root, found[0]) in listening_files)
        else None
    )
    if entry is None and _is_only_package(files, project):
        entry = next((name for name in found if join_path(project.root, name) in listening_files), None)
    if entry is None:
        return None
    if project.manager == "bun":
        return NodeProcess(f"bun {entry}", f"bun {entry}", join_path(project.root, entry))
    typed = entry.endswith("ts")
    run = f"{'tsx' if typed else 'node'} {entry}"
    extra_packages = ("tsx",) if typed and "tsx" not in project.all_dependencies else ()
    return NodeProcess(run, run, join_path(project.root, entry), extra_packages=extra_packages)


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

    A package inside a project in another language doesn't count, as it may only hold that project's assets.
    """
    if project.root != "." and has_manifest(files, "."):
        return False
    if has_workspaces(files, project.root, project.package):
        return True
    return _PUBLISHING_FIELDS.isdisjoint(project.package) and _is_only_package(files, project)


def _is_only_package(files: RepoFiles, project: NodeProject) -> bool:
    if project.context != project.root:
        return False
    return not any("/" in path and path != project.manifest_path for path in files.find_by_name(("package.json",)))


def _is_server_application(files: RepoFiles, project: NodeProject) -> bool:
    framework = detect_framework(files, project)
    return framework is not None and framework.name in SERVER_FRAMEWORKS and "files" not in project.package
