"""Neighbours that the code of a server looks for on its author's machine (`http://localhost:8082`): its generated
image looks for them where they are, unless a setting says it."""

import re
from collections import defaultdict
from posixpath import basename, relpath

from iarnet.analysis import mentions
from iarnet.analysis.base import Clue, Files, Match
from iarnet.analysis.dockerfiles.changes import changed
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.node.frameworks import FRAMEWORKS
from iarnet.analysis.edges import refer
from iarnet.analysis.kafka import reached_at
from iarnet.analysis.names import words
from iarnet.models.component import Port

MAX_LINES = 200
_LOCAL = r"\b(?:localhost|127\.0\.0\.1):(\d{2,5})\b"
_CODE = (".js", ".mjs", ".cjs", ".ts", ".py", ".go", ".java", ".kt", ".rb", ".php", ".rs", ".cs", ".properties",
         ".yml", ".yaml", ".toml", ".json")  # fmt: skip
_ASIDE = words("test tests __tests__ docs examples fixtures e2e mocks static public assets wwwroot .github k8s")
_OTHERS = re.compile(
    r"compose|package(?:-lock)?\.json|launchSettings|openapi|swagger|tsconfig|\.config\.[cm]?[jt]s|\.(?:spec|test)\."
)
_OF_VISITORS = re.compile(r"(?i)\bcors|origin|redirect|callback|front_?end|client_?url|issuer|^\s*(?://|#|\*)")
"""What their browsers are told, or what two programs only compare."""
_SETTING = re.compile(r"\b[A-Z][A-Z0-9_]{2,60}\b")
_PAGES = frozenset(framework.name for framework in FRAMEWORKS if framework.pages)


def find_neighbours(files: Files, findings: Findings) -> None:
    """By the port that only one of them has there: its own, or the one that is declared for the machine."""
    for draft in findings.drafts:
        build = draft.build
        if not (build and build.dockerfile_inline and draft.profile) or draft.kind == "static":
            continue
        if draft.facts.get("framework") in _PAGES:  # Nobody knows which of their code runs in a browser.
            continue
        edits: dict[str, list[str]] = defaultdict(list)
        for match in _said(files, findings, draft)[:MAX_LINES]:
            found = _at(findings, draft, int(match.groups[0]), match.text)
            if found:
                target, port = found
                edits[match.path].append(_edit(match, f"{target.name}:{port}"))
                clue = Clue("neighbour", f"{match.groups[0]} is {target.name}", match.path, match.line, 0.8)
                draft.witness(clue, "neighbours")
                refer(findings, draft, target, match)
        recipe = build.dockerfile_inline
        for path, commands in edits.items():
            recipe = changed(recipe, relpath(path, build.context), "; ".join(dict.fromkeys(commands)))
        draft.write(recipe)


def _said(files: Files, findings: Findings, draft: Draft) -> list[Match]:
    return [
        match
        for match in files.grep(_LOCAL, draft.root or ".", _CODE)
        if _ASIDE.isdisjoint(match.path.split("/"))
        and not _OTHERS.search(basename(match.path))
        and not _OF_VISITORS.search(match.text)
        and not any(draft.has(name) for name in _SETTING.findall(match.text))
        and mentions.owner(findings, match.path) is draft
    ]


def _at(findings: Findings, source: Draft, port: int, line: str) -> tuple[Draft, int] | None:
    if source.port == port:
        return None
    others = [
        (draft, each) for draft in findings.drafts if draft is not source for each in draft.facts.get("ports", ())
    ]
    found = [(draft, each) for draft, each in others if port in (each.port, each.host_port) and _answers(draft)]
    declared = [(draft, each) for draft, each in found if each.host_port == port]
    said = [(draft, each) for draft, each in others if draft.service and draft.service.key in line.lower()]
    chosen: list[tuple[Draft, Port]] = next((each for each in (declared, found, said) if len(each) == 1), [])
    return (chosen[0][0], reached_at(chosen[0][0]) or chosen[0][1].port) if chosen else None


def _answers(draft: Draft) -> bool:
    """Whether servers ask it: of a site they only know where it is."""
    return draft.kind != "static" and draft.facts.get("framework") not in _PAGES


def _edit(match: Match, address: str) -> str:
    port = match.groups[0]
    return rf"{match.line}s/\(localhost\|127[.]0[.]0[.]1\):{port}\b/{address}/g"
