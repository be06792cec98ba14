"""Reading of `package.json`, lock files and workspace configuration."""

import re
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from posixpath import dirname
from typing import Any

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    get_nested_string,
    get_string_list,
    join_path,
    list_file_names,
    list_parents,
    read_json,
    strip_root_prefix,
)

VERSIONS = (18, 20, 22, 24)
DEFAULT_VERSION = 22
MAX_MEMBERS = 80
MANIFESTS = ("package.json", "package.json5")
"""pnpm also reads `package.json5` (https://pnpm.io/package_json)."""

_LOCK_FILES = (
    ("pnpm", "pnpm-lock.yaml"),
    ("bun", "bun.lock"),
    ("bun", "bun.lockb"),
    ("yarn", "yarn.lock"),
    ("npm", "npm-shrinkwrap.json"),
    ("npm", "package-lock.json"),
)
_PNPM_BY_LOCKFILE_VERSION = {"5": "7", "6": "8", "9": "9"}
_YARN_BY_LOCKFILE_VERSION = {"4": "2", "5": "3", "6": "3"}
_INSTALL_SCRIPTS = ("preinstall", "install", "postinstall", "prepare")


@dataclass
class NodeProject:
    """A Node.js package and its place in a workspace.

    Attributes:
        working_dir: The directory with the manifest, in which the project is built and started.
        context: The directory with the lock file: `root`, or the root of its workspace.
        package: The parsed manifest.
        manager_version: The package manager's version, if it matters.
        manifests: The files that installing needs, relative to `context`.
        has_install_scripts: Installing runs lifecycle scripts of the repository.
        turbo_strict_env: Turborepo hides environment variables that its configuration doesn't list from builds.
        skip_download_env: `NAME=value` entries that prevent downloads of test browsers.
        inherited: Dependencies of the workspace members that this package depends on.
        inferred_packages: The imported packages of a repository without any `package.json`.
        runtime_dev_dependencies: Development dependencies that the code imports at run time.
        monorepo_build: The build command of a monorepo application, which shares the workspace's manifest.
    """

    root: str
    working_dir: str
    context: str
    package: dict[str, Any]
    manager: str = "npm"
    manager_version: str = ""
    lock: str | None = None
    version: int = DEFAULT_VERSION
    dependencies: set[str] = field(default_factory=set)
    dev_dependencies: set[str] = field(default_factory=set)
    scripts: dict[str, str] = field(default_factory=dict)
    manifests: tuple[str, ...] = ()
    has_install_scripts: bool = False
    turbo: bool = False
    turbo_strict_env: bool = False
    skip_download_env: tuple[str, ...] = ()
    manifest: str = "package.json"
    inherited: set[str] = field(default_factory=set)
    inferred_packages: frozenset[str] = frozenset()
    runtime_dev_dependencies: frozenset[str] = frozenset()
    monorepo_build: str = ""

    @property
    def manifest_path(self) -> str:
        """The path of the manifest."""
        return join_path(self.working_dir, self.manifest)

    @property
    def runtime_dependencies(self) -> set[str]:
        """All packages used at run time, including those of the workspace members that it depends on."""
        return self.dependencies | self.inherited | self.runtime_dev_dependencies

    @property
    def has_git_dependencies(self) -> bool:
        """Whether any dependency is installed from a Git repository instead of a registry."""
        specifiers = (
            get_nested_mapping(self.package, "dependencies") | get_nested_mapping(self.package, "devDependencies")
        ).values()
        return any(
            isinstance(version_range, str) and _GIT_SPECIFIER.match(version_range) for version_range in specifiers
        )

    @property
    def all_dependencies(self) -> set[str]:
        """The declared production and development dependencies."""
        return self.dependencies | self.dev_dependencies


_GIT_SPECIFIER = re.compile(
    r"git(?:\+|:|@|hub:|lab:)|bitbucket:|[\w-]{1,100}/[\w.-]{1,100}(?:#|$)|https://[^ ]{1,300}\.git(?:#|$)"
)
_TURBO_CONFIGS = ("turbo.json", "turbo.jsonc")
_SKIP_DOWNLOAD_ENV = {
    "cypress": "CYPRESS_INSTALL_BINARY=0",
    "playwright": "PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD=1",
    "puppeteer": "PUPPETEER_SKIP_DOWNLOAD=1",
}
"""Packages that download a browser on install, with the variable that prevents it."""


