"""The version of PHP that a program needs, and its extensions: by its manifest, its packages, its drivers and its
framework. Composer installs no package that lacks one."""

import re
from collections.abc import Collection
from typing import Any

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, line_of, table, text_at
from iarnet.analysis.ecosystems.notes import Notes
from iarnet.analysis.ecosystems.program import Framework
from iarnet.analysis.ecosystems.versions import asked, minor

VERSIONS = ("7.4", "8.0", "8.1", "8.2", "8.3", "8.4", "8.5")
DEFAULT_VERSION = "8.3"
_NAMED = re.compile(r"(?<![\d.])\d{1,2}\.\d{1,2}")
_OF_DRIVERS = (("mysql", "pdo_mysql"), ("pg", "pdo_pgsql"), ("ext-mysqli", "mysqli"))
_OTHERWISE = {"zend-opcache": "opcache"}
"""Composer has the name that PHP shows, images that of its folder."""
_REQUIRED = re.compile(r"\"require\": \{([^}]{0,5000})\}")
_EXTENSION = re.compile(r"\"ext-([\w-]{1,40})\"")
_VERSION = re.compile(r"\"php\": \"([^\"]{1,100})\"")


def version(files: Files, root: str, composer: dict[str, Any], notes: Notes) -> str:
    """What `composer.json` asks for: the newest that is named, as `^8.1` may well not run on 9. Newer where one of
    the packages has gone on."""
    path = join(root, "composer.json")
    asking = (text_at(composer, "config", "platform", "php"), text_at(composer, "require", "php"))
    wish = " ".join(filter(None, asking))
    needed = [min(named, key=VERSIONS.index) for text in _locked(files, root, _VERSION) if (named := _known(text))]
    if named := _known(wish):
        found = max([*named, *needed], key=VERSIONS.index)
        notes.clue("version", found, path, line_of(files.text(path), '"php"'))
        return max(found, DEFAULT_VERSION, key=VERSIONS.index) if ">" in wish and "<" not in wish else found
    own = asked(files, root, "php", (".php-version",), notes)
    return minor(own) if own and minor(own) in VERSIONS else max([DEFAULT_VERSION, *needed], key=VERSIONS.index)


def extensions(
    files: Files, root: str, composer: dict[str, Any], dependencies: Collection[str], framework: Framework | None
) -> frozenset[str]:
    wanted = {name.removeprefix("ext-") for name in table(composer, "require") if name.startswith("ext-")}
    wanted |= set(_locked(files, root, _EXTENSION))
    wanted |= {extension for name, extension in _OF_DRIVERS if name in dependencies}
    if framework and framework.name == "wordpress":
        wanted |= {"mysqli", "gd", "zip"}
    if framework and framework.pages:
        wanted |= {"pdo_mysql", "zip"}
    return frozenset(_OTHERWISE.get(name.lower(), name.lower()) for name in wanted)


def _known(wish: str) -> list[str]:
    return [found for found in _NAMED.findall(wish[:200]) if found in VERSIONS]


def _locked(files: Files, root: str, said: re.Pattern[str]) -> list[str]:
    """By what packages require. Those for developers, which come last in the file, are left out."""
    text = (files.text(join(root, "composer.lock")) or "").partition('"packages-dev"')[0]
    return [found for block in _REQUIRED.findall(text) for found in said.findall(block)]
