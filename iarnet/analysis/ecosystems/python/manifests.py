"""Reading of Python manifests: dependencies, package manager, Python version and console scripts."""

import ast
import configparser
import re
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from posixpath import commonpath, relpath
from typing import Any

from packaging.requirements import InvalidRequirement, Requirement
from packaging.specifiers import InvalidSpecifier, SpecifierSet
from packaging.utils import canonicalize_name

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.local_packages import find_local_packages
from iarnet.analysis.ecosystems.manifests import (
    find_line_number,
    get_nested_mapping,
    get_nested_string,
    get_string_list,
    join_path,
    list_file_names,
    list_parents,
    read_toml,
    strip_root_prefix,
)
from iarnet.analysis.ecosystems.python.hosting_metadata import read_huggingface_space_config
from iarnet.analysis.ecosystems.python.syntax_recovery import parse_with_syntax_recovery
from iarnet.analysis.ecosystems.python.version_caps import version_caps_from_pins
from iarnet.analysis.ecosystems.python.wheel_availability import max_python_with_wheels

MANIFESTS = ("pyproject.toml", "requirements.txt", "Pipfile", "setup.py", "setup.cfg", "manage.py")
VERSIONS = ("3.7", "3.8", "3.9", "3.10", "3.11", "3.12", "3.13", "3.14")
DEFAULT_VERSION = "3.12"
_MAX_LINE_CHARS, _MAX_LINES = 2_000, 5_000

REQUIREMENT_FILES = re.compile(r"requirements.*\.(txt|in)")
_PREFERRED_REQUIREMENTS = (
    "requirements.txt", "requirements-prod.txt", "requirements/prod.txt", "requirements/production.txt",
    "requirements/base.txt", "requirements/common.txt", "requirements.in",
)  # fmt: skip
_DEV_REQUIREMENTS = re.compile(r"[/._-](?:dev|develop|development|tests?|testing|docs?|rtd|lint|ci)(?=[/._-])")
_SCM_VERSION_VARIABLES = {
    "setuptools-scm": "SETUPTOOLS_SCM_PRETEND_VERSION", "hatch-vcs": "SETUPTOOLS_SCM_PRETEND_VERSION",
    "flit-scm": "SETUPTOOLS_SCM_PRETEND_VERSION", "pbr": "PBR_VERSION", "pdm-backend": "PDM_BUILD_SCM_VERSION",
    "poetry-dynamic-versioning": "POETRY_DYNAMIC_VERSIONING_BYPASS",
    "uv-dynamic-versioning": "UV_DYNAMIC_VERSIONING_BYPASS",
}  # fmt: skip
"""Build tools that derive the version from Git tags, with the variable that sets it without a Git history."""
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
_PINNED = re.compile(r"\s*[\w.-]+\s*(?:===?[^*,]*$|@ )")
_EGG = re.compile(r"[#&]egg=([A-Za-z0-9._-]+)")


@dataclass
class PythonProject:
    """A Python project as its manifests describe it.

    `manager` installs from `lock`; without a lock file from `requirements`, or else from `inline_requirements`.

    Attributes:
        requirements: The requirements file to pass to pip.
        inline_requirements: Requirement strings from other manifests, or inferred from imports.
        requirement_lines: The lines of the requirements files.
        extra_requirements: Packages and version caps that the manifests omit.
        packaged: The project itself is an installable package.
        has_manifest: Any manifest exists.
        install_files: The files that installing needs.
        vcs: A dependency is installed from Git.
        hashed: The requirements file has hashes, so it must list every package.
        scm_version_vars: The variables that replace a version derived from Git tags.
        context: The root of the uv workspace, in which the project has the name `member`; or the directory that
            also holds `local_packages`.
        local_packages: The repository's packages that the project depends on transitively, relative to it.
    """

    manager: str = "pip"
    version: str = DEFAULT_VERSION
    lock: str | None = None
    requirements: str | None = None
    inline_requirements: list[str] = field(default_factory=list)
    requirement_lines: list[str] = field(default_factory=list)
    extra_requirements: tuple[str, ...] = ()
    dependencies: set[str] = field(default_factory=set)
    scripts: dict[str, str] = field(default_factory=dict)
    packaged: bool = False
    has_manifest: bool = False
    install_files: list[str] = field(default_factory=list)
    vcs: bool = False
    hashed: bool = False
    scm_version_vars: tuple[str, ...] = ()
    context: str | None = None
    member: str | None = None
    local_packages: tuple[str, ...] = ()

    @property
    def is_locked(self) -> bool:
        """Whether a lock file, or a requirements file like those of `pip freeze` and pip-compile, sets every version.

        Without hashes, an extra needs the resolver, because `pip check` does not notice its missing packages.
        """
        lines = self.requirement_lines
        return bool(self.lock or self.member or self.hashed or (lines and all(map(_PINNED.match, lines))))


