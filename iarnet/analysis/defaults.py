"""What holds when neither a file nor the code says anything: ports, health, room and the way in."""

import re

from iarnet.analysis.base import Files
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.migration_commands import makes_tables
from iarnet.analysis.ecosystems.sizes import processes
from iarnet.analysis.readme import told_port
from iarnet.models.component import HealthCheck, Port
from iarnet.models.resources import MIB, Resources

ASSUMED_PORT = 8080
SERVING = ("web", "api", "static")
_MEMORY_MIB = {"java": 512, "kotlin": 512, "scala": 512, "csharp": 512}


def apply_defaults(findings: Findings) -> None:
    for draft in findings.drafts:
        _port(draft)
        _health(draft)
        _resources(draft)
    _publish(findings)


def assume_ports(files: Files, findings: Findings) -> None:
    """Before edges are looked for: an edge to a component needs its port."""
    for draft in findings.drafts:
        if declared := draft.facts.get("ports"):
            spoken = tuple(_spoken(port) for port in declared)
            pages = sorted(spoken, key=lambda port: port.protocol in ("tcp", "udp"))
            draft.facts["ports"] = spoken if draft.service else tuple(pages)
        if draft.kind not in SERVING or draft.facts.get("ports"):
            continue
        declared = draft.value("PORT") or ""
        known = int(declared) if re.fullmatch(r"[1-9]\d{0,4}", declared) and int(declared) < 65536 else None
        port = known or told_port(files, draft.root or ".") or ASSUMED_PORT
        draft.facts["ports"] = (Port(port=port),)
        if not known and not _reads_port(draft):
            draft.warn("port-assumed", f"{draft.name}: no port is to be seen; {port} is assumed")


def _spoken(port: Port) -> Port:
    """At some numbers nobody speaks HTTP: that of a test server for mail, or of SSH, is often declared before its
    pages'."""
    return port.model_copy(update={"protocol": "tcp"}) if port.protocol == "http" and port.port in _NO_HTTP else port


_NO_HTTP = frozenset((21, 22, 25, 53, 110, 143, 389, 465, 587, 636, 993, 995, 1025, 1110, 1389, 1883, 2181, 2222,
                      2525, 3478, 3890, 8883, 50051))  # fmt: skip


def _port(draft: Draft) -> None:
    """Code that reads PORT, or a setting of another name that would say something else, is told the port that we
    expect."""
    if draft.port is None or draft.kind not in SERVING:
        return
    if _reads_port(draft):
        draft.set("PORT", str(draft.port))
    asked = draft.reads.get((draft.profile and draft.profile.port_env) or "")
    if asked and asked.value:
        draft.set(asked.name, str(draft.port))


def _reads_port(draft: Draft) -> bool:
    """Platforms tell each process that serves: Gunicorn, for one, listens on no other host without."""
    start = str(draft.facts.get("start_command") or "")
    told = any(e.detector in ("procfile", "platforms") for e in draft.evidence)
    return told or "PORT" in draft.reads or re.search(r"\$\{?PORT\b", start) is not None


def _health(draft: Draft) -> None:
    health: HealthCheck | None = draft.facts.get("health")
    ports: tuple[Port, ...] = tuple(p for p in draft.facts.get("ports", ()) if p.protocol != "udp")
    pages = tuple(port for port in ports if port.protocol == "http") or ports
    if health is None:
        health = _usual(draft, pages)
    if health.type in ("http", "grpc", "tcp") and health.port is None and ports:
        health = health.model_copy(update={"port": pages[0].port if health.type == "http" else ports[0].port})
    if (
        health.type != "none"
        and health.start_period_s < _FIRST_START_S
        and (_makes_tables(draft) or _compiles(draft))
    ):
        health = health.model_copy(update={"start_period_s": _FIRST_START_S})
    draft.facts["health"] = health


_FIRST_START_S = 600.0
"""All tables of a large application take their time, and so does a compiler. One that ends is noticed at once."""
_COMPILED = re.compile(
    r"(?:^|[;&] ?|exec |-c [\"']?)"
    r"(?:go run|air|cargo (?:run|watch)|\S{0,80}mvnw?|\S{0,80}gradlew?|dotnet (?:run|watch))(?![\w-])"
)


def _compiles(draft: Draft) -> bool:
    """Whether it is compiled by what starts it, as developers have it."""
    return _COMPILED.search(str(draft.facts.get("start_command") or "")[:4_000]) is not None


