"""Discovery of a repository's Dockerfiles, and of the project, build context and target of each."""

import posixpath
import re

from iarnet.analysis.base import DeclarationResult, DeclaredComponent, FieldEvidence, RepoFiles
from iarnet.analysis.component_names import (
    is_generic_source_dir,
    make_unique_name,
    name_from_directory,
    split_into_word_set,
    to_component_name,
)
from iarnet.analysis.declarations.dockerfile.stages import (
    VARIABLE_REFERENCE,
    DockerfileStage,
    expand_variables,
    parse_arg_instruction,
    read_base_image_and_env,
    read_dockerfile_component_fields,
    read_dockerfile_instructions,
    read_dockerfile_stages,
)
from iarnet.analysis.declarations.dockerfile.unbuilt_frontend import find_unbuilt_frontend
from iarnet.analysis.directory_roles import (
    DEPLOYMENT_DIRS,
    find_manifests,
    has_manifest,
    is_auxiliary_dir,
)
from iarnet.analysis.ecosystems.manifests import join_path, list_parents
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import AnalysisWarning
from iarnet.models.component import BuildSpec

_MAX_DEPTH, _MAX_DEFAULT_DEPTH = 4, 6
_DEFAULT_NAMES = ("Dockerfile", "Containerfile", "dockerfile", "containerfile")
_FLAVORS = split_into_word_set(
    "alpine debian ubuntu slim buster bullseye bookworm trixie focal jammy noble default distroless full "
    "rootless cuda gpu amd64 x86 64 arm arm64 armv6 armv7 armv8 aarch64"
)
"""Suffixes that name the same application on a different base image or architecture."""
_CHANNELS = split_into_word_set("edge stable latest nightly release")
DEVELOPMENT_VARIANTS = split_into_word_set(
    "dev development local test tests testing ci debug base build builder lint docs"
)


class DockerfileReader:
    """Declares one component per directory with a Dockerfile, or one per Dockerfile if there are several.

    An invalid Dockerfile at the root is an error. Elsewhere it is skipped with a warning.
    """

    name = "dockerfile"
    describes_whole_app = False

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Return the components that Dockerfiles build, or None if there are none."""
        declaration = DeclarationResult()
        plain = {posixpath.dirname(path) or "." for path in _candidates(files) if is_default_dockerfile(path)}
        for path in _candidates(files):
            directory = infer_project_directory(files, path)
            name = _label(files.strip_base(path), files.strip_base(directory))
            other = (
                directory != (posixpath.dirname(path) or ".") and directory in plain and not dockerfile_variant(path)
            )
            if not other and (name or directory not in [component.root for component in declaration.components]):
                self._add(declaration, files, path, directory, name)
        return declaration if declaration.components or declaration.warnings else None

    def _add(self, declaration: DeclarationResult, files: RepoFiles, path: str, directory: str, label: str) -> None:
        if warning := check_dockerfile_buildable(files, path):
            declaration.warnings.append(warning)
            return
        name = make_unique_name(label, [c.name for c in declaration.components]) if label else ""
        name = name or (name_from_directory(directory) if directory != "." else "")
        target = infer_build_target(files, path)
        try:
            facts, evidence = read_dockerfile_component_fields(files, path, target)
        except InvalidComponent as error:
            if directory == ".":
                raise
            declaration.warnings.append(AnalysisWarning(code="broken-dockerfile", message=error.message, file=path))
            return
        is_standalone = label or not has_manifest(files, directory)
        if is_standalone and facts.keys().isdisjoint(("ports", "start_command")) and _is_tool(files, path, target):
            return
        facts["build"] = BuildSpec(context=infer_build_context(files, path), dockerfile=path, target=target)
        declaration.components.append(
            DeclaredComponent(name, directory, facts, [*evidence, FieldEvidence("build", path, path, 1)])
        )


def _is_tool(files: RepoFiles, path: str, target: str | None) -> bool:
    """Return whether the base image starts no service, which suggests an image for building or testing."""
    image = _base_image_name(files, path, target)
    return image in _IDLE_IMAGES or image.endswith(("builder", "build"))


def has_no_start_command(files: RepoFiles, build: BuildSpec) -> bool:
    """Return whether the image's only default command is a shell or a language REPL."""
    path = build.dockerfile
    has_command = path and "start_command" in read_dockerfile_component_fields(files, path, build.target)[0]
    return bool(path and not has_command and _base_image_name(files, path, build.target) in _IDLE_IMAGES)


