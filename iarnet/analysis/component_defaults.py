"""Defaults for ports, health checks, resources and publishing when neither a declaration nor the code sets them."""

import re

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.default_resources import count_server_processes
from iarnet.analysis.ecosystems.migration_commands import runs_migrations
from iarnet.analysis.ecosystems.server_commands import parse_port_value
from iarnet.analysis.readme_instructions import find_readme_port
from iarnet.models.component import HealthCheck, Port
from iarnet.models.container import ContainerOptions
from iarnet.models.resources import MIB, Resources

ASSUMED_PORT = 8080
SERVER_KINDS = ("web", "api", "static")
_MEMORY_MIB = {"java": 512, "kotlin": 512, "scala": 512, "csharp": 512}


def apply_component_defaults(_files: RepoFiles, app: AppDraft) -> None:
    """Set each component's default port variable, health check and resources, and choose ports to publish."""
    for draft in app.drafts:
        _set_port_env(draft)
        _set_health_check(draft)
        _set_resources(draft)
    _publish_ports(app)
    for draft in app.drafts:
        if restart := draft.facts.get("restart") or _infer_restart_policy(draft, app):
            options = draft.facts.get("container", ContainerOptions())
            draft.facts["container"] = options.model_copy(update={"restart": restart})


def assign_default_ports(files: RepoFiles, app: AppDraft) -> None:
    """Give each server a port, and order declared ports so that HTTP ports come first.

    This must run before edge inference, because an edge needs its target's port.
    """
    for draft in app.drafts:
        if declared := draft.facts.get("ports"):
            classified = tuple(_classify_protocol(port) for port in declared)
            http_first = sorted(classified, key=lambda port: port.protocol in ("tcp", "udp"))
            draft.facts["ports"] = classified if draft.service else tuple(http_first)
        if draft.kind not in SERVER_KINDS or draft.facts.get("ports"):
            continue
        known = parse_port_value(draft.declared_value("PORT"))
        port = known or find_readme_port(files, draft.root or ".") or ASSUMED_PORT
        draft.facts["ports"] = (Port(port=port),)
        if not known and not _reads_port(draft):
            draft.warn("port-assumed", f"{draft.name}: no port was detected. Assuming {port}.")


def _classify_protocol(port: Port) -> Port:
    """Mark well-known non-HTTP ports as TCP. An SMTP or SSH port is often declared before the web port."""
    return (
        port.model_copy(update={"protocol": "tcp"})
        if port.protocol == "http" and port.port in _NON_HTTP_PORTS
        else port
    )


_NON_HTTP_PORTS = frozenset((
    21, 22, 25, 53, 110, 143, 389, 465, 587, 636, 993, 995, 1025, 1110, 1389, 1883, 2181, 2222, 2525, 3478, 3890,
    8883, 50051,
))  # fmt: skip


def _set_port_env(draft: ComponentDraft) -> None:
    """Set `PORT` if the process expects it and the image does not set it."""
    if draft.port and draft.kind in SERVER_KINDS and _reads_port(draft) and "PORT" not in draft.image_env:
        draft.set_default_env("PORT", str(draft.facts.get("listen_port") or draft.port))


def _reads_port(draft: ComponentDraft) -> bool:
    """Return whether the process expects `PORT`.

    Hosting platforms set it for every server, and Gunicorn, for example, binds to localhost only without it.
    """
    start = str(draft.facts.get("start_command") or "")
    on_platform = any(e.detector in ("procfile", "platforms") for e in draft.evidence)
    return on_platform or "PORT" in draft.env_reads or re.search(r"\$\{?PORT\b", start) is not None


def _set_health_check(draft: ComponentDraft) -> None:
    health: HealthCheck | None = draft.facts.get("health")
    ports: tuple[Port, ...] = tuple(p for p in draft.facts.get("ports", ()) if p.protocol != "udp")
    http_ports = tuple(port for port in ports if port.protocol == "http") or ports
    if health is None:
        health = _default_health_check(draft, http_ports)
    if health.type in ("http", "grpc", "tcp") and health.port is None and ports:
        health = health.model_copy(update={"port": http_ports[0].port if health.type == "http" else ports[0].port})
    if (
        health.type != "none"
        and health.start_period_s < _SLOW_START_PERIOD_S
        and (_migrates_on_start(draft) or _compiles_on_start(draft))
    ):
        health = health.model_copy(update={"start_period_s": _SLOW_START_PERIOD_S})
    draft.facts["health"] = health


_SLOW_START_PERIOD_S = 600.0
"""Start period for components that migrate or compile on startup, which can be slow in a large application.

A process that exits is still noticed immediately.
"""
_COMPILING_COMMAND = re.compile(
    r"(?:^|[;&] ?|exec |-c [\"']?)"
    r"(?:go run|air|cargo (?:run|watch)|\S{0,80}mvnw?|\S{0,80}gradlew?|dotnet (?:run|watch))(?![\w-])"
)


def _compiles_on_start(draft: ComponentDraft) -> bool:
    """Return whether the start command compiles the code, as in a development setup."""
    return _COMPILING_COMMAND.search(str(draft.facts.get("start_command") or "")[:4_000]) is not None


def _migrates_on_start(draft: ComponentDraft) -> bool:
    """Return whether the component may run migrations on startup, in its command or an entrypoint script."""
    known = draft.facts.get("framework") in _MIGRATING_FRAMEWORKS or bool(
        draft.profile and draft.profile.migration_command
    )
    return known or any(runs_migrations(text) for text in _start_commands(draft))


_MIGRATING_FRAMEWORKS = ("django", "laravel", "rails")


def _start_commands(draft: ComponentDraft) -> list[str]:
    build = draft.build
    commands = (build and (build.dockerfile_inline or "").rpartition("CMD ")[2], *(draft.facts.get("command") or ()))
    return [text for text in commands if text]