def read_python_project(files: RepoFiles, root: str, evidence: EvidenceCollector) -> PythonProject:
    """Read all manifests in `root`; `has_manifest` is false if there are none.

    Raises:
        InvalidComponent: `pyproject.toml` or the Pipfile is invalid.
    """
    project, file_names = PythonProject(), list_file_names(files, root)
    document = read_toml(files, join_path(root, "pyproject.toml"), strict=True)
    project.has_manifest = bool(file_names & set(MANIFESTS)) or any(
        REQUIREMENT_FILES.fullmatch(name) for name in file_names
    )
    _read_pyproject(document, project)
    _read_pipfile(read_toml(files, join_path(root, "Pipfile"), strict=True), project)
    installed = _read_setup(files, root, project)
    _read_requirements(files, root, project, evidence)
    project.inline_requirements += [] if project.requirements else installed
    _set_package_manager(document, file_names, project)
    _apply_uv_workspace(files, root, document, project)
    _add_local_packages(files, root, project)
    space = read_huggingface_space_config(files, root)
    implicit = [space.requirement] if space and space.sdk not in project.dependencies else []
    project.dependencies |= {name for line in implicit for name in parse_requirement_names(line)}
    lines = [*project.requirement_lines, *project.inline_requirements, *implicit] if project.lock is None else []
    last, project.extra_requirements = max_python_with_wheels(lines), (*implicit, *version_caps_from_pins(lines))
    project.version = _python_version(files, root, document, evidence, f"3.{last}" if last else DEFAULT_VERSION)
    return project


def parse_requirement_names(line: str) -> set[str]:
    """Return the normalized name in a requirement line, also with each extra (`celery[redis]`).

    The set is empty for options, comments and paths.
    """
    text = re.sub(r"(^|\s)#.*", "", line).split(" --hash")[0].strip().rstrip("\\").strip()
    if egg := _EGG.search(text):
        return {canonicalize_name(egg[1])}
    if not text or text.startswith(("-", ".", "/")) or "://" in text.split("@")[0]:
        return set()
    try:
        requirement = Requirement(text)
    except InvalidRequirement:
        found = _NAME.match(text)
        return {canonicalize_name(found[0])} if found else set()
    name = canonicalize_name(requirement.name)
    return {name, *(f"{name}[{extra}]" for extra in requirement.extras)}


def _read_requirements(files: RepoFiles, root: str, project: PythonProject, evidence: EvidenceCollector) -> None:
    """Read the main requirements file. Development files are ignored if another manifest has dependencies."""
    present = files.find_by_suffix((".txt", ".in"), root, 2)
    local = [strip_root_prefix(root, path) for path in present]
    selected = next((name for name in _PREFERRED_REQUIREMENTS if name in local), None)
    others = [name for name in sorted(local) if REQUIREMENT_FILES.fullmatch(name)]
    if project.dependencies:
        others = [name for name in others if not _DEV_REQUIREMENTS.search(name)]
    selected = selected or next(iter(others), None)
    if selected is None:
        return
    project.requirements, project.install_files = selected, []
    _read_requirements_file(files, root, selected, project, evidence)
    portable = [line for line in project.requirement_lines if not _HOST_ONLY_PACKAGE.match(line)]
    has_options = re.search(r"(?m)(?:^|\s)--?[a-z]|^\.", files.text(join_path(root, selected)) or "")
    if portable != project.requirement_lines and not has_options:
        project.requirements = None
        project.inline_requirements = [re.split(r"\s#", line)[0].strip() for line in portable]


_HOST_ONLY_PACKAGE = re.compile(
    r"(?i)(?:pywin32|pypiwin32|pywinpty|twisted[_-]iocpsupport|windows[_-]curses|pkg[_-]resources)(?![\w-])[^;]*$"
)
"""A line that `pip freeze` writes on Windows or Debian, and that cannot be installed in an image."""


