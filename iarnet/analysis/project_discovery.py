"""Discovery of the directories that contain a runnable project, when no file declares the whole application."""

import posixpath
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from posixpath import basename, dirname

from pydantic import ValidationError

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import find_service_by_image
from iarnet.analysis.base import DeclarationReader, DeclaredComponent, EcosystemDetector, ProjectProfile, RepoFiles
from iarnet.analysis.component_names import make_unique_name, name_from_directory, to_component_name
from iarnet.analysis.declaration_merge import read_declaration, to_component_draft, to_edge_evidence
from iarnet.analysis.declarations.compose.dependencies import is_valid_host_alias
from iarnet.analysis.declarations.dockerfile.reader import find_runnable_dockerfiles, list_copied_paths
from iarnet.analysis.directory_roles import DEPLOYMENT_DIRS, find_manifests, has_manifest, rank_auxiliary_dir
from iarnet.analysis.ecosystems.local_packages import find_local_packages
from iarnet.analysis.ecosystems.manifests import join_path, list_parents, read_json, strip_root_prefix
from iarnet.analysis.ecosystems.node.monorepo_apps import list_monorepo_apps
from iarnet.analysis.ecosystems.python.module_names import find_manage_script
from iarnet.analysis.ecosystems.server_commands import expand_scripts, parse_server_command
from iarnet.analysis.ecosystems.shell_script import extract_script_command
from iarnet.analysis.ecosystems.start_commands import ECOSYSTEM_BY_EXECUTABLE
from iarnet.analysis.ecosystems.start_commands import split_command as words_of
from iarnet.analysis.port_resolution import promote_to_server
from iarnet.errors import InvalidComponent
from iarnet.models.edge import Edge

_MAX_DEPTH, _MAX_MANIFEST_DEPTH = 3, 6
_MAX_DIRECTORIES = 300
_MEMBER_KINDS = ("web", "api", "worker")
_WORKSPACE_FILES = ("pnpm-workspace.yaml", "turbo.json", "nx.json", "lerna.json", "rush.json")


