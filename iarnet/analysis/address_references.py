"""References to other components in a component's code, configuration files and reverse proxy configuration."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import GrepMatch, RepoFiles
from iarnet.analysis.component_names import split_into_word_set

_URL = (
    r"\b(?:https?|wss?|grpc|tcp|lb)://([A-Za-z][A-Za-z0-9_-]{0,60}|127\.0\.0\.1)(?::([0-9]{2,5}))?(?=[/\"'`\s,;)}]|$)"
)
_PROXY_UPSTREAM = (
    r"(?:proxy_pass|grpc_pass|reverse_proxy|uwsgi_pass|fastcgi_pass|server|ProxyPass\s{1,20}\S{1,100}|balance|to)\s{1,20}(?:\w{1,80}://)?"
    r"([A-Za-z][A-Za-z0-9_-]*)(?::([0-9]{2,5}))?(?:[/;]|\s|$)"
)
_PROXY_VARIABLE = r"(?:proxy_pass|grpc_pass|uwsgi_pass|fastcgi_pass)\s{1,20}(?:\w{1,80}://)?\$\{?([A-Z][A-Z0-9_]+)"
_SOURCE_SUFFIXES = (
    ".js", ".mjs", ".cjs", ".ts", ".tsx", ".jsx", ".vue", ".svelte", ".py", ".go", ".java", ".kt", ".rb", ".php",
    ".rs", ".cs", ".ex", ".exs", ".json", ".properties", ".yml", ".yaml", ".toml", ".env", ".env.example",
)  # fmt: skip
_PROXY_CONFIG_SUFFIXES = ("conf", ".template", ".cfg", "Caddyfile", "haproxy.cfg")
_LOCAL_HOSTS = ("localhost", "127.0.0.1")
_SKIPPED_DIRS = split_into_word_set("test tests __tests__ spec docs doc README examples fixtures e2e mocks")
_LOCK_FILES = ("package-lock.json", "composer.lock", "pnpm-lock.yaml")
_FRONTEND_KINDS = ("web", "static")


@dataclass(frozen=True)
class ComponentAddressReference:
    """A line in `source` that contains the address of `target`. `by_name` is false if only the port matches."""

    source: ComponentDraft
    target: ComponentDraft
    text: str
    file: str
    line: int
    by_name: bool


def find_url_references(files: RepoFiles, app: AppDraft) -> Iterator[ComponentAddressReference]:
    """Yield the URLs in code and configuration whose host is another component.

    For front ends, a localhost URL also counts if exactly one other component uses its port, since developers run
    both on one machine.
    """
    projects = [d for d in app.drafts if d.root is not None and not d.service]
    for draft in projects if len(projects) > 1 else ():
        for match in _component_urls(files, app, draft):
            host, port = match.groups[0].lower(), match.groups[1]
            is_local = host in _LOCAL_HOSTS
            target = _find_by_port(app, draft, port) if is_local else find_component_by_host(app, draft, host)
            if target and not (is_local and draft.kind not in _FRONTEND_KINDS):
                yield ComponentAddressReference(
                    draft, target, match.text.strip()[:120], match.path, match.line, not is_local
                )


def find_localhost_urls(files: RepoFiles, app: AppDraft, draft: ComponentDraft) -> Iterator[GrepMatch]:
    """Yield the localhost URLs with a port in a component's code, excluding development server configuration."""
    for match in _component_urls(files, app, draft):
        file = match.path.rpartition("/")[2]
        if (
            match.groups[0] in _LOCAL_HOSTS
            and match.groups[1]
            and not (DEV_SERVER_CONFIG.fullmatch(file) or file == "package.json")
        ):
            yield match


DEV_SERVER_CONFIG = re.compile(
    r"(?:vite|vue|webpack|rsbuild|craco)\.config(?:\.\w+)?\.[cm]?[jt]s|setupProxy\.\w+|proxy\.conf\.\w+"
)
"""Names of development server configuration files."""


def _component_urls(files: RepoFiles, app: AppDraft, draft: ComponentDraft) -> Iterator[GrepMatch]:
    for match in _grep_urls(files, draft.root or "."):
        parts = match.local_path.split("/")
        if (
            _SKIPPED_DIRS.isdisjoint(parts)
            and parts[-1] not in _LOCK_FILES
            and find_owning_component(app, match.path) is draft
        ):
            yield match


def _grep_urls(files: RepoFiles, root: str) -> list[GrepMatch]:
    return files.memoize(f"urls {root}", lambda: list(files.grep(_URL, root, _SOURCE_SUFFIXES, literals=("://",))))


def find_proxy_upstreams(files: RepoFiles, app: AppDraft) -> Iterator[ComponentAddressReference]:
    """Yield the upstreams in reverse proxy configuration files, matched by name or else by a unique port."""
    for draft in app.drafts:
        if draft.root is None:
            continue
        for match in files.grep(_PROXY_UPSTREAM, draft.root, _PROXY_CONFIG_SUFFIXES):
            if find_owning_component(app, match.path) is not draft:
                continue
            target = find_component_by_host(app, draft, match.groups[0].lower()) or _find_by_port(
                app, draft, match.groups[1]
            )
            if target:
                yield ComponentAddressReference(
                    draft, target, match.text.strip()[:120], match.path, match.line, by_name=True
                )


def find_proxy_env(files: RepoFiles, draft: ComponentDraft) -> dict[str, tuple[str, int]]:
    """Map each environment variable that a proxy configuration uses as an upstream to its file and line."""
    found = files.grep(_PROXY_VARIABLE, draft.root or ".", _PROXY_CONFIG_SUFFIXES) if draft.root else ()
    return {match.groups[0]: (match.path, match.line) for match in found}


def find_owning_component(app: AppDraft, path: str) -> ComponentDraft | None:
    """Return the component whose root is the deepest directory that contains `path`."""
    containing = [d for d in app.drafts if d.root and (d.root == "." or path.startswith(d.root + "/"))]
    return max(containing, key=lambda d: len(d.root or ""), default=None)


def find_component_by_host(app: AppDraft, source: ComponentDraft, host: str) -> ComponentDraft | None:
    """Return the component, other than `source`, that a host name refers to.

    `web2` matches `web` and `my_api` matches `my-api`. Failing that, the only component whose name ends with the host
    matches.
    """
    normalized = host.replace("_", "-")
    names = (
        normalized,
        normalized.rstrip("0123456789-"),
        normalized.removesuffix("-app"),
        normalized.removesuffix("-service"),
    )
    found = [draft for name in dict.fromkeys(names) if name and (draft := app.get(name))]
    ending = [draft for draft in app.drafts if draft.name.endswith(f"-{normalized}") and not draft.service]
    found += ending if len(ending) == 1 else []
    return next((draft for draft in found if draft is not source), None)


def _find_by_port(app: AppDraft, source: ComponentDraft, port: str) -> ComponentDraft | None:
    if not port or (source.port == int(port) and source.kind != "static"):
        return None
    found = [d for d in app.drafts if d is not source and not d.service and d.port == int(port)]
    return found[0] if len(found) == 1 else None
