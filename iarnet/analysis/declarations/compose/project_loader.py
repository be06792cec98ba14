"""Discovery and loading of the files of a Compose project: overrides, `include` and cross-file `extends`.

Paths in a file are relative to that file's directory. See
https://github.com/compose-spec/compose-spec/blob/main/14-include.md.
"""

import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import reduce

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.compose.merge import merge_compose_definitions
from iarnet.analysis.declarations.compose.secret_variables import check_secret_usage
from iarnet.analysis.declarations.interpolation import VariableInterpolator, read_env_file
from iarnet.analysis.declarations.yaml_tree import YamlNode, load_yaml
from iarnet.analysis.directory_roles import DEPLOYMENT_DIRS, is_auxiliary_dir

COMPOSE_FILE_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
_SECTIONS = ("services", "networks", "volumes", "secrets", "configs", "models")
_MAX_FILES = 30
_BUILD_FILE_NAMES = (
    "compose.build.yaml",
    "compose.build.yml",
    "docker-compose.build.yaml",
    "docker-compose.build.yml",
)
"""Companion files that add `build` sections to a Compose file that pulls its images from a registry."""
_OVERRIDE_FILE_NAMES = ("compose.override.yaml", "compose.override.yml", "docker-compose.override.yaml",
              "docker-compose.override.yml")  # fmt: skip

ComposeProject = dict[str, dict[str, YamlNode]]
"""Definitions by top-level section and name."""


def find_sample_compose_file(files: RepoFiles) -> str | None:
    """Find a top-level Compose file meant to be copied, such as `compose.example.yml`.

    A file that bind-mounts the source code is for development and does not count.
    """
    paths = files.paths(files.base, 1)
    by_suffix = {found[1]: path for path in paths if (found := _SAMPLE_FILE.fullmatch(posixpath.basename(path)))}
    path = next((by_suffix[suffix] for suffix in _SAMPLE_SUFFIXES if suffix in by_suffix), None)
    return None if path is None or _MOUNTS_CODE.search(files.text(path) or "") else path


_SAMPLE_SUFFIXES = ("example", "sample", "template", "dist", "default", "server", "selfhosted", "self-hosted")
_MOUNTS_CODE = re.compile(r"^[ \t]{1,40}-[ \t]{1,9}[\"']?\./?:/", re.MULTILINE)
_SAMPLE_FILE = re.compile(rf"(?:docker-)?compose[.-]({'|'.join(_SAMPLE_SUFFIXES)})\.ya?ml")


def find_deployment_compose_file(files: RepoFiles) -> str | None:
    """Find the Compose file in the only deployment directory that has one, or else in `src`."""
    found = files.find_by_name(COMPOSE_FILE_NAMES, depth=2)
    directories = {posixpath.dirname(files.strip_base(path)): path for path in reversed(found)}
    deployment_dirs = [directory for directory in directories if directory.lower() in DEPLOYMENT_DIRS]
    return directories[deployment_dirs[0]] if len(deployment_dirs) == 1 else directories.get("src")


def find_subproject_compose_file(files: RepoFiles) -> str | None:
    """Find the Compose file of the only directory that has one, such as a backend next to a front end."""
    local = {files.strip_base(path): path for path in files.find_by_name(COMPOSE_FILE_NAMES, depth=4)}
    found = [path for path in local if not is_auxiliary_dir(posixpath.dirname(path))]
    found = [path for path in found if path.count("/") == 1] or found
    return local[found[0]] if len({posixpath.dirname(path) for path in found}) == 1 else None


def find_override_files(files: RepoFiles, path: str) -> list[str]:
    """Find the override files that are merged into the Compose file at `path` unless files are selected."""
    candidates = (posixpath.join(posixpath.dirname(path), name) for name in _OVERRIDE_FILE_NAMES)
    return [candidate for candidate in candidates if files.exists(candidate)]


