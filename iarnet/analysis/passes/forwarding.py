"""Pages whose code calls its server by paths alone: for developers a proxy leads there, which no build has; or at an
address on its author's machine."""

import re
from posixpath import basename

from iarnet.analysis.base import Files
from iarnet.analysis.dockerfiles.static import answering_for, forwarding, speaking
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.mentions import TOOLS, Mention, addresses
from iarnet.analysis.passes.frontend_api_urls import Led

_STRIPPED = re.compile(r"replace\(\s{0,9}/\^\\/([\w-]{1,40})|[\"']\^/([\w-]{1,40})/?[\"']\s{0,9}:\s{0,9}[\"']/?[\"']")
"""`path.replace(/^\\/api/, '')`, `pathRewrite: {'^/api': ''}`."""


def forward(files: Files, findings: Findings) -> None:
    """The image that is made for such pages leads to that server."""
    for mention in list(addresses(files, findings)):
        recipe = mention.source.recipe
        if recipe and _is_proxy(mention) and "@backend" not in recipe:
            stripped = _STRIPPED.search((files.text(mention.file) or "")[:50_000])
            without = (stripped[1] or stripped[2]) if stripped else ""
            address = f"http://{mention.target.name}:{mention.target.port}"
            mention.source.write(forwarding(recipe, address, without))
    for site in [draft for draft in findings.drafts if "led" in draft.facts]:
        _answer(site, site.facts["led"])


def _answer(site: Draft, led: Led) -> None:
    """The image answers for the machine of the site's author."""
    recipe = site.recipe
    if "@backend" not in recipe:
        recipe = forwarding(recipe, f"http://{led.server.name}:{led.server.port}")
    if led.sockets:
        recipe = speaking(recipe, f"http://{led.sockets.name}:{led.sockets.port}")
    site.write(answering_for(recipe, led.ports, led.origins))


def _is_proxy(mention: Mention) -> bool:
    """Create React App has it in its manifest."""
    name = basename(mention.file)
    told = '"proxy"' in mention.text if name == "package.json" else TOOLS.fullmatch(name) is not None
    return told and mention.source.kind == "static"
