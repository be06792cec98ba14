"""Discovery of the packages in the repository that a project depends on, by name or by path."""

import re
from collections.abc import Collection
from posixpath import dirname, join, normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import has_manifest, is_auxiliary_dir, rank_auxiliary_dir
from iarnet.analysis.ecosystems.manifests import find_regex_matches, join_path

_MAX_PACKAGES = 200
_TOML_NAME = re.compile(r"^name\s{0,9}=\s{0,9}[\"']([\w.-]{1,80})[\"']", re.MULTILINE)
_PACKAGE_NAMES = {
    "python": ("pyproject.toml", _TOML_NAME),
    "rust": ("Cargo.toml", _TOML_NAME),
    "go": ("go.mod", re.compile(r"^module\s{1,9}\"?([\w./~-]{1,200})", re.MULTILINE)),
    "node": ("package.json", re.compile(r"\"name\"\s{0,9}:\s{0,9}\"([\w@./-]{1,200})\"")),
    "java": ("pom.xml", re.compile(r"<artifactId>([\w.-]{1,200})</artifactId>(?!(?s:.{0,300}?)</parent>)")),
}
"""The manifest of each ecosystem, and the pattern of the package's own name in it."""
_PATH_REFERENCES = (
    ("python", ("pyproject.toml",), re.compile(r"[{,]\s{0,9}path\s{0,9}=\s{0,9}[\"']([\w./-]{1,200})")),
    ("python", ("requirements.txt",), re.compile(r"^(?:-e |--editable )?(\.[\w./-]{1,200})", re.MULTILINE)),
    ("dotnet", ("proj",), re.compile(r"<ProjectReference\s{1,9}Include=\"([^\"]{1,200})[/\\][^\"/\\]{1,200}\"")),
    ("java", (".gradle", ".gradle.kts"), re.compile(r"project\((?:path\s?[:=]\s?)?[\"'](:[\w:.-]{1,200})")),
)


def find_local_packages(
    files: RepoFiles, root: str, ecosystem: str, dependencies: Collection[str], context: str = "."
) -> list[str]:
    """Return the directories of the packages that the project in `root` depends on directly.

    Args:
        files: The repository.
        root: The project's directory.
        ecosystem: The name of the project's ecosystem.
        dependencies: The names of the packages that the project requires.
        context: The root of a Gradle build, which project paths such as `:lib:store` are relative to.
    """
    found = [
        normpath(join(context, match[1][1:].replace(":", "/")) if match[1][0] == ":" else join(root, match[1]))
        for owner, suffixes, pattern in _PATH_REFERENCES
        for path in (files.find_by_suffix(suffixes, root, 1) if owner == ecosystem else ())
        for match in find_regex_matches(pattern, (files.text(path) or "")[:200_000].replace("\\", "/"))
    ]
    packages = files.memoize(f"packages {ecosystem}", lambda: _index_packages(files, ecosystem))
    names = {_normalize(name) for name in dependencies}
    if ecosystem == "go" and files.find_by_name(("go.work",)):  # Modules of a workspace need no `require`.
        imports = {
            found.groups[0] for found in files.grep(r'^(?:import|\s)[\w\s.]{0,80}"(\S{1,200})"', root, (".go",))
        }
        names |= {name for name in packages if any(f"{_normalize(path)}/".startswith(f"{name}/") for path in imports)}
    found += [directory for name, directory in packages.items() if name in names]
    return [directory for directory in dict.fromkeys(found) if directory != root and has_manifest(files, directory)]


def _index_packages(files: RepoFiles, ecosystem: str) -> dict[str, str]:
    """Map package names to directories. Python resolves a name within the repository only in a uv workspace."""
    if ecosystem not in _PACKAGE_NAMES:
        return {}
    manifest, pattern = _PACKAGE_NAMES[ecosystem]
    directories = [dirname(path) or "." for path in files.find_by_name((manifest,), depth=6)]
    # A package may have any name. Of two with the same one, the later wins.
    directories = [each for each in directories if not is_auxiliary_dir(dirname(files.strip_base(each)))]
    directories = sorted(directories[:_MAX_PACKAGES], key=rank_auxiliary_dir, reverse=True)
    texts = {d: (files.text(join_path(d, manifest)) or "")[:20_000] for d in directories}
    if ecosystem == "python" and not any("[tool.uv.workspace]" in text for text in texts.values()):
        return {}
    return {_normalize(found[1]): directory for directory, text in texts.items() if (found := pattern.search(text))}


def _normalize(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name.lower())
