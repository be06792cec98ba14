"""Static front ends that call their API at a localhost URL, which does not work in a visitor's browser.

The URL is either in the code (`http://localhost:5000`) or in an environment variable that the build inlines.
"""

import json
import re
from dataclasses import dataclass
from posixpath import join
from urllib.parse import urlsplit

from iarnet.analysis import address_references
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.declarations.interpolation import read_env_file
from iarnet.analysis.dependency_edges import is_browser_env
from iarnet.analysis.dockerfiles.static_site import is_static_site
from iarnet.models.edge import Edge
from iarnet.models.variables import is_placeholder_value


@dataclass(frozen=True)
class ApiProxyConfig:
    """The API requests that a static site's image proxies to `server`.

    Attributes:
        ports: Ports of the localhost URLs to rewrite.
        origins: Origins of earlier deployments of the API, also rewritten.
        sockets: A separate Socket.IO server, if there is one.
    """

    server: ComponentDraft
    ports: tuple[int, ...]
    origins: tuple[str, ...] = ()
    sockets: ComponentDraft | None = None


def proxy_localhost_api_calls(files: RepoFiles, app: AppDraft) -> None:
    """Find the back end of each static site with a generated image, and set build arguments to URLs it can proxy."""
    for site in app.drafts:
        if site.kind != "static" or site.root is None or not is_static_site(site.generated_dockerfile):
            continue
        if site.facts.get("framework") in _DOC_GENERATORS:
            continue
        called_ports = {
            int(match.groups[1]) for match in address_references.find_localhost_urls(files, app, site)
        } - _VISITOR_SIDE_PORTS
        sockets = _find_socket_server(app, site, called_ports)
        server = _find_backend(app, site, called_ports, sockets)
        if server is None or server.port is None:
            continue
        build_args = _api_url_build_args(files, site, site.generated_dockerfile, server.port)
        for name, value in build_args.items():
            site.add_evidence(FieldEvidence(f"env.{name}", value, site.root, confidence=0.7), "frontend_api_urls")
        others = [draft for draft in app.drafts if draft not in (server, sockets)]
        other_ports = {draft.port for draft in others if draft.kind != "static"}
        ports = (called_ports | {urlsplit(value).port or server.port for value in build_args.values()}) - other_ports
        origins = _previous_origins(files, site)
        if ports or origins:
            site.set_dockerfile(_with_build_args(site.generated_dockerfile, build_args))
            site.facts["api_proxy"] = ApiProxyConfig(server, tuple(sorted(ports)), origins, sockets)
            for backend in filter(None, (server, sockets)):
                app.edges.append(Edge(from_=site.name, to=backend.name, type="http", condition="healthy"))


_DOC_GENERATORS = ("docusaurus", "eleventy", "hexo", "vitepress", "vuepress")
"""Documentation generators. Localhost URLs in their content are examples, not API calls."""


def _find_backend(
    app: AppDraft, site: ComponentDraft, called_ports: set[int], sockets: ComponentDraft | None
) -> ComponentDraft | None:
    """Return the site's only back end or, if there are several, the only one whose port the site calls."""
    serving = [draft for draft in _backends(app, site) if draft is not sockets]
    found = [d for d in serving if d.port in called_ports] or serving
    return found[0] if len(found) == 1 else None


def _find_socket_server(app: AppDraft, site: ComponentDraft, called_ports: set[int]) -> ComponentDraft | None:
    """Return the only Socket.IO server among several called back ends. Its URL path is unique to it."""
    called = [draft for draft in _backends(app, site) if draft.port in called_ports]
    found = [draft for draft in called if "socket.io" in draft.dependencies]
    return found[0] if len(called) > 1 and len(found) == 1 else None


def _backends(app: AppDraft, site: ComponentDraft) -> list[ComponentDraft]:
    projects = [d for d in app.drafts if d is not site and d.root is not None and not d.service]
    return [draft for draft in projects if draft.kind in ("web", "api") and draft.facts.get("ports")]


_VISITOR_SIDE_PORTS = frozenset({1234, 7545, 8545, 9545, 11434})
"""Ports of software that visitors run locally: LM Studio, Ganache, Ethereum nodes and Ollama."""


