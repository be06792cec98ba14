"""Detection of the environment in which a task runs the code of one directory (decision 0321).

Unlike an application, a task needs no server and no start command, so none of the engine's passes apply.
"""

import posixpath
import re
from fnmatch import fnmatchcase
from typing import NamedTuple

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.declarations.dockerfile.reader import list_copied_paths
from iarnet.analysis.declarations.dockerfile.stages import read_dockerfile_instructions
from iarnet.analysis.directory_roles import MANIFEST_NAMES, find_manifests, has_manifest, is_auxiliary_dir
from iarnet.analysis.dockerfiles.instructions import format_run_instruction, join_lines
from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.ecosystems.node.detector import generate_node_environment
from iarnet.analysis.ecosystems.python.detector import generate_python_environment
from iarnet.analysis.ecosystems.python.manifests import MANIFESTS
from iarnet.analysis.project_discovery import ProjectDetector
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.errors import NothingToRun
from iarnet.models.component import BuildSpec
from iarnet.sources.base import SourceTree

_DOCKERFILE = "Dockerfile"
_DEPENDENCY_FILES = (*MANIFEST_NAMES, "requirements*", "environment*.y*ml", "*.lock", "package*.json", "go.sum")
_BUILD_STAGE = re.compile(r"^FROM \S+ AS build\n(?:(?!FROM ).*\n)*", re.MULTILINE)
_NAMED_PROJECTS = 5
# Root, as in the language's own image, so that packages can be installed. Any other user can write the code too.
_OPEN_WORKING_DIRECTORY = join_lines(
    "USER 0",
    format_run_instruction(
        *("find", ".", "-name", "node_modules", "-prune", "-o", "!", "-type", "l"),
        *("-exec", "chmod", "a+rwX", "{}", "+"),
    ),
)


class TaskEnvironment(NamedTuple):
    """How to build a task's image, and what to tell the user about it."""

    build: BuildSpec
    notes: tuple[str, ...] = ()


def detect_task_environment(tree: SourceTree, ecosystem: str | None, *, idles: bool = False) -> TaskEnvironment:
    """Return the build of a directory: its Dockerfile, or a generated one.

    Args:
        tree: The directory.
        ecosystem: That of the command's program, "" for any other program, or None if the task has no command.
        idles: Without a command, and unless the Dockerfile has one, the image runs a shell that waits for input.

    Raises:
        NothingToRun: The directory has no project or several, or a command is needed.
        InvalidComponent: Its Dockerfile or a manifest is invalid.
    """
    files = CachedRepoFiles(tree)
    if idles and ecosystem is None:
        return _use_shell(tree, files)
    if files.exists(_DOCKERFILE):
        return _use_dockerfile(files, has_command=ecosystem is not None)
    _require_single_project(files)
    detect = ProjectDetector(files, ECOSYSTEMS)
    if ecosystem is None:
        return _use_detected_command(files, detect("."))
    profile = None if ecosystem in ("python", "node") else detect(".")
    language = ecosystem if ecosystem in ("python", "node") else _choose_language(files, profile)
    if language == "python" and (files.find_by_suffix((".py", ".ipynb")) or files.find_by_name(MANIFESTS, ".", 1)):
        dockerfile, warnings = generate_python_environment(files)
        return _generate(dockerfile + _OPEN_WORKING_DIRECTORY, *(each.message for each in warnings))
    if language == "node" and (generated := generate_node_environment(files)):
        path = "ENV PATH=/app/node_modules/.bin:$PATH\n"
        return _generate(_cut_after_build_stage(generated) + path + _OPEN_WORKING_DIRECTORY)
    if profile and not profile.generated_dockerfile:  # a library, which is built only for a command
        profile = detect(".", "true")
    elif script := None if profile else next(iter(files.find_by_suffix((".sh",), ".", 1)), None):
        profile = detect(".", f"sh {script}")
    if not (profile and profile.generated_dockerfile) or profile.kind == "static":
        raise _build_unrecognized_error()
    return _generate(_cut_after_build_stage(profile.generated_dockerfile) + _OPEN_WORKING_DIRECTORY)


def _use_shell(tree: SourceTree, files: RepoFiles) -> TaskEnvironment:
    """Return the environment of a claim without a command. A Dockerfile without one inherits that of its base."""
    if files.exists(_DOCKERFILE):
        verbs = {each.cmd.upper() for each in read_dockerfile_instructions(files, _DOCKERFILE)}
        return _use_dockerfile(files, has_command=verbs.isdisjoint(("CMD", "ENTRYPOINT")))
    build, notes = detect_task_environment(tree, "")
    text = join_lines(build.dockerfile_inline or "", 'CMD ["sh"]')
    return TaskEnvironment(BuildSpec(dockerfile_inline=text), notes)