def _default_health_check(draft: ComponentDraft, ports: tuple[Port, ...]) -> HealthCheck:
    if not ports or draft.kind == "job":
        return HealthCheck(type="none")
    # Gunicorn opens the port before it loads the application, which can still fail.
    wants_http = draft.kind in ("web", "static") or any("gunicorn" in text for text in _start_commands(draft))
    if wants_http and ports[0].protocol == "http":
        return HealthCheck(type="http", startup_only=True)
    return HealthCheck(type="tcp")


def _infer_restart_policy(draft: ComponentDraft, app: AppDraft) -> str | None:
    """Return `on-failure` for a Compose service that may be a one-off task.

    A service that runs its own command in a server's image inherits a port, which counts only if something uses it.
    """
    ports: tuple[Port, ...] = draft.facts.get("ports", ())
    is_used = any(p.publish != "no" for p in ports) or any(e.to == draft.name and e.env for e in app.edges)
    is_server = ports and (is_used or draft.service or not {"command", "entrypoint"} & draft.facts.keys())
    return "on-failure" if draft.facts.get("may_complete") and draft.kind != "job" and not is_server else None


def _set_resources(draft: ComponentDraft) -> None:
    memory = 64 if draft.kind == "static" else _MEMORY_MIB.get(str(draft.facts.get("language")), 256)
    draft.merge_fact("resources", Resources())
    draft.facts.setdefault("memory_burst", True)
    known: Resources = draft.facts["resources"]
    cpu_millis = known.cpu_millis or (100 if draft.kind == "static" else 250)
    memory_bytes = known.memory_bytes or memory * MIB
    if not known.memory_bytes or (draft.profile and known == draft.profile.resources):  # not declared explicitly
        memory_bytes += (count_server_processes(_command_line(draft)) - 1) * _EXTRA_PROCESS_BYTES
    if _compiles_on_start(draft):
        cpu_millis, memory_bytes = max(cpu_millis, 1000), max(memory_bytes, 1024 * MIB)
    if limit := draft.facts.get("container", ContainerOptions()).cpu_limit_millis:  # it lowers only an estimate
        estimate = draft.profile.resources if draft.profile else None
        is_estimate = estimate is not None and known.cpu_millis == estimate.cpu_millis
        cpu_millis = min(cpu_millis, max(limit, 0 if is_estimate else known.cpu_millis))
    draft.facts["resources"] = known.model_copy(
        update={
            "cpu_millis": cpu_millis,
            "memory_bytes": memory_bytes,
        }
    )


_EXTRA_PROCESS_BYTES = 128 * MIB
"""Typical memory of each additional worker process."""


def _command_line(draft: ComponentDraft) -> str:
    return (" ".join(draft.facts.get("command") or ()) or str(draft.facts.get("start_command") or ""))[:4_000]


def _publish_ports(app: AppDraft) -> None:
    """Choose the ports to publish.

    Declared ports come first. Without any, publish the web components that nothing depends on, or else such APIs.
    So are components that browsers call. A component that is declared private is never published.
    """
    for draft in app.drafts:
        _apply_declared_publish(draft)
    servers = [d for d in app.drafts if not d.service and d.facts.get("ports")]
    outside_scope = [d for d in servers if app.declared_dir and not f"{d.root}/".startswith(f"{app.declared_dir}/")]
    # A Compose file without the application has only its tools, such as a database console.
    own = [d for d in servers if d.build and not app.declared_by] or servers
    if outside_scope or not any(port.publish != "no" for d in own for port in d.facts["ports"]):
        for draft in _entry_points(app, [d for d in outside_scope or own if d.facts.get("publish") != "no"]):
            if draft.facts["ports"][0].publish != "no":
                continue
            if not _is_private(draft):
                _set_publish(draft, "auto", None)
            else:
                message = (
                    f"{draft.name} only exposes its ports to other components, so it is not published. "
                    f"Add `ports`, or use --set {draft.name}.publish=true."
                )
                draft.warn("not-published", message)
    for draft in (draft for draft in servers if not _is_private(draft)):
        first_port: Port = draft.facts["ports"][0]
        if draft.facts.get("publish_on_same_port") and first_port.publish in ("no", "auto"):
            _set_publish(draft, "prefer", first_port.port)
        elif draft.facts.get("called_from_browser") and first_port.publish == "no":
            _set_publish(draft, "auto", None)


def _is_private(draft: ComponentDraft) -> bool:
    """Return whether a declaration limits the component to its application's network."""
    return bool(draft.facts.get("publish", "no" if draft.facts.get("expose_only") else None) == "no")


def _entry_points(app: AppDraft, servers: list[ComponentDraft]) -> list[ComponentDraft]:
    needed = {edge.to for edge in app.edges}
    for kinds in (("web", "static"), ("api",)):
        candidates = [draft for draft in servers if draft.kind in kinds]
        if candidates:
            return [draft for draft in candidates if draft.name not in needed] or candidates
    return []


def _apply_declared_publish(draft: ComponentDraft) -> None:
    mode = draft.facts.get("publish")
    if mode is None or not draft.facts.get("ports"):
        return
    if mode == "no":
        private = {"publish": "no", "host_port": None}
        draft.facts["ports"] = tuple(port.model_copy(update=private) for port in draft.facts["ports"])
        return
    _set_publish(draft, "auto" if mode == "auto" else "exact", mode if isinstance(mode, int) else None)


def _set_publish(draft: ComponentDraft, publish: str, host: int | None) -> None:
    first, *rest = draft.facts["ports"]
    draft.facts["ports"] = (first.model_copy(update={"publish": publish, "host_port": host}), *rest)