def _api_url_build_args(files: RepoFiles, site: ComponentDraft, dockerfile: str, port: int) -> dict[str, str]:
    """Return build arguments for the API URL variables: the example file's value, or the localhost equivalent.

    A production value in the repository is kept, unless it is a placeholder or points to an earlier deployment of the
    API.
    """
    found = {}
    for name in sorted(site.env_reads):
        if not _is_api_url_env(name) or site.has_env(name) or f"\nARG {name}\n" not in dockerfile:
            continue
        values = [value for file in _ENV_FILES if (value := _env_file_value(files, site, file, name))]
        production_value = next(
            (value for file in _ENV_FILES[:2] if (value := _env_file_value(files, site, file, name))), ""
        )
        if (
            not production_value
            or _is_localhost_url(production_value)
            or is_placeholder_value(production_value)
            or _HOSTING_PLATFORM_URL.match(production_value)
        ):
            path = urlsplit(next(iter(values), "")).path
            found[name] = next(
                (value for value in values if _is_localhost_url(value)), f"http://localhost:{port}{path}"
            )
    return found


_ENV_FILES = (
    ".env.production",
    ".env",
    ".env.local",
    ".env.development",
    ".env.example",
    ".env.sample",
    ".env.template",
)


_HOSTING_PLATFORM_URL = re.compile(
    r"(?:https?|wss?)://[\w-]+(?:\.up)?\."
    r"(?:herokuapp\.com|onrender\.com|railway\.app|cyclic\.app|fly\.dev|glitch\.me|vercel\.app)\b"
)


_HOSTED_BASE_URL = (
    r"[\"'`](https://(?!cors-anywhere)[\w-]{1,60}(?:\.up)?\."
    r"(?:herokuapp\.com|onrender\.com|railway\.app|cyclic\.app|fly\.dev|glitch\.me))(?:/api(?:/v\d)?)?/?[\"'`]"
)
"""A base URL on a hosting platform. Third-party APIs are usually called with a full path instead."""


def _previous_origins(files: RepoFiles, site: ComponentDraft) -> tuple[str, ...]:
    """Return the origin of an earlier deployment of the API, if the site's code has exactly one."""
    found = {
        match.groups[0]
        for match in files.grep(_HOSTED_BASE_URL, site.root or ".", _SCRIPT_SUFFIXES, literals=("https://",))
    }
    return tuple(found) if len(found) == 1 else ()


_SCRIPT_SUFFIXES = (".js", ".jsx", ".ts", ".tsx", ".vue", ".svelte")


def _env_file_value(files: RepoFiles, site: ComponentDraft, file: str, name: str) -> str:
    known = read_env_file(files, join("" if site.root in (None, ".") else site.root, file), {}) or {}
    return known.get(name) or ""


def _is_localhost_url(value: str) -> bool:
    return re.match(r"(?:https?|wss?)://(?:localhost|127\.0\.0\.1):\d{2,5}(?:/|$)", value) is not None


def _is_api_url_env(name: str) -> bool:
    """Return whether a browser variable holds the API's URL, like `VITE_API_BASE_URL` or `REACT_APP_SERVER`.

    Keys, versions and Create React App's `PUBLIC_URL` do not.
    """
    parts = set(name.lower().split("_")) - {""}
    return is_browser_env(name) and name != "PUBLIC_URL" and parts <= _ALLOWED_WORDS and bool(parts & _ADDRESS_WORDS)


_ADDRESS_WORDS = split_into_word_set("api backend endpoint origin server socket uri url ws")
_ALLOWED_WORDS = _ADDRESS_WORDS | split_into_word_set(
    "app back base client dev end front frontend graphql http io main next ng node public react rest root service "
    "site vite vue web"
)


def _with_build_args(dockerfile: str, build_args: dict[str, str]) -> str:
    for name, value in build_args.items():
        dockerfile = dockerfile.replace(f"\nARG {name}\n", f"\nARG {name}={json.dumps(value)}\n", 1)
    return dockerfile
