"""Detector for Python projects (pip, uv, Poetry, PDM, Pipenv): web apps, dashboards, task queues and scripts."""

import ast
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from posixpath import basename, relpath

from packaging.utils import canonicalize_name

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.directory_roles import MANIFEST_NAMES
from iarnet.analysis.dockerfiles.python import PythonBuild, generate_python_dockerfile
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.entry_ranking import find_loose_server
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    has_regex_match,
    join_path,
    list_file_names,
    list_source_files,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.profile_builder import warn_about_loopback
from iarnet.analysis.ecosystems.python.entry_points import (
    ENTRY_FILES,
    LONG_RUNNING_CODE,
    SERVER_PORTS,
    add_startup_steps,
    calls_uv_run,
    find_django_settings_module,
    find_migration_command,
    find_python_entry_points,
    process_from_command,
    strip_package_manager_run,
)
from iarnet.analysis.ecosystems.python.env_vars import find_env_functions, scan_env_vars
from iarnet.analysis.ecosystems.python.hosting_metadata import read_apt_packages, read_huggingface_space_config
from iarnet.analysis.ecosystems.python.import_graph import find_imported_files
from iarnet.analysis.ecosystems.python.listener_scanner import has_prefixed_routers, scan_listeners_and_routes
from iarnet.analysis.ecosystems.python.manifests import MANIFESTS, PythonProject, read_python_project
from iarnet.analysis.ecosystems.python.module_parser import (
    HIGH_PRIORITY_KEYWORDS,
    PythonModule,
    get_string_literal,
    parse_python_module,
    resolve_app_factory_calls,
)
from iarnet.analysis.ecosystems.python.process import PythonProcess
from iarnet.analysis.ecosystems.python.undeclared_imports import PACKAGE_BY_IMPORT, find_undeclared_packages
from iarnet.analysis.ecosystems.python.version_caps import version_caps_from_pins, version_caps_from_usage
from iarnet.analysis.ecosystems.python.websocket_servers import add_websocket_worker, list_websocket_packages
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
from iarnet.analysis.ecosystems.start_commands import ECOSYSTEM_BY_EXECUTABLE
from iarnet.analysis.readme_instructions import find_readme_port
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import ComponentKind

_FRAMEWORKS = ("django", "streamlit", "gradio", "python-fasthtml", "fastapi", "litestar", "quart", "sanic", "flask",
               "dash", "falcon", "bottle", "aiohttp", "tornado", "starlette", "celery", "dramatiq", "rq")  # fmt: skip
_FRAMEWORK_IMPORT = re.compile(rf"^(?:from|import) (?:{'|'.join(SERVER_PORTS)})\b", re.MULTILINE)
_SERVER_CODE = re.compile(rf"{_FRAMEWORK_IMPORT.pattern}|serve_forever\(", re.MULTILINE)


@dataclass
class _ProjectScan:
    """The scanned contents of one directory.

    Attributes:
        paths: All source files.
        modules: The files that were relevant enough to parse.
        facts_by_path: The facts found in each parsed module.
    """

    root: str
    project: PythonProject
    paths: list[str]
    modules: list[PythonModule]
    evidence: EvidenceCollector
    facts_by_path: dict[str, SourceScanResult]

    def merged_facts(self, within: frozenset[str] | None = None) -> SourceScanResult:
        """Return the merged facts of all modules, or of those whose path is in `within`."""
        facts = SourceScanResult()
        for path, module_facts in self.facts_by_path.items():
            if within is None or path in within:
                facts.merge(module_facts)
        resolve_listener_ports(facts)
        return facts


_SOFT_PARSE_LIMIT, _HARD_PARSE_LIMIT = 200_000, 400_000
"""Parsing budget in characters, spent on the shallowest files first.

Past the soft limit only files with high-priority keywords are parsed; past the hard limit only entry files.
"""
_OTHER_MANIFESTS = MANIFEST_NAMES - frozenset(MANIFESTS)
"""Manifests of other languages. Next to one, a Python script is not what a non-Python command starts."""


