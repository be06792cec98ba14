"""Detector for Java and Kotlin projects built with Maven or Gradle: Spring Boot, Quarkus, Micronaut and others."""

import json
import re
import shlex
from dataclasses import dataclass, replace
from posixpath import basename

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles.java import JavaBuild, generate_java_dockerfile, generate_war_dockerfile
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.entry_ranking import (
    EntryPoint,
    Signal,
    find_reachable_files,
    is_auxiliary_file,
    restrict_listeners,
    select_entry_point,
)
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.java.app_config import (
    find_log_and_upload_directories,
    find_loopback_binding,
    scan_java_app_config,
)
from iarnet.analysis.ecosystems.java.manifests import (
    JavaProject,
    collect_module_dependencies,
    find_bundled_frontends,
    is_library_module,
    read_java_project,
)
from iarnet.analysis.ecosystems.java.war_servers import detect_war_runtime
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    find_regex_matches,
    has_regex_match,
    join_path,
    line_number_at,
    list_source_files,
    read_json,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.profile_builder import format_loopback_warning
from iarnet.analysis.ecosystems.scan_results import (
    HealthRoute,
    SocketListener,
    SourceScanResult,
    build_health_check,
    collect_env_vars,
    find_health_route,
    find_primary_listener,
    make_ports,
)
from iarnet.analysis.ecosystems.server_commands import FRAMEWORK_PORT_VARIABLES
from iarnet.analysis.service_catalog import EMBEDDED_JAVA_DATABASES
from iarnet.models.component import ComponentKind, Port

_FRAMEWORKS = (
    ("spring-boot", "org.springframework.boot", 8080),
    ("quarkus", "io.quarkus", 8080),
    ("micronaut", "io.micronaut", 8080),
    ("javalin", "io.javalin", 7070),
    ("vertx", "io.vertx", 8080),
    ("spark", "com.sparkjava", 4567),
    ("dropwizard", "io.dropwizard", 8080),
    ("ktor", "io.ktor", 8080),
)
_SELF_LAUNCHING = ("spring-boot", "quarkus", "micronaut", "vertx")
_HEALTH_PATHS = {
    "spring-boot-starter-actuator": "/actuator/health", "quarkus-smallrye-health": "/q/health",
    "micronaut-management": "/health",
}  # fmt: skip
_WEB_STARTERS = (
    "spring-boot-starter-web", "spring-boot-starter-webflux", "spring-boot-starter-jersey",
    "spring-boot-starter-data-rest", "spring-boot-starter-webmvc", "spring-boot-starter-graphql",
    "spring-boot-starter-hateoas", "spring-boot-admin-starter-server", "spring-cloud-starter-gateway",
    "spring-cloud-config-server", "spring-cloud-starter-netflix-eureka-server", "spring-cloud-starter-netflix-zuul",
    "springdoc-openapi-starter-web",
)  # fmt: skip
_CONSUMER_LIBRARIES = (
    "spring-kafka",
    "spring-boot-starter-amqp",
    "spring-rabbit",
    "spring-boot-starter-quartz",
    "kafka-clients",
    "amqp-client",
)
_GETENV = re.compile(
    r"getenv(?:\(\s*\"(\w+)\"\s*\)|\(\)\s*\.\s*(?:get|getOrDefault)\(\s*\"(\w+)\"(?:\s*,\s*\"([^\"\n]{0,300})\")?)"
)
_VALUE_ANNOTATION = re.compile(
    r"@(?:Value|ConfigProperty)\([^)\n]{0,200}?[{\"]([A-Z][A-Z0-9_]+)(?::([^}\"\n]{0,300}))?\}?\""
)
_LISTEN = re.compile(
    r"(?:InetSocketAddress\(|\.start\(|\.listen\(|\bport\(|ServerSocket\(|forPort\()\s*(?:\"[\w.]*\",\s*)?"
    r"(?:(\d{2,5})|([A-Za-z_]\w*)|Integer\.parseInt\(([^\n]{1,120}))\s*[,)]"
)
_KTOR_SERVER = re.compile(
    r"embeddedServer\(\s{0,40}\w+\s{0,9},\s{0,40}(?:port\s{0,9}=\s{0,9})?"
    r"(?:(\d{2,5})\b|([A-Za-z_]\w*)\s{0,9}[,)]|([^,\n]{1,120}))"
)
_CREATE_CONTEXT = re.compile(r"createContext\(\s*\"(/[\w/-]{1,60})\"")
_MAPPING = re.compile(
    r"@(?:Get|Request)Mapping\(\s*(?:value\s*=\s*|path\s*=\s*)?\"(/[\w/-]{1,60})\"|@Path\(\"(/[\w/-]{1,60})\"\)"
)
_MAIN = re.compile(
    r"^[^/*\n]{0,200}?\b(?:static\s{1,9}(?:(?:public|final)\s{1,9}){0,2}void\s{1,9}main\s{0,9}\(|(?P<kotlin>fun)\s{1,9}main\s{0,9}\()",
    re.MULTILINE,
)
_SERVER_MAIN = re.compile(r"@SpringBootApplication|SpringApplication\.run|runApplication|Micronaut\.|@QuarkusMain")
_JVM_NAME = re.compile(r"@file:JvmName\(\"(\w{1,80})\"")
_KOTLIN_TYPE = re.compile(r"^(?:\w{1,20} ){0,3}(?:object|class) (\w{1,80})", re.MULTILINE)
_PACKAGE = re.compile(r"^[ \t]*package[ \t]+([\w.]+)", re.MULTILINE)
_HTML = re.compile(r"thymeleaf|freemarker|mustache|text/html|ModelAndView|<html", re.IGNORECASE)


