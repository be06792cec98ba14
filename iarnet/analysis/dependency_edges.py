"""Dependencies between components: declared, or inferred from drivers, addresses and environment variables."""

import posixpath
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache

from iarnet.analysis import address_references, backing_services
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, GrepMatch, RepoFiles
from iarnet.analysis.component_names import did_you_mean, split_into_word_set
from iarnet.analysis.required_services import detect_required_services
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning, Evidence
from iarnet.models.component import BROWSER_ENV_PREFIXES, EnvVar
from iarnet.models.edge import DependencyCondition, Edge, EdgeType

_FRONTEND_KINDS = ("web", "static")
"""An API that knows its front end's address, for links or CORS, does not depend on the front end."""
_BACKEND_WORDS = frozenset({"api", "backend", "server", "service", "base", "ws", "socket", "websocket"})
_FILLER_WORDS = frozenset({"react", "app", "public"})
_FRONTEND_LANGUAGES = ("javascript", "typescript", "html")
_NAME_THEN_PART = re.compile(
    r"(?P<name>[A-Z0-9_]+?)_(?P<part>BASE_URL|SERVICE_URL|API_URL|URL|URI|ORIGIN|ADDRESS|ADDR|ENDPOINT|TARGET|"
    r"HOSTNAME|HOSTPORT|HOST|SERVICE_HOST|SERVICE_PORT|PORT)"
)
_PART_THEN_NAME = re.compile(r"(?:[A-Z0-9]+_){0,3}?(?P<part>URL|ENDPOINT|HOST)S?_(?P<name>[A-Z0-9_]{3,40})")
_SUFFIXES = ("-service", "-svc", "-server", "-api", "-base", "-internal", "-app", "-backend")


@dataclass(frozen=True)
class ComponentEnvReference:
    """An environment variable whose name refers to another component.

    `part` is what it holds: `url`, `address`, `host` or `port`.
    """

    name: str
    target: str
    part: str


def infer_dependency_edges(files: RepoFiles, app: AppDraft) -> None:
    """Refine the declared edges and add inferred ones. An inferred edge that would form a cycle is skipped.

    Raises:
        InvalidComponent: A declared edge refers to an unknown component.
    """
    _check_declared_edges(app)
    app.edges = [_refine_edge(app, edge) for edge in app.edges]
    _record_proxy_env(files, app)
    found = [
        *_edges_from_drivers(app),
        *_edges_from_client_libraries(app),
        *_edges_from_env_values(app),
        *_edges_from_addresses(files, app),
    ]
    for edge, evidence in [*found, *_edges_from_env_names(app)]:
        _add_edge(app, edge, evidence)


def add_edge_from_code_match(app: AppDraft, source: ComponentDraft, target: ComponentDraft, match: GrepMatch) -> None:
    """Add an edge from `source` to `target`, with a line of code as its evidence."""
    reason = match.text.strip()[:120]
    _add_edge(app, *_make_edge(app, source, target, reason, 0.8, "addresses", match.path, match.line))


def find_env_references(draft: ComponentDraft, app: AppDraft) -> list[ComponentEnvReference]:
    """Return the environment variables that `draft` reads or declares whose names refer to another component."""
    names = [*draft.env_reads, *(name for name in draft.env if name not in draft.env_reads)]
    found = (_parse_env_reference(draft, name, app) for name in names)
    return [env_reference for env_reference in found if env_reference]


def is_browser_env(name: str) -> bool:
    """Return whether an environment variable is exposed to browser code, such as `VITE_API_URL`."""
    return name.startswith(BROWSER_ENV_PREFIXES)


def env_points_to_host(name: str, value: str | None, host: str) -> bool:
    """Return whether an environment variable points to `host`.

    A bare word counts as a host only if the variable's name suggests one.
    """
    if not value:
        return False
    if value.lower() == host:
        return re.search(r"HOST|SERVER|ADDR|URL|URI|ENDPOINT|BROKER|BACKEND", name.upper()) is not None
    return any(_extract_host(part) == host for part in re.split(r"[,;\s]+", value.lower()))


