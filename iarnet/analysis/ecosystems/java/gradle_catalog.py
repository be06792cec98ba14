"""Resolution of Gradle version catalog accessors such as `libs.ktor.server.core`.

https://docs.gradle.org/current/userguide/version_catalogs.html
"""

import re
from typing import Any

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import (
    find_regex_matches,
    get_nested_mapping,
    join_path,
    line_number_at,
    read_toml,
)

_ACCESSOR = re.compile(
    r"\b(?:implementation|api|compile|runtimeOnly|runtime|compileOnly|alias|platform)\b[ \t]{0,40}\(?[ \t]{0,40}"
    r"libs\.([A-Za-z][\w.]{1,100})"
)


def resolve_gradle_catalog_references(files: RepoFiles, context: str, text: str) -> tuple[dict[str, int], set[str]]:
    """Resolve the catalog accessors in the text of a build file.

    Returns:
        The line of each module (`group:artifact`), and the plugin IDs. Both are empty without a catalog.
    """
    if "libs." not in text:
        return {}, set()
    catalog = read_toml(files, join_path(context, "gradle/libs.versions.toml"))
    libraries = {_normalize_alias(alias): found for alias, value in get_nested_mapping(catalog, "libraries").items()
                 if (found := _module_coordinates(value))}  # fmt: skip
    bundles = {
        _normalize_alias(alias): [name for name in value if isinstance(name, str)]
        for alias, value in get_nested_mapping(catalog, "bundles").items()
        if isinstance(value, list)
    }
    plugins = {_normalize_alias(alias): found for alias, value in get_nested_mapping(catalog, "plugins").items()
               if (found := _plugin_id(value))}  # fmt: skip
    modules: dict[str, int] = {}
    used: set[str] = set()
    for match in find_regex_matches(_ACCESSOR, text):
        kind, _, rest = match[1].partition(".")
        line = line_number_at(text, match.start())
        if kind == "plugins" and rest in plugins:
            used.add(plugins[rest])
        aliases = bundles.get(rest, []) if kind == "bundles" else [match[1]]
        modules |= {libraries[name]: line for name in map(_normalize_alias, aliases) if name in libraries}
    return modules, used


def _normalize_alias(alias: str) -> str:
    return re.sub(r"[-_.]", ".", alias)


def _module_coordinates(value: Any) -> str | None:
    """Return `group:artifact` for `"g:a:1"`, `{module = "g:a"}` or `{group = "g", name = "a"}`."""
    if isinstance(value, dict):
        value = value.get("module") or f"{value.get('group', '')}:{value.get('name', '')}"
    found = re.match(r"([\w.-]+):([\w.-]+)", value) if isinstance(value, str) else None
    return found[0] if found else None


def _plugin_id(value: Any) -> str | None:
    text = value.get("id") if isinstance(value, dict) else value
    return text.partition(":")[0] if isinstance(text, str) else None