@dataclass
class ComposeProjectLoader:
    """Loads and caches the files of a Compose project. Each is interpolated once, before it is read."""

    files: RepoFiles
    interpolation: VariableInterpolator
    loaded: dict[str, YamlNode] = field(default_factory=dict)

    def load_project(self, path: str) -> ComposeProject:
        """Load the project as `docker compose up` sees it. Raises `InvalidComponent` with file and line."""
        found = self._load_with_includes(path, (), self.interpolation)
        for override in find_override_files(self.files, path):
            found = _merge_projects(found, self._load_with_includes(override, (), self.interpolation))
        for name in _BUILD_FILE_NAMES:
            build_file = posixpath.join(posixpath.dirname(path), name)
            if self.files.exists(build_file):
                self._add_build_sections(
                    found["services"], self._load_with_includes(build_file, (), self.interpolation)["services"]
                )
        return found

    def load_selected_files(self, paths: Sequence[str]) -> ComposeProject:
        """Load and merge exactly these files, as `docker compose -f` does: all paths are relative to the first."""
        directory = posixpath.dirname(paths[0])
        projects = [self._load_with_includes(path, (), self.interpolation, directory) for path in paths]
        return reduce(_merge_projects, projects)

    def _add_build_sections(self, services: dict[str, YamlNode], built: dict[str, YamlNode]) -> None:
        for name, node in built.items():
            existing = services[name].mapping(name) if name in services else {}
            build = node.mapping(name).get("build")
            if build and "image" in existing and "build" not in existing:
                services[name] = YamlNode({**existing, "build": build}, services[name].path, services[name].line)

    def _resolve_extends(
        self,
        name: str,
        services: dict[str, YamlNode],
        parents: tuple[tuple[str, str], ...],
        interpolation: VariableInterpolator,
    ) -> YamlNode:
        """Return the service merged with the service that it `extends`, recursively."""
        service = services[name]
        own = service.mapping(f"Service {name}")
        if "extends" not in own:
            return service
        extends = own["extends"]
        spec = extends.mapping("extends") if isinstance(extends.value, dict) else {"service": extends}
        others = services
        if "file" in spec:
            path = self._resolve_path(extends, spec["file"])
            others = self._load_single(path, posixpath.dirname(path), interpolation)["services"]
        base = spec["service"].text("extends.service") if "service" in spec else ""
        if base not in others:
            raise extends.error(f"Cannot extend unknown service {base!r}.", did_you_mean(base, others))
        chain = (*parents, (service.path, name))
        if (others[base].path, base) in chain:
            raise extends.error(f"Service {base!r} extends itself.", "Remove one `extends` to break the cycle.")
        base_service = self._resolve_extends(base, others, chain, interpolation)
        return YamlNode(
            merge_compose_definitions(base_service.mapping(base), own), service.path, service.line, tag=service.tag
        )

    def _load_single(self, path: str, directory: str, interpolation: VariableInterpolator) -> ComposeProject:
        """Load one file without its includes, rebasing its paths from `directory` to the repository root."""
        document = self._load_document(path, interpolation).mapping("A Compose file")
        sections = {
            section: document[section].mapping(section) if section in document else {} for section in _SECTIONS
        }
        return {
            section: {n: _rebase_definition(v, directory) for n, v in definitions.items()}
            for section, definitions in sections.items()
        }

    def _load_document(self, path: str, interpolation: VariableInterpolator) -> YamlNode:
        if path not in self.loaded:
            document = load_yaml(self.files, path)
            interpolation.apply(document)
            if self.files.variables:
                check_secret_usage(document, self.files.variables)
            self.loaded[path] = document
        return self.loaded[path]

    def _load_with_includes(
        self,
        path: str,
        include_chain: tuple[str, ...],
        interpolation: VariableInterpolator,
        directory: str | None = None,
    ) -> ComposeProject:
        found: ComposeProject = {section: {} for section in _SECTIONS}
        include = self._load_document(path, interpolation).mapping("A Compose file").get("include")
        for item in include.items("include") if include else ():
            for section, definitions in self._load_include(item, (*include_chain, path), interpolation).items():
                found[section] |= definitions
        own = self._load_single(path, posixpath.dirname(path) if directory is None else directory, interpolation)
        found = {section: found[section] | own[section] for section in _SECTIONS}
        # Each file's `extends` is resolved before an override file is merged in.
        services = found["services"]
        return found | {
            "services": {name: self._resolve_extends(name, services, (), interpolation) for name in services}
        }

    def _load_include(
        self, item: YamlNode, include_chain: tuple[str, ...], interpolation: VariableInterpolator
    ) -> ComposeProject:
        """Load one `include` entry: its files merged in order, with their own variables."""
        spec = item.mapping("include") if isinstance(item.value, dict) else {"path": item}
        if "path" not in spec:
            raise item.error("An include entry needs a path.")
        targets = [self._resolve_path(item, entry) for entry in spec["path"].items("include.path")]
        found: ComposeProject | None = None
        for target in targets:
            if target in include_chain or len(self.loaded) > _MAX_FILES:
                raise item.error(f"{target} includes itself or too many other files.", "Remove an `include` entry.")
            directory = self._project_directory(item, spec, targets[0])
            inner = interpolation.with_defaults(self._include_variables(item, spec, directory))
            included = self._load_with_includes(target, include_chain, inner, directory)
            found = included if found is None else _merge_projects(found, included)
        return found or {section: {} for section in _SECTIONS}

    def _project_directory(self, item: YamlNode, spec: Mapping[str, YamlNode], target: str) -> str:
        if "project_directory" not in spec:
            return posixpath.dirname(target)
        directory = posixpath.normpath(posixpath.join(posixpath.dirname(item.path), spec["project_directory"].raw))
        if directory.startswith(("/", "..")):
            raise item.error("project_directory must be a directory inside the repository.")
        return "" if directory == "." else directory

    def _include_variables(self, item: YamlNode, spec: Mapping[str, YamlNode], directory: str) -> dict[str, str]:
        """Return the variables of an included project: its `env_file`, or `.env` in its directory."""
        if "env_file" not in spec:
            return read_env_file(self.files, posixpath.join(directory, ".env")) or {}
        found: dict[str, str] = {}
        for entry in spec["env_file"].items("include.env_file"):
            path = posixpath.normpath(posixpath.join(posixpath.dirname(item.path), entry.text("include.env_file")))
            found |= read_env_file(self.files, path) or {}
        return found

    def _resolve_path(self, node: YamlNode, entry: YamlNode) -> str:
        """Resolve the path of a Compose file relative to the file that refers to it."""
        text = entry.text("A Compose file path")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(node.path), text))
        if text.startswith(("/", "~")) or path.startswith("..") or not self.files.exists(path):
            raise node.error(
                f"Compose file {text!r} not found in the repository.", "Specify a path inside the repository."
            )
        return path