def _extract_host(part: str) -> str | None:
    """Extract the host from a URL, `user@host:port`, Go's `user@tcp(host:port)/` or `host=name`."""
    if "://" in part:
        authority = re.split(r"[/?#]", part.split("://", 1)[1])[0]
        return authority.rpartition("@")[2].partition(":")[0]
    if keyword := re.match(r"(?:host|server|source)=(?:tcp:)?([\w.-]+)", part):
        return keyword[1]
    found = re.fullmatch(r"(?:[^@/]*@)?(?:tcp\()?([\w.-]+):\d+\)?(?:/.*)?", part)
    return found[1] if found else None


def _check_declared_edges(app: AppDraft) -> None:
    names = app.names()
    for edge in app.edges:
        for name in (edge.from_, edge.to):
            if name not in names:
                raise InvalidComponent(
                    f"{edge.from_} depends on {edge.to}, but component {name!r} does not exist.",
                    where=next((e.location for e in app.evidence if name in e.fact), name),
                    hint=did_you_mean(name, names),
                )


def _refine_edge(app: AppDraft, edge: Edge) -> Edge:
    """Set a declared edge's type and environment variable.

    The short form of Compose's `depends_on` is upgraded to `healthy` for backing services, because a database that
    has only started still refuses connections.
    """
    source, target = app.get(edge.from_), app.get(edge.to)
    if source is None or target is None:
        return edge
    condition = edge.condition
    short = any(e.fact == f"{edge.from_}->{edge.to}" and e.confidence < 1 for e in app.evidence)
    if short and target.service and target.facts.get("health"):
        condition = "healthy"
    env = _edge_env(source, target, app)
    return edge.model_copy(update={"type": _edge_type(target), "condition": condition, "env": env})


def _edge_type(target: ComponentDraft) -> EdgeType:
    if target.service:
        kinds: dict[str, EdgeType] = {"database": "database", "cache": "cache", "queue": "queue"}
        return kinds[target.service.kind]
    ports = target.facts.get("ports", ())
    return ports[0].protocol if ports else "order"


def _edge_env(source: ComponentDraft, target: ComponentDraft, app: AppDraft) -> str | None:
    """Return the variable through which `source` finds `target`, preferring one that holds a full URL."""
    known = {**source.env_reads, **source.env}
    if target.service:
        parts = {name: backing_services.classify_connection_env(name, target.service.prefixes) for name in known}
    else:
        parts = {p.name: p.part for p in find_env_references(source, app) if p.target == target.name}
    pointing = [
        name for name, variable in source.env.items() if env_points_to_host(name, variable.value, target.name)
    ]
    for part in ("url", "address", "host"):
        found = next((name for name in known if parts.get(name) == part), None)
        if found and (not pointing or found in pointing):
            return found
    return pointing[0] if pointing else None


def _edges_from_drivers(app: AppDraft) -> Iterator[tuple[Edge, Evidence]]:
    present: dict[str, list[ComponentDraft]] = defaultdict(list)
    for draft in app.drafts:
        if draft.service:
            present[draft.service.key].append(draft)
    for draft in app.drafts:
        if draft.service or (draft.root is None and draft.facts.get("image")):
            continue
        for service, reason in detect_required_services(draft, frozenset(present)):
            if service.key in present:
                target = _choose_service(draft, present[service.key], _dependency_names(app, draft))
                yield _make_edge(app, draft, target, reason, 0.9, "drivers")


def _edges_from_client_libraries(app: AppDraft) -> Iterator[tuple[Edge, Evidence]]:
    """Yield edges from users of a client library to the only component that has its server library."""
    for client, server in _CLIENT_SERVER_LIBRARIES:
        serving = [draft for draft in app.drafts if server in draft.dependencies]
        for draft in app.drafts if len(serving) == 1 else ():
            if draft is not serving[0] and client in draft.dependencies:
                reason = f"depends on the client library of {serving[0].name}"
                yield _make_edge(app, draft, serving[0], reason, 0.85, "clients")


