"""Containers that are no part of the application: developers work in them, or they look after all of a host's."""

import re
from posixpath import basename

from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.names import words
from iarnet.analysis.services import split_image
from iarnet.models.analysis import Warning
from iarnet.models.container import Container

_WAITS = re.compile(r"(?:\S*sh -l?c )?(?:exec )?(?:tail -[fF] /dev/null|sleep (?:infinity|inf|\d{5,})|cat)")
_KEEPERS = words(
    "autoheal cadvisor diun docker-gc docker-socket-proxy dozzle ofelia ouroboros portainer portainer-ce "
    "portainer-ee watchtower"
)
"""They end, or see nothing, without the engine's socket, which no repository gets."""
_PROXIES = words(
    "acme-companion caddy-docker-proxy docker-gen letsencrypt-nginx-proxy-companion nginx-proxy "
    "nginx-proxy-letsencrypt"
)
"""So do these, which lead to every container that has a name. Here the gateway does."""
_OLD_TRAEFIK = re.compile(r"(?:\S+/)?traefik:v?1[.-].*")
"""The later ones can read what they need from a file."""


def leave_out(findings: Findings) -> None:
    """What waits for developers starts its program instead, unless another component runs it already."""
    for draft in [draft for draft in findings.drafts if _is_named(draft)]:
        draft.facts.setdefault("publish", "auto")
    for draft in [draft for draft in findings.drafts if _keeps_others(draft)]:
        if not all(_keeps_others(other) for other in findings.drafts):
            _remove(findings, draft, "looks after the containers of a whole host")
    for draft in [draft for draft in findings.drafts if _makes_pages(findings, draft)]:
        _remove(findings, draft, "makes styles and scripts anew while developers change them")
    for draft in [draft for draft in findings.drafts if _waits(draft)]:
        if any(_is_same(draft, other) for other in findings.drafts):
            _remove(findings, draft, "only waits for developers to enter it")
        else:
            del draft.facts["command"]
            draft.warn(
                "waiting", f"{draft.name} only waits for developers to enter it; its program is started instead"
            )


def _keeps_others(draft: Draft) -> bool:
    image = draft.facts.get("image") or ""
    known = basename(split_image(image)[0]) in _KEEPERS | _PROXIES
    return known or _OLD_TRAEFIK.fullmatch(image) is not None


def _is_named(draft: Draft) -> bool:
    """Whether such a proxy leads people to it, who would not find it otherwise."""
    if any(port.publish != "no" for port in draft.facts.get("ports", ())):
        return False
    container: Container = draft.facts.get("container", Container())
    return "VIRTUAL_HOST" in draft.env or any(name.startswith("traefik.frontend.") for name in container.labels)


def _makes_pages(findings: Findings, draft: Draft) -> bool:
    """Into the developers' own folder, where nobody looks for them here: those of an image come with it."""
    command = " ".join(draft.facts.get("command", ()))[:1000]
    alone = "build" in draft.facts and draft.facts.keys().isdisjoint(("ports", "volumes", "entrypoint"))
    used = any(edge.to == draft.name for edge in findings.edges)
    return bool(alone and not used and _MADE.search(command) and _OF_PAGES.search(command))


_MADE = re.compile(r"(?<![\w./])(?:build|compile|watch)(?![\w./=])")
_OF_PAGES = re.compile(r"(?<![\w./])(?:assets?|css|js|sass|scss|styles?|tailwind(?:css)?|webpack)(?![\w./=])")


def _waits(draft: Draft) -> bool:
    command = " ".join(draft.facts.get("command", ()))
    return bool(_WAITS.fullmatch(command)) and "build" in draft.facts and not draft.facts.get("entrypoint")


def _is_same(draft: Draft, other: Draft) -> bool:
    return other is not draft and other.build == draft.facts["build"] and not _waits(other)


def _remove(findings: Findings, draft: Draft, why: str) -> None:
    findings.drafts.remove(draft)
    findings.edges = [edge for edge in findings.edges if draft.name not in (edge.from_, edge.to)]
    message = f"{draft.name} {why}, and is left out"
    findings.warnings.append(Warning(code="left-out", message=message, severity="info"))