class PythonDetector:
    """Detects Python projects."""

    name = "python"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the project's main process, with further processes as its workers."""
        file_names = list_file_names(files, root)
        has_manifest = any(
            name in MANIFESTS or (name.startswith("requirements") and name.endswith(".txt")) for name in file_names
        )
        has_entry_file = not file_names.isdisjoint(ENTRY_FILES) or find_loose_server(
            files, root, (".py",), _FRAMEWORK_IMPORT if "index.html" in file_names else _SERVER_CODE
        )
        has_python_command = _is_python_command(start or "") and any(
            name.endswith(".py")
            for name in (*file_names, *(w for w in (start or "").split() if files.exists(join_path(root, w))))
        )
        if not (has_manifest or has_entry_file or has_python_command) or (
            start and not (has_manifest or has_python_command) and file_names & _OTHER_MANIFESTS
        ):
            return None
        scan = _scan_project(files, root, start or "")
        processes = _select_processes(files, scan, start)
        if not processes:
            return _library_profile(scan) if scan.project.has_manifest and scan.paths else None
        profiles = [
            _service_profile(files, scan, process, main=index == 0) for index, process in enumerate(processes)
        ]
        return replace(profiles[0], workers=tuple(profiles[1:]))


def generate_python_environment(files: RepoFiles) -> tuple[str, list[AnalysisWarning]]:
    """Return a Dockerfile with the dependencies of all scripts at the top of a tree, and the warnings about it."""
    paths = files.find_by_suffix((".py",))
    scan = _scan_project(files, ".", " ".join(map(basename, paths[:_MAX_IMPORT_SCAN_FILES])), is_scripts=True)
    project = scan.project
    # Such a requirement is a part of the code, so it cannot be installed before the code is copied.
    needs_code = any(_LOCAL_REQUIREMENT.search(files.text(path) or "") for path in project.install_files)
    is_installed = project.packaged and (bool(project.scripts) or files.has_prefix("src/"))
    build = replace(
        _build_options(files, scan, PythonProcess("", None, "job", "", listens=False), None, {}),
        start="",
        install_project=is_installed,
        version_variables=project.scm_version_vars,
    )
    is_pip = project.manager == "pip"
    dockerfile = generate_python_dockerfile(replace(build, manifests=(".",)) if needs_code and is_pip else build)
    return dockerfile, scan.evidence.warnings


_LOCAL_REQUIREMENT = re.compile(r"^(?:-e {0,9}|--editable[ =])?\.", re.MULTILINE)


def _is_python_command(start: str) -> bool:
    return (
        ".py" in start or ECOSYSTEM_BY_EXECUTABLE.get(next(iter(start_commands.split_command(start)), "")) == "python"
    )


def _scan_project(files: RepoFiles, root: str, start: str, *, is_scripts: bool = False) -> _ProjectScan:
    evidence = EvidenceCollector()
    project = read_python_project(files, root, evidence)
    # A directory with only `manage.py` has its packages from the project around it.
    is_outer = "django" in project.dependencies and not files.exists(join_path(root, "manage.py"))
    paths = list_source_files(files, root, (".py",), {*MANIFESTS} - {"manage.py"} if is_outer else MANIFESTS)
    modules, facts_by_path = files.memoize(f"python {root}", lambda: _parse_modules(files, paths, set(ENTRY_FILES)))
    command_files = {f"{name}.py" for name in re.findall(r"(\w+)(?:\.py\b|:\w+|\s|$)", start)}
    if {path for path in paths if basename(path) in command_files} - {module.path for module in modules}:
        modules, facts_by_path = _parse_modules(files, paths, command_files | set(ENTRY_FILES))
    scan = _ProjectScan(root, project, paths, modules, evidence, facts_by_path)
    # `manage.py` marks a project, but lists no packages.
    has_only_manage = list_file_names(files, root) & {*MANIFESTS} == {"manage.py"}
    if not project.has_manifest or (has_only_manage and not project.dependencies):
        _infer_dependencies(files, scan, is_scripts=is_scripts)
    if project.lock is None:
        _add_missing_requirements(files, scan)
    return scan


