"""Construction of a project profile from a detector's outline of a service; shared by the simpler detectors."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from iarnet.analysis.base import ProjectProfile
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.scan_results import (
    LOOPBACK_HOSTS,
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

DEFAULT_PORT = 8080
DockerfileRenderer = Callable[[int | None, Mapping[str, str]], str]
"""Renders the Dockerfile from the port and the environment variables that the image must set."""


@dataclass(frozen=True)
class FrameworkSpec:
    """A framework that a detector recognizes by its dependencies.

    Attributes:
        markers: Package names that identify it.
        port: The default port in its documentation, or None if it is not a server.
        serves_html: It serves web pages rather than an API.
        server_env: Environment variables that configure its server; `{port}` in a value is substituted.
    """

    name: str
    markers: tuple[str, ...]
    port: int | None = DEFAULT_PORT
    serves_html: bool = False
    protocol: PortProtocol = "http"
    server_env: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class DetectedService:
    """A detector's findings about one service, from which `build_project_profile` derives the rest.

    Attributes:
        manifest: The file that identifies the language.
        render_dockerfile: Called once the port and the environment variables are known.
        file: The file that defines the entry point, with `line`; defaults to the manifest.
        dependencies: The manifest line of each package.
        kind: The component kind; inferred if None.
        long_running: The process doesn't exit although it may open no port.
        fixed_port: The port if the generated Dockerfile configures the server, so that the code has no say in it.
    """

    root: str
    language: str
    manifest: str
    start: str
    render_dockerfile: DockerfileRenderer | None = None
    framework: FrameworkSpec | None = None
    file: str = ""
    line: int | None = None
    confidence: float = 0.9
    facts: SourceScanResult = field(default_factory=SourceScanResult)
    dependencies: Mapping[str, int | None] = field(default_factory=dict)
    kind: ComponentKind | None = None
    long_running: bool = False
    fixed_port: int | None = None
    context: str | None = None
    workers: tuple[ProjectProfile, ...] = ()
    migration_command: str = ""


def match_framework(
    frameworks: tuple[FrameworkSpec, ...], dependencies: Mapping[str, int | None]
) -> FrameworkSpec | None:
    """Return the first framework with a marker among the dependencies.

    A marker that ends in `/`, `.` or `-` matches as a prefix.
    """
    return next((f for f in frameworks if any(_has_marker(marker, dependencies) for marker in f.markers)), None)


def build_project_profile(outline: DetectedService, evidence: EvidenceCollector) -> ProjectProfile:
    """Derive kind, port, environment variables, health check, resources and evidence from an outline."""
    listener = find_primary_listener(outline.facts)
    kind = outline.kind or _component_kind(outline)
    port, protocol = _select_port(outline, listener) if kind in ("web", "api", "static") else (None, "http")
    env_values = _port_env_values(outline, listener, port)
    env = collect_env_vars(outline.facts.env, evidence, env_values)
    _record_evidence(outline, listener, port, evidence)
    return ProjectProfile(
        root=outline.root,
        language=outline.language,
        framework=outline.framework.name if outline.framework else None,
        kind=kind,
        start_command=outline.start,
        ports=make_ports(port, protocol),
        env=env,
        health=build_health_check(outline.facts, port) if port else None,
        resources=estimate_resources(
            outline.framework.name if outline.framework else "", outline.dependencies, outline.language
        ),
        dependencies=frozenset(outline.dependencies),
        generated_dockerfile=outline.render_dockerfile(port, env_values) if outline.render_dockerfile else None,
        context=outline.context or outline.root,
        port_env=listener.env_var if listener and not outline.fixed_port else None,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
        workers=outline.workers,
        migration_command=outline.migration_command if port else "",
    )


def build_library_profile(
    root: str,
    language: str,
    dependencies: Mapping[str, int | None],
    evidence: EvidenceCollector,
    facts: SourceScanResult | None = None,
) -> ProjectProfile:
    """Return the profile of a directory that holds code in `language` but nothing to run.

    The environment variables in `facts` count for the projects that depend on it.
    """
    return ProjectProfile(
        root=root,
        language=language,
        kind="job",
        env=collect_env_vars(facts.env if facts else (), evidence),
        dependencies=frozenset(dependencies),
        context=root,
        evidence=tuple(evidence.entries),
        warnings=tuple(evidence.warnings),
        runnable=False,
    )


def warn_about_loopback(listener: SocketListener, text: str, evidence: EvidenceCollector) -> None:
    """Warn if a listener binds to loopback, at the line of its file `text` that holds the address.

    The address may be in the call, or in a variable, constant or flag default that the call uses.
    """
    lines = text.split("\n")[listener.line - 1 :]
    call = " ".join(lines[:5] if lines and lines[0].endswith("(") else lines[:1])
    names = _ADDRESS_NAME.findall(re.split(r"=>|\bfunc(?:tion)?\b", call[:1000])[0])
    for name in names if listener.host in (None, "", *LOOPBACK_HOSTS) else ():
        if found := re.search(_DEFINITION.format(name=name), text, re.MULTILINE):
            if host := _LOOPBACK_LITERAL.search(found[0]):
                line = text.count("\n", 0, found.start()) + 1
                listener = replace(listener, host=host[1], line=line)
                break
            names += [each for each in _ADDRESS_NAME.findall(found[0]) if each not in names and len(names) < 10]
    if listener.host and listener.host in LOOPBACK_HOSTS:
        evidence.warn("loopback", format_loopback_warning(listener.host), listener.file, listener.line)


_ADDRESS_NAME = re.compile(r"(?i)\b(\w{0,20}(?:host|addr|listen|bind)\w{0,20}|ip)\b(?!\s?[=:(])")
_DEFINITION = (
    r"^[ \t]{{0,40}}(?:(?:export )?(?:const|let|var) )?{name}(?::? str(?:ing)?)? {{0,20}}:?=[^\n]{{1,300}}(?<!,)$"
    r"|(?:Var\w?\(&(?:\w{{1,40}}\.)?{name},|[\"']--{name}[\"'])[^\n]{{1,300}}"
)
"""An assignment statement, or the declaration of a Go or argparse flag."""
_LOOPBACK_LITERAL = re.compile(r"[\"'`](127\.0\.0\.1|localhost)(?::\d*)?[\"'`]")


def format_loopback_warning(host: str) -> str:
    """Return the warning message for a server that binds to the loopback address `host`."""
    return f"The server listens on {host} only and is unreachable from outside its container. Bind it to 0.0.0.0."


def _has_marker(marker: str, dependencies: Mapping[str, int | None]) -> bool:
    if marker.endswith(("/", ".", "-")):
        return any(name.startswith(marker) or name == marker[:-1] for name in dependencies)
    return marker in dependencies


def _component_kind(outline: DetectedService) -> ComponentKind:
    if kind := start_commands.infer_component_kind(outline.start):
        return kind
    command_port = start_commands.parse_port(outline.start) or start_commands.parse_port_variable(outline.start)
    serves = bool(command_port or outline.facts.listeners) or bool(outline.framework and outline.framework.port)
    if serves:
        return "web" if outline.facts.serves_html or (outline.framework and outline.framework.serves_html) else "api"
    return "worker" if outline.long_running or outline.framework else "job"


def _select_port(outline: DetectedService, listener: SocketListener | None) -> tuple[int | None, PortProtocol]:
    default_port = outline.framework.port if outline.framework and outline.framework.port else DEFAULT_PORT
    protocol = outline.framework.protocol if outline.framework else "http"
    if port := start_commands.parse_port(outline.start) or outline.fixed_port:
        return port, protocol
    if listener:
        return listener.port or default_port, protocol if protocol != "http" else listener.protocol
    return default_port, protocol


def _port_env_values(outline: DetectedService, listener: SocketListener | None, port: int | None) -> dict[str, str]:
    """Return the environment variables that make the service listen on `port` on all interfaces."""
    if port is None:
        return {}
    env_values = {
        name: value.format(port=port) for name, value in (outline.framework.server_env if outline.framework else ())
    }
    variable = start_commands.parse_port_variable(outline.start) or (
        listener.env_var if listener and not outline.fixed_port else None
    )
    if variable:
        env_values[variable] = format_port_value(variable, port)
    return env_values


def _record_evidence(
    outline: DetectedService, listener: SocketListener | None, port: int | None, evidence: EvidenceCollector
) -> None:
    file = outline.file or outline.manifest
    evidence.add("language", outline.language, outline.manifest)
    evidence.add("start_command", outline.start, file, outline.line, outline.confidence)
    for name, line in sorted(outline.dependencies.items()):
        evidence.add("dependencies", name, outline.manifest, line)
    if outline.framework:
        lines = [
            line for name, line in outline.dependencies.items() if _is_framework_package(outline.framework, name)
        ]
        evidence.add("framework", outline.framework.name, outline.manifest, next(iter(lines), None))
    if port and listener and listener.port == port:
        evidence.add("ports", port, listener.file, listener.line)
    elif port:
        evidence.add("ports", port, file, outline.line, 0.6 if outline.fixed_port is None else 0.9)
    if port and (route := find_health_route(outline.facts)):
        evidence.add("health", route.path, route.file, route.line)
    if (
        port
        and not outline.fixed_port
        and listener
        and listener.host in LOOPBACK_HOSTS
        and not _binds_all_interfaces(outline)
    ):
        evidence.warn("loopback", format_loopback_warning(listener.host), listener.file, listener.line)


def _is_framework_package(framework: FrameworkSpec, name: str) -> bool:
    return any(_has_marker(marker, {name: None}) for marker in framework.markers)


def _binds_all_interfaces(outline: DetectedService) -> bool:
    return bool(outline.framework and any(value.startswith("0.0.0.0") for _, value in outline.framework.server_env))
