"""Files that are served as they are, and the sites that generators make from texts."""

import re
from posixpath import dirname

from iarnet.analysis.base import Files, Profile
from iarnet.analysis.dockerfiles.static import PORT, START, Site, static_recipe
from iarnet.analysis.ecosystems.code_facts import ports
from iarnet.analysis.ecosystems.generators import generated
from iarnet.analysis.ecosystems.manifests import join, line_of
from iarnet.analysis.ecosystems.notes import Notes
from iarnet.analysis.ecosystems.sizes import size
from iarnet.analysis.names import is_inner
from iarnet.models.component import HealthCheck

_FOLDERS = (".", "public", "site", "www", "html", "htdocs")


class Static:
    name = "static"

    def recognise(self, files: Files, root: str, start: str | None = None) -> Profile | None:
        """A declared start command means a program, which this is not."""
        if start:
            return None
        if made := generated(files, root):
            return _profile(files, root, made.framework, made.recipe, made.file, made.title)
        return _plain(files, root)


_UNBUILT = re.compile(r"src=[\"']?\.?/?[\w./-]{1,100}\.(?:tsx?|jsx|vue)\b|src=[\"']/src/")
"""A page that loads what a bundler has yet to make."""


def _plain(files: Files, root: str) -> Profile | None:
    folder = next(
        (f for f in _FOLDERS if files.exists(join(root, "index.html" if f == "." else f"{f}/index.html"))), None
    )
    above = dirname(root)
    if folder is None or (is_inner(root) and files.exists(join(above, "package.json"))):
        return None  # what a bundler makes pages from
    if root != "." and files.exists(join(above, "pubspec.yaml")):
        return None  # and what Flutter does
    page = "index.html" if folder == "." else f"{folder}/index.html"
    if _UNBUILT.search(_text(files, root, page)[:100_000]):
        return None
    return _profile(files, root, None, static_recipe(folder, Site()), page, "<title")


def _profile(files: Files, root: str, framework: str | None, recipe: str, file: str, needle: str) -> Profile:
    notes, path = Notes(), join(root, file)
    line = line_of(files.text(path), needle)
    notes.clue("language", "html", path, line)
    notes.clue("ports", PORT, path, line, 0.9)
    if framework:
        notes.clue("framework", framework, path, line)
    return Profile(
        root=root,
        language="html",
        framework=framework,
        kind="static",
        start_command=START,
        ports=ports(PORT),
        health=HealthCheck(type="http", path="/", port=PORT),
        resources=size("static"),
        recipe=recipe,
        context=root,
        clues=tuple(notes.clues),
    )


def _text(files: Files, root: str, name: str) -> str:
    return files.text(join(root, name)) or ""