_MAX_IMPORT_SCAN_FILES = 300


def _add_missing_requirements(files: RepoFiles, scan: _ProjectScan) -> None:
    """Add the packages and version caps that the code needs and the requirements files omit."""
    project, texts = scan.project, [files.text(path) or "" for path in scan.paths[:_MAX_IMPORT_SCAN_FILES]]
    undeclared = find_undeclared_packages(files, scan.root, texts, project.dependencies)
    project.dependencies |= {*undeclared}
    requirements = [*project.requirement_lines, *project.inline_requirements, *undeclared]
    caps = version_caps_from_usage(texts, requirements)
    if undeclared or caps:
        project.extra_requirements = tuple(
            dict.fromkeys(
                (*project.extra_requirements, *undeclared, *caps, *version_caps_from_pins([*requirements, *caps]))
            )
        )


def _parse_modules(
    files: RepoFiles, paths: list[str], always: set[str]
) -> tuple[list[PythonModule], dict[str, SourceScanResult]]:
    """Parse the relevant files and scan them. `always` holds file names that are parsed in any case."""
    modules: list[PythonModule] = []
    parsed = 0
    for path in paths:
        text, forced = files.text(path) or "", basename(path) in always
        if (
            forced
            or parsed < _SOFT_PARSE_LIMIT
            or (parsed < _HARD_PARSE_LIMIT and has_regex_match(HIGH_PRIORITY_KEYWORDS, text))
        ):
            module = parse_python_module(path, text, always=forced)
            modules += [module] if module else []
            parsed += len(text) if module else 0
    resolve_app_factory_calls(modules)
    return modules, _scan_modules(modules)


def _scan_modules(modules: list[PythonModule]) -> dict[str, SourceScanResult]:
    framework_of = {app.name: app.framework for module in modules for app in module.apps if not app.factory}
    prefixed = has_prefixed_routers(modules)
    facts_by_path = {module.path: SourceScanResult() for module in modules}
    functions = {name: is_required for module in modules for name, is_required in find_env_functions(module)}
    for module in modules:
        scan_env_vars(module, facts_by_path[module.path], functions)
        scan_listeners_and_routes(module, facts_by_path[module.path], framework_of, prefixed=prefixed)
    return facts_by_path


def _select_processes(files: RepoFiles, scan: _ProjectScan, start: str | None) -> list[PythonProcess]:
    http = [listener for listener in scan.merged_facts().listeners if listener.protocol == "http"]
    found = find_primary_listener(SourceScanResult(listeners=http))
    known_port = found.port if found else None

    def port_for(framework: str) -> int:
        return known_port or SERVER_PORTS.get(framework, 8000)

    if start is None and (space := read_huggingface_space_config(files, scan.root)):
        return [process_from_command(space.start, scan.modules, scan.root, space.sdk)]
    evidence = scan.evidence if start is None else EvidenceCollector()
    processes = find_python_entry_points(
        files, scan.root, scan.modules, scan.project.dependencies, port_for, evidence
    )
    if start is None:
        return processes or _console_script(files, scan)
    framework = processes[0].framework if processes else _declared_framework(scan.project)
    return [process_from_command(start, scan.modules, scan.root, framework)]


def _console_script(files: RepoFiles, scan: _ProjectScan) -> list[PythonProcess]:
    """Return a console script as the process if the code opens a port, or if it is the repository's only one."""
    scripts = scan.project.scripts
    serves = bool(scan.merged_facts().listeners)
    is_only_script = len(scripts) == 1 and len(files.find_by_name(("pyproject.toml",))) == 1
    if not scripts or not (serves or is_only_script):
        return []
    file = join_path(scan.root, "pyproject.toml")
    return [
        PythonProcess(min(scripts, key=len), None, "api" if serves else "job", file, listens=serves, confidence=0.5)
    ]