_CLIENT_SERVER_LIBRARIES = (
    ("spring-cloud-starter-config", "spring-cloud-config-server"),
    ("spring-cloud-starter-netflix-eureka-client", "spring-cloud-starter-netflix-eureka-server"),
    ("spring-cloud-starter-eureka", "spring-cloud-starter-eureka-server"),
    ("spring-boot-admin-starter-client", "spring-boot-admin-starter-server"),
)


def _dependency_names(app: AppDraft, draft: ComponentDraft) -> set[str]:
    return {edge.to for edge in app.edges if edge.from_ == draft.name}


def _choose_service(draft: ComponentDraft, services: list[ComponentDraft], needed: set[str]) -> ComponentDraft:
    """Choose among several services of the same kind.

    In order of preference: one that a variable points to, a declared dependency, a similar name, the closest
    directory.
    """
    values = [(name, variable.value) for name, variable in draft.env.items()]

    def rank(service: ComponentDraft) -> tuple[bool, bool, bool, int]:
        pointed = any(env_points_to_host(name, value, service.name) for name, value in values)
        similar_name = bool(set(draft.name.split("-")) & set(service.name.split("-")) - _GENERIC)
        near = len(posixpath.commonprefix([f"{draft.root}/", f"{service.root}/"]))
        return pointed, service.name in needed, similar_name, near

    return max(services, key=rank)


_GENERIC = split_into_word_set("db database service api server app redis postgres mysql mongo data")


def _edges_from_env_values(app: AppDraft) -> Iterator[tuple[Edge, Evidence]]:
    for draft in app.drafts:
        for name, variable in draft.env.items():
            for target in app.drafts:
                if target is draft or not env_points_to_host(name, variable.value, target.name):
                    continue
                if draft.service and (target.service or target.root is not None):
                    continue  # Databases often share an env file with other components but ignore their variables.
                yield _make_edge(app, draft, target, f"{name} points to it", 0.95, "env_values")


def _edges_from_addresses(files: RepoFiles, app: AppDraft) -> Iterator[tuple[Edge, Evidence]]:
    found = [(0.9, "proxy", reference) for reference in address_references.find_proxy_upstreams(files, app)]
    found += [(0.8, "addresses", reference) for reference in address_references.find_url_references(files, app)]
    for confidence, detector, reference in found:
        effective_confidence = confidence if reference.by_name else 0.6
        yield _make_edge(
            app,
            reference.source,
            reference.target,
            reference.text,
            effective_confidence,
            detector,
            reference.file,
            reference.line,
        )


def _record_proxy_env(files: RepoFiles, app: AppDraft) -> None:
    """Record the variables that a proxy configuration reads.

    Projects that run their own server are skipped: a proxy configuration next to them is optional.
    """
    for draft in [draft for draft in app.drafts if draft.profile is None or draft.profile.kind == "static"]:
        for name, (file, line) in address_references.find_proxy_env(files, draft).items():
            if name not in draft.env_reads:
                draft.env_reads[name] = EnvVar(name=name, required=True)
                draft.add_evidence(FieldEvidence(f"env.{name}", "", file, line), "proxy")


def _edges_from_env_names(app: AppDraft) -> Iterator[tuple[Edge, Evidence]]:
    for draft in app.drafts:
        if draft.service:
            continue
        for env_reference in find_env_references(draft, app):
            target = app.get(env_reference.target)
            if target and not (target.kind in _FRONTEND_KINDS and draft.kind not in _FRONTEND_KINDS):
                confidence = 0.6 if env_reference.part == "port" else 0.8
                yield _make_edge(app, draft, target, f"reads {env_reference.name}", confidence, "env_names")


