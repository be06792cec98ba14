"""MkDocs hooks that let the pages in `docs/` work unchanged both in Git and on the site.

A link may lead to any file or directory of the repository. Those outside `docs/` become pages under `repository/`.
"""

import posixpath
import re
from collections.abc import Callable
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

PREFIX = "repository/"
CODE_OR_LINK = re.compile(
    r"^ *(?P<fence>`{3,}).*?^ *(?P=fence)|`[^`\n]*`|\]\((?P<path>[^)\s#:]+)(?=[#)])", re.M | re.S
)
TABLE_ROW = re.compile(r"^\|.*", re.MULTILINE)
CODE_SPAN = re.compile(r"`[^`]*`")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add a page for everything that is linked outside `docs/`, and for what those pages link to."""
    root = Path(config.docs_dir).parent
    pending = list(files.documentation_pages())
    while pending:
        page = pending.pop()
        for link in filter(None, (match["path"] for match in CODE_OR_LINK.finditer(page.content_string))):
            path = resolve_link(page, link)
            uri = get_site_uri(path)
            # MkDocs reports a link whose target gets no page.
            is_in_repository = not path.startswith("../") and (root / path).exists()
            if uri.startswith(PREFIX) and is_in_repository and uri not in files.src_uris:
                content = render_page(root, path)
                pending.append(File.generated(config, uri, content=content, inclusion=InclusionLevel.NOT_IN_NAV))
                files.append(pending[-1])
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Point links at the site's pages, and unescape pipes in the code of tables, as Git hosts do."""

    def relink(link: str) -> str:
        return posixpath.relpath(
            get_site_uri(resolve_link(page.file, link)), posixpath.dirname(page.file.src_uri) or "."
        )

    markdown = replace_links(markdown, relink)
    return TABLE_ROW.sub(lambda row: CODE_SPAN.sub(lambda code: code[0].replace(r"\|", "|"), row[0]), markdown)


def replace_links(markdown: str, replace: Callable[[str], str]) -> str:
    """Replace the path of each relative link outside of code."""
    return CODE_OR_LINK.sub(lambda match: f"]({replace(match['path'])}" if match["path"] else match[0], markdown)


def resolve_link(page: File, link: str) -> str:
    """Return the target of a link as a path from the root of the repository."""
    source = page.src_uri.removeprefix(PREFIX) if page.src_uri.startswith(PREFIX) else f"docs/{page.src_uri}"
    return posixpath.normpath(posixpath.join(posixpath.dirname(source), link))


def get_site_uri(path: str) -> str:
    """Return where the site has a path of the repository."""
    if path.startswith("docs/"):
        return path.removeprefix("docs/")
    return f"{PREFIX}{path}" if path.endswith(".md") else f"{PREFIX}{path}.md"


def render_page(root: Path, path: str) -> str:
    """Return a document as it is, another file as a code block, and a directory as a list of its entries."""
    source = root / path
    if source.is_dir():
        names = sorted(entry.name for entry in source.iterdir() if not entry.name.startswith((".", "__")))
        entries = "".join(f"- `{name}`\n" for name in names if name != "node_modules")
        return f"# `{path}/`\n\nThis directory of the repository contains:\n\n{entries}"
    if source.suffix == ".md":
        return source.read_text()
    return f"# `{path}`\n\n``````{source.suffix.removeprefix('.')}\n{source.read_text().rstrip()}\n``````\n"