def _declared_framework(project: PythonProject) -> str | None:
    return next((name for name in _FRAMEWORKS if name in project.dependencies), None)


def _infer_dependencies(files: RepoFiles, scan: _ProjectScan, *, is_scripts: bool) -> None:
    """Infer the dependencies from the imports, for a project without a manifest.

    With `is_scripts`, any file may be run, so it can import the modules next to it.
    """
    tops = {name.split(".")[0] for module in scan.modules for name in module.imports}
    # A framework may be imported only in a function or in a file that is not parsed, as Django is.
    texts = (files.text(path) or "" for path in scan.paths[:_MAX_IMPORT_SCAN_FILES])
    tops |= {found[0].split()[1] for text in texts for found in _FRAMEWORK_IMPORT.finditer(text)}
    local = {strip_root_prefix(scan.root, path).split("/")[0].removesuffix(".py") for path in files.paths(scan.root)}
    if is_scripts:
        local |= {name.removesuffix(".py") for path in scan.paths for name in path.split("/")}
    third_party = sorted(top for top in tops - sys.stdlib_module_names - local if top)
    scan.project.inline_requirements = [PACKAGE_BY_IMPORT.get(top, top) for top in third_party]
    scan.project.dependencies = {canonicalize_name(name) for name in scan.project.inline_requirements}
    if third_party:
        message = (
            "No requirements file found. Unpinned packages are inferred from imports: "
            f"{', '.join(scan.project.inline_requirements)}."
        )
        scan.evidence.note("no-manifest", message, scan.root if scan.root != "." else None)


def _library_profile(scan: _ProjectScan) -> ProjectProfile:
    framework = _declared_framework(scan.project)
    return ProjectProfile(
        root=scan.root,
        language="python",
        framework=framework,
        kind="job",
        env=collect_env_vars(scan.merged_facts().env, scan.evidence),
        dependencies=frozenset(scan.project.dependencies),
        context=scan.root,
        optional_env=frozenset(scan.merged_facts().optional_env),
        evidence=tuple(scan.evidence.entries),
        warnings=tuple(scan.evidence.warnings),
        runnable=False,
    )


def _service_profile(files: RepoFiles, scan: _ProjectScan, process: PythonProcess, *, main: bool) -> ProjectProfile:
    evidence = scan.evidence if main else EvidenceCollector()
    if not files.exists(join_path(scan.root, "gunicorn.conf.py")):
        process = replace(process, start=add_websocket_worker(process.start, scan.project.dependencies))
    within = _process_files(files, scan, process)
    facts = scan.merged_facts(within)
    listener = find_primary_listener(facts, process.file if process.binds_in_code else None)
    listener = listener or (find_primary_listener(facts) if within else None)
    port, protocol = _select_port(process, listener, lambda: find_readme_port(files, scan.root))
    env_values = _port_env_values(process, port, listener if process.binds_in_code else None)
    _warn_about_syntax_errors(
        [module for module in scan.modules if within is None or module.path in within], evidence
    )
    if process.framework == "django":
        _warn_about_allowed_hosts(scan, evidence)
        if "channels" in scan.project.dependencies and re.search(r"\.wsgi\b", process.start):
            message = "The start command runs a WSGI server, so Channels gets no WebSockets. Use Daphne or Uvicorn."
            evidence.warn("no-websockets", message, process.file or None)
        _warn_about_fixed_settings(scan, evidence)
        module = find_django_settings_module(files, scan.root, process.start)
        env_values |= {"DJANGO_SETTINGS_MODULE": module} if module else {}
    env = collect_env_vars(facts.env, evidence, env_values)
    _record_evidence(files, process, port, listener, evidence)
    if process.listens and (route := find_health_route(facts)):
        evidence.add("health", route.path, route.file, route.line)
    return ProjectProfile(
        root=scan.root,
        language="python",
        framework=process.framework,
        kind=_component_kind(files, process, facts, within),
        start_command=process.start,
        ports=make_ports(port, protocol),
        env=env,
        health=build_health_check(facts, port) if process.listens else None,
        resources=estimate_resources(process.framework or "python", scan.project.dependencies),
        dependencies=frozenset(scan.project.dependencies),
        generated_dockerfile=generate_python_dockerfile(_build_options(files, scan, process, port, env_values)),
        context=scan.project.context or scan.root,
        optional_env=frozenset(facts.optional_env),
        migration_command=find_migration_command(files, scan.root, process, scan.project.dependencies),
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
    )


