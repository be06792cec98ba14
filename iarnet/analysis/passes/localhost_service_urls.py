"""Server code that calls other components at a hard-coded localhost address, such as `http://localhost:8082`."""

import re
from posixpath import basename

from iarnet.analysis import address_references
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, GrepMatch, RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.dependency_edges import add_edge_from_code_match
from iarnet.analysis.ecosystems.node.frameworks import FRAMEWORKS
from iarnet.analysis.kafka_listeners import find_advertised_kafka_port
from iarnet.models.component import Port
from iarnet.models.source_rewrite import SourceRewrite

_MAX_LINES = 200
_LOCALHOST = r"\b(?:localhost|127\.0\.0\.1)"
_SEPARATOR = r":|[\"'], ?(?=\d{4,5}\))"
"""The separator before the port in a URL, or in a pair such as `("localhost", 6379)`."""
_LOCALHOST_PORT = rf"{_LOCALHOST}(?:{_SEPARATOR})(\d{{2,5}})\b"
_SOURCE_SUFFIXES = (
    ".js", ".mjs", ".cjs", ".ts", ".py", ".go", ".java", ".kt", ".rb", ".php", ".rs", ".cs", ".properties", ".yml",
    ".yaml", ".toml", ".json",
)  # fmt: skip
_SKIPPED_DIRS = split_into_word_set(
    "test tests __tests__ docs examples fixtures e2e mocks static public assets wwwroot .github k8s"
)
_SKIPPED_FILES = re.compile(
    r"compose|package(?:-lock)?\.json|launchSettings|openapi|swagger|tsconfig|\.config\.[cm]?[jt]s|[._](?:spec|test)\."
)
_SKIPPED_LINES = re.compile(r"(?i)\bcors|origin|redirect|callback|front_?end|client_?url|issuer|^\s*(?://|#|\*)")
"""Lines to leave alone: comments, URLs meant for browsers, and values that are only compared."""
_ENV_NAME = re.compile(r"\b[A-Z][A-Z0-9_]{2,60}\b")
_FRONTEND_FRAMEWORKS = frozenset(framework.name for framework in FRAMEWORKS if framework.serves_html)


def rewrite_localhost_urls(files: RepoFiles, app: AppDraft) -> None:
    """Patch localhost addresses in the generated image to the component that uses the port, and add an edge.

    The port must identify exactly one component, as its container port or its declared host port. Lines that mention
    an environment variable that is set are left alone.
    """
    for draft in app.drafts:
        build = draft.build
        if not (build and build.dockerfile_inline and draft.profile) or draft.kind == "static":
            continue
        if draft.facts.get("framework") in _FRONTEND_FRAMEWORKS:  # Some of their code runs in the browser.
            continue
        rewrites: list[SourceRewrite] = []
        for match in _localhost_matches(files, app, draft)[:_MAX_LINES]:
            found = _resolve_port(app, draft, int(match.groups[0]), match.text)
            if found:
                target, port = found
                reason = f"The code calls localhost, but that port belongs to {target.name}"
                rewrites += [
                    SourceRewrite(
                        file=match.path,
                        line=match.line,
                        old=old[0],
                        new=f"{target.name}{old[1]}{port}",
                        reason=reason,
                    )
                    for old in re.finditer(rf"{_LOCALHOST}({_SEPARATOR}){match.groups[0]}\b", match.text)
                ]
                origin = FieldEvidence(
                    "dependency", f"port {match.groups[0]} belongs to {target.name}", match.path, match.line, 0.8
                )
                draft.add_evidence(origin, "localhost_service_urls")
                add_edge_from_code_match(app, draft, target, match)
        draft.rewrite_lines(rewrites)


def _localhost_matches(files: RepoFiles, app: AppDraft, draft: ComponentDraft) -> list[GrepMatch]:
    return [
        match
        for match in files.grep(
            _LOCALHOST_PORT, draft.root or ".", _SOURCE_SUFFIXES, literals=("localhost", "127.0.0.1")
        )
        if _SKIPPED_DIRS.isdisjoint(match.local_path.split("/"))
        and not _SKIPPED_FILES.search(basename(match.path))
        and not _SKIPPED_LINES.search(match.text)
        and not any((each.file, each.line) == (match.path, match.line) for each in draft.rewrites)
        and not any(draft.has_env(name) for name in _ENV_NAME.findall(match.text))
        and address_references.find_owning_component(app, match.path) is draft
    ]


def _resolve_port(app: AppDraft, source: ComponentDraft, port: int, line: str) -> tuple[ComponentDraft, int] | None:
    if source.port == port:
        return None
    others = [(draft, each) for draft in app.drafts if draft is not source for each in draft.facts.get("ports", ())]
    found = [(draft, each) for draft, each in others if port in (each.port, each.host_port) and _is_backend(draft)]
    declared = [(draft, each) for draft, each in found if each.host_port == port]
    named_in_line = [(draft, each) for draft, each in others if draft.service and draft.service.key in line.lower()]
    chosen: list[tuple[ComponentDraft, Port]] = next(
        (each for each in (declared, found, named_in_line) if len(each) == 1), []
    )
    return (chosen[0][0], find_advertised_kafka_port(chosen[0][0]) or chosen[0][1].port) if chosen else None


def _is_backend(draft: ComponentDraft) -> bool:
    """Return whether servers call this component. They only refer to a front end's address."""
    return draft.kind != "static" and draft.facts.get("framework") not in _FRONTEND_FRAMEWORKS