@dataclass(frozen=True)
class _MainClass:
    """A class with a `main` method, and its location."""

    name: str
    file: str
    line: int | None


class JavaDetector:
    """Detects Maven and Gradle projects."""

    name = "java"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the project in `root`; aggregator and library modules are not runnable."""
        evidence = EvidenceCollector()
        project = read_java_project(files, root, evidence)
        if project is None:
            return None
        project.dependencies -= _unused_clients(files, root, project.dependencies)
        project.dependencies |= collect_module_dependencies(files, project)
        if _uses_database_server(files, root):
            project.dependencies -= EMBEDDED_JAVA_DATABASES
        framework, default_port = _detect_framework(project)
        cached, mains = files.memoize(f"java {root}", lambda: _scan_sources(files, root))
        facts = cached.copy()
        entry = _select_main_class(files, project, mains, facts, start, evidence)
        if project.war and entry is None and project.main_class is None and not project.modules:
            return _war_profile(files, project, framework, facts, start, evidence)
        if not _is_runnable(project, framework, entry) or is_library_module(files, project):
            return _library_profile(files, project, framework, facts, evidence)
        kind = _component_kind(project, framework, facts)
        listener = find_primary_listener(facts)
        port = (
            (start_commands.parse_port(start or "") or (listener.port if listener else None) or default_port)
            if kind in ("web", "api")
            else None
        )
        return _service_profile(files, project, framework, facts, entry, kind, port, start, evidence)


def _uses_database_server(files: RepoFiles, root: str) -> bool:
    """Return whether code or the base config has a database server URL; an embedded one is then for tests."""
    found = files.grep(_JDBC, join_path(root, "src/main"), (".java", ".kt", ".properties", ".yml", ".yaml"))
    return any(not basename(match.path).startswith("application-") for match in found)


_JDBC = r"\b(?:jdbc|r2dbc):(?:postgresql|mysql|mariadb|sqlserver|oracle)"


def _detect_framework(project: JavaProject) -> tuple[str | None, int]:
    groups = {name.split(":")[0] for name in project.dependencies | project.plugins if ":" in name or "." in name}
    groups |= {name.removeprefix("group:") for name in project.plugins}
    if not any(name.startswith("ktor-server") for name in project.dependencies):
        groups = {
            group for group in groups if group.split(".")[:2] != ["io", "ktor"]
        }  # It may use only Ktor's client.
    found = (
        (name, port)
        for name, group, port in _FRAMEWORKS
        if any(g == group or g.startswith(f"{group}.") for g in groups)
    )
    return next(found, (None, 8080))


def _is_runnable(project: JavaProject, framework: str | None, entry: _MainClass | None) -> bool:
    """Return whether the project has an entry point. The parent of several modules only builds them."""
    if project.modules:
        return False
    launched = framework == "quarkus" or "vertx-maven-plugin" in project.plugins
    return entry is not None or project.main_class is not None or launched


def _war_profile(
    files: RepoFiles,
    project: JavaProject,
    framework: str | None,
    facts: SourceScanResult,
    start: str | None,
    evidence: EvidenceCollector,
) -> ProjectProfile:
    """Return the profile of a WAR that an application server runs; it is assumed to serve web pages."""
    war = detect_war_runtime(files, project)
    custom_port = war.ports[0] != war.server.port and war.server.option
    command = start or war.server.start + (war.server.option.format(port=war.ports[0]) if custom_port else "")
    directory = strip_root_prefix(project.context, project.root)
    build = JavaBuild(project.version, project.tool, command, directory, "war", project.wrapper, war.ports[0])
    inside = strip_root_prefix(project.context, war.file) if war.file.endswith(".xml") else None
    evidence.add("language", "java", project.manifest)
    evidence.add("framework", framework or war.server.name, project.manifest)
    evidence.add(
        "start_command", command, project.manifest, find_line_number(files.text(project.manifest), "war"), 0.7
    )
    evidence.add("ports", "/".join(str(port) for port in war.ports), war.file, war.line, 0.9 if war.line else 0.6)
    return ProjectProfile(
        root=project.root,
        language=_language(files, project.root),
        framework=framework or war.server.name,
        kind="web",
        start_command=command,
        ports=tuple(Port(port=port) for port in war.ports),
        env=collect_env_vars(facts.env, evidence),
        health=build_health_check(facts, war.ports[0]),
        resources=estimate_resources(framework or "java", language="java"),
        dependencies=frozenset(project.dependencies),
        generated_dockerfile=generate_war_dockerfile(
            build, war.server, inside if inside and inside.endswith("server.xml") else None
        ),
        context=project.context,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
    )


def _unused_clients(files: RepoFiles, root: str, dependencies: set[str]) -> set[str]:
    """Return the Redis and RabbitMQ clients that no code imports and that no framework auto-configures."""
    clients = _CLIENT_IMPORTS.keys() & dependencies
    found = {
        name
        for name in clients
        if not any(files.grep(_CLIENT_IMPORTS[name], root, (".java", ".kt", ".groovy", ".scala")))
    }
    return {name for name in dependencies if name.rsplit(":", 1)[-1] in found}


_CLIENT_IMPORTS = {
    "lettuce-core": r"\bio\.lettuce\.",
    "jedis": r"\bredis\.clients\.",
    "redisson": r"\borg\.redisson\.",
    "amqp-client": r"\bcom\.rabbitmq\.",
}


def _library_profile(
    files: RepoFiles,
    project: JavaProject,
    framework: str | None,
    facts: SourceScanResult,
    evidence: EvidenceCollector,
) -> ProjectProfile:
    return ProjectProfile(
        root=project.root,
        language=_language(files, project.root),
        framework=framework,
        kind="job",
        env=collect_env_vars(facts.env, evidence),
        dependencies=frozenset(project.dependencies),
        context=project.context,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
        runnable=False,
    )


def _language(files: RepoFiles, root: str) -> str:
    paths = list_source_files(files, root, (".java", ".kt"), ())
    return "kotlin" if paths and sum(path.endswith(".kt") for path in paths) * 2 > len(paths) else "java"


def _scan_sources(files: RepoFiles, root: str) -> tuple[SourceScanResult, list[_MainClass]]:
    facts, entries = SourceScanResult(), []
    for path in list_source_files(files, root, (".java", ".kt"), ("pom.xml", "build.gradle", "build.gradle.kts")):
        text = files.text(path) or ""
        _scan_file(path, text, facts)
        if found := _MAIN.search(text) if "main" in text and ("void main" in text or "fun main" in text) else None:
            package, name = _PACKAGE.search(text), _get_class_name(path, text, found)
            qualified = f"{package[1]}.{name}" if package else name
            entries.append(_MainClass(qualified, path, line_number_at(text, found.start())))
    scan_java_app_config(files, root, facts)
    return facts, entries


def _get_class_name(path: str, text: str, main: re.Match[str]) -> str:
    """Return the class that a `main` function compiles to. See https://kotlinlang.org/docs/java-to-kotlin-interop.html."""
    stem = basename(path).rpartition(".")[0]
    if not main["kotlin"]:
        return stem
    if "@JvmStatic" in text[max(0, main.start() - 80) : main.end()]:
        return str([stem, *_KOTLIN_TYPE.findall(text[: main.end()])][-1])
    return found[1] if (found := _JVM_NAME.search(text)) else f"{stem[:1].upper()}{stem[1:]}Kt"


