"""The PHP version and extensions that an application requires (Composer's platform requirements).

Composer refuses to install a package whose platform requirements are not met.
"""

import re
from collections.abc import Collection
from typing import Any

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_line_number, get_nested_mapping, get_nested_string, join_path
from iarnet.analysis.ecosystems.profile_builder import FrameworkSpec
from iarnet.analysis.ecosystems.tool_versions import find_pinned_tool_version, to_major_minor

VERSIONS = ("7.4", "8.0", "8.1", "8.2", "8.3", "8.4", "8.5")
DEFAULT_VERSION = "8.3"
_VERSION_NUMBER = re.compile(r"(?<![\d.])\d{1,2}\.\d{1,2}")
_DRIVER_EXTENSIONS = (("mysql", "pdo_mysql"), ("pg", "pdo_pgsql"), ("ext-mysqli", "mysqli"))
_EXTENSION_ALIASES = {"zend-opcache": "opcache"}
"""Extensions whose name in Composer differs from their source directory in the PHP images."""
_REQUIRED = re.compile(r"\"require\": \{([^}]{0,5000})\}")
_EXTENSION = re.compile(r"\"ext-([\w-]{1,40})\"")
_VERSION = re.compile(r"\"php\": \"([^\"]{1,100})\"")


def select_php_version(files: RepoFiles, root: str, composer: dict[str, Any], evidence: EvidenceCollector) -> str:
    """Return the PHP `major.minor` version to use.

    This is the newest version that `composer.json` names, since a project with `^8.1` may not run on later releases.
    It is raised if a locked package needs a newer one.
    """
    path = join_path(root, "composer.json")
    constraints = (
        get_nested_string(composer, "config", "platform", "php"),
        get_nested_string(composer, "require", "php"),
    )
    constraint = " ".join(filter(None, constraints))
    minimums = [
        min(versions, key=VERSIONS.index)
        for text in _search_lock_file(files, root, _VERSION)
        if (versions := _supported_versions(text))
    ]
    if versions := _supported_versions(constraint):
        found = max([*versions, *minimums], key=VERSIONS.index)
        evidence.add("version", found, path, find_line_number(files.text(path), '"php"'))
        return (
            max(found, DEFAULT_VERSION, key=VERSIONS.index) if ">" in constraint and "<" not in constraint else found
        )
    pinned = find_pinned_tool_version(files, root, "php", (".php-version",), evidence)
    return (
        to_major_minor(pinned)
        if pinned and to_major_minor(pinned) in VERSIONS
        else max([DEFAULT_VERSION, *minimums], key=VERSIONS.index)
    )


def collect_php_extensions(
    files: RepoFiles,
    root: str,
    composer: dict[str, Any],
    dependencies: Collection[str],
    framework: FrameworkSpec | None,
) -> frozenset[str]:
    """Return the extensions that the manifest, the locked packages, the drivers and the framework need."""
    required = {
        name.removeprefix("ext-") for name in get_nested_mapping(composer, "require") if name.startswith("ext-")
    }
    required |= set(_search_lock_file(files, root, _EXTENSION))
    required |= {extension for name, extension in _DRIVER_EXTENSIONS if name in dependencies}
    if framework and framework.name == "wordpress":
        required |= {"mysqli", "gd", "zip"}
    if framework and framework.serves_html:
        required |= {"pdo_mysql", "zip"}
    return frozenset(_EXTENSION_ALIASES.get(name.lower(), name.lower()) for name in required)


def _supported_versions(constraint: str) -> list[str]:
    return [found for found in _VERSION_NUMBER.findall(constraint[:200]) if found in VERSIONS]


def _search_lock_file(files: RepoFiles, root: str, pattern: re.Pattern[str]) -> list[str]:
    """Return the matches in the `require` sections of the lock file, without the development packages."""
    text = (files.text(join_path(root, "composer.lock")) or "").partition('"packages-dev"')[0]
    return [found for block in _REQUIRED.findall(text) for found in pattern.findall(block)]
