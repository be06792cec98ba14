"""Detector for Go modules with one or more main packages: net/http, Gin, Echo, Fiber, chi, gRPC and others."""

import re
from dataclasses import dataclass, replace
from posixpath import basename, dirname, normpath

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.compile_stages import COMPILE_STAGE_NAME, CompileStages
from iarnet.analysis.dockerfiles.go import GO_BINARY_PATH, GoBuild, generate_go_dockerfile, go_build_stages
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.config_file_ports import find_listener_in_config_files
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.entry_ranking import EntryPoint, Signal, is_auxiliary_file, select_entry_point
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.go.embedded_frontend import find_embedded_frontend
from iarnet.analysis.ecosystems.go.migrations import find_go_migration
from iarnet.analysis.ecosystems.go.serve_subcommand import find_serve_subcommand
from iarnet.analysis.ecosystems.go.source_scanner import (
    GoModule,
    find_sqlite_directories,
    read_go_module,
    scan_go_packages,
)
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    has_regex_match,
    join_path,
    list_parents,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.profile_builder import build_library_profile, warn_about_loopback
from iarnet.analysis.ecosystems.scan_results import (
    PortProtocol,
    SocketListener,
    SourceScanResult,
    build_health_check,
    collect_env_vars,
    find_health_route,
    find_primary_listener,
    make_ports,
)
from iarnet.analysis.ecosystems.server_commands import format_port_value
from iarnet.models.component import ComponentKind

VERSIONS = tuple(f"1.{minor}" for minor in range(21, 27))

# Import path, framework name, and the default port in the framework's documentation.
_FRAMEWORKS = (
    ("github.com/gin-gonic/gin", "gin", 8080),
    ("github.com/labstack/echo", "echo", 1323),
    ("github.com/gofiber/fiber", "fiber", 3000),
    ("github.com/go-chi/chi", "chi", 8080),
    ("github.com/gorilla/mux", "gorilla", 8080),
    ("github.com/beego/beego", "beego", 8080),
    ("github.com/astaxie/beego", "beego", 8080),
    ("github.com/valyala/fasthttp", "fasthttp", 8080),
    ("github.com/kataras/iris", "iris", 8080),
    ("github.com/go-kit/kit", "go-kit", 8080),
    ("github.com/gobuffalo/buffalo", "buffalo", 3000),
    ("github.com/zeromicro/go-zero", "go-zero", 8888),
    ("github.com/revel/revel", "revel", 9000),
    ("github.com/gogf/gf", "goframe", 8000),
    ("github.com/go-kratos/kratos", "kratos", 8000),
    ("github.com/cloudwego/hertz", "hertz", 8888),
    ("github.com/pocketbase/pocketbase", "pocketbase", 8090),
    ("google.golang.org/grpc", "grpc", 50051),
)
_START_ARGUMENTS = {"github.com/pocketbase/pocketbase": "serve --http=0.0.0.0:8090 --dir=pb_data"}
"""Start arguments by library, for libraries that define the binary's subcommands themselves."""
_MAIN_NAMES = ("server", "api", "web", "app", "main", "service", "http", "backend")
_TOOL_NAME = re.compile(
    r"(?i)^(cli|ctl|tools?|gen|generate|seed|migrat(e|ions?)|lint|bench|client|example.*)$|ctl$|-(cli|gen|tests?|suites?|tools?)$"
)
_WORKER_NAME = re.compile(r"(?i)worker|consumer|scheduler|cron|daemon|agent|bot|processor|listener|subscriber")
_AGENT_NAME = re.compile(r"(?i)(?:^|[-_])agent$")
"""An agent runs on the machines that the server manages, and needs a key that the server issues."""
_LONG_RUNNING = re.compile(
    r"\bfor\s*\{|time\.NewTicker|\.Consume\(|\.Subscribe\(|asynq\.NewServer|select\s*\{\s*\}|ReadMessage\("
)
_CGO_PACKAGES = ("github.com/mattn/go-sqlite3", "gorm.io/driver/sqlite", "github.com/jinzhu/gorm/dialects/sqlite")
"""Packages and single-purpose modules that require cgo."""
_WORKSPACE_USE = re.compile(
    r"^(?:use)?[ \t]{0,20}(\.{1,2}(?:/[\w./-]{0,200})?)[ \t]{0,20}(?://[^\n]{0,200})?$", re.MULTILINE
)


@dataclass(frozen=True)
class _MainPackage:
    """A main package. `binary` is the path of the executable in the image; `start` begins with it."""

    directory: str
    name: str
    start: str
    binary: str


