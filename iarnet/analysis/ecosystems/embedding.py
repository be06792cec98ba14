"""Pages that a program has within it: what a front end beside it leaves there when it is built."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import dirname, normpath

from iarnet.analysis.base import Files
from iarnet.analysis.dockerfiles.node import NodeBuild
from iarnet.analysis.ecosystems.go.code import GoModule
from iarnet.analysis.ecosystems.manifests import join, matches
from iarnet.analysis.ecosystems.node.detector import site
from iarnet.analysis.folders import aside

_EMBED = re.compile(r"^[ \t]{0,9}//go:embed[ \t]+([^\n]{1,300})", re.MULTILINE)
_BUILT = ("assets/", "static/", "js/", "css/", "_app/", "_next/", "_nuxt/")
"""Beside `index.html`, which alone may be there so that the program compiles."""


@dataclass(frozen=True)
class Pages:
    """`home` is the folder of the front end. `build` makes what the program takes from `target`; None: it is
    there already."""

    home: str
    target: str
    build: NodeBuild | None = None


def embedded(files: Files, module: GoModule, folders: list[str]) -> Pages | None:
    """What the given packages embed that a front end of the module makes."""
    targets = list(dict.fromkeys(_targets(module, folders)))
    if not targets:
        return None
    homes = [dirname(path) or "." for path in files.named(("package.json",), module.root, 4)]
    homes = [home for home in homes if home != "." and not aside(home)]
    for target in targets:
        for home in homes:
            if build := _maker(files, home, target):
                made = any(files.begins(f"{target}/{name}") for name in _BUILT)
                return Pages(home, target, None if made else build)
    missing = [target for target in targets if not files.begins(target)]
    makers = [(home, build) for home in homes if (build := site(files, home))]
    return Pages(makers[0][0], missing[0], makers[0][1]) if len(makers) == len(missing) == 1 else None


def _targets(module: GoModule, folders: list[str]) -> Iterator[str]:
    for folder in folders:
        for text in module.packages[folder].values():
            for found in matches(_EMBED, text):
                stems = (re.split(r"[*?\[]", word.strip('"`').removeprefix("all:"))[0] for word in found[1].split())
                yield from (normpath(join(folder, stem)) for stem in stems if stem.strip("/"))


def _maker(files: Files, home: str, target: str) -> NodeBuild | None:
    """How the front end in `home` is built into that folder: by its usual script, or one that names the folder."""
    build = site(files, home, into=target)
    return build if build and normpath(join(home, build.output or "")) == target else None
