"""Sites that Hugo, Jekyll and MkDocs make from texts: which one, and with what."""

import re
from dataclasses import dataclass
from posixpath import basename, dirname

from iarnet.analysis.base import Files
from iarnet.analysis.dockerfiles.sites import (
    HugoBuild,
    JekyllBuild,
    MkdocsBuild,
    hugo_recipe,
    jekyll_recipe,
    mkdocs_recipe,
)
from iarnet.analysis.ecosystems.history import asks_git
from iarnet.analysis.ecosystems.manifests import join, names
from iarnet.analysis.ecosystems.notes import Notes
from iarnet.analysis.ecosystems.python.manifests import REQUIREMENT_FILES
from iarnet.analysis.ecosystems.ruby import ruby_version
from iarnet.analysis.folders import aside, manifests


@dataclass(frozen=True)
class Generated:
    """`file` is the configuration, `title` what its telling line begins with."""

    framework: str
    recipe: str
    file: str
    title: str


def generated(files: Files, root: str) -> Generated | None:
    return _hugo(files, root) or _jekyll(files, root) or _mkdocs(files, root)


_ENDINGS = ("toml", "yaml", "yml", "json")
_HUGO = tuple(f"{folder}{name}.{ending}" for name in ("hugo", "config") for folder in ("", "config/_default/")
              for ending in _ENDINGS)  # fmt: skip


def _hugo(files: Files, root: str) -> Generated | None:
    config = next((name for name in _HUGO if files.exists(join(root, name))), None)
    if config is None:
        return None
    sure = "hugo." in config or (files.paths(join(root, "content"), 2) and "baseURL" in _text(files, root, config))
    if not sure:
        return None
    build = HugoBuild(
        _wanted_hugo(files, root),
        packages=files.exists(join(root, "package.json")),
        modules=files.exists(join(root, "go.mod")),
        dated=asks_git(files, root),
    )
    return Generated("hugo", hugo_recipe(build), config, "baseURL")


_HUGO_VERSION = re.compile(r"(?i)hugo[_-]?version[\"']?\s{0,9}[:=]\s{0,9}[\"']?v?0\.(\d{2,3})(?:\.(\d{1,2}))?")
_FIRST_PACKED = 148
"""Since this one there are packages of Hugo for every version of Python."""


def _wanted_hugo(files: Files, root: str) -> str:
    """The version with which the site is published elsewhere."""
    texts = [_text(files, folder, "netlify.toml") for folder in dict.fromkeys((root, "."))] + _workflows(files)
    found = next((match for text in texts if (match := _HUGO_VERSION.search(text))), None)
    if found is None:
        return "hugo"
    return f"hugo<=0.{found[1]}.{found[2] or 0}" if int(found[1]) >= _FIRST_PACKED else f"hugo<0.{_FIRST_PACKED}"


def _jekyll(files: Files, root: str) -> Generated | None:
    present = names(files, root)
    if "_config.yml" not in present:
        return None
    gems = _text(files, root, "Gemfile")
    bundled = "jekyll" in gems or "github-pages" in gems or "gemspec" in gems
    folders = ("_posts", "_layouts", "_includes", "_site", "_pages")
    if not (bundled or any(files.paths(join(root, folder), 1) for folder in folders)):
        return None
    build = JekyllBuild(ruby_version(files, root, Notes()), bundled, whole=bundled and "gemspec" in gems)
    return Generated("jekyll", jekyll_recipe(build), "_config.yml", "title")


def _mkdocs(files: Files, root: str) -> Generated | None:
    """Beside a program these pages only tell of it."""
    config = next((name for name in ("mkdocs.yml", "mkdocs.yaml") if files.exists(join(root, name))), None)
    folders = {dirname(path) or "." for path in manifests(files, root, 4)} - {root}
    if config is None or not all(aside(folder) for folder in folders):
        return None
    listed, dated = _requirements(files, root), asks_git(files, root)
    build = MkdocsBuild(config, () if listed else _installed_elsewhere(files), listed, dated)
    return Generated("mkdocs", mkdocs_recipe(build), config, "site_name")


def _requirements(files: Files, root: str) -> str | None:
    near = [path for path in files.paths(root, 2) if REQUIREMENT_FILES.search(basename(path))]
    listed = next((path for path in near if "mkdocs" in (files.text(path) or "")), None)
    return listed and (listed if root == "." else listed.removeprefix(f"{root}/"))


_INSTALLS = re.compile(r"\bpip3? install ([^\n;&|#$]{1,500})")
_PACKAGE = re.compile(r"[A-Za-z][\w.,<>=~!\[\]-]{1,80}")


def _installed_elsewhere(files: Files) -> tuple[str, ...]:
    """What a workflow that publishes the site installs before."""
    lines = (line for text in _workflows(files) for line in _INSTALLS.findall(text))
    words = (word.strip("\"'") for line in lines for word in line.split())
    packages = tuple(dict.fromkeys(word for word in words if _PACKAGE.fullmatch(word)))
    return packages if any(name.startswith("mkdocs") for name in packages) else ()


def _workflows(files: Files) -> list[str]:
    found = files.ending((".yml", ".yaml"), ".github/workflows", 1)
    return [(files.text(path) or "")[:50_000] for path in found[:20]]


def _text(files: Files, root: str, name: str) -> str:
    return files.text(join(root, name)) or ""