class GoDetector:
    """Detects Go modules and their main packages."""

    name = "go"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the module's primary main package, with further services as its workers."""
        evidence = EvidenceCollector()
        module_root = _module_root(files, root)
        module = _cached_module(files, module_root, evidence) if module_root is not None else None
        if module is None or (root != module_root and root not in module.main_packages()):
            return None
        mains = module.main_packages() if root == module_root else [root]
        if not mains:
            facts = scan_go_packages(module, list(module.packages))
            return build_library_profile(root, "go", dict.fromkeys(module.dependencies), evidence, facts)
        selected = (
            [_declared_main_package(module, mains, start)]
            if start
            else _select_main_packages(files, module, mains, evidence)
        )
        profiles = [
            _service_profile(files, module, root, main, evidence if i == 0 else EvidenceCollector())
            for i, main in enumerate(selected)
        ]
        return replace(profiles[0], workers=tuple(profiles[1:]))


def _cached_module(files: RepoFiles, module_root: str, evidence: EvidenceCollector) -> GoModule | None:
    def read() -> tuple[GoModule | None, EvidenceCollector]:
        module_evidence = EvidenceCollector()
        return read_go_module(files, module_root, module_evidence), module_evidence

    module, module_evidence = files.memoize(f"go {module_root}", read)
    evidence.entries += module_evidence.entries
    evidence.warnings += module_evidence.warnings
    return module


def _cached_facts(files: RepoFiles, module: GoModule, directory: str) -> SourceScanResult:
    """Return the facts of a main package and the packages that it imports."""
    return files.memoize(
        f"go {module.root} {directory}", lambda: scan_go_packages(module, module.reachable_packages(directory))
    ).copy()


def _module_root(files: RepoFiles, root: str) -> str | None:
    """Return the directory of the `go.mod` that covers `root`, or `root` itself if it has loose Go files."""
    found = (directory for directory in (root, *list_parents(root)) if files.exists(join_path(directory, "go.mod")))
    return next(found, root if files.find_by_suffix((".go",), root, 1) else None)


def _binary_name(module: GoModule, directory: str) -> str:
    """Return the binary name as `go build` derives it, without the module's major version suffix."""
    name = basename(re.sub(r"/v\d+$", "", module.name)) if directory == module.root else basename(directory)
    name = name.removesuffix(".go")
    return re.sub(r"[^\w.-]", "-", re.sub(r"^v\d+$", "app", name)) or "app"


def _main_package(module: GoModule, directory: str) -> _MainPackage:
    name = _binary_name(module, directory)
    directories = module.reachable_packages(directory)
    imported = module.import_paths(directories)
    arguments = next((start for library, start in _START_ARGUMENTS.items() if library in imported), "")
    return _MainPackage(
        directory, name, f"./{name} {arguments or find_serve_subcommand(module, directories, name)}".strip(), name
    )


def _select_main_packages(
    files: RepoFiles, module: GoModule, mains: list[str], evidence: EvidenceCollector
) -> list[_MainPackage]:
    """Return the main packages to deploy: servers first, then workers; a tool only if there is nothing else."""
    if len(mains) == 1:
        return [_main_package(module, mains[0])]
    found = {directory: _main_package(module, directory) for directory in mains}
    is_server = {
        directory: _has_serve_command(found[directory]) or bool(_cached_facts(files, module, directory).listeners)
        for directory in mains
    }
    is_worker = {directory: _WORKER_NAME.search(found[directory].name) is not None for directory in mains}
    file_of = {directory: _find_main_file(module, directory) for directory in mains}
    primary = [
        f for f in mains if not (_TOOL_NAME.search(found[f].name) or is_auxiliary_file(module.root, file_of[f]))
    ]
    services = [f for f in primary if is_server[f] or is_worker[f]]
    services = services or [f for f in mains if is_server[f] and not _TOOL_NAME.search(found[f].name)][:1]
    if not services:
        candidates = {EntryPoint(file_of[f], found[f].start, Signal.PROGRAM): found[f] for f in primary or mains}
        return [candidates[select_entry_point(list(candidates), evidence) or next(iter(candidates))]]
    services = [f for f in services if not _AGENT_NAME.search(found[f].name)] or services
    ranked = sorted(
        services,
        key=lambda f: (not is_server[f], is_worker[f], found[f].name not in _MAIN_NAMES, f.count("/"), f),
    )
    return [found[directory] for directory in ranked[:20]]


def _find_main_file(module: GoModule, directory: str) -> str:
    return next(path for path, text in module.packages[directory].items() if "func main()" in text)


def _has_serve_command(main: _MainPackage) -> bool:
    """Return whether the start command has a subcommand that starts a server."""
    return not {"serve", "server", "web"}.isdisjoint(start_commands.split_command(main.start)[1:])


