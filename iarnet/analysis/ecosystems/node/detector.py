"""Detector for JavaScript and TypeScript projects (npm, pnpm, Yarn, Bun): front ends, servers and workers."""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from posixpath import normpath

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles import static_site
from iarnet.analysis.dockerfiles.node import NodeBuild, generate_node_dockerfile
from iarnet.analysis.dockerfiles.static_site import NginxSite
from iarnet.analysis.ecosystems import migration_commands, start_commands
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.git_metadata_usage import build_uses_git
from iarnet.analysis.ecosystems.manifests import find_line_number, get_nested_string, join_path, strip_root_prefix
from iarnet.analysis.ecosystems.node.build_env import make_sveltekit_env_dynamic, placeholder_build_env
from iarnet.analysis.ecosystems.node.entry_points import (
    NodeProcess,
    find_main_process,
    format_script_command,
    infer_project_without_manifest,
    process_from_command,
    process_from_monorepo_app,
    resolve_package_script,
)
from iarnet.analysis.ecosystems.node.frameworks import (
    DOCS_GENERATORS,
    FRAMEWORKS,
    NodeFramework,
    detect_framework,
    find_dev_port,
    find_server_framework,
    plan_node_serving,
)
from iarnet.analysis.ecosystems.node.listeners import select_listeners
from iarnet.analysis.ecosystems.node.manifests import NodeProject, find_parent_dependencies, read_node_project
from iarnet.analysis.ecosystems.node.monorepo_apps import (
    MonorepoApp,
    delegates_to_nx,
    find_monorepo_app,
    read_monorepo_project,
)
from iarnet.analysis.ecosystems.node.prisma import scan_prisma_datasource
from iarnet.analysis.ecosystems.node.source_scanner import SOURCE_SUFFIXES, find_imported_packages, scan_node_sources
from iarnet.analysis.ecosystems.node.workspace_libraries import find_workspace_libraries
from iarnet.analysis.ecosystems.profile_builder import warn_about_loopback
from iarnet.analysis.ecosystems.scan_results import (
    PortProtocol,
    SocketListener,
    SourceScanResult,
    build_health_check,
    collect_env_vars,
    find_health_route,
    find_primary_listener,
    make_ports,
    resolve_listener_ports,
)
from iarnet.models.component import BROWSER_ENV_PREFIXES, ComponentKind, HealthCheck
from iarnet.models.variables import LOCK_FILE_VARIABLE, parse_switch

_WORKER_SCRIPT = re.compile(r"(?:start:)?(?:worker|workers|queue|consumer|scheduler|cron)(?::start|:prod)?")
_WORKER_FILE = re.compile(r"(?:^|/)(?:worker|consumer|scheduler|cron|queue)s?(?:\.[cm]?[jt]s)?$")
_API_ROUTE_FILES = (
    "app/api/{}/route", "src/app/api/{}/route", "pages/api/{}", "src/pages/api/{}", "server/api/{}.get",
    "server/api/{}", "src/routes/api/{}/+server", "app/routes/api.{}",
)  # fmt: skip
_ROOT_ROUTE_FILES = ("app/{}/route", "src/app/{}/route", "server/routes/{}", "src/routes/{}/+server", "app/routes/{}")


class NodeDetector:
    """Detects Node.js packages and the applications of Nx and NestJS monorepos."""

    name = "node"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the package's main process, with its worker scripts as workers."""
        evidence = EvidenceCollector()
        project = read_node_project(files, root, evidence)
        member = (
            find_monorepo_app(files, root)
            if project is None or not project.scripts or delegates_to_nx(project)
            else None
        )
        project = (
            read_monorepo_project(files, member, evidence)
            if member
            else project or infer_project_without_manifest(files, root, start)
        )
        if project is None:
            return None
        framework = _monorepo_framework(member, project) if member else detect_framework(files, project)
        if not (member or project.manifests or files.find_by_name(("package.json",))):
            project.inferred_packages = find_imported_packages(files, root, None)
        if names := ", ".join(sorted(project.inferred_packages)):
            evidence.note(
                "no-manifest", f"No package.json found. Unpinned packages are inferred from imports: {names}."
            )
        fastify = bool(framework and framework.name == "fastify")
        facts = files.memoize(
            f"node {root} {fastify}", lambda: scan_node_sources(files, root, fastify=fastify)
        ).copy()
        if not (framework and framework.serves_html):
            project.runtime_dev_dependencies = find_imported_packages(
                files, root, project.dev_dependencies - project.dependencies
            )
        if project.context != root:
            _add_library_facts(files, project, facts)
        scan_prisma_datasource(files, project, facts)
        if start:
            process: NodeProcess | None = process_from_command(project, start)
        elif member:
            process = process_from_monorepo_app(files, member)
        else:
            process = find_main_process(files, project, framework, facts, evidence)
        if process is None:
            return _library_profile(files, project, framework, facts, evidence)
        process = select_listeners(files, project, process, facts)
        profile = _service_profile(files, project, framework, facts, process, evidence)
        workers = () if start else tuple(_worker_profiles(files, project, facts, process))
        return replace(profile, workers=workers)