def _select_main_class(
    files: RepoFiles,
    project: JavaProject,
    mains: list[_MainClass],
    facts: SourceScanResult,
    start: str | None,
    evidence: EvidenceCollector,
) -> _MainClass | None:
    """Return the main class that the command or the build file names, else the best one, and keep its listeners."""
    if len(mains) < 2:
        return next(iter(mains), None)
    paths = {basename(p).partition(".")[0]: p for p in list_source_files(files, project.root, (".java", ".kt"), ())}
    by_file, listening = {main.file: main for main in mains}, {each.file for each in facts.listeners}
    graph = {
        path: frozenset(
            paths[word] for word in re.findall(r"\b[A-Z]\w{0,80}", files.text(path) or "") if word in paths
        )
        for path in paths.values()
    }
    named = [main for name in (*(start or "").split(), project.main_class) for main in mains if main.name == name]
    launchers = [main for main in mains if _SERVER_MAIN.search(files.text(main.file) or "")]
    eligible = named[:1] or launchers or [m for m in mains if not is_auxiliary_file(project.root, m.file)] or mains
    programs = [
        EntryPoint(
            main.file,
            _format_class_command(main.name),
            Signal.SERVER if reached & listening else Signal.PROGRAM,
            frozenset(reached),
        )
        for main in eligible
        for reached in (find_reachable_files(graph, main.file),)
    ]
    best = select_entry_point(programs, EvidenceCollector() if launchers else evidence) or programs[0]
    if not launchers and all(each.file in graph for each in facts.listeners):
        restrict_listeners(facts, programs, best.path)
    return by_file[best.path]