def _use_dockerfile(files: RepoFiles, *, has_command: bool) -> TaskEnvironment:
    """Use the Dockerfile as it is. One that only installs dependencies expects a mount, so it gets the code."""
    commands = [(each.cmd.upper(), each.value) for each in read_dockerfile_instructions(files, _DOCKERFILE)]
    if not (has_command or any(verb in ("CMD", "ENTRYPOINT") for verb, _ in commands)):
        raise _build_no_command_error("The Dockerfile has no CMD or ENTRYPOINT.")
    copied = (posixpath.basename(path.rstrip("/")) for path in list_copied_paths(files, _DOCKERFILE))
    if not has_command or not all(any(fnmatchcase(name, each) for each in _DEPENDENCY_FILES) for name in copied):
        return TaskEnvironment(BuildSpec(dockerfile=_DOCKERFILE), ("Using the Dockerfile.",))
    last, value = next((each for each in reversed(commands) if each[0] in ("USER", "FROM")), ("", ()))
    owner = f"--chown={value[0]} " if last == "USER" and value else ""
    text = join_lines(files.text(_DOCKERFILE), f"COPY {owner}. /code", "WORKDIR /code")
    note = "Using the Dockerfile. It copies no code, so the code is added as /code."
    return TaskEnvironment(BuildSpec(dockerfile=_DOCKERFILE, dockerfile_inline=text, is_custom=True), (note,))


def _require_single_project(files: RepoFiles) -> None:
    """Refuse a directory that is no project itself, and only holds some."""
    if has_manifest(files, ".") or files.find_by_suffix((".py", ".ipynb", ".js", ".mjs"), ".", 1):
        return
    found = {posixpath.dirname(path) for path in (*find_manifests(files, ".", 3), *files.find_by_name([_DOCKERFILE]))}
    if projects := sorted((path for path in found if not is_auxiliary_dir(path)), key=lambda p: (p.count("/"), p)):
        names = ", ".join(projects[:_NAMED_PROJECTS]) + ", ..." * (len(projects) > _NAMED_PROJECTS)
        raise NothingToRun(
            f"A task runs one project, and this directory only contains some: {names}.",
            where="source",
            hint=f"Select one with `--subdir {projects[0]}`, or add a Dockerfile at the top.",
        )


def _use_detected_command(files: RepoFiles, profile: ProjectProfile | None) -> TaskEnvironment:
    if not (profile or has_manifest(files, ".") or files.find_by_suffix((".py", ".js", ".mjs", ".sh"))):
        raise _build_unrecognized_error()
    if not (profile and profile.runnable and profile.generated_dockerfile):
        raise _build_no_command_error("No start command was detected.")
    if profile.workers:
        commands = "; ".join(each.start_command or "" for each in (profile, *profile.workers))
        raise _build_no_command_error(f"Several start commands were detected: {commands}.")
    is_interpreted = profile.ecosystem in ("python", "node") and profile.kind != "static"
    notes = [f"No command was given. Detected: {profile.start_command}"] if profile.start_command else []
    return _generate(profile.generated_dockerfile + _OPEN_WORKING_DIRECTORY * is_interpreted, *notes)


def _choose_language(files: RepoFiles, profile: ProjectProfile | None) -> str:
    """Return the ecosystem for a command that names none, such as `torchrun` or `bash`."""
    if profile and profile.ecosystem not in ("shell", "static"):
        return profile.ecosystem
    if files.find_by_suffix((".py", ".ipynb")) or files.find_by_name(MANIFESTS, ".", 1):
        return "python"
    return "node" if files.exists("package.json") else ""


def _cut_after_build_stage(dockerfile: str) -> str:
    """Drop the stage that has only the compiled program, because a command may need the toolchain and the source."""
    found = _BUILD_STAGE.search(dockerfile)
    return dockerfile[: found.end()] if found else dockerfile


def _generate(dockerfile: str, *notes: str) -> TaskEnvironment:
    return TaskEnvironment(BuildSpec(dockerfile_inline=dockerfile), ("Using a generated Dockerfile.", *notes))


def _build_no_command_error(cause: str) -> NothingToRun:
    hint = "Add one after the directory or URL, as in `iarnet run . python train.py`."
    return NothingToRun(f"A command is needed. {cause}", where="command", hint=hint)


def _build_unrecognized_error() -> NothingToRun:
    return NothingToRun(
        "The directory has no Dockerfile, and no code for which one can be generated.",
        where="source",
        hint="Add a Dockerfile or a manifest such as requirements.txt, or run an image with `--input DIR`.",
    )