def _merge_projects(base: ComposeProject, override: ComposeProject) -> ComposeProject:
    return {section: _merge_section(base[section], override[section]) for section in _SECTIONS}


def _merge_section(base: dict[str, YamlNode], override: dict[str, YamlNode]) -> dict[str, YamlNode]:
    found = dict(base)
    for name, node in override.items():
        if name in base and node.tag != "!override" and isinstance(base[name].value, dict):
            base_fields, override_fields = base[name].mapping(name), node.mapping(name)
            found[name] = YamlNode(
                merge_compose_definitions(base_fields, _without_implicit_context(base_fields, override_fields)),
                node.path,
                base[name].line,
            )
        elif node.tag == "!reset":
            found.pop(name, None)
        else:
            found[name] = node
    return found


def _without_implicit_context(
    base_fields: dict[str, YamlNode], override_fields: dict[str, YamlNode]
) -> dict[str, YamlNode]:
    """Drop an override's implicit build context, so that it does not replace the base file's context."""
    build = override_fields.get("build")
    if build is None or not isinstance(build.value, dict) or "build" not in base_fields:
        return override_fields
    context = build.value.get("context")
    if context is None or context.tag != _IMPLICIT_TAG:
        return override_fields
    rest = {name: node for name, node in build.value.items() if name != "context"}
    return {**override_fields, "build": YamlNode(rest, build.path, build.line, tag=build.tag)}


_IMPLICIT_TAG = "!assumed"
_PATH_FIELDS: Mapping[str, tuple[str, ...]] = {
    "build": ("context",),
    "env_file": ("path",),
    "label_file": (),
    "volumes": ("source",),
    "file": (),
}
"""The fields that hold paths, each with the keys that hold the path in its mapping form."""


def _rebase_definition(node: YamlNode, directory: str) -> YamlNode:
    """Prefix every relative path in a definition, such as a service or a secret, with `directory`."""
    if not directory or not isinstance(node.value, dict):
        return node
    rebased = {
        key: _rebase_field(value, directory, key) if key in _PATH_FIELDS else value
        for key, value in node.value.items()
    }
    return YamlNode(rebased, node.path, node.line, tag=node.tag)


def _rebase_field(node: YamlNode, directory: str, key: str) -> YamlNode:
    if isinstance(node.value, dict):
        kind = node.value["type"].raw if "type" in node.value else "bind"
        inner = _PATH_FIELDS[key] if kind == "bind" else ()
        rebased = {
            name: _rebase_field(value, directory, key) if name in inner else value
            for name, value in node.value.items()
        }
        if key == "build" and "context" not in rebased:
            rebased["context"] = YamlNode(directory, node.path, node.line, raw=directory, tag=_IMPLICIT_TAG)
        return YamlNode(rebased, node.path, node.line, tag=node.tag)
    if isinstance(node.value, list):
        return YamlNode(
            [_rebase_field(item, directory, key) for item in node.value], node.path, node.line, tag=node.tag
        )
    if node.raw.startswith(("/", "~")) or (key == "volumes" and not node.raw.startswith(".")):
        return node
    source, colon, rest = node.raw.partition(":") if key == "volumes" else (node.raw, "", "")
    joined = posixpath.normpath(posixpath.join(directory, source))
    prefix = "" if joined.startswith("..") or key != "volumes" else "./"
    return _scalar(node, f"{prefix}{joined}{colon}{rest}" if key == "volumes" else joined)


def _scalar(node: YamlNode, text: str) -> YamlNode:
    return YamlNode(text, node.path, node.line, raw=text, tag=node.tag)