def _makes_tables(draft: Draft) -> bool:
    """By its command, or by a script that comes before the program in an image of the repository's own."""
    known = draft.facts.get("framework") in _MIGRATING or bool(draft.profile and draft.profile.tables)
    return known or any(makes_tables(text) for text in _started(draft))


_MIGRATING = ("django", "laravel", "rails")


def _started(draft: Draft) -> list[str]:
    build = draft.build
    said = (build and (build.dockerfile_inline or "").rpartition("CMD ")[2], *(draft.facts.get("command") or ()))
    return [text for text in said if text]


def _usual(draft: Draft, ports: tuple[Port, ...]) -> HealthCheck:
    if not ports or draft.kind == "job":
        return HealthCheck(type="none")
    # Gunicorn opens the port before it has loaded the program, which may yet fail.
    asked = draft.kind in ("web", "static") or any("gunicorn" in text for text in _started(draft))
    if asked and ports[0].protocol == "http":
        return HealthCheck(type="http", path="/")
    return HealthCheck(type="tcp")


def _resources(draft: Draft) -> None:
    memory = 64 if draft.kind == "static" else _MEMORY_MIB.get(str(draft.facts.get("language")), 256)
    draft.offer("resources", Resources())
    known: Resources = draft.facts["resources"]
    cpu_millis = known.cpu_millis or (100 if draft.kind == "static" else 250)
    memory_bytes = known.memory_bytes or memory * MIB
    if not known.memory_bytes or (draft.profile and known == draft.profile.resources):  # nobody has said it
        memory_bytes += (processes(_command(draft)) - 1) * _ANOTHER_BYTES
    if _compiles(draft):
        cpu_millis, memory_bytes = max(cpu_millis, 1000), max(memory_bytes, 1024 * MIB)
    draft.facts["resources"] = known.model_copy(
        update={
            "cpu_millis": cpu_millis,
            "memory_bytes": memory_bytes,
        }
    )


_ANOTHER_BYTES = 128 * MIB
"""What another process of the same program usually adds: a server that is killed for it drops a request, and no more
is to be seen."""


def _command(draft: Draft) -> str:
    return (" ".join(draft.facts.get("command") or ()) or str(draft.facts.get("start_command") or ""))[:4_000]


def _publish(findings: Findings) -> None:
    """Declared ways in, else the web components that nobody else needs, else such APIs; and what browsers call."""
    for draft in findings.drafts:
        _declared(draft)
    programs = [d for d in findings.drafts if not d.service and d.facts.get("ports")]
    beside = [d for d in programs if findings.part and not f"{d.root}/".startswith(f"{findings.part}/")]
    if beside or not any(port.publish != "no" for d in programs for port in d.facts["ports"]):
        for draft in _entry(findings, [d for d in beside or programs if d.facts.get("publish") != "no"]):
            usual = draft.facts["ports"][0].host_port  # that of a port for this machine alone
            _set_publish(draft, "prefer" if usual else "auto", usual)
    ours = [draft for draft in programs if draft.root is not None]
    if not any(port.publish != "no" for draft in ours for port in draft.facts["ports"]):
        for draft in _alone(findings, ours):
            _set_publish(draft, "prefer", draft.facts["ports"][0].host_port)
    for draft in programs:
        asked: Port = draft.facts["ports"][0]
        if draft.facts.get("visited") and asked.publish in ("no", "auto"):
            _set_publish(draft, "prefer", asked.port)
        elif draft.facts.get("browsed") and asked.publish == "no":
            _set_publish(draft, "auto", None)


def _alone(findings: Findings, programs: list[Draft]) -> list[Draft]:
    """Those that are reached on their own machine: a tool beside them with a port for all is no way in."""
    needed = {edge.to for edge in findings.edges}
    return [draft for draft in programs if draft.facts["ports"][0].host_port and draft.name not in needed]


def _entry(findings: Findings, programs: list[Draft]) -> list[Draft]:
    needed = {edge.to for edge in findings.edges}
    for kinds in (("web", "static"), ("api",)):
        able = [draft for draft in programs if draft.kind in kinds]
        if able:
            return [draft for draft in able if draft.name not in needed] or able
    return []


def _declared(draft: Draft) -> None:
    wish = draft.facts.get("publish")
    if wish in (None, "no") or not draft.facts.get("ports"):
        return
    _set_publish(draft, "auto" if wish == "auto" else "exact", wish if isinstance(wish, int) else None)


def _set_publish(draft: Draft, publish: str, host: int | None) -> None:
    first, *rest = draft.facts["ports"]
    draft.facts["ports"] = (first.model_copy(update={"publish": publish, "host_port": host}), *rest)