def _declared_main_package(module: GoModule, mains: list[str], start: str) -> _MainPackage:
    """Return the main package that a declared command runs, by its path (`go run ./cmd/api`) or binary name."""
    words = start_commands.split_command(start)
    if words[:2] == ["go", "run"]:
        target = next((w for w in words[2:] if not w.startswith("-")), ".")
        path = normpath(join_path(module.root, target))
        main = _main_package(module, next((f for f in (path, dirname(path) or ".") if f in mains), mains[0]))
        rest = words[words.index(target) + 1 :] if target in words else []
        return _MainPackage(main.directory, main.name, " ".join([main.start, *rest]), main.binary)
    executable = words[0] if words else ""
    directory = next((f for f in mains if _binary_name(module, f) == basename(executable)), mains[0])
    inside = normpath(executable).lstrip("/")
    inside = inside.removeprefix("app/") if executable.startswith("/app/") else inside
    binary = (
        inside
        if (executable and not inside.startswith("..") and not executable.startswith("/"))
        or executable.startswith("/app/")
        else ""
    )
    return _MainPackage(directory, _binary_name(module, directory), start, binary or _binary_name(module, directory))


def _service_profile(
    files: RepoFiles, module: GoModule, root: str, main: _MainPackage, evidence: EvidenceCollector
) -> ProjectProfile:
    directories = module.reachable_packages(main.directory)
    if any(not path.endswith(".go") for path in files.paths(join_path(module.root, main.binary))):
        # A directory of the same name stays in the image.
        start = main.start.replace(f"./{main.binary}", f"./bin/{main.binary}")
        main = replace(main, start=start, binary=f"bin/{main.binary}")
    facts = _cached_facts(files, module, main.directory)
    framework, default_port = _detect_framework(module, directories)
    if config_listener := find_listener_in_config_files(files, module.root, opens_port=bool(facts.listeners)):
        facts.listeners.insert(0, config_listener)
    listener = find_primary_listener(facts)
    kind = _component_kind(module, main, directories, facts, framework)
    port, protocol = (
        _select_port(main, facts, listener, framework, default_port) if kind in ("web", "api") else (None, "http")
    )
    env_values = _port_env_values(main, listener, port)
    env = collect_env_vars(facts.env, evidence, env_values)
    _record_evidence(module, main, framework, listener, port, evidence)
    if port and listener:
        warn_about_loopback(listener, files.text(listener.file) or "", evidence)
    if port and (route := find_health_route(facts)):
        evidence.add("health", route.path, route.file, route.line)
    workspace = _workspace_root(files, module)
    context = workspace or _build_context(module)
    frontend = find_embedded_frontend(files, module, directories)
    build = _build_options(files, module, main, context, port, env_values, workspace is not None)
    migration, program = find_go_migration(files, module, main.directory, main.binary)
    if program:
        build = replace(build, migration_package=_package_arguments(files, module, program))
    texts = (text for directory in directories for text in module.packages[directory].values())
    if framework == "gin" and not any("GIN_MODE" in text or "gin.Mode()" in text for text in texts):
        build = replace(build, env=(*build.env, ("GIN_MODE", "release")))
    if frontend and frontend.build:
        source, target = (strip_root_prefix(context, path) for path in (frontend.source_dir, frontend.target))
        build = replace(build, frontend=(replace(frontend.build, source_dir=source), target))
    return ProjectProfile(
        root=root,
        language="go",
        framework=framework,
        kind=kind,
        start_command=main.start,
        ports=make_ports(port, protocol),
        env=env,
        health=build_health_check(facts, port) if port else None,
        resources=estimate_resources("go", language="go"),
        dependencies=module.required_modules(main.directory),
        generated_dockerfile=generate_go_dockerfile(build),
        compile_step=CompileStages(
            tuple(line for line in go_build_stages(build, COMPILE_STAGE_NAME) if line is not None), GO_BINARY_PATH
        ),
        context=context,
        frontend_dirs=frozenset({frontend.source_dir} if frontend else ()),
        migration_command=migration,
        port_env=listener.env_var if listener else None,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
    )


def _detect_framework(module: GoModule, directories: list[str]) -> tuple[str | None, int]:
    imported = module.import_paths(directories)
    found = (
        (name, port)
        for path, name, port in _FRAMEWORKS
        if any(i == path or i.startswith(f"{path}/") for i in imported)
    )
    return next(found, (None, 8080))