def read_node_project(files: RepoFiles, root: str, evidence: EvidenceCollector) -> NodeProject | None:
    """Read the package in `root`, or return None without a manifest.

    Raises:
        InvalidComponent: Its manifest or that of its workspace is invalid.
    """
    name = next((name for name in MANIFESTS if files.exists(join_path(root, name))), None)
    if name is None:
        return None
    package = read_json(files, join_path(root, name), strict=True)
    context = _workspace_root(files, root) or root
    project = NodeProject(root, root, context, package, manifest=name)
    project.dependencies = {str(name) for name in get_nested_mapping(package, "dependencies")}
    project.dev_dependencies = {str(name) for name in get_nested_mapping(package, "devDependencies")}
    project.scripts = {
        name: text for name, text in get_nested_mapping(package, "scripts").items() if isinstance(text, str)
    }
    root_package = package if context == root else read_json(files, join_path(context, "package.json"), strict=True)
    _set_package_manager(files, project, root_package)
    project.version = _node_version(files, project, root_package, evidence)
    project.manifests = _install_files(files, project)
    project.has_install_scripts = any(
        hook in get_nested_mapping(owner, "scripts") for owner in (package, root_package) for hook in _INSTALL_SCRIPTS
    )
    shared = get_nested_mapping(root_package, "devDependencies") | get_nested_mapping(root_package, "dependencies")
    turbo_config = next(
        (text for name in _TURBO_CONFIGS if (text := files.text(join_path(context, name))) is not None), None
    )
    project.turbo = "turbo" in shared and turbo_config is not None
    project.turbo_strict_env = '"tasks"' in (turbo_config or "")
    test_only = (
        project.dev_dependencies | set(get_nested_mapping(root_package, "devDependencies"))
    ) - project.dependencies
    test_only |= {"cypress"} & (project.dependencies | set(shared))  # never needed at run time
    project.skip_download_env = tuple(
        _SKIP_DOWNLOAD_ENV[name] for name in sorted(_SKIP_DOWNLOAD_ENV.keys() & test_only)
    )
    project.inherited = _inherited_dependencies(files, project)
    record_dependencies(files, project, evidence)
    return project


def find_parent_dependencies(files: RepoFiles, project: NodeProject) -> dict[str, str]:
    """Return the version range of each package that only a parent directory declares; Node.js resolves these too."""
    if project.context != project.root:
        return {}
    parent = next((each for each in list_parents(project.root) if files.exists(join_path(each, "package.json"))), "")
    package = read_json(files, join_path(parent, "package.json")) if parent else {}
    ranges = {} if has_workspaces(files, parent, package) else get_nested_mapping(package, "dependencies")
    return {str(name): str(wanted) for name, wanted in ranges.items() if name not in project.all_dependencies}


def _inherited_dependencies(files: RepoFiles, project: NodeProject) -> set[str]:
    """Return the dependencies of the workspace members that the project depends on transitively."""
    if project.context == project.root:
        return set()
    members = files.memoize(f"node members {project.context}", lambda: _workspace_members(files, project.context))
    visited, pending = set[str](), [project.dependencies]
    while pending:
        for name in (pending.pop() & members.keys()) - visited:
            visited.add(name)
            pending.append({str(each) for each in get_nested_mapping(members[name], "dependencies")})
    return {str(each) for name in visited for each in get_nested_mapping(members[name], "dependencies")}


def _workspace_members(files: RepoFiles, context: str) -> dict[str, dict[str, Any]]:
    paths = files.find_by_name(("package.json",), context, 4)[:MAX_MEMBERS]
    return {get_nested_string(found, "name") or path: found for path in paths if (found := read_json(files, path))}


def has_workspaces(files: RepoFiles, root: str, package: dict[str, Any]) -> bool:
    """Return whether `root` declares workspace members. A `pnpm-workspace.yaml` may hold only settings."""
    return "workspaces" in package or _PNPM_MEMBERS.search(_read_pnpm_workspace(files, root)) is not None


