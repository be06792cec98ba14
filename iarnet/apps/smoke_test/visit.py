"""A first visit to a website: its page, its sign-in page, and their scripts and style sheets."""

import asyncio
import re
from contextlib import suppress
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import Literal

import httpx

PageRole = Literal["page", "guess", "asset"]
"""Why a URL is requested. A `guess` is the usual path of a sign-in page, which need not exist."""

_MAX_ASSETS, _MAX_REDIRECTS = 8, 5
_SIGN_IN_PATH = re.compile(r"/(?:log|sign)[-_]?in(?:/|\.\w{3,4})?$", re.IGNORECASE)
_HEADERS = {"Accept": "text/html,*/*;q=0.8", "Accept-Encoding": "identity", "User-Agent": "iarnet-smoke-test"}


@dataclass(frozen=True)
class Fetched:
    """The outcome of requesting `url`, after the redirects within its origin.

    Attributes:
        response: The last response, or None if there is an `error`.
        redirect: Where a redirect that was not followed leads: to another origin, or in a loop.
    """

    url: httpx.URL
    role: PageRole
    response: httpx.Response | None = None
    error: httpx.RequestError | None = None
    redirect: httpx.URL | None = None

    @property
    def status(self) -> int:
        """The status of the response, or 0."""
        return self.response.status_code if self.response else 0

    @property
    def text(self) -> str:
        """The start of the body of a page or an error."""
        return self.response.content.decode(errors="replace") if self.response else ""

    @property
    def is_html(self) -> bool:
        """Whether the response is an HTML document."""
        return bool(self.response and "text/html" in self.response.headers.get("content-type", ""))

    def describe(self) -> str:
        """Return the request and its outcome as one line."""
        return f"GET {self.url.path}: {self.error or self.status}" + (f" to {self.redirect}" if self.redirect else "")


@dataclass
class _Links:
    assets: list[httpx.URL] = field(default_factory=list)
    anchors: list[httpx.URL] = field(default_factory=list)
    has_password_field: bool = False


async def visit_site(transport: httpx.AsyncBaseTransport, url: str, *, sign_in_path: str) -> list[Fetched]:
    """Request at most two pages and eight assets with GET, all from the origin of `url`.

    `sign_in_path` is requested if the first page is HTML, but neither is nor links to a sign-in page.
    """
    # No timeout: the transport sets the timeouts.
    async with httpx.AsyncClient(transport=transport, headers=_HEADERS, trust_env=False) as client:
        home = await _fetch(client, httpx.URL(url).join("/"), "page")
        pages, links = [home], await asyncio.to_thread(_parse_links, home)
        if home.is_html and not (home.redirect or links.has_password_field):
            # A link with a query may do more than show a page.
            link = next((each for each in links.anchors if _SIGN_IN_PATH.search(each.path)), None)
            target = link.copy_with(query=None) if link else home.url.join(sign_in_path)
            pages.append(await _fetch(client, target, "page" if link else "guess"))
            links.assets += (await asyncio.to_thread(_parse_links, pages[1])).assets
        assets = [*dict.fromkeys(links.assets)][:_MAX_ASSETS]
        return [*pages, *await asyncio.gather(*(_fetch(client, each, "asset") for each in assets))]


def has_same_origin(first: httpx.URL, second: httpx.URL) -> bool:
    """Return whether two URLs have the same scheme, host and port (RFC 6454)."""
    return (first.scheme, first.netloc) == (second.scheme, second.netloc)


async def _fetch(client: httpx.AsyncClient, url: httpx.URL, role: PageRole) -> Fetched:
    for remaining in range(_MAX_REDIRECTS, -1, -1):
        try:
            response = await client.get(url)
        except httpx.RequestError as error:
            return Fetched(url, role, error=error)
        redirect = response.next_request.url if response.next_request else None
        if not (redirect and remaining and has_same_origin(redirect, url)):
            break
        url = redirect
    return Fetched(url, role, response, redirect=redirect)


def _parse_links(page: Fetched) -> _Links:
    parser = _LinkParser(page.url)
    if page.is_html and page.status == 200:
        with suppress(AssertionError):  # how Python before 3.13 rejects an unknown `<![` section
            parser.feed(page.text)
    return parser.links


class _LinkParser(HTMLParser):
    """Collects the links that stay within the page's origin."""

    def __init__(self, url: httpx.URL) -> None:
        super().__init__()
        self._url = self._base = url
        self.links = _Links()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: (value or "").strip() for name, value in attrs}
        self.links.has_password_field |= tag == "input" and values.get("type") == "password"
        reference = values.get("src" if tag == "script" else "href", "").partition("#")[0]
        try:
            url = self._base.join(reference)
        except (httpx.InvalidURL, ValueError):
            return
        if tag == "base":
            self._base = url
        elif not (reference and has_same_origin(url, self._url)):
            return
        elif tag == "script" or (tag == "link" and values.get("rel") == "stylesheet"):
            self.links.assets.append(url)
        elif tag == "a":
            self.links.anchors.append(url)