def _warn_about_syntax_errors(modules: list[PythonModule], evidence: EvidenceCollector) -> None:
    """Warn about syntax errors. They are not fatal, as the service may run on a newer Python than the analyzer."""
    version = ".".join(map(str, sys.version_info[:2]))
    for module in modules:
        if error := module.syntax_error:
            evidence.note(
                "syntax", f"Python {version} can't parse this file: {error.msg}.", module.path, error.lineno
            )


def _warn_about_allowed_hosts(scan: _ProjectScan, evidence: EvidenceCollector) -> None:
    """Warn if Django's `ALLOWED_HOSTS` is a fixed list, as requests for any other host are rejected."""
    for module in scan.modules:
        listed = module.constants.get("ALLOWED_HOSTS")
        hosts = (
            [get_string_literal(item) for item in listed.elts] if isinstance(listed, ast.List | ast.Tuple) else [None]
        )
        if listed and None not in hosts and "*" not in hosts:
            allowed = ", ".join(map(str, hosts)) or "localhost"
            message = f"ALLOWED_HOSTS allows only {allowed}. Django responds to any other host with status 400."
            evidence.warn("allowed-hosts", message, module.path, listed.lineno)


def _warn_about_fixed_settings(scan: _ProjectScan, evidence: EvidenceCollector) -> None:
    """Warn about Django's debug mode and key if the settings assign them only once, and to a literal."""
    settings = [module for module in scan.modules if "settings" in module.path]
    for name, (code, message) in _FIXED_SETTINGS.items():
        assignment = re.compile(rf"^[ \t]*{name} ?[:=]", re.MULTILINE)
        found = [module for module in settings for _ in assignment.finditer(module.text)]
        if len(found) == 1 and isinstance(value := found[0].constants.get(name), ast.Constant) and value.value:
            evidence.warn(code, message, found[0].path, value.lineno)


_FIXED_SETTINGS = {
    "DEBUG": (
        "debug-mode",
        "Debug mode is on, so error pages show code and settings to every visitor. "
        'Use `DEBUG = os.environ.get("DEBUG") == "1"`.',
    ),
    "SECRET_KEY": (
        "committed-key",
        "SECRET_KEY is in the repository, so whoever reads it can forge sessions. "
        'Use `SECRET_KEY = os.environ["SECRET_KEY"]`, and IARNet generates a key.',
    ),
}


def _process_files(files: RepoFiles, scan: _ProjectScan, process: PythonProcess) -> frozenset[str] | None:
    """Return the files that belong to the process, or None if its framework discovers modules dynamically."""
    if process.framework in ("django", "celery", "dramatiq", "rq") or process.file not in scan.paths:
        return None
    found = find_imported_files(files, scan.root, scan.paths, process.file)
    streamlit_pages = (
        [path for path in scan.paths if "/pages/" in f"/{path}"] if process.framework == "streamlit" else []
    )
    return found.union(streamlit_pages)


def _component_kind(
    files: RepoFiles, process: PythonProcess, facts: SourceScanResult, within: frozenset[str] | None
) -> ComponentKind:
    """Return the component kind; a script with an endless loop, even in an imported file, is a worker, not a job."""
    if process.kind == "api" and facts.serves_html:
        return "web"
    texts = ((files.text(path) or "")[:_SOFT_PARSE_LIMIT] for path in sorted(within or ()))
    if (
        process.kind == "job"
        and start_commands.infer_component_kind(process.start) is None
        and any(has_regex_match(LONG_RUNNING_CODE, text) for text in texts)
    ):
        return "worker"
    return process.kind