def _workspace_root(files: RepoFiles, root: str) -> str | None:
    """Return the nearest parent whose workspaces include `root`, unless `root` has its own lock file."""
    has_lock = any(lock in list_file_names(files, root) for _, lock in _LOCK_FILES)
    for directory in () if has_lock else list_parents(root):
        patterns = (pattern.removeprefix("./").rstrip("/") for pattern in _workspace_patterns(files, directory))
        if any(fnmatchcase(strip_root_prefix(directory, root), pattern) for pattern in patterns):
            return directory
    return None


def _workspace_patterns(files: RepoFiles, directory: str) -> list[str]:
    declared = read_json(files, join_path(directory, "package.json")).get("workspaces")
    listed = get_string_list(declared) + get_string_list(get_nested_mapping(declared).get("packages"))
    return listed + re.findall(
        r"^[ \t]*-[ \t]*[\"']?([^\"'\s#]+)[\"']?[ \t]*$", _read_pnpm_workspace(files, directory), re.MULTILINE
    )


def _read_pnpm_workspace(files: RepoFiles, directory: str) -> str:
    return (files.text(join_path(directory, "pnpm-workspace.yaml")) or "")[:50_000]


_PNPM_MEMBERS = re.compile(r"^packages:[^\n]{0,200}(?:-|\n\s{0,9}-|\n\s{0,9}#[^\n]{0,200}\n|\[)", re.MULTILINE)


def _set_package_manager(files: RepoFiles, project: NodeProject, root_package: dict[str, Any]) -> None:
    """Set the package manager from `packageManager`, else from the lock file.

    The exact version is kept, because any other version would download the requested one.
    """
    file_names = list_file_names(files, project.context)
    declared = re.match(
        r"(npm|pnpm|yarn|bun)@(\d+(?:\.\d+){0,2})", get_nested_string(root_package, "packageManager") or ""
    )
    locks = [(manager, lock) for manager, lock in _LOCK_FILES if lock in file_names]
    if declared:
        project.manager, project.manager_version = declared[1], declared[2]
        project.lock = next((lock for manager, lock in locks if manager == declared[1]), None)
    elif locks:
        project.manager, project.lock = locks[0]
    elif "pnpm-workspace.yaml" in file_names:
        project.manager = "pnpm"
    if not project.manager_version and project.lock:
        project.manager_version = _manager_version_from_lock(
            files.text(join_path(project.context, project.lock)) or "", project.manager, file_names
        )


def _manager_version_from_lock(text: str, manager: str, file_names: frozenset[str]) -> str:
    if manager == "pnpm":
        found = re.search(r"lockfileVersion:\s*[\"']?(\d+)", text[:500])
        return _PNPM_BY_LOCKFILE_VERSION.get(found[1] if found else "", "9")
    if manager == "yarn":
        found = re.search(r"__metadata:\s+version: (\d+)", text[:2000])
        return _YARN_BY_LOCKFILE_VERSION.get(found[1], "4") if found else "4" if ".yarnrc.yml" in file_names else "1"
    return ""


def _node_version(
    files: RepoFiles, project: NodeProject, root_package: dict[str, Any], evidence: EvidenceCollector
) -> int:
    paths = [
        join_path(f, n) for f in dict.fromkeys((project.root, project.context)) for n in (".nvmrc", ".node-version")
    ]
    ranges = [(path, files.text(path) or "") for path in paths]
    ranges += [
        (project.manifest_path, get_nested_string(owner, "engines", "node") or "")
        for owner in (project.package, root_package)
    ]
    if last := _max_version_for_node_sass(project):
        evidence.add("version", last, project.manifest_path)
        return last
    if _needs_legacy_openssl(project) and not any(
        int(n) > _LAST_LEGACY_OPENSSL_NODE for _, w in ranges for n in _MAJOR.findall(w)
    ):
        evidence.add("version", _LAST_LEGACY_OPENSSL_NODE, project.manifest_path)
        return _LAST_LEGACY_OPENSSL_NODE
    for path, version_range in ranges:
        if version := nearest_node_version(version_range):
            evidence.add("version", version, path, find_line_number(files.text(path), version_range.strip()))
            return version
    return DEFAULT_VERSION