def _read_requirements_file(
    files: RepoFiles, root: str, name: str, project: PythonProject, evidence: EvidenceCollector
) -> None:
    """Read a requirements file and its includes, each once and none outside `root`."""
    if name in project.install_files or len(project.install_files) > 30:
        return
    text = files.text(join_path(root, name))
    if text is None:
        evidence.warn("missing-file", f"The included requirements file {name} does not exist.", join_path(root, name))
        return
    project.install_files.append(name)
    project.hashed = project.hashed or "--hash=" in text
    for number, line in enumerate(text.splitlines()[:_MAX_LINES], start=1):
        if len(line) > _MAX_LINE_CHARS:
            continue
        project.vcs = project.vcs or "git+" in line
        included = re.match(r"\s*(?:-r|-c|--requirement|--constraint)[ =]\s*(\S+)", line)
        if included and (path := _resolve_include(name, included[1])):
            _read_requirements_file(files, root, path, project, evidence)
        elif packages := parse_requirement_names(line):
            project.requirement_lines.append(line)
            project.dependencies |= packages
            evidence.add("dependencies", min(packages, key=len), join_path(root, name), number)


def _resolve_include(name: str, other: str) -> str | None:
    directory = name.rpartition("/")[0]
    parts: list[str] = directory.split("/") if directory else []
    for part in other.split("/"):
        if part == "..":
            if not parts:
                return None
            parts.pop()
        elif part not in ("", "."):
            parts.append(part)
    return "/".join(parts) or None


def _read_pyproject(document: dict[str, Any], project: PythonProject) -> None:
    requirements = get_string_list(get_nested_mapping(document, "project").get("dependencies"))
    poetry = get_nested_mapping(document, "tool", "poetry")
    project.inline_requirements += requirements
    project.dependencies |= {name for line in requirements for name in parse_requirement_names(line)}
    project.dependencies |= {
        canonicalize_name(str(n)) for n in get_nested_mapping(poetry, "dependencies") if str(n).lower() != "python"
    }
    scripts = get_nested_mapping(document, "project", "scripts") | get_nested_mapping(poetry, "scripts")
    project.scripts = {name: target for name, target in scripts.items() if isinstance(target, str)}
    not_a_package = (
        poetry.get("package-mode") is False or get_nested_mapping(document, "tool", "uv").get("package") is False
    )
    project.packaged = "build-system" in document and not not_a_package
    builders = {
        name
        for line in get_string_list(get_nested_mapping(document, "build-system").get("requires"))
        for name in parse_requirement_names(line)
    }
    project.scm_version_vars = tuple(
        sorted({_SCM_VERSION_VARIABLES[name] for name in builders & _SCM_VERSION_VARIABLES.keys()})
    )
    project.vcs = project.vcs or any("git+" in line for line in requirements)


def _read_pipfile(document: dict[str, Any], project: PythonProject) -> None:
    for name, constraint in get_nested_mapping(document, "packages").items():
        project.dependencies.add(canonicalize_name(name))
        project.vcs = project.vcs or bool(get_nested_string(constraint, "git"))
        version = constraint if isinstance(constraint, str) else get_nested_string(constraint, "version") or "*"
        project.inline_requirements.append(name + ("" if version == "*" else version))


def _read_setup(files: RepoFiles, root: str, project: PythonProject) -> list[str]:
    lines = _setup_cfg(files.text(join_path(root, "setup.cfg"))) + _setup_py(files.text(join_path(root, "setup.py")))
    project.dependencies |= {name for line in lines for name in parse_requirement_names(line)}
    project.packaged = project.packaged or files.exists(join_path(root, "setup.py"))
    return lines


def _setup_cfg(text: str | None) -> list[str]:
    parser = configparser.RawConfigParser(strict=False)
    try:
        parser.read_string(text or "")
        value = parser.get("options", "install_requires", fallback="")
    except configparser.Error:
        return []
    return [line.strip() for line in value.splitlines() if line.strip()]


def _setup_py(text: str | None) -> list[str]:
    try:
        tree, _ = parse_with_syntax_recovery(text or "")
    except (ValueError, RecursionError, MemoryError):
        return []
    lists = [
        k.value
        for node in ast.walk(tree)
        if isinstance(node, ast.Call)
        for k in node.keywords
        if k.arg == "install_requires"
    ]
    items = [item for value in lists if isinstance(value, ast.List) for item in value.elts]
    return [item.value for item in items if isinstance(item, ast.Constant) and isinstance(item.value, str)]