class ProjectDetector:
    """Runs the ecosystems on a directory in order of priority, caching by directory and start command."""

    def __init__(self, files: RepoFiles, ecosystems: Sequence[EcosystemDetector]) -> None:
        self._files = files
        self._ecosystems = ecosystems
        self._cache: dict[tuple[str, str | None], ProjectProfile | None] = {}

    def __call__(self, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the project in `root`, or None. `start` is a declared start command."""
        key = (root, start)
        if key not in self._cache:
            self._cache[key] = profile = self._detect(root, start)  # Cached first: packages may form a cycle.
            if profile and profile.kind != "static":
                self._cache[key] = self._with_package_needs(profile, profile.ecosystem)
        return self._cache[key]

    def keep_workers(self, root: str, start: str) -> None:
        """Let the profile for `start` keep the project's other processes, which a declared command replaces."""
        if (default := self(root)) and (profile := self(root, start)):
            workers = tuple(worker for worker in default.workers if worker.start_command != start)
            self._cache[root, start] = replace(profile, workers=workers)

    def _with_package_needs(self, profile: ProjectProfile, ecosystem: str) -> ProjectProfile:
        """Add the dependencies and environment variables of the repository's packages that the project uses."""
        directories = find_local_packages(self._files, profile.root, ecosystem, profile.dependencies, profile.context)
        for package in filter(None, map(self, directories)):
            known = {variable.name for variable in profile.env}
            env = [variable for variable in package.env if variable.name not in known and variable.value is None]
            fields = {f"env.{variable.name}" for variable in env}
            profile = replace(
                profile,
                env=(*profile.env, *env),
                dependencies=profile.dependencies | package.dependencies,
                optional_env=profile.optional_env | (package.optional_env - known),
                evidence=(*profile.evidence, *(source for source in package.evidence if source.field in fields)),
            )
        return replace(profile, workers=tuple(self._with_package_needs(w, ecosystem) for w in profile.workers))

    def _detect(self, root: str, start: str | None) -> ProjectProfile | None:
        """Return the first runnable profile. Static files are part of a server in the same directory."""
        if start and (pages := self._site_generator_profile(root, start)):
            return pages
        found: ProjectProfile | None = None
        for ecosystem in self._ordered_ecosystems(root, start):
            profile = self._run_ecosystem(ecosystem, root, start)
            if profile is None or (found and not _takes_precedence(profile, found)):
                continue
            if profile.runnable and profile.kind != "static":
                return self._resolve_script(profile) if profile.ecosystem == "shell" and not start else profile
            found = profile if found is None or profile.runnable else found
        return found

    def _resolve_script(self, script: ProjectProfile) -> ProjectProfile:
        """Return the project that a one-command shell script starts; its entry file has an unusual name."""
        name = (script.start_command or "").rpartition(" ")[2]
        command = extract_script_command(self._files.text(posixpath.normpath(join_path(script.root, name))) or "")
        is_known_tool = next(iter(words_of(command)), "") in ECOSYSTEM_BY_EXECUTABLE
        project = self(script.root, command) if is_known_tool else None
        return project if project and project.runnable and project.ecosystem != "shell" else script

    def _site_generator_profile(self, root: str, start: str) -> ProjectProfile | None:
        """Attribute an unknown command in a static site generator's directory to that generator.

        The image provides the command.
        """
        own = self(root) if ECOSYSTEM_BY_EXECUTABLE.get(next(iter(words_of(start)), "")) is None else None
        if own is None or own.ecosystem != "static" or own.framework is None:
            return None
        return replace(own, start_command=start, ports=(), health=None, generated_dockerfile=None)

    def _ordered_ecosystems(self, root: str, start: str | None) -> Sequence[EcosystemDetector]:
        """Order the ecosystems: first the one that owns the command's tool, else the one that detects a project."""
        if not start:
            return self._ecosystems
        owner = ECOSYSTEM_BY_EXECUTABLE.get(next(iter(words_of(start)), ""))
        if owner is None and (own := self(root)) and own.runnable:
            owner = own.ecosystem
        return sorted(self._ecosystems, key=lambda ecosystem: ecosystem.name != owner)

    def _run_ecosystem(self, ecosystem: EcosystemDetector, root: str, start: str | None) -> ProjectProfile | None:
        try:
            profile = ecosystem.detect(self._files, root, start)
        except ValidationError as error:
            raise InvalidComponent(
                f"The {ecosystem.name} project in {root!r} is invalid: {error.errors()[0]['msg']}",
                where=root,
                hint="Check the project files in that directory.",
            ) from error
        if profile and not start and profile.kind in ("worker", "job"):
            command = parse_server_command(expand_scripts(self._files, root, profile.start_command or ""))
            profile = promote_to_server(profile, command, is_main=True)
        return profile and replace(profile, ecosystem=ecosystem.name)


def _takes_precedence(profile: ProjectProfile, found: ProjectProfile) -> bool:
    """Return whether a later ecosystem's profile takes precedence over the one already found."""
    if not found.runnable:
        return profile.runnable
    return profile.runnable and found.kind == "static" and profile.kind in ("web", "api")


@dataclass
class _Directory:
    path: str
    dockerfiles: list[DeclaredComponent] = field(default_factory=list)
    processes: list[tuple[str, DeclaredComponent]] = field(default_factory=list)
    hints: list[tuple[str, DeclaredComponent]] = field(default_factory=list)
    profile: ProjectProfile | None = None

    @property
    def is_runnable(self) -> bool:
        return bool(self.dockerfiles or self.processes or (self.profile and self.profile.runnable))


def discover_projects(
    files: RepoFiles, detect_project: ProjectDetector, readers: Sequence[DeclarationReader], app: AppDraft
) -> None:
    """Add a draft for each project found. Examples and tests are considered only if there is nothing else."""
    directories = {
        path: directory for path, directory in _candidate_directories(files).items() if not _is_declared(app, path)
    }
    edges = _assign_declarations(files, readers, directories, app)
    ranks = {path: _rank_directory(files, detect_project, path) for path in directories}
    for rank in range(3):
        roots = _choose_roots(files, {p: directories[p] for p in directories if ranks[p] == rank}, detect_project)
        declared = [*app.drafts, *(to_component_draft(c, "") for root in roots for c in root.dockerfiles)]
        for directory in roots:
            is_declared = directory.dockerfiles or directory.processes
            if is_declared or not find_directory_owner(files, declared, _content_directory(directory)):
                _add_directory(app, directory)
        if roots:
            break
    names = app.names()
    app.edges += [edge for edge in edges if edge.from_ in names and edge.to in names]


def _rank_directory(files: RepoFiles, detect_project: ProjectDetector, path: str) -> int:
    """Return `rank_auxiliary_dir`, except that a workspace's server or worker may have a name such as `demo`."""
    rank = rank_auxiliary_dir(files.strip_base(path))
    for member in (path, *list_parents(path)) if rank == 1 else ():
        local = files.strip_base(member)
        if rank_auxiliary_dir(local) > rank_auxiliary_dir(dirname(local)) and "example" not in local:
            with suppress(InvalidComponent):
                profile = detect_project(member) if has_manifest(files, member) else None
                if profile and profile.runnable and profile.context != member and profile.kind in _MEMBER_KINDS:
                    return rank_auxiliary_dir(strip_root_prefix(member, path))
    return rank


def _content_directory(directory: _Directory) -> str:
    """Return the directory that holds a project's content. Plain static files may be in a subdirectory."""
    profile = directory.profile
    if profile and profile.ecosystem == "static" and not profile.framework and profile.evidence:
        return dirname(profile.evidence[0].file) or "."
    return directory.path


def find_directory_owner(files: RepoFiles, drafts: Sequence[ComponentDraft], directory: str) -> str | None:
    """Return the name of a component that mounts, copies or serves the directory, or None.

    A directory above the component's own does not count, since it also holds the other projects.
    """
    for draft in drafts:
        paths = [source for key in ("bind_mounts", "baked_mounts") for source, _ in draft.facts.get(key, ())]
        if not draft.facts.get("ports") or find_service_by_image(draft.facts.get("image", "")):
            paths = [path for path in paths if path != "."]
        paths += draft.profile.frontend_dirs if draft.profile else ()
        if draft.profile and draft.profile.language == "python" and _is_ancestor(draft.profile.root, directory):
            # A `manage.py` is the project's own if Django runs it, or if it is a module of one of its packages.
            script = f"{directory}/manage.py"
            is_run = draft.profile.framework == "django" and find_manage_script(files, draft.profile.root) == script
            is_module = files.exists(f"{directory}/__init__.py") and find_manifests(files, directory, 1) == [script]
            paths += [directory] if is_run or is_module else []
        if build := draft.build:
            sources = list_copied_paths(files, build.dockerfile) if build.dockerfile else ()
            paths += {posixpath.normpath(f"{build.context}/{source}") for source in sources} - {build.context}
            paths += [source for source, _ in build.overlay]
        paths = [path for path in paths if not (draft.root and _is_ancestor(path, draft.root))]
        if any(path == directory or _is_ancestor(path, directory) for path in paths):
            return draft.name or "the root component"
    return None


def _is_declared(app: AppDraft, directory: str) -> bool:
    declared_dirs = {app.declared_dir, *(draft.root for draft in app.drafts)} - {"", ".", None}
    return bool(app.declared_dir) and not declared_dirs.isdisjoint((directory, *list_parents(directory)))


def _candidate_directories(files: RepoFiles) -> dict[str, _Directory]:
    """Return the candidate directories, shallowest first; deep ones only if they have a manifest.

    If there are too many, those with a manifest or a Dockerfile are preferred.
    """
    manifests = find_manifests(files, None, _MAX_MANIFEST_DEPTH)
    found = {"."} | {dirname(path) or "." for path in manifests}
    found.update(*(list_monorepo_apps(files, directory) for directory in sorted(found)))
    for directory in files.directories(_MAX_DEPTH):
        if directory not in found:
            parts = directory.split("/")
            found.update("/".join(parts[: depth + 1]) for depth in range(len(parts)))
    if len(found) > _MAX_DIRECTORIES:
        promising = {dirname(path) or "." for path in [*manifests, *find_runnable_dockerfiles(files)]}
        found = set(sorted(found, key=lambda path: (path not in promising, path.count("/"), path))[:_MAX_DIRECTORIES])
    ordered = sorted(found, key=lambda path: (path != ".", path.count("/"), path))
    return {path: _Directory(path) for path in ordered}


def _assign_declarations(
    files: RepoFiles, readers: Sequence[DeclarationReader], directories: dict[str, _Directory], app: AppDraft
) -> list[Edge]:
    """Assign per-directory declarations to their directories and return the declared edges.

    The edges may refer to components that end up not being deployed.
    """
    edges: list[Edge] = []
    for reader in readers:
        declaration = None if reader.describes_whole_app else read_declaration(files, reader)
        if declaration is None:
            continue
        for component in declaration.components:
            if component.root is None and "image" in component.facts:
                _add_image(app, reader.name, component)
                continue
            if _is_declared(app, component.root or "."):
                continue
            directory = directories.setdefault(component.root or ".", _Directory(component.root or "."))
            if component.hint:
                directory.hints.append((reader.name, component))
            elif "build" in component.facts:
                directory.dockerfiles.append(component)
            else:
                _add_process(directory, reader.name, component)
        edges += declaration.edges
        app.evidence += [to_edge_evidence(source, reader.name) for source in declaration.edge_evidence]
        app.warnings += declaration.warnings
    return edges


def _add_image(app: AppDraft, detector: str, component: DeclaredComponent) -> None:
    """Add a prebuilt image. A second declaration of the same backing service becomes an alias of the first."""
    service = find_service_by_image(component.facts["image"])
    images = [draft for draft in app.drafts if "image" in draft.facts]
    known = next(
        (draft for draft in images if service and find_service_by_image(draft.facts["image"]) == service), None
    )
    if known is None:
        _add_draft(app, to_component_draft(component, detector))
        return
    names = (*known.facts.get("aliases", ()), component.name, *component.facts.get("aliases", ()))
    if aliases := tuple(name for name in dict.fromkeys(names) if is_valid_host_alias(name, app.names())):
        known.facts["aliases"] = aliases


def _add_process(directory: _Directory, detector: str, component: DeclaredComponent) -> None:
    """Add a declared process unless a higher-priority file already declares it. An unnamed process is `web`.

    Kubernetes workloads are ignored if another file declares processes for the directory.
    """
    names = {known.name or "web" for _, known in directory.processes}
    others = {known for known, _ in directory.processes} - {detector}
    if (component.name or "web") not in names and not (detector == "kubernetes" and others):
        directory.processes.append((detector, component))


def _choose_roots(
    files: RepoFiles, directories: dict[str, _Directory], detect_project: ProjectDetector
) -> list[_Directory]:
    chosen: list[_Directory] = []
    for directory in directories.values():
        ancestors = [other for other in chosen if _is_ancestor(other.path, directory.path)]
        if _is_candidate(files, directory, ancestors):
            directory.profile = detect_project(directory.path)
            if (
                directory.is_runnable
                and not _is_packaging_only(directory)
                and not any(_starts_project_in(other, directory) for other in ancestors)
            ):
                chosen.append(directory)
    frontend_dirs = {path for directory in chosen if directory.profile for path in directory.profile.frontend_dirs}
    chosen = [directory for directory in chosen if directory.path not in frontend_dirs]
    return [directory for directory in chosen if not _is_launcher(files, directory, chosen)]


def _is_packaging_only(directory: _Directory) -> bool:
    """Return whether a deployment directory has only shell scripts, which belong to a skipped Dockerfile."""
    script = directory.profile is not None and directory.profile.ecosystem == "shell"
    return script and not directory.dockerfiles and basename(directory.path).lower() in DEPLOYMENT_DIRS


def _own_processes(root: _Directory) -> list[DeclaredComponent]:
    """Return the declared processes, except those that only start the workspace's members through a tool."""
    started = [(declared, str(declared.facts.get("start_command") or "")) for _, declared in root.processes]
    return [declared for declared, start in started if not _STARTS_MEMBERS.search(start)]


_STARTS_MEMBERS = re.compile(r"\b(?:turbo|lerna|nx)\s{1,9}(?:run\s{1,9}|run-many\s.{0,80})?(?:start|serve|dev)\b")


def _is_candidate(files: RepoFiles, directory: _Directory, ancestors: list[_Directory]) -> bool:
    """Return whether a directory can be a component, given the components above it.

    A nested directory needs its own Dockerfile, process declaration or manifest; resource directories do not count.
    Below a component with a Dockerfile, a manifest is not enough.
    """
    if directory.dockerfiles or directory.processes or not ancestors:
        return True
    if any(other.dockerfiles for other in ancestors):
        return False
    return has_manifest(files, directory.path) and "/src/main/" not in f"/{directory.path}/"


def _starts_project_in(other: _Directory, directory: _Directory) -> bool:
    """Return whether `other` starts the project in `directory`. Dependencies are often listed one level up."""
    start = (other.profile and other.profile.start_command) or ""
    declared = directory.dockerfiles or directory.processes
    return not declared and start.startswith(f"cd {directory.path.removeprefix(f'{other.path}/')} && ")


def _is_ancestor(upper: str, lower: str) -> bool:
    return upper != lower and (upper == "." or lower.startswith(upper + "/"))


def _is_launcher(files: RepoFiles, root: _Directory, chosen: list[_Directory]) -> bool:
    """Return whether a directory only starts the projects below it, as the root of a workspace does."""
    members = {directory.path for directory in chosen if _is_ancestor(root.path, directory.path)}
    profile = root.profile
    if not members or root.dockerfiles or _own_processes(root) or (profile and profile.framework):
        return False
    is_workspace = any(files.exists(join_path(root.path, name)) for name in _WORKSPACE_FILES)
    if is_workspace or read_json(files, join_path(root.path, "package.json")).get("workspaces"):
        return True
    if profile is None:
        return False
    command = (profile.generated_dockerfile or "").rpartition("CMD ")[2]
    started = {posixpath.normpath(join_path(root.path, path)) for path in _CHANGE_DIRECTORY.findall(command)}
    if not has_manifest(files, root.path):
        started |= {dirname(source.file) for source in profile.evidence if source.field == "start_command"}
    return bool(started & members) or '"-r", "start"' in command or profile.ecosystem == "shell"


_CHANGE_DIRECTORY = re.compile(r"(?:--prefix|--cwd|--dir|-C|\bcd)[\s=\",]{1,6}([\w./-]{1,100})")


def _add_directory(app: AppDraft, directory: _Directory) -> None:
    before = len(app.drafts)
    _add_components(app, directory)
    added = app.drafts[before:]
    for detector, hint in directory.hints:
        if len(added) == 1:
            added[0].facts |= {name: value for name, value in hint.facts.items() if name != "env"}
        for draft in added:
            if command := hint.facts.get("pre_deploy_command"):
                draft.facts.setdefault("pre_deploy_command", command)
            for variable in hint.facts.get("env", ()):  # All processes share a secret, as on Heroku.
                own = {"secret": f"keys/{variable.secret}"} if variable.secret else {}
                draft.env.setdefault(variable.name, variable.model_copy(update=own))
            for source in hint.evidence:
                draft.add_evidence(source, detector)


def _add_components(app: AppDraft, directory: _Directory) -> None:
    if directory.processes:
        build = directory.dockerfiles[0].facts["build"] if directory.dockerfiles else None
        if not build and _has_implicit_web_process(directory):
            _add_draft(app, ComponentDraft("web", directory.path))
        for detector, process in directory.processes:
            draft = to_component_draft(process, detector)
            draft.name = draft.name or ("web" if len(directory.processes) > 1 else _default_name(directory))
            if build:
                draft.facts["build"] = build
            _add_draft(app, draft)
        return
    for declared in directory.dockerfiles:
        draft = to_component_draft(declared, "dockerfile")
        draft.name = draft.name or _default_name(directory)
        _add_draft(app, draft)
    if not directory.dockerfiles:
        _add_draft(app, ComponentDraft(_default_name(directory), directory.path))


def _has_implicit_web_process(directory: _Directory) -> bool:
    """Return whether a Procfile lists only the workers of a web project, whose server starts implicitly."""
    listed = {detector for detector, _ in directory.processes} == {"procfile"}
    helpers = all(process.facts.get("kind") == "worker" for _, process in directory.processes)
    return (
        listed
        and helpers
        and bool(directory.profile and directory.profile.framework and directory.profile.kind == "web")
    )


def _add_draft(app: AppDraft, draft: ComponentDraft) -> None:
    """Add a draft. If its name is taken, prefix it with the names of its parent directories."""
    parts = (draft.root or "").split("/")
    for count in range(2, min(len(parts), _MAX_MANIFEST_DEPTH) + 1):
        if draft.name in app.names():
            draft.name = to_component_name("-".join(parts[-count:]))
    draft.rename(make_unique_name(draft.name, app.names()))
    app.drafts.append(draft)


def _default_name(directory: _Directory) -> str:
    """Name a component after its directory, or after its kind if it is at the repository root."""
    if directory.path != ".":
        return name_from_directory(directory.path)
    exposed = any(declared.facts.get("ports") for declared in directory.dockerfiles)
    kind = directory.profile.kind if directory.profile else "web"
    if exposed and kind in ("job", "worker"):
        return "web"
    return {"job": "job", "worker": "worker", "api": "api"}.get(kind, "web")
