"""What `package.json` and the files around it declare."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from posixpath import dirname
from typing import Any

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.manifests import join, line_of, names, read_json, strings, table, text_at
from iarnet.analysis.ecosystems.notes import Notes

VERSIONS = (18, 20, 22, 24)
DEFAULT_VERSION = 22
MAX_MEMBERS = 80
MANIFESTS = ("package.json", "package.json5")
"""pnpm reads the second one, too (https://pnpm.io/package_json)."""

_LOCKS = (
    ("pnpm", "pnpm-lock.yaml"),
    ("bun", "bun.lock"),
    ("bun", "bun.lockb"),
    ("yarn", "yarn.lock"),
    ("npm", "package-lock.json"),
    ("npm", "npm-shrinkwrap.json"),
)
_PNPM_OF_LOCK = {"5": "7", "6": "8", "9": "9"}
_LIFECYCLE = ("preinstall", "install", "postinstall", "prepare")


@dataclass
class NodeProject:
    """`context` is the folder with the lock file: `root` itself, or the workspace that it belongs to. `release` is
    the package manager's version where it matters. `early`: installing runs scripts of the repository. `misplaced`:
    dependencies for development that the program loads. `build`: the command that the workspace builds it by, whose
    manifest is also its own. `strict`: Turborepo hides from builds what its configuration does not list."""

    root: str
    context: str
    package: dict[str, Any]
    manager: str = "npm"
    release: str = ""
    lock: str | None = None
    version: int = DEFAULT_VERSION
    dependencies: set[str] = field(default_factory=set)
    development: set[str] = field(default_factory=set)
    scripts: dict[str, str] = field(default_factory=dict)
    manifests: tuple[str, ...] = ()
    early: bool = False
    turbo: bool = False
    strict: bool = False
    skips: tuple[str, ...] = ()
    manifest: str = "package.json"
    inherited: set[str] = field(default_factory=set)
    misplaced: frozenset[str] = frozenset()
    build: str = ""

    @property
    def path(self) -> str:
        return join(self.home, self.manifest)

    @property
    def home(self) -> str:
        """Where it is built and started."""
        return self.context if self.build else self.root

    @property
    def reached(self) -> set[str]:
        """With the dependencies of the members of the workspace that the program is made of."""
        return self.dependencies | self.inherited | self.misplaced

    @property
    def from_git(self) -> bool:
        """Whether a package comes from a repository instead of a registry."""
        asked = (table(self.package, "dependencies") | table(self.package, "devDependencies")).values()
        return any(isinstance(wish, str) and _REPOSITORY.match(wish) for wish in asked)

    @property
    def everything(self) -> set[str]:
        return self.dependencies | self.development


_REPOSITORY = re.compile(
    r"git(?:\+|:|@|hub:|lab:)|bitbucket:|[\w-]{1,100}/[\w.-]{1,100}(?:#|$)|https://[^ ]{1,300}\.git(?:#|$)"
)
_TURBO = ("turbo.json", "turbo.jsonc")
_SKIPPED = {
    "cypress": "CYPRESS_INSTALL_BINARY=0",
    "playwright": "PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD=1",
    "puppeteer": "PUPPETEER_SKIP_DOWNLOAD=1",
}
"""Browsers that the installation would download for tests alone, and the setting that spares each."""


def read_project(files: Files, root: str, notes: Notes) -> NodeProject | None:
    """None without a `package.json` in `root`; an unreadable one counts as empty."""
    name = next((name for name in MANIFESTS if files.exists(join(root, name))), None)
    if name is None:
        return None
    package = read_json(files, join(root, name), own=True)
    context = _workspace(files, root) or root
    project = NodeProject(root, context, package, manifest=name)
    project.dependencies = {str(name) for name in table(package, "dependencies")}
    project.development = {str(name) for name in table(package, "devDependencies")}
    project.scripts = {name: text for name, text in table(package, "scripts").items() if isinstance(text, str)}
    top = package if context == root else read_json(files, join(context, "package.json"), own=True)
    _choose_manager(files, project, top)
    project.version = _version(files, project, top, notes)
    project.manifests = _manifests(files, project)
    project.early = any(hook in table(owner, "scripts") for owner in (package, top) for hook in _LIFECYCLE)
    shared = table(top, "devDependencies") | table(top, "dependencies")
    configured = next((text for name in _TURBO if (text := files.text(join(context, name))) is not None), None)
    project.turbo = "turbo" in shared and configured is not None
    project.strict = '"tasks"' in (configured or "")
    tested = (project.development | set(table(top, "devDependencies"))) - project.dependencies
    tested |= {"cypress"} & (project.dependencies | set(shared))  # of no use to a program
    project.skips = tuple(_SKIPPED[name] for name in sorted(_SKIPPED.keys() & tested))
    project.inherited = _inherited(files, project)
    note_dependencies(files, project, notes)
    return project


def above(files: Files, project: NodeProject) -> dict[str, str]:
    """Packages that the manifest above a project names, and its own doesn't: Node finds them there, too."""
    if project.root == "." or project.context != project.root:
        return {}
    folders = [folder for folder in _upwards(dirname(project.root)) if files.exists(join(folder, "package.json"))]
    package = read_json(files, join(folders[0], "package.json")) if folders else {}
    wishes = {} if has_workspaces(files, ".", package) else table(package, "dependencies")
    return {str(name): str(wish) for name, wish in wishes.items() if name not in project.everything}


def _upwards(folder: str) -> Iterator[str]:
    while folder:
        yield folder
        folder = dirname(folder)
    yield "."


def _inherited(files: Files, project: NodeProject) -> set[str]:
    """Of members of the same workspace, by the names that they have there, directly or not."""
    if project.context == project.root:
        return set()
    members = files.once(f"node members {project.context}", lambda: _members(files, project.context))
    seen, waiting = set[str](), [project.dependencies]
    while waiting:
        for name in (waiting.pop() & members.keys()) - seen:
            seen.add(name)
            waiting.append({str(each) for each in table(members[name], "dependencies")})
    return {str(each) for name in seen for each in table(members[name], "dependencies")}


def _members(files: Files, context: str) -> dict[str, dict[str, Any]]:
    paths = files.named(("package.json",), context, 4)[:MAX_MEMBERS]
    return {text_at(found, "name") or path: found for path in paths if (found := read_json(files, path))}


def has_workspaces(files: Files, root: str, package: dict[str, Any]) -> bool:
    """pnpm keeps its settings in the file that names the members, too."""
    return "workspaces" in package or _PNPM_MEMBERS.search(_pnpm(files, root)) is not None


def _workspace(files: Files, root: str) -> str | None:
    """The nearest folder above whose workspaces include `root`, unless `root` has a lock file of its own."""
    if root == "." or any(lock in names(files, root) for _, lock in _LOCKS):
        return None
    folder = root
    while folder not in ("", "."):
        folder = dirname(folder) or "."
        inside = root if folder == "." else root[len(folder) + 1 :]
        if any(fnmatchcase(inside, pattern.removeprefix("./").rstrip("/")) for pattern in _patterns(files, folder)):
            return folder
    return None


def _patterns(files: Files, folder: str) -> list[str]:
    declared = read_json(files, join(folder, "package.json")).get("workspaces")
    listed = strings(declared) + strings(table(declared).get("packages"))
    return listed + re.findall(r"^[ \t]*-[ \t]*[\"']?([^\"'\s#]+)[\"']?[ \t]*$", _pnpm(files, folder), re.MULTILINE)


def _pnpm(files: Files, folder: str) -> str:
    return (files.text(join(folder, "pnpm-workspace.yaml")) or "")[:50_000]


_PNPM_MEMBERS = re.compile(r"^packages:[^\n]{0,200}(?:-|\n\s{0,9}-|\n\s{0,9}#[^\n]{0,200}\n|\[)", re.MULTILINE)


def _choose_manager(files: Files, project: NodeProject, top: dict[str, Any]) -> None:
    """`packageManager` decides, then the lock file. Any other release would fetch the one that is asked for."""
    present = names(files, project.context)
    asked = re.match(r"(npm|pnpm|yarn|bun)@(\d+(?:\.\d+){0,2})", text_at(top, "packageManager") or "")
    locks = [(manager, lock) for manager, lock in _LOCKS if lock in present]
    if asked:
        project.manager, project.release = asked[1], asked[2]
        project.lock = next((lock for manager, lock in locks if manager == asked[1]), None)
    elif locks:
        project.manager, project.lock = locks[0]
    elif "pnpm-workspace.yaml" in present:
        project.manager = "pnpm"
    if not project.release and project.lock:
        project.release = _major_of_lock(
            files.text(join(project.context, project.lock)) or "", project.manager, present
        )


def _major_of_lock(text: str, manager: str, present: frozenset[str]) -> str:
    if manager == "pnpm":
        found = re.search(r"lockfileVersion:\s*[\"']?(\d+)", text[:500])
        return _PNPM_OF_LOCK.get(found[1] if found else "", "9")
    if manager == "yarn":
        return "4" if "__metadata:" in text[:2000] or ".yarnrc.yml" in present else "1"
    return ""


def _version(files: Files, project: NodeProject, top: dict[str, Any], notes: Notes) -> int:
    places = [join(f, n) for f in dict.fromkeys((project.root, project.context)) for n in (".nvmrc", ".node-version")]
    wishes = [(path, files.text(path) or "") for path in places]
    wishes += [(project.path, text_at(owner, "engines", "node") or "") for owner in (project.package, top)]
    if last := _last_compiled(project):
        notes.clue("version", last, project.path)
        return last
    if _hashes_as_before(project) and not any(int(n) > _LAST_BEFORE for _, w in wishes for n in _MAJOR.findall(w)):
        notes.clue("version", _LAST_BEFORE, project.path)
        return _LAST_BEFORE
    for path, wish in wishes:
        if version := nearest_version(wish):
            notes.clue("version", version, path, line_of(files.text(path), wish.strip()))
            return version
    return DEFAULT_VERSION


def _last_compiled(project: NodeProject) -> int | None:
    """The last Node that there is a compiled `node-sass` of its version for. Its sources need Python 2."""
    declared = table(project.package, "dependencies") | table(project.package, "devDependencies")
    major = _MAJOR.search(str(declared.get("node-sass", "")))
    return _SASS.get(int(major[1])) if major else None


_SASS = {4: 14, 5: 14, 6: 16, 7: 16, 8: 18}  # https://github.com/sass/node-sass#node-version-support-policy
_MAJOR = re.compile(r"(?<![\d.])v?(\d{1,2})(?![\d])")
_LAST_BEFORE = 16
_SINCE = {
    "@angular-devkit/build-angular": 12,
    "@vue/cli-service": 5,
    "gatsby": 4,
    "laravel-mix": 6,
    "next": 12,
    "nuxt": 3,
    "react-scripts": 5,
    "webpack": 5,
}


def _hashes_as_before(project: NodeProject) -> bool:
    """Older versions build with hashes that Node has no more since version 17. Newer managers need a newer Node."""
    declared = table(project.package, "dependencies") | table(project.package, "devDependencies")
    majors = {name: _MAJOR.search(str(declared[name])) for name in _SINCE.keys() & declared.keys()}
    if any("openssl-legacy-provider" in script for script in project.scripts.values()):
        return False  # Node 16 refuses what makes newer ones do it.
    old = any(found and 0 < int(found[1]) < _SINCE[name] for name, found in majors.items())
    return old and (project.manager == "npm" or (project.manager == "yarn" and project.release in ("", "1")))


def nearest_version(wish: str) -> int | None:
    """The major version to use for `20`, `v20.1.0`, `>=18`, `^20 || ^22`, `lts/iron`; None when nothing is said."""
    named = {"argon": 18, "hydrogen": 18, "iron": 20, "jod": 22, "krypton": 24}.get(
        wish.strip().removeprefix("lts/").lower()
    )
    if named:
        return named
    numbers = [int(found) for found in re.findall(r"(?<![\d.])v?(\d{1,2})(?:\.[\dx*]+)*", wish[:200])]
    if not numbers:
        return None
    if ">" in wish and "<" not in wish:
        return max(DEFAULT_VERSION, min(VERSIONS, key=lambda v: (v < min(numbers), v)))
    exact = [number for number in numbers if number in VERSIONS]
    return max(exact) if exact else min(VERSIONS, key=lambda v: (abs(v - numbers[0]), v))


def _manifests(files: Files, project: NodeProject) -> tuple[str, ...]:
    """What an installation reads, relative to the context: manifests of all workspaces, lock, settings, patches."""
    context, present = project.context, names(files, project.context)
    own = (project.manifest, project.lock, ".npmrc", ".yarnrc.yml", ".yarnrc", "pnpm-workspace.yaml", "bunfig.toml")
    found = [name for name in own if name and name in present]
    if project.manager == "yarn":
        found += [path for path in (".yarn/releases", ".yarn/plugins") if files.paths(join(context, path), 1)]
    found += ["patches"] if files.paths(join(context, "patches"), 1) else []
    # From it Prisma makes its client while it is installed.
    below = files.ending((".prisma",), context, 8)
    if context != project.root or has_workspaces(files, project.root, project.package):
        below += [path for path in files.named(("package.json",), context, 4) if dirname(path) != context]
    found += [path if context == "." else path[len(context) + 1 :] for path in below[:MAX_MEMBERS]]
    return tuple(found)


def note_dependencies(files: Files, project: NodeProject, notes: Notes) -> None:
    text = files.text(project.path)
    for name in sorted(project.dependencies):
        notes.clue("dependencies", name, project.path, line_of(text, f'"{name}"'))