def is_third_party_dockerfile(files: RepoFiles, path: str) -> bool:
    """Return whether a Dockerfile uses no repository files, so it packages a third-party program."""
    text = (files.text(path) or "").lower()
    return not list_copied_paths(files, path) and not any(
        marker in text for marker in ("onbuild", "--mount=", "git clone")
    )


def _base_image_name(files: RepoFiles, path: str, target: str | None) -> str:
    return posixpath.basename(read_base_image_and_env(files, path, target)[0].partition("@")[0].partition(":")[0])


_IDLE_IMAGES = split_into_word_set("alpine busybox centos debian fedora golang node python rust scratch ubuntu")


def find_runnable_dockerfiles(files: RepoFiles) -> list[str]:
    """Return the Dockerfiles that define runnable images.

    A directory's default Dockerfile is preferred over variants such as `Dockerfile.api`. Development variants are
    excluded.
    """
    return [path for path in _candidates(files) if not check_dockerfile_buildable(files, path)]


def check_dockerfile_buildable(files: RepoFiles, path: str) -> AnalysisWarning | None:
    """Return a warning if the Dockerfile cannot be built from the repository alone, else None."""
    try:
        read_dockerfile_instructions(files, path)
    except InvalidComponent as error:
        return AnalysisWarning(code="broken-dockerfile", message=error.message, file=path) if "/" in path else None
    if missing := _required_build_arg(files, path):
        message = f"{path} is skipped because the build argument {missing} has no default value."
        return AnalysisWarning(code="dockerfile-needs-arguments", message=message, file=path)
    artifact = _missing_artifact(files, path)
    if artifact and not find_prebuilt_go_binary(files, path):
        message = (
            f"{path} copies {artifact}, a build artifact that is not in the repository; a Dockerfile is "
            "generated instead."
        )
        return AnalysisWarning(code="prebuilt-artifact", message=message, file=path, severity="info")
    return None


def find_prebuilt_go_binary(files: RepoFiles, path: str) -> str:
    """Return the `COPY` source of a missing prebuilt Go binary, as written, or an empty string."""
    artifact = _missing_artifact(files, path)
    missing = [source for source in list_copied_paths(files, path) if _expand_source(files, path, source) == artifact]
    is_go = bool(artifact) and files.exists(
        posixpath.normpath(posixpath.join(infer_project_directory(files, path), "go.mod"))
    )
    return missing[0] if is_go and _BINARY.fullmatch(artifact) else ""


def _candidates(files: RepoFiles) -> list[str]:
    return files.memoize("dockerfiles", lambda: _prefer_primary(files, _list_dockerfiles(files)))


def _prefer_primary(files: RepoFiles, paths: list[str]) -> list[str]:
    """Prefer Dockerfiles next to source code. Otherwise use packaging Dockerfiles that serve the root project."""
    primary = [path for path in paths if not _is_auxiliary(files, path)]
    packaging = (path for path in paths if _PACKAGING_DIRECTORY.match(files.strip_base(path)))
    serving = (path for path in packaging if files.strip_base(infer_project_directory(files, path)) == ".")
    return primary or [path for path in serving if _is_buildable_server(files, path)]


_PACKAGING_DIRECTORY = re.compile(r"^(?:build|contrib|extras?|hack|infra|packaging|scripts|setup)/")


def _is_auxiliary(files: RepoFiles, path: str) -> bool:
    """Return whether the Dockerfile is in an auxiliary directory and builds a project located elsewhere."""
    directory = posixpath.dirname(path) or "."
    return (
        is_auxiliary_dir(files.strip_base(directory))
        and infer_project_directory(files, path) != directory
        and posixpath.basename(directory).lower() not in DEPLOYMENT_DIRS
    )