def generate_node_environment(files: RepoFiles) -> str | None:
    """Return a Dockerfile whose `build` stage has all packages of a tree's top, or None if it has no JavaScript."""
    project = read_node_project(files, ".", EvidenceCollector())
    if project is None:
        if not files.find_by_suffix((".js", ".mjs", ".cjs", ".ts")):
            return None
        project = NodeProject(".", ".", ".", {})
        project.inferred_packages = find_imported_packages(files, ".", None)
    build = _build_options(files, project, None, SourceScanResult(), process_from_command(project, "node"), None, {})
    return generate_node_dockerfile(replace(build, prune=False, rewrites=()))


def _monorepo_framework(member: MonorepoApp, project: NodeProject) -> NodeFramework | None:
    """Return the framework that the monorepo tool declares, else the server framework among the dependencies."""
    declared = next((framework for framework in FRAMEWORKS if framework.name == member.framework), None)
    return declared or (None if member.static_dir else find_server_framework(project))


def _add_library_facts(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> None:
    """Add the environment variables and named ports of the workspace libraries that the service imports."""
    workspace = project.working_dir if project.monorepo_build else project.context
    for directory in find_workspace_libraries(files, workspace, project.root):
        library_facts = files.memoize(
            f"node {directory} False", partial(scan_node_sources, files, directory, fastify=False)
        )
        facts.env += library_facts.env
        facts.optional_env |= library_facts.optional_env
        facts.named_ports = library_facts.named_ports | facts.named_ports
    resolve_listener_ports(facts)


def detect_frontend_build(files: RepoFiles, root: str, into: str = "") -> NodeBuild | None:
    """Return the build of a front end that another service serves.

    Returns None if the package produces no static assets or can only be built within its workspace.

    Args:
        files: The repository.
        root: The front end's directory.
        into: The expected output directory. A script that names it is preferred to the default build script.
    """
    project = read_node_project(files, root, EvidenceCollector())
    framework = detect_framework(files, project) if project else None
    if project is None or framework is None or project.context != root:
        return None
    script, output = next(_scripts_writing_to(project, into), (None, None))
    found = plan_node_serving(files, project, framework)
    output = output or found.output
    if output is None:
        return None
    process = NodeProcess("", "", project.manifest_path, serving=replace(found, output=output))
    build = _build_options(files, project, framework, SourceScanResult(), process, None, {})
    return replace(build, script=script or build.script, prune=False)


def _scripts_writing_to(project: NodeProject, into: str) -> Iterator[tuple[str, str]]:
    for name, text in project.scripts.items():
        found = re.search(r"--out-?[dD]ir[= ][\"']?([\w./-]{1,200})", text)
        if found and normpath(join_path(project.root, found[1])) == into:
            yield name, found[1]


def _library_profile(
    files: RepoFiles,
    project: NodeProject,
    framework: NodeFramework | None,
    facts: SourceScanResult,
    evidence: EvidenceCollector,
) -> ProjectProfile:
    return ProjectProfile(
        root=project.root,
        language=_language(files, project),
        framework=framework.name if framework else None,
        kind="job",
        env=collect_env_vars(facts.env, evidence),
        dependencies=frozenset(project.runtime_dependencies),
        context=project.context,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
        runnable=False,
    )


def _language(files: RepoFiles, project: NodeProject) -> str:
    typed = "typescript" in project.all_dependencies or files.exists(join_path(project.root, "tsconfig.json"))
    return "typescript" if typed else "javascript"


def _service_profile(
    files: RepoFiles,
    project: NodeProject,
    framework: NodeFramework | None,
    facts: SourceScanResult,
    process: NodeProcess,
    evidence: EvidenceCollector,
) -> ProjectProfile:
    is_static = process.serving.output is not None
    listener = find_primary_listener(facts)
    scripts = () if process.script and not is_static else ("start", "serve", "preview", "dev")
    dev_port = find_dev_port(files, project, scripts) if framework and framework.serves_html else None
    port, protocol = (
        (dev_port or static_site.NGINX_PORT, "http")
        if is_static
        else _select_port(framework, process, facts, dev_port)
    )
    kind: ComponentKind = "static" if is_static else _component_kind(framework, facts, process, port)
    if kind in ("worker", "job"):
        port = None
    env_values = {} if is_static else _port_env_values(framework, process, listener, port)
    env = collect_env_vars(facts.env, evidence, env_values)
    _record_evidence(files, project, framework, process, listener, port, evidence)
    build = _build_options(files, project, framework, facts, process, port, env_values)
    return ProjectProfile(
        root=project.root,
        language=_language(files, project),
        framework=framework.name if framework else None,
        kind=kind,
        start_command=process.display_command or None,
        ports=make_ports(port, protocol),
        env=env,
        health=_health_check(files, project, facts, port, evidence, is_static=is_static),
        resources=estimate_resources(
            "static" if is_static else framework.name if framework else "node", language="node"
        ),
        dependencies=frozenset(project.runtime_dependencies),
        generated_dockerfile=generate_node_dockerfile(build),
        rewrites=build.rewrites,
        context=project.context,
        optional_env=frozenset(facts.optional_env),
        port_env=listener.env_var if listener and not is_static else None,
        migration_command=migration_commands.node_migration_command(files, project)
        if port and process.serving.output is None
        else "",
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
    )


def _select_port(
    framework: NodeFramework | None, process: NodeProcess, facts: SourceScanResult, dev_port: int | None
) -> tuple[int | None, PortProtocol]:
    """Select the port. `dev_port` is from the project's development setup; it applies if a variable can set it."""
    if port := start_commands.parse_port(process.command) or process.serving.port:
        return port, "http"
    listener = find_primary_listener(facts)
    if listener and not (framework and framework.serves_html and framework.name != "vite" and not process.script):
        return listener.port or (framework.port if framework else 3000), listener.protocol
    if facts.is_consumer:
        return None, "http"
    return ((dev_port if framework.server_env else None) or framework.port if framework else None), "http"


def _component_kind(
    framework: NodeFramework | None, facts: SourceScanResult, process: NodeProcess, port: int | None
) -> ComponentKind:
    if kind := start_commands.infer_component_kind(process.command) or _script_kind(process):
        return kind
    if framework and framework.serves_html:
        return "web"
    if port is None or (framework is None and not facts.listeners):
        return "worker"
    return "web" if facts.serves_html else "api"


def _script_kind(process: NodeProcess) -> ComponentKind | None:
    """Return `worker` for a script or file with a name such as `worker`."""
    words = start_commands.split_command(process.command)
    is_worker_file = any(_WORKER_FILE.search(word) for word in words[1:])
    return "worker" if is_worker_file or (process.script and _WORKER_SCRIPT.fullmatch(process.script)) else None


def _port_env_values(
    framework: NodeFramework | None, process: NodeProcess, listener: SocketListener | None, port: int | None
) -> dict[str, str]:
    """Return the environment variables that make the service listen on `port` on all interfaces."""
    if port is None:
        return {}
    env_values = {name: value.format(port=port) for name, value in (framework.server_env if framework else ())}
    variable = start_commands.parse_port_variable(process.command) or (
        listener.env_var if listener and not env_values else None
    )
    return env_values | ({variable: str(port)} if variable else {})


def _record_evidence(
    files: RepoFiles,
    project: NodeProject,
    framework: NodeFramework | None,
    process: NodeProcess,
    listener: SocketListener | None,
    port: int | None,
    evidence: EvidenceCollector,
) -> None:
    text = files.text(project.manifest_path)
    evidence.add("language", _language(files, project), project.manifest_path if text else process.file)
    if process.display_command:
        evidence.add(
            "start_command", process.display_command, process.file, process.line, 0.9 if process.script else 0.7
        )
    if framework:
        marker = next((name for name in framework.markers if name in project.all_dependencies), framework.name)
        evidence.add("framework", framework.name, project.manifest_path, find_line_number(text, f'"{marker}"'))
    if listener and port and listener.port == port:
        evidence.add("ports", port, listener.file, listener.line)
    elif port:
        evidence.add("ports", port, process.file, process.line, 0.6)
    if process.serving.warning:
        evidence.note("adapter", process.serving.warning, project.manifest_path)
    if port and listener and process.serving.output is None:
        warn_about_loopback(listener, files.text(listener.file) or "", evidence)


def _health_check(
    files: RepoFiles,
    project: NodeProject,
    facts: SourceScanResult,
    port: int | None,
    evidence: EvidenceCollector,
    *,
    is_static: bool,
) -> HealthCheck | None:
    if is_static:
        return HealthCheck(type="http", port=port, startup_only=True)
    if port is None:
        return None
    _add_file_routes(files, project, facts)
    if route := find_health_route(facts):
        evidence.add("health", route.path, route.file, route.line)
    return build_health_check(facts, port)


def _add_file_routes(files: RepoFiles, project: NodeProject, facts: SourceScanResult) -> None:
    """Record the health routes of frameworks with file-based routing."""
    for name in ("health", "healthz"):
        for pattern, prefix in [(p, "/api") for p in _API_ROUTE_FILES] + [(p, "") for p in _ROOT_ROUTE_FILES]:
            for suffix in ("ts", "js", "tsx"):
                path = join_path(project.root, f"{pattern.format(name)}.{suffix}")
                if files.exists(path):
                    facts.record_route(f"{prefix}/{name}", path, 1)


def _build_options(
    files: RepoFiles,
    project: NodeProject,
    framework: NodeFramework | None,
    facts: SourceScanResult,
    process: NodeProcess,
    port: int | None,
    env_values: dict[str, str],
) -> NodeBuild:
    executable = next(iter(start_commands.split_command(process.command)), "")
    build_args = sorted({read.name for read in facts.env if read.name.startswith(BROWSER_ENV_PREFIXES)})
    directory = strip_root_prefix(project.context, project.working_dir)
    has_manifest = bool(project.manifests)
    script = None if project.monorepo_build else _build_script(project, framework)
    needs_build = process.serving.output or process.serving.start or process.command.startswith("node dist/")
    step = (
        migration_commands.node_migration_command(files, project) if port and process.serving.output is None else ""
    )
    # The scripts of a release command may use any package.
    release = _RELEASE_LINE.search(files.text(join_path(project.working_dir, "Procfile")) or "")
    build_runs_app = framework is not None and framework.serves_html and process.serving.output is None
    return NodeBuild(
        version=project.version,
        start=process.command,
        manager=project.manager,
        manager_version=project.manager_version,
        locked=not parse_switch(files.variables, LOCK_FILE_VARIABLE) and project.lock is not None,
        manifests=project.manifests,
        copy_source_first=project.has_install_scripts,
        may_need_compiler=not _NATIVE_ADDONS.isdisjoint(project.all_dependencies),
        directory=directory,
        name=get_nested_string(project.package, "name") or "",
        script=script,
        command=project.monorepo_build or (framework.build if framework and needs_build and not script else ""),
        turbo=project.turbo,
        turbo_strict_env=project.turbo_strict_env,
        rewrites=(
            *process.serving.rewrites,
            *migration_commands.strip_build_migrations(project, script),
            *make_sveltekit_env_dynamic(project, facts),
        ),
        install_env=project.skip_download_env,
        output=process.serving.output,
        site=replace(process.serving.site or NginxSite(), port=port or static_site.NGINX_PORT),
        build_env=(
            *process.serving.build_env,
            *(placeholder_build_env(files, project, facts) if build_runs_app else ()),
        ),
        prune=process.serving.output is None
        and has_manifest
        and not release
        and not _needs_dev_dependencies(project, executable, step),
        manager_at_run=_needs_package_manager(files, project, f"{process.command} {release[0] if release else ''}"),
        system_packages=("openssl",)
        if "@prisma/client" in project.all_dependencies or "prisma" in project.all_dependencies
        else (),
        global_packages=process.extra_packages,
        parent_packages=_parent_packages(files, project),
        needs_git=project.has_git_dependencies,
        needs_git_history=bool(script or needs_build) and build_uses_git(files, project.root),
        build_args=tuple(build_args),
        port=port,
        env=tuple(env_values.items()),
    )


def _parent_packages(files: RepoFiles, project: NodeProject) -> tuple[str, ...]:
    """Return `name@range` for each imported package that the project's own manifest does not declare."""
    ranges = find_parent_dependencies(files, project) | dict.fromkeys(project.inferred_packages, "latest")
    return tuple(
        f"{name}@{ranges[name]}" for name in sorted(find_imported_packages(files, project.root, set(ranges)))
    )


_NATIVE_ADDONS = frozenset(
    {"argon2", "bcrypt", "better-sqlite3", "bufferutil", "node-sass", "sqlite3", "utf-8-validate", "zeromq"}
)


def _build_script(project: NodeProject, framework: NodeFramework | None) -> str | None:
    """Return the name of the build script; documentation generators set up their own, such as `docs:build`."""
    default = next(
        (n for n in ("build", "build:prod", "build:production", "build-prod") if n in project.scripts), None
    )
    if framework is None or framework.name not in DOCS_GENERATORS:
        return default
    docs_scripts = [name for name, text in project.scripts.items() if f"{framework.name} build" in text]
    return default if default in docs_scripts else next((name for name in docs_scripts if "build" in name), default)


_RELEASE_LINE = re.compile(r"^release:.*", re.MULTILINE)


def _needs_package_manager(files: RepoFiles, project: NodeProject, commands: str) -> bool:
    """Return whether the commands or the code call a package manager that Node.js doesn't include."""
    if re.search(r"\b(?:pnpm|yarn|bun)\b", commands):
        return True
    call_pattern = rf"\b(?:exec|spawn)\w{{0,12}}\(\s{{0,9}}[\"'`]{project.manager}\b"
    return project.manager != "npm" and any(files.grep(call_pattern, project.root, SOURCE_SUFFIXES))


def _needs_dev_dependencies(project: NodeProject, executable: str, migration: str) -> bool:
    """Return whether the start command, the migration, a setup script or the code needs a development dependency."""
    package = {"nest": "@nestjs/cli", "remix-serve": "@remix-run/serve"}.get(executable, executable)
    loaders = {"ts-node", "tsx", "tsconfig-paths", "@babel/register", "babel-register", "esm", "dotenv", "dotenv-cli"}
    uses_loader = bool(project.dev_dependencies & loaders) and executable == "node"
    # The Prisma CLI generates the client on install, and runs the migrations.
    uses_prisma = "prisma" in project.dev_dependencies
    setup = (text for name, text in project.scripts.items() if migration_commands.SETUP_SCRIPT.fullmatch(name))
    tools = {package, *(word for text in (migration, *setup) for word in text.split()[:2])}
    started = {*tools, *(f"{tool}-cli" for tool in tools)} & project.dev_dependencies
    return bool(started or project.runtime_dev_dependencies) or uses_loader or uses_prisma


def _worker_profiles(
    files: RepoFiles, project: NodeProject, facts: SourceScanResult, main: NodeProcess
) -> list[ProjectProfile]:
    """Return a profile for each script other than the main one that runs a worker."""
    found = [name for name in project.scripts if _WORKER_SCRIPT.fullmatch(name) and name != main.script]
    profiles = []
    for name in found[:4]:
        line = find_line_number(files.text(project.manifest_path), f'"{name}"')
        process = NodeProcess(
            format_script_command(project, name),
            resolve_package_script(project, name),
            project.manifest_path,
            line,
            name,
        )
        framework = None
        profiles.append(_service_profile(files, project, framework, facts, process, EvidenceCollector()))
    return profiles