def _format_class_command(name: str) -> str:
    return f"java -cp 'app.jar:lib/*' {name}"


def _scan_file(path: str, text: str, facts: SourceScanResult) -> None:
    for found in find_regex_matches(_GETENV, text):
        facts.record_env(found[1] or found[2], path, line_number_at(text, found.start()), default=found[3])
    for found in find_regex_matches(_VALUE_ANNOTATION, text):
        line = line_number_at(text, found.start())
        facts.record_env(found[1], path, line, required=found[2] is None, default=found[2])
    for found in find_regex_matches(_LISTEN, text):
        port, variable = _resolve_port(found, text)
        if port or variable:
            facts.listeners.append(SocketListener(path, line_number_at(text, found.start()), port, variable))
    for found in find_regex_matches(_KTOR_SERVER, text):
        port, variable = _resolve_port(found, text)
        facts.listeners.append(SocketListener(path, line_number_at(text, found.start()), port, variable))
    for found in find_regex_matches(_CREATE_CONTEXT, text):
        facts.record_route(found[1], path, line_number_at(text, found.start()))
    if len(re.findall(r"@RequestMapping\(", text)) <= 1 and "@RequestMapping" not in text.split("class ")[0]:
        for found in find_regex_matches(_MAPPING, text):
            facts.record_route(found[1] or found[2], path, line_number_at(text, found.start()))
    facts.serves_html = facts.serves_html or has_regex_match(_HTML, text)


_GRPC_STARTER = re.compile(r"(?<!client-)grpc-(?:server-)?spring-boot-starter$")


def _resolve_port(found: re.Match[str], text: str) -> tuple[int | None, str | None]:
    """Return the port and environment variable of a literal, a constant or a `getenv` call."""
    if found[1]:
        return int(found[1]), None
    expression = found[3] or ""
    if found[2]:
        assigned = re.search(rf"\b{found[2]}\s*=\s*([^;\n]{{1,200}})", text)
        expression = assigned[1] if assigned else ""
    variable = _GETENV.search(expression)
    digits = re.search(r"(?<![\w.])(\d{2,5})(?![\w.])", expression)
    return int(digits[1]) if digits else None, (variable[1] or variable[2]) if variable else None


def _component_kind(project: JavaProject, framework: str | None, facts: SourceScanResult) -> ComponentKind:
    if framework == "spring-boot":
        serves = any(name.startswith(_WEB_STARTERS) or _GRPC_STARTER.search(name) for name in project.dependencies)
        serves = serves or bool(facts.listeners)
    else:
        serves = framework is not None or bool(facts.listeners)
    if serves:
        templates = any(
            word in name for name in project.dependencies for word in ("thymeleaf", "freemarker", "mustache")
        )
        return "web" if facts.serves_html or templates else "api"
    consumes = bool(project.dependencies & set(_CONSUMER_LIBRARIES))
    return "worker" if consumes or framework else "job"