def _parse_env_reference(draft: ComponentDraft, name: str, app: AppDraft) -> ComponentEnvReference | None:
    unprefixed = next((name[len(prefix) :] for prefix in BROWSER_ENV_PREFIXES if name.startswith(prefix)), name)
    found = _NAME_THEN_PART.fullmatch(unprefixed.upper()) or _PART_THEN_NAME.fullmatch(unprefixed.upper())
    if not found and unprefixed != name:  # A browser variable named after a server holds that server's URL.
        found = _NAME_THEN_PART.fullmatch(f"{unprefixed.upper()}_URL")
    if not found or backing_services.find_service_by_env(name):
        return None
    part = _PARTS.get(found["part"], "url")
    target = _find_target(draft, found["name"].lower().replace("_", "-"), app)
    return ComponentEnvReference(name, target.name, part) if target else None


_PARTS = {
    **dict.fromkeys(("ADDRESS", "ADDR", "HOSTPORT", "TARGET"), "address"),
    **dict.fromkeys(("HOST", "HOSTNAME", "SERVICE_HOST"), "host"),
    **dict.fromkeys(("PORT", "SERVICE_PORT"), "port"),
}


def _find_target(draft: ComponentDraft, wanted_name: str, app: AppDraft) -> ComponentDraft | None:
    others = [d for d in app.drafts if d is not draft and not d.service and d.facts.get("ports")]
    same = [d for d in others if d.name == wanted_name]
    similar = [d for d in others if _name_variants(wanted_name) & _name_variants(d.name)]
    ending = [d for d in others if d.name.endswith(f"-{wanted_name}")]
    similar = similar or (ending if len(ending) == 1 else [])
    if same or similar:
        return (same or similar)[0]
    backends = [d for d in others if d.kind == "api"]
    if not backends:  # A back end that also serves pages, such as an admin UI, has the kind `web`.
        backends = [d for d in others if d.kind == "web" and d.facts.get("language") not in _FRONTEND_LANGUAGES]
    name_words = set(wanted_name.split("-")) - _FILLER_WORDS
    generic = bool(name_words) and name_words <= _BACKEND_WORDS
    return backends[0] if generic and len(backends) == 1 and draft.kind in ("web", "static") else None


@lru_cache(maxsize=4096)
def _name_variants(name: str) -> frozenset[str]:
    found = {name, name.replace("-", "")}
    for suffix in _SUFFIXES:
        if name.endswith(suffix):
            found |= {name.removesuffix(suffix), name.removesuffix(suffix).replace("-", "")}
    return frozenset(found)


def _make_edge(
    app: AppDraft,
    source: ComponentDraft,
    target: ComponentDraft,
    reason: str,
    confidence: float,
    detector: str,
    file: str = "",
    line: int | None = None,
) -> tuple[Edge, Evidence]:
    condition: DependencyCondition = "completed" if target.kind == "job" else "healthy"
    edge = Edge(from_=source.name, to=target.name, type=_edge_type(target), condition=condition)
    origin = next((e for e in source.evidence if reason.removeprefix("reads ").split()[0] in e.fact), None)
    evidence = Evidence(
        fact=f"{source.name}->{target.name}",
        value=reason[:500],
        file=file or (origin.file if origin else source.root or "."),
        line=line or (origin.line if origin else None),
        confidence=confidence,
        detector=detector,
    )
    return edge.model_copy(update={"env": _edge_env(source, target, app)}), evidence


def _add_edge(app: AppDraft, edge: Edge, evidence: Evidence) -> None:
    if any(known.from_ == edge.from_ and known.to == edge.to for known in app.edges):
        app.evidence.append(evidence)
        return
    if _has_path(app.edges, edge.to, edge.from_):
        message = f"Skipped the dependency of {edge.from_} on {edge.to} because it would create a cycle."
        app.warnings.append(AnalysisWarning(code="cycle-avoided", message=message, severity="info"))
        return
    app.edges.append(edge)
    app.evidence.append(evidence)


def _has_path(edges: list[Edge], start: str, goal: str) -> bool:
    seen, stack = {start}, [start]
    while stack:
        current = stack.pop()
        if current == goal:
            return True
        following = {edge.to for edge in edges if edge.from_ == current} - seen
        seen |= following
        stack.extend(following)
    return False
