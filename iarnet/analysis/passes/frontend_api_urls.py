"""Pages that call their server on their author's own machine, in code (`http://localhost:5000`) or by a setting that
their build writes into them: for whoever visits them, nobody is there."""

import json
import re
from dataclasses import dataclass
from posixpath import join
from urllib.parse import urlsplit

from iarnet.analysis import mentions
from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.variables import env_file
from iarnet.analysis.dockerfiles.static import serves_pages
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.edges import in_browser
from iarnet.analysis.keys import is_placeholder
from iarnet.analysis.names import words
from iarnet.models.edge import Edge


@dataclass(frozen=True)
class Led:
    """What the site's image leads to `server`: addresses with these ports on the author's machine, and `origins`,
    where the author once deployed it. `sockets`: who has Socket.IO beside it."""

    server: Draft
    ports: tuple[int, ...]
    origins: tuple[str, ...] = ()
    sockets: Draft | None = None


def lead(files: Files, findings: Findings) -> None:
    """Finds the server of each site whose image is generated, and tells the build an address that the image knows."""
    for site in findings.drafts:
        if site.kind != "static" or site.root is None or not serves_pages(site.recipe):
            continue
        if site.facts.get("framework") in _GUIDES:
            continue
        spoken = {int(match.groups[1]) for match in mentions.at_home(files, findings, site)} - _VISITORS
        sockets = _sockets(findings, site, spoken)
        server = _server(findings, site, spoken, sockets)
        if server is None or server.port is None:
            continue
        settings = _settings(files, site, site.recipe, server.port)
        for name, value in settings.items():
            site.witness(Clue(f"env.{name}", value, site.root, confidence=0.7), "browsing")
        others = [draft for draft in findings.drafts if draft not in (server, sockets)]
        foreign = {draft.port for draft in others if draft.kind != "static"}
        ports = (spoken | {urlsplit(value).port or server.port for value in settings.values()}) - foreign
        origins = _deployed(files, site)
        if ports or origins:
            site.write(_told(site.recipe, settings))
            site.facts["led"] = Led(server, tuple(sorted(ports)), origins, sockets)
            for each in filter(None, (server, sockets)):
                findings.edges.append(Edge(from_=site.name, to=each.name, type="http", condition="healthy"))


_GUIDES = ("docusaurus", "eleventy", "hexo", "vitepress", "vuepress")
"""What stands there is to be read."""


def _server(findings: Findings, site: Draft, spoken: set[int], sockets: Draft | None) -> Draft | None:
    """The only program that answers beside the site; of several the one at whose port it is called."""
    serving = [draft for draft in _serving(findings, site) if draft is not sockets]
    found = [d for d in serving if d.port in spoken] or serving
    return found[0] if len(found) == 1 else None


def _sockets(findings: Findings, site: Draft, spoken: set[int]) -> Draft | None:
    """Of several that the site calls the only one with Socket.IO, whose path nobody else has."""
    called = [draft for draft in _serving(findings, site) if draft.port in spoken]
    found = [draft for draft in called if draft.profile and "socket.io" in draft.profile.dependencies]
    return found[0] if len(called) > 1 and len(found) == 1 else None


def _serving(findings: Findings, site: Draft) -> list[Draft]:
    programs = [d for d in findings.drafts if d is not site and d.root is not None and not d.service]
    return [draft for draft in programs if draft.kind in ("web", "api") and draft.facts.get("ports")]


_VISITORS = frozenset({1234, 7545, 8545, 9545, 11434})
"""What visitors run themselves: LM Studio, Ganache, Ethereum's nodes, Ollama."""


def _settings(files: Files, site: Draft, recipe: str, port: int) -> dict[str, str]:
    """As in the file that people copy, or as it would be there. What the repository sets for its release stays, but
    not the address of an older deployment of the server, nor one that asks for another."""
    found = {}
    for name in sorted(site.reads):
        if not _names_server(name) or site.has(name) or f"\nARG {name}\n" not in recipe:
            continue
        given = [value for file in _FILES if (value := _given(files, site, file, name))]
        settled = next((value for file in _FILES[:2] if (value := _given(files, site, file, name))), "")
        if not settled or _is_home(settled) or is_placeholder(settled) or _HOSTED.match(settled):
            path = urlsplit(next(iter(given), "")).path
            found[name] = next((value for value in given if _is_home(value)), f"http://localhost:{port}{path}")
    return found


_FILES = (".env.production", ".env", ".env.local", ".env.development", ".env.example", ".env.sample", ".env.template")


_HOSTED = re.compile(
    r"(?:https?|wss?)://[\w-]+(?:\.up)?\."
    r"(?:herokuapp\.com|onrender\.com|railway\.app|cyclic\.app|fly\.dev|glitch\.me|vercel\.app)\b"
)


_BASE = (
    r"[\"'`](https://(?!cors-anywhere)[\w-]{1,60}(?:\.up)?\."
    r"(?:herokuapp\.com|onrender\.com|railway\.app|cyclic\.app|fly\.dev|glitch\.me))(?:/api(?:/v\d)?)?/?[\"'`]"
)
"""An address that paths are put behind. What belongs to others is mostly called by one path."""


def _deployed(files: Files, site: Draft) -> tuple[str, ...]:
    """The only one of that kind in the site's code."""
    found = {match.groups[0] for match in files.grep(_BASE, site.root or ".", _SCRIPTS)}
    return tuple(found) if len(found) == 1 else ()


_SCRIPTS = (".js", ".jsx", ".ts", ".tsx", ".vue", ".svelte")


def _given(files: Files, site: Draft, file: str, name: str) -> str:
    known = env_file(files, join("" if site.root in (None, ".") else site.root, file), {}) or {}
    return known.get(name) or ""


def _is_home(value: str) -> bool:
    return re.match(r"(?:https?|wss?)://(?:localhost|127\.0\.0\.1):\d{2,5}(?:/|$)", value) is not None


def _names_server(name: str) -> bool:
    """`VITE_API_BASE_URL`, `REACT_APP_SERVER`; no key, no version, and not where Create React App's own files are."""
    parts = set(name.lower().split("_")) - {""}
    return in_browser(name) and name != "PUBLIC_URL" and parts <= _WORDS and bool(parts & _ADDRESSES)


_ADDRESSES = words("api backend endpoint origin server socket uri url ws")
_WORDS = _ADDRESSES | words(
    "app back base client dev end front frontend graphql http io main next ng node public react rest root service "
    "site vite vue web"
)


def _told(recipe: str, settings: dict[str, str]) -> str:
    for name, value in settings.items():
        recipe = recipe.replace(f"\nARG {name}\n", f"\nARG {name}={json.dumps(value)}\n", 1)
    return recipe