def _service_profile(
    files: RepoFiles,
    project: JavaProject,
    framework: str | None,
    facts: SourceScanResult,
    entry: _MainClass | None,
    kind: ComponentKind,
    port: int | None,
    start: str | None,
    evidence: EvidenceCollector,
) -> ProjectProfile:
    build = replace(
        _build_options(project, framework, entry, port, start),
        data_dirs=find_log_and_upload_directories(files, project.root),
    )
    listener = find_primary_listener(facts)
    if framework == "vertx" and listener and listener.file.endswith(".json") and not (start or entry):
        build = replace(build, start=build.start + _vertx_conf_option(files, listener))
    env_values = {listener.env_var: str(port)} if listener and listener.env_var and port else {}
    if start and build.start != start and start_commands.parse_port(start):  # The option is lost with the command.
        env_values |= dict.fromkeys(FRAMEWORK_PORT_VARIABLES.get(framework or "", ()), str(port))
    _use_framework_health_route(project, facts)
    file, line = (entry.file, entry.line) if entry else (project.manifest, 1)
    evidence.add("language", _language(files, project.root), project.manifest)
    evidence.add("start_command", build.start, file, line, 0.9)
    if framework:
        group = next(group for name, group, _ in _FRAMEWORKS if name == framework)
        evidence.add("framework", framework, project.manifest, find_line_number(files.text(project.manifest), group))
    if port and listener and listener.port == port:
        evidence.add("ports", port, listener.file, listener.line)
    elif port:
        evidence.add("ports", port, file, line, 0.6)
    if port and (binding := find_loopback_binding(files, project.root)):
        evidence.warn("loopback", format_loopback_warning(binding[2]), *binding[:2])
    if port and (route := find_health_route(facts)):
        evidence.add("health", route.path, route.file, route.line)
    return ProjectProfile(
        root=project.root,
        language=_language(files, project.root),
        framework=framework,
        kind=kind,
        start_command=build.start,
        ports=make_ports(port),
        env=collect_env_vars(facts.env, evidence, env_values),
        health=build_health_check(facts, port) if port else None,
        resources=estimate_resources(framework or "java", language="java"),
        dependencies=frozenset(project.dependencies),
        generated_dockerfile=generate_java_dockerfile(build),
        context=project.context,
        port_env=listener.env_var if listener else None,
        frontend_dirs=find_bundled_frontends(files, project),
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
    )


def _vertx_conf_option(files: RepoFiles, listener: SocketListener) -> str:
    """Return the `-conf` option that passes the configured port, as the Vert.x launcher reads no file by default.

    See https://vertx.io/docs/vertx-core/java/.
    """
    content = read_json(files, listener.file)
    config = {name: value for name, value in content.items() if value == listener.port and len(name) < 80}
    return f" -conf {shlex.quote(json.dumps(config))}" if config else ""


def _use_framework_health_route(project: JavaProject, facts: SourceScanResult) -> None:
    """Use the health path that a dependency provides; routes in the code may have an unknown prefix."""
    found = [path for artifact, path in _HEALTH_PATHS.items() if artifact in project.dependencies]
    if found:
        facts.health_routes.clear()
        facts.health_routes.append(HealthRoute(found[0], project.manifest, 1))


def _build_options(
    project: JavaProject, framework: str | None, entry: _MainClass | None, port: int | None, start: str | None
) -> JavaBuild:
    layout = "quarkus" if framework == "quarkus" else "jar" if project.executable else "classes"
    main = project.main_class or (entry.name if entry else "")
    main = main or ("io.vertx.core.Launcher" if framework == "vertx" else "")
    default_start = {"quarkus": "java -jar quarkus-run.jar", "jar": "java -jar app.jar"}.get(layout, "")
    # Only a framework's plugin finds the main class by itself; any other JAR lacks `Main-Class` unless it is set.
    if not default_start or (entry and not project.main_class and framework not in _SELF_LAUNCHING):
        default_start = _format_class_command(main)
    if entry and start == _format_class_command(entry.name):
        default_start = start
    directory = strip_root_prefix(project.context, project.root)
    return JavaBuild(
        version=project.version,
        tool=project.tool,
        # A declared command uses the jar name or build tool of the author's build; the image has neither.
        start=start if start and not re.search(r"\.jar\b|mvnw?\b|gradlew?\b", start) else default_start,
        directory=directory,
        layout=layout,
        wrapper=project.wrapper,
        port=port,
    )