def _component_kind(
    module: GoModule, main: _MainPackage, directories: list[str], facts: SourceScanResult, framework: str | None
) -> ComponentKind:
    has_serve_command = _has_serve_command(main)
    serves = has_serve_command or bool(facts.listeners) or (framework is not None and framework != "grpc")
    if serves and not (_WORKER_NAME.search(main.name) and not facts.listeners and not has_serve_command):
        return "web" if facts.serves_html else "api"
    loops = any(
        has_regex_match(_LONG_RUNNING, text)
        for directory in directories
        for text in module.packages[directory].values()
    )
    return "worker" if loops or _WORKER_NAME.search(main.name) else "job"


def _select_port(
    main: _MainPackage,
    facts: SourceScanResult,
    listener: SocketListener | None,
    framework: str | None,
    default_port: int,
) -> tuple[int | None, PortProtocol]:
    if port := start_commands.parse_port(main.start):
        return port, "http"
    flagged = facts.named_ports.get("flag", (None, None))[0]
    if listener:
        return listener.port or flagged or default_port, listener.protocol
    return flagged or default_port, "grpc" if framework == "grpc" else "http"


def _port_env_values(main: _MainPackage, listener: SocketListener | None, port: int | None) -> dict[str, str]:
    """Return the value of the port variable, if any; as `:PORT` when the variable holds an address."""
    variable = start_commands.parse_port_variable(main.start) or (listener.env_var if listener else None)
    return {variable: format_port_value(variable, port)} if port and variable else {}


def _record_evidence(
    module: GoModule,
    main: _MainPackage,
    framework: str | None,
    listener: SocketListener | None,
    port: int | None,
    evidence: EvidenceCollector,
) -> None:
    file = _find_main_file(module, main.directory)
    text = module.packages[main.directory][file]
    line = find_line_number(text, "func main()")
    evidence.add("language", "go", file if module.synthesized else join_path(module.root, "go.mod"))
    evidence.add("start_command", main.start, file, line, 0.9)
    if framework:
        evidence.add("framework", framework, file, find_line_number(text, "import"), 0.9)
    if port and listener and listener.port == port:
        evidence.add("ports", port, listener.file, listener.line)
    elif port:
        evidence.add("ports", port, file, line, 0.6)


def _build_context(module: GoModule) -> str:
    """Return the build context: the directory that also contains the targets of `replace` directives."""
    return [module.root, *list_parents(module.root)][: module.replace_depth + 1][-1]


def _workspace_root(files: RepoFiles, module: GoModule) -> str | None:
    """Return the parent directory whose `go.work` uses this module and others that it may import."""
    for directory in list_parents(module.root):
        used = _WORKSPACE_USE.findall((files.text(join_path(directory, "go.work")) or "")[:100_000])
        if len(used) > 1 and module.root in [normpath(join_path(directory, path)) for path in used]:
            return directory
    return None


def _build_options(
    files: RepoFiles,
    module: GoModule,
    main: _MainPackage,
    context: str,
    port: int | None,
    env_values: dict[str, str],
    in_workspace: bool,
) -> GoBuild:
    inside = strip_root_prefix(context, module.root)
    data = find_sqlite_directories(module, module.reachable_packages(main.directory))
    return GoBuild(
        version=_image_tag(module.version),
        package=_package_arguments(files, module, main.directory),
        binary=main.binary,
        start=main.start,
        directory=inside,
        locked=in_workspace or files.exists(join_path(module.root, "go.sum")),
        needs_mod_init=module.synthesized,
        vendored=files.exists(join_path(module.root, "vendor/modules.txt")),
        cgo=any(
            name.startswith(_CGO_PACKAGES)
            for name in module.dependencies | module.import_paths(module.reachable_packages(main.directory))
        ),
        replaces=module.replace_depth > 0 or in_workspace,
        port=port,
        env=tuple(env_values.items()),
        data_dirs=tuple(
            sorted({normpath(f"/app/{path}" if path[0] != "/" else path) for path in data} - _EXISTING_DIRS)
        ),
    )


def _package_arguments(files: RepoFiles, module: GoModule, directory: str) -> tuple[str, ...]:
    sources = module.packages[directory] if files.exists(directory) else (directory,)
    return tuple("." if p == module.root else "./" + p.removeprefix(join_path(module.root, "")) for p in sources)


_EXISTING_DIRS = {"/", "/app", "/tmp", "/dev/shm"}


def _image_tag(requested: str) -> str:
    """Return the tag of the `golang` image.

    Versions that are too old get the oldest supported one, since Go is backward compatible; newer ones get `1`.
    """
    if requested in VERSIONS:
        return requested
    minor = int(requested.split(".")[1]) if re.fullmatch(r"1\.\d{1,3}", requested) else None
    if minor is None:
        return VERSIONS[-3]
    return VERSIONS[0] if minor < 21 else "1"