def _select_port(
    process: PythonProcess, listener: SocketListener | None, readme_port: Callable[[], int | None]
) -> tuple[int | None, PortProtocol]:
    """Select the port. The README's port applies to a script that opens a port which its code doesn't reveal."""
    if not process.listens:
        return None, "http"
    default_port = SERVER_PORTS.get(process.framework or "", 8000)
    if port := start_commands.parse_port(process.start):
        return port, "http"
    if process.binds_in_code and not (listener and listener.port):
        default_port = readme_port() or default_port
    if listener and (
        process.binds_in_code or not (start_commands.parse_port_variable(process.start) or process.command_packages)
    ):
        return listener.port or default_port, listener.protocol
    return default_port, "http"


def _port_env_values(process: PythonProcess, port: int | None, listener: SocketListener | None) -> dict[str, str]:
    """Return the environment variables that make the service listen on `port` on all interfaces."""
    env_values: dict[str, str] = {}
    variable = start_commands.parse_port_variable(process.start) or (listener.env_var if listener else None)
    if port and variable:
        env_values[variable] = str(port)
    if process.framework == "gradio":
        env_values["GRADIO_SERVER_NAME"] = "0.0.0.0"
    return env_values


def _record_evidence(
    files: RepoFiles,
    process: PythonProcess,
    port: int | None,
    listener: SocketListener | None,
    evidence: EvidenceCollector,
) -> None:
    evidence.add("language", "python", process.file, None)
    evidence.add("start_command", process.start, process.file, process.line, process.confidence)
    if process.framework:
        evidence.add("framework", process.framework, process.file, process.line or _import_line(files, process))
    if port and listener and listener.port == port:
        evidence.add("ports", port, listener.file, listener.line)
    elif port:
        evidence.add(
            "ports",
            port,
            process.file,
            process.line,
            0.6 if start_commands.parse_port(process.start) is None else 0.9,
        )
    if process.binds_in_code and listener and "GRADIO" not in (listener.env_var or ""):
        warn_about_loopback(listener, files.text(listener.file) or "", evidence)


def _import_line(files: RepoFiles, process: PythonProcess) -> int | None:
    return find_line_number(files.text(process.file), process.framework or "")


def _build_options(
    files: RepoFiles, scan: _ProjectScan, process: PythonProcess, port: int | None, env_values: dict[str, str]
) -> PythonBuild:
    project, root = scan.project, scan.root
    server_packages = tuple(
        package
        for package in process.command_packages
        if canonicalize_name(package.split("[")[0]) not in project.dependencies
    )
    server_packages += tuple(list_websocket_packages(process.start, project.dependencies, scan.modules))
    executable = next(iter(start_commands.split_command(process.start)), "")
    uses_uv = calls_uv_run(files, root, process.start)
    in_package = project.packaged and (executable in project.scripts or f"/{process.file}".find("/src/") >= 0)
    return PythonBuild(
        version=project.version,
        start=strip_package_manager_run(add_startup_steps(files, root, process, scan.modules)),
        manager=project.manager,
        locked=project.is_locked,
        manifests=tuple(project.install_files),
        requirements=project.requirements,
        packages=tuple(project.inline_requirements),
        extra_requirements=project.extra_requirements,
        system_packages=read_apt_packages(files, root),
        start_packages=(*server_packages, "uv") if uses_uv else server_packages,
        dependencies=frozenset(project.dependencies),
        vcs=project.vcs,
        install_project=in_package,
        version_variables=project.scm_version_vars if in_package or project.member else (),
        port=port,
        env=tuple((env_values | (_UV_ENV if uses_uv else {})).items()),
        member=project.member,
        local_packages=project.local_packages,
        directory=relpath(f"/{root}", f"/{project.context or root}"),
    )


_UV_ENV = {"UV_PROJECT_ENVIRONMENT": "/venv", "VIRTUAL_ENV": "/venv", "UV_NO_SYNC": "1"}
"""Makes `uv run` use the image's virtual environment without syncing it."""
