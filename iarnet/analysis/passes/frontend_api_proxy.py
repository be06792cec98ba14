"""API proxying in the generated images of static front ends.

A front end that calls its API by relative path relies on the development server's proxy, which a production build
lacks. Others call it at a localhost URL.
"""

import re
from itertools import islice
from posixpath import basename

from iarnet.analysis.address_references import DEV_SERVER_CONFIG, ComponentAddressReference, find_url_references
from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.static_site import (
    URL_REWRITES_PATH,
    add_nginx_api_proxy,
    add_socketio_proxy,
    add_url_rewrites,
)
from iarnet.analysis.passes.frontend_api_urls import ApiProxyConfig
from iarnet.models.source_rewrite import SourceRewrite

_SITE_SUFFIXES = (".js", ".jsx", ".mjs", ".ts", ".tsx", ".vue", ".svelte", ".html")
_MAX_LISTED_LINES = 50
_STRIPPED_PREFIX = re.compile(
    r"replace\(\s{0,9}/\^\\/([\w-]{1,40})|[\"']\^/([\w-]{1,40})/?[\"']\s{0,9}:\s{0,9}[\"']/?[\"']"
)
r"""A path prefix that the proxy strips: `path.replace(/^\\/api/, '')` or `pathRewrite: {'^/api': ''}`."""


def add_api_proxies(files: RepoFiles, app: AppDraft) -> None:
    """Configure the generated image of each such front end to proxy API requests to its back end."""
    for reference in list(find_url_references(files, app)):
        dockerfile = reference.source.generated_dockerfile
        if dockerfile and _is_dev_proxy_target(reference) and "@backend" not in dockerfile:
            stripped = _STRIPPED_PREFIX.search((files.text(reference.file) or "")[:50_000])
            stripped_prefix = (stripped[1] or stripped[2]) if stripped else ""
            address = f"http://{reference.target.name}:{reference.target.port}"
            reference.source.set_dockerfile(add_nginx_api_proxy(dockerfile, address, stripped_prefix))
    for site in [draft for draft in app.drafts if "api_proxy" in draft.facts]:
        _apply_api_proxy(files, site, site.facts["api_proxy"])


def _apply_api_proxy(files: RepoFiles, site: ComponentDraft, proxy: ApiProxyConfig) -> None:
    """Configure the image to proxy the API and to rewrite the localhost URLs in the site's code."""
    dockerfile = site.generated_dockerfile
    if "@backend" not in dockerfile:
        dockerfile = add_nginx_api_proxy(dockerfile, f"http://{proxy.server.name}:{proxy.server.port}")
    if proxy.sockets:
        dockerfile = add_socketio_proxy(dockerfile, f"http://{proxy.sockets.name}:{proxy.sockets.port}")
    site.set_dockerfile(add_url_rewrites(dockerfile, proxy.ports, proxy.origins))
    reason = f"The site calls {proxy.server.name} at an address that visitors cannot reach"
    urls = {f"http://localhost:{p}": rf"(?:http|ws)://(?:localhost|127\.0\.0\.1):{p}\b" for p in proxy.ports}
    for url, pattern in (urls | {origin: re.escape(origin) for origin in proxy.origins}).items():
        found = files.grep(f"({pattern})", site.root or ".", _SITE_SUFFIXES, literals=(url.rpartition(":")[2],))
        places: list[tuple[str, int | None, str]]
        places = [(match.path, match.line, match.groups[0]) for match in islice(found, _MAX_LISTED_LINES)]
        site.rewrites += [
            SourceRewrite(file=file, line=line, old=old, new="<site origin>", reason=reason, step=URL_REWRITES_PATH)
            for file, line, old in places or [(site.root or ".", None, url)]
        ]


def _is_dev_proxy_target(reference: ComponentAddressReference) -> bool:
    """Return whether a reference is a development proxy's target. Create React App has it in `package.json`."""
    name = basename(reference.file)
    is_proxy_config = (
        '"proxy"' in reference.text if name == "package.json" else DEV_SERVER_CONFIG.fullmatch(name) is not None
    )
    return is_proxy_config and reference.source.kind == "static"