def _set_package_manager(document: dict[str, Any], file_names: frozenset[str], project: PythonProject) -> None:
    """Set the package manager from the lock file; without one, only Poetry has constraints that pip can't read."""
    for manager, lock, manifest in (
        ("uv", "uv.lock", "pyproject.toml"),
        ("poetry", "poetry.lock", "pyproject.toml"),
        ("pdm", "pdm.lock", "pyproject.toml"),
        ("pipenv", "Pipfile.lock", "Pipfile"),
    ):
        if {lock, manifest} <= file_names:
            project.manager, project.lock, project.install_files = manager, lock, [manifest, lock]
            return
    if project.requirements is None and get_nested_mapping(document, "tool", "poetry", "dependencies"):
        project.manager, project.install_files = "poetry", ["pyproject.toml"]


def _apply_uv_workspace(files: RepoFiles, root: str, document: dict[str, Any], project: PythonProject) -> None:
    """Make a member of a uv workspace install from the workspace root, which has the lock file."""
    name = get_nested_string(document, "project", "name")
    for directory in list_parents(root) if name else ():
        if files.exists(join_path(directory, "uv.lock")):
            workspace = read_toml(files, join_path(directory, "pyproject.toml"))
            members = get_string_list(get_nested_mapping(workspace, "tool", "uv", "workspace").get("members"))
            if any(fnmatchcase(strip_root_prefix(directory, root), pattern) for pattern in members):
                project.manager, project.install_files = "uv", []
                project.context, project.member = directory, name
            return


def _add_local_packages(files: RepoFiles, root: str, project: PythonProject) -> None:
    """Add the repository's packages that the project needs, and widen the build context to hold them."""
    directories = [root]
    for directory in directories:
        package = PythonProject()
        _read_pyproject(read_toml(files, join_path(directory, "pyproject.toml")), package)
        _read_setup(files, directory, package)
        project.dependencies |= package.dependencies
        found = find_local_packages(files, directory, "python", package.dependencies)
        directories += [other for other in found if other not in directories]
    project.local_packages = tuple(f"./{relpath(f'/{other}', f'/{root}')}" for other in directories[1:])
    if project.local_packages and not project.member:
        project.context = commonpath(directories) or "."


def _python_version(
    files: RepoFiles, root: str, document: dict[str, Any], evidence: EvidenceCollector, default: str
) -> str:
    """Return the supported Python version closest to the requested one; `default` if the constraint allows it."""
    for name, requested in _requested_versions(files, root, document, evidence):
        if version := _nearest_version(requested, default):
            path = join_path(root, name)
            evidence.add("version", version, path, find_line_number(files.text(path), requested.split("\n")[0]))
            if re.fullmatch(r"3\.\d+", requested) and requested != version:
                evidence.warn(
                    "version",
                    f"No base image is available for Python {requested}. Using Python {version} instead.",
                    path,
                )
            return version
    return default


def _requested_versions(
    files: RepoFiles, root: str, document: dict[str, Any], evidence: EvidenceCollector
) -> list[tuple[str, str]]:
    pipfile, space = read_toml(files, join_path(root, "Pipfile")), read_huggingface_space_config(files, root)
    found = [
        (".python-version", _extract_version(files.text(join_path(root, ".python-version")))),
        ("runtime.txt", _extract_version(files.text(join_path(root, "runtime.txt")))),
        (
            "Pipfile",
            get_nested_string(pipfile, "requires", "python_full_version")
            or get_nested_string(pipfile, "requires", "python_version"),
        ),
        ("README.md", space.python if space else None),
        ("pyproject.toml", get_nested_string(document, "project", "requires-python")),
        ("pyproject.toml", get_nested_string(document, "tool", "poetry", "dependencies", "python")),
    ]
    return [(name, requested) for name, requested in found if requested]


def _extract_version(text: str | None) -> str | None:
    found = re.search(r"3\.\d+", text or "")
    return found[0] if found else None


def _nearest_version(requested: str, default: str) -> str | None:
    if exact := re.fullmatch(r"(3\.\d{1,2})(\.\d+)?", requested.strip()):
        minor = int(exact[1].split(".")[1])
        return min(VERSIONS, key=lambda v: abs(int(v.split(".")[1]) - minor))
    try:
        allowed = SpecifierSet(re.sub(r"[\^~](?=\d)", ">=", requested))  # Poetry's `^` and `~` are lower bounds too.
    except InvalidSpecifier:
        return None
    compatible = [v for v in VERSIONS if allowed.contains(f"{v}.99") or allowed.contains(v)]
    if not compatible or default in compatible:
        return default if compatible else None
    return compatible[-1] if compatible[-1] < DEFAULT_VERSION or len(compatible[-1]) < 4 else compatible[0]