def _max_version_for_node_sass(project: NodeProject) -> int | None:
    """Return the newest Node.js version with a prebuilt binary of the project's `node-sass`.

    Building `node-sass` from source needs Python 2.
    """
    declared = get_nested_mapping(project.package, "dependencies") | get_nested_mapping(
        project.package, "devDependencies"
    )
    major = _MAJOR.search(str(declared.get("node-sass", "")))
    return _NODE_BY_NODE_SASS.get(int(major[1])) if major else None


_NODE_BY_NODE_SASS = {
    4: 14,
    5: 14,
    6: 16,
    7: 16,
    8: 18,
}  # https://github.com/sass/node-sass#node-version-support-policy
_MAJOR = re.compile(r"(?<![\d.])v?(\d{1,2})(?![\d])")
_LAST_LEGACY_OPENSSL_NODE = 16
_FIRST_OPENSSL3_MAJOR = {
    "@angular-devkit/build-angular": 12,
    "@vue/cli-service": 5,
    "gatsby": 4,
    "laravel-mix": 6,
    "next": 12,
    "nuxt": 3,
    "react-scripts": 5,
    "webpack": 5,
}


def _needs_legacy_openssl(project: NodeProject) -> bool:
    """Return whether the build tools use hash functions that Node.js 17 removed, and can run on Node.js 16.

    Newer package managers need a newer Node.js.
    """
    declared = get_nested_mapping(project.package, "dependencies") | get_nested_mapping(
        project.package, "devDependencies"
    )
    majors = {name: _MAJOR.search(str(declared[name])) for name in _FIRST_OPENSSL3_MAJOR.keys() & declared.keys()}
    if any("openssl-legacy-provider" in script for script in project.scripts.values()):
        return False  # Node.js 16 rejects this flag.
    old = any(found and 0 < int(found[1]) < _FIRST_OPENSSL3_MAJOR[name] for name, found in majors.items())
    return old and (project.manager == "npm" or (project.manager == "yarn" and project.manager_version in ("", "1")))


def nearest_node_version(version_range: str) -> int | None:
    """Return the major version for `20`, `v20.1.0`, `>=18`, `^20 || ^22` or `lts/iron`; None if unspecified."""
    lts = {"argon": 18, "hydrogen": 18, "iron": 20, "jod": 22, "krypton": 24}.get(
        version_range.strip().removeprefix("lts/").lower()
    )
    if lts:
        return lts
    numbers = [int(found) for found in re.findall(r"(?<![\d.])v?(\d{1,2})(?:\.[\dx*]+)*", version_range[:200])]
    if not numbers:
        return None
    if ">" in version_range and "<" not in version_range:
        return max(DEFAULT_VERSION, min(VERSIONS, key=lambda v: (v < min(numbers), v)))
    exact = [number for number in numbers if number in VERSIONS]
    return max(exact) if exact else min(VERSIONS, key=lambda v: (abs(v - numbers[0]), v))


def _install_files(files: RepoFiles, project: NodeProject) -> tuple[str, ...]:
    """Return the files that installing reads, relative to the context: manifests, lock file, config, patches."""
    context, file_names = project.context, list_file_names(files, project.context)
    candidates = (
        project.manifest,
        project.lock,
        ".npmrc",
        ".yarnrc.yml",
        ".yarnrc",
        "pnpm-workspace.yaml",
        "bunfig.toml",
    )
    found = [name for name in candidates if name and name in file_names]
    if project.manager == "yarn":
        found += [path for path in (".yarn/releases", ".yarn/plugins") if files.paths(join_path(context, path), 1)]
    found += ["patches"] if files.paths(join_path(context, "patches"), 1) else []
    # Prisma generates its client from the schema during installation.
    nested = files.find_by_suffix((".prisma",), context, 8)
    if context != project.root or has_workspaces(files, project.root, project.package):
        nested += [path for path in files.find_by_name(("package.json",), context, 4) if dirname(path) != context]
    found += [strip_root_prefix(context, path) for path in nested[:MAX_MEMBERS]]
    return tuple(found)


def record_dependencies(files: RepoFiles, project: NodeProject, evidence: EvidenceCollector) -> None:
    """Record each production dependency with its manifest line."""
    text = files.text(project.manifest_path)
    for name in sorted(project.dependencies):
        evidence.add("dependencies", name, project.manifest_path, find_line_number(text, f'"{name}"'))