def _list_dockerfiles(files: RepoFiles) -> list[str]:
    by_directory: dict[str, list[str]] = {}
    shallow = [path for path in files.paths(depth=_MAX_DEPTH) if "ockerfile" in path or "ontainerfile" in path]
    for path in sorted({*shallow, *files.find_by_name(_DEFAULT_NAMES, depth=_MAX_DEFAULT_DEPTH)}):
        if dockerfile_variant(path) is not None and not _is_excluded(path):
            by_directory.setdefault(posixpath.dirname(path), []).append(path)
    return [path for paths in by_directory.values() for path in _select_in_directory(files, paths)]


def _is_excluded(path: str) -> bool:
    """Return whether the path is a dev container, or a Quarkus template that needs Maven's build output."""
    return "src/main/docker/" in path or ".devcontainer" in path.split("/")


def dockerfile_variant(path: str) -> str | None:
    """Return the variant in a Dockerfile's name, such as `api` for `Dockerfile.api` or `api.Dockerfile`.

    The result is empty for a default Dockerfile or a base image variant, and None if the file is not a Dockerfile.
    """
    name = posixpath.basename(path)
    if name in _DEFAULT_NAMES:
        return ""
    found = re.fullmatch(r"Dockerfile[.-]([\w.-]+)|([\w-]+)\.[Dd]ockerfile", name)
    if not found or name.endswith((".dockerignore", ".md", ".j2", ".tmpl", ".template", ".bak")):
        return None
    label = to_component_name(found[1] or found[2])
    parts = set(label.split("-")) - _CHANNELS
    return "" if parts and parts <= _FLAVORS else label


def is_default_dockerfile(path: str) -> bool:
    """Return whether the Dockerfile is its directory's default and so needs no distinguishing name.

    Development and production variants count, because they are only selected in place of the default.
    """
    return not _distinct_variant(path)


def _distinct_variant(path: str) -> str:
    name = dockerfile_variant(path) or ""
    return "" if name in DEVELOPMENT_VARIANTS or name in _PRODUCTION else name


def infer_project_directory(files: RepoFiles, path: str) -> str:
    """Return the directory of the project that a Dockerfile builds.

    This is its own directory, or the parent if it is in a directory such as `docker/`. If there is no project next to
    it, it is the project that it copies from.
    """
    directory = posixpath.dirname(path) or "."
    if has_manifest(files, directory):
        return directory
    parent = posixpath.dirname(directory) or "."
    if posixpath.basename(directory).lower() in DEPLOYMENT_DIRS or (
        is_generic_source_dir(directory) and has_manifest(files, parent)
    ):
        return parent
    context = _best_context(files, path, [directory, *list_parents(directory)])
    builds_context = context != directory and has_manifest(files, context) and not find_manifests(files, directory, 4)
    return context if builds_context else directory


def _label(path: str, directory: str) -> str:
    """Return the name that tells a Dockerfile from others for the same project, or "" for the default."""
    dockerfile_dir = posixpath.dirname(path) or "."
    is_auxiliary = posixpath.basename(dockerfile_dir).lower() in DEPLOYMENT_DIRS or _PACKAGING_DIRECTORY.match(path)
    is_generic = is_auxiliary or is_generic_source_dir(dockerfile_dir)
    plain = dockerfile_dir == directory or (is_generic and posixpath.dirname(dockerfile_dir) in (directory, ""))
    named = "" if plain else to_component_name(posixpath.basename(dockerfile_dir))
    return _distinct_variant(path) or ("" if named in _FLAVORS else named)


def infer_build_context(files: RepoFiles, path: str) -> str:
    """Infer the build context: the directory in which most of the copied paths exist.

    Candidates are the project directory, the Dockerfile's directory and its ancestors, in that order. A Dockerfile
    that uses a workspace tool gets the workspace root.
    """
    directory = posixpath.dirname(path) or "."
    if _WORKSPACE_COMMAND.search((files.text(path) or "")[:20_000]):
        workspace_roots = [
            candidate
            for candidate in (directory, *list_parents(directory))
            if any(files.exists(join_path(candidate, name)) for name in _WORKSPACE_FILES)
        ]
        if workspace_roots:
            return workspace_roots[-1]
    return _best_context(
        files, path, list(dict.fromkeys([infer_project_directory(files, path), directory, *list_parents(directory)]))
    )


_WORKSPACE_COMMAND = re.compile(r"\b(?:turbo prune|pnpm (?:deploy|--filter|-F)|nx build|nx run)\b")
_WORKSPACE_FILES = ("turbo.json", "pnpm-workspace.yaml", "nx.json")


def _best_context(files: RepoFiles, path: str, directories: list[str]) -> str:
    copied = [source for source in list_copied_paths(files, path) if not VARIABLE_REFERENCE.search(source)]
    present = {
        directory: sum(_exists_in_context(files, directory, source) for source in copied) for directory in directories
    }
    return max(directories, key=lambda directory: (present[directory], -directories.index(directory)))


def infer_build_target(files: RepoFiles, path: str) -> str | None:
    """Infer the stage to build, or return None for the last stage.

    An earlier stage is chosen if it has a release name and a start command, and the last stage has another name and
    does not depend on it.
    """
    try:
        stages = read_dockerfile_stages(files, path)
    except InvalidComponent:
        return None
    if not stages or not stages[-1].name or _is_release_stage(stages[-1]):
        return None
    released = (s for s in reversed(stages) if _is_release_stage(s) and "start_command" in s.facts)
    return next((stage.name for stage in released if stage.name not in stages[-1].parents), None)


def _is_release_stage(stage: DockerfileStage) -> bool:
    name_parts = set(re.split(r"[-_.]", stage.name))
    return not name_parts.isdisjoint(_RELEASE_NAMES) and name_parts.isdisjoint(DEVELOPMENT_VARIANTS)


_RELEASE_NAMES = split_into_word_set("release released production prod final")


def _required_build_arg(files: RepoFiles, path: str) -> str:
    """Return a build argument without a default that selects the base image or copied files, or "".

    Such a Dockerfile is a template for several builds.
    """
    try:
        commands = read_dockerfile_instructions(files, path)
    except InvalidComponent:
        return ""
    has_default: dict[str, bool] = {}
    for command in commands:
        verb, value = command.cmd.upper(), command.value
        if verb == "ARG":
            defaults = {
                name: text and not _PLACEHOLDER.fullmatch(text)
                for name, text in parse_arg_instruction(command).items()
            }
            has_default |= {name: bool(is_set) or has_default.get(name, False) for name, is_set in defaults.items()}
        used = value[:1] if verb == "FROM" else value[:-1] if verb in ("COPY", "ADD") else ()
        for found in (found for text in used for found in VARIABLE_REFERENCE.finditer(text)):
            name = found[1] or found[3]
            if has_default.get(name) is False and not found[2] and not _AUTOMATIC_ARGS.match(name):
                return name
    return ""


_PLACEHOLDER = re.compile(r"<[^<>]{1,80}>|[A-Z]{1,40}(?:_[A-Z]{1,40}){2,9}")
"""A default value that must be replaced, such as `<version>` or `PLEASE_GIVE_VERSION`."""
_AUTOMATIC_ARGS = re.compile(r"(?:TARGET|BUILD)(?:PLATFORM|OS|ARCH|VARIANT)$")
"""Arguments set by BuildKit:
https://docs.docker.com/reference/dockerfile/#automatic-platform-args-in-the-global-scope
"""


def _missing_artifact(files: RepoFiles, path: str) -> str:
    """Return a copied build artifact that is missing from the repository, or an empty string.

    This only applies to projects with a manifest, for which a Dockerfile can be generated instead.
    """
    directory = posixpath.dirname(path) or "."
    if not has_manifest(files, infer_project_directory(files, path)):
        return ""
    copied = list_copied_paths(files, path)
    for source in copied:
        expanded = _expand_source(files, path, source)
        stem = re.split(r"[*?[]", expanded)[0]
        candidates = (
            posixpath.normpath(posixpath.join(context, stem)) for context in (directory, *list_parents(directory))
        )
        is_artifact = not _OUTPUT_DIRECTORIES.isdisjoint(expanded.split("/")) or _BINARY.fullmatch(expanded)
        if is_artifact and not any(files.has_prefix(candidate) for candidate in candidates):
            return expanded
    return (
        find_unbuilt_frontend(files, infer_project_directory(files, path), read_dockerfile_instructions(files, path))
        if copied
        else ""
    )


def _expand_source(files: RepoFiles, path: str, source: str) -> str:
    return posixpath.normpath(expand_variables(source, _arg_defaults(files, path)).lstrip("/"))


_OUTPUT_DIRECTORIES = split_into_word_set("target build dist out bin publish .output")
_BINARY = re.compile(r"[a-z][a-z0-9_-]{1,60}(?:\.jar|\.war)?")
"""A top-level binary, as `go build` and GoReleaser produce. Scripts and configuration have other extensions."""


def _arg_defaults(files: RepoFiles, path: str) -> dict[str, str]:
    declared = (
        parse_arg_instruction(command)
        for command in read_dockerfile_instructions(files, path)
        if command.cmd.upper() == "ARG"
    )
    return {name: value for arguments in declared for name, value in arguments.items()}


def _select_in_directory(files: RepoFiles, paths: list[str]) -> list[str]:
    plain = sorted((path for path in paths if dockerfile_variant(path) == ""), key=_preference)
    if (
        plain
        and _missing_artifact(files, plain[0])
        and (from_source := [path for path in paths if _builds_from_source(files, path)])
    ):
        return from_source[:1]
    production = [path for path in paths if dockerfile_variant(path) in _PRODUCTION]
    if plain or production:  # If a production variant exists, the default Dockerfile is for development.
        return ([path for path in production if _is_buildable_server(files, path)] or plain or production)[:1]
    return [path for path in paths if DEVELOPMENT_VARIANTS.isdisjoint((dockerfile_variant(path) or "").split("-"))]


_PRODUCTION = ("prod", "production")


def _is_buildable_server(files: RepoFiles, path: str) -> bool:
    try:
        return (
            not _missing_artifact(files, path)
            and "ports" in read_dockerfile_component_fields(files, path, infer_build_target(files, path))[0]
        )
    except InvalidComponent:
        return False


def _builds_from_source(files: RepoFiles, path: str) -> bool:
    """Return whether it is a multi-stage Dockerfile that builds and starts the application from source alone."""
    try:
        stages = read_dockerfile_stages(files, path)
    except InvalidComponent:
        return False
    uses_earlier_stage = bool(stages) and not stages[-1].parents.isdisjoint(
        stage.name for stage in stages[:-1] if stage.name
    )
    return uses_earlier_stage and "start_command" in stages[-1].facts and not _missing_artifact(files, path)


def _preference(path: str) -> tuple[bool, bool, bool, str]:
    """Return a sort key that puts the Dockerfile for the most common platform first."""
    name = posixpath.basename(path)
    return "arm" in name or "aarch" in name, name not in _DEFAULT_NAMES, "default" not in name, name


def list_copied_paths(files: RepoFiles, path: str) -> list[str]:
    """Return the context paths that a Dockerfile copies, plus its working directories below a `COPY .`."""
    try:
        commands = read_dockerfile_instructions(files, path)
    except InvalidComponent:
        return []
    found: list[str] = []
    workdir, context_root = "/", ""
    for command in commands:
        verb, value = command.cmd.upper(), command.value
        if verb == "FROM":
            workdir, context_root = "/", ""
        elif verb == "WORKDIR" and value:
            workdir = posixpath.normpath(posixpath.join(workdir, value[0].strip("\"'")))
            if context_root and workdir.startswith(f"{context_root.rstrip('/')}/"):
                found.append(posixpath.relpath(workdir, context_root))
        elif verb in ("COPY", "ADD") and not any("--from" in flag for flag in command.flags):
            sources = [source for source in value[:-1] if "://" not in source and "<<" not in source]
            found += sources
            if {".", "./"} & set(sources):
                context_root = posixpath.normpath(posixpath.join(workdir, value[-1]))
    return found


def _exists_in_context(files: RepoFiles, directory: str, source: str) -> bool:
    path = posixpath.normpath(posixpath.join(directory, source.lstrip("/") or "."))
    stem = re.split(r"[*?[]", path)[0]
    if stem in (".", directory):
        return True
    if stem == path:
        return files.exists(path) or bool(files.paths(path))
    return any(found.startswith(stem) for found in files.paths(posixpath.dirname(stem) or "."))
