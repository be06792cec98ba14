"""Detection of the additional processes of a component's project that do not run yet, such as queue workers."""

import re
from collections.abc import Iterator
from posixpath import basename, dirname

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.analysis.declarations.dockerfile.copy_paths import is_copied_by_build
from iarnet.analysis.declarations.dockerfile.stages import read_image_workdir
from iarnet.analysis.declarations.quantities import command_to_argv
from iarnet.analysis.ecosystems.manifests import join_path
from iarnet.analysis.project_discovery import ProjectDetector
from iarnet.models.component import BuildSpec

_QUEUE_TOOL = re.compile(r"\b(?:celery(?!.* beat\b)|beat|dramatiq|rq|sidekiq|horizon)\b")
_SUPERVISOR = re.compile(r"\b(?:supervisord|honcho|foreman|overmind|s6-svscan|runsvdir|pm2-runtime|concurrently)\b")
_LAUNCHER = re.compile(r"(?:^|&& |; )(?:exec )?((?:poetry|uv|pipenv|pdm) run (?:--[\w-]{1,40} )*|\S{0,200}venv/bin/)")
_DECLARING_DETECTORS = ("iarnet.yaml", "compose", "render", "procfile", "platforms", "kubernetes")


def find_missing_processes(
    files: RepoFiles, detect_project: ProjectDetector, app: AppDraft, server: ComponentDraft
) -> Iterator[tuple[ComponentDraft, str]]:
    """Yield a draft for each process of the server's project that no component runs.

    Each comes with the reason not to add it by default, which is empty if there is none. A queue worker uses the
    server's Dockerfile; any other process gets a generated one.
    """
    project = server.profile and (server.profile if server.profile.workers else detect_project(server.profile.root))
    siblings = [draft for draft in app.drafts if draft.root == server.root and draft.profile]
    if project is None or server is not min(siblings, key=lambda draft: draft.port is None):
        return
    build = server.build if server.build and server.build.dockerfile else None
    is_declared = app.declared_by or any(e.detector in _DECLARING_DETECTORS for s in siblings for e in s.evidence)
    is_detected = project is server.profile and not build and not is_declared
    workers = (*([project] if server.port and _queue_tool(project) else []), *project.workers)
    for worker in workers:
        if not is_detected and _is_running(files, app, siblings, worker):
            continue
        kind_name = "worker" if worker.kind == "job" else worker.kind
        suffix = kind_name if len(workers) == 1 else to_component_name(worker.framework or worker.kind)
        name = suffix if server.root == "." else to_component_name(f"{server.name}-{suffix}")
        name = make_unique_name(
            name if is_detected or len(workers) == 1 else f"{name}-{_label(worker)}"[:40], app.names()
        )
        draft = ComponentDraft(name, server.root, {"kind": worker.kind}, dict(server.env if is_declared else {}))
        reason = "the files that declare the components do not list it" if is_declared else ""
        if build and _runs_in_image(files, build, worker):
            command = _adapt_command(files, build, server, worker)
            draft.facts |= {"build": build, "entrypoint": (), "command": command_to_argv(command, name)}
            source = next((source for source in worker.evidence if source.field == "start_command"), None)
            draft.merge_fact("start_command", command, source, worker.language)
            if _SUPERVISOR.search(_read_startup(files, server)):
                reason = reason or "the image has a process manager that may start it"
        else:
            draft.profile = worker
            reason = reason or (f"{build.dockerfile} may not build it" if build else "")
        yield draft, reason


def _queue_tool(process: ProjectProfile) -> str:
    found = _QUEUE_TOOL.search(process.start_command or "")
    return found[0] if found else ""


def _label(process: ProjectProfile) -> str:
    """Return the word that identifies a process in a command: its queue tool, binary, script or framework."""
    words = (process.start_command or "").split() or [""]
    own = basename(words[0]) if words[0].startswith("./") else process.framework or basename(words[-1])
    return _queue_tool(process) or to_component_name(own)


def _is_running(files: RepoFiles, app: AppDraft, siblings: list[ComponentDraft], process: ProjectProfile) -> bool:
    """Return whether a component starts the process. An unidentified worker is taken to be the queue's worker."""
    label = _label(process)
    pattern = r"beat\b|celery.{0,200} -B\b" if label == "beat" else rf"(?<![a-z]){label.replace('-', '.')}"
    others = [draft for draft in app.drafts if draft in siblings or not (draft.profile or draft.service)]
    if any(re.search(pattern, f"{draft.name} {_read_startup(files, draft)}") for draft in others):
        return True
    return label != "beat" and process.kind in ("worker", "job") and any(s.kind == "worker" for s in siblings)


def _read_startup(files: RepoFiles, draft: ComponentDraft) -> str:
    """Return a component's command, and the scripts and configuration files that it names, without comments."""
    words = (
        draft.facts.get("start_command") or "",
        *draft.facts.get("entrypoint", ()),
        *draft.facts.get("command", ()),
    )
    command = " ".join(words)[:4_000]
    paths = files.find_by_name(re.findall(r"[\w.-]{1,80}\.(?:sh|conf)\b", command), draft.root or ".")[:5]
    return re.sub(r"#.*", "", "\n".join([command, *((files.text(path) or "")[:20_000] for path in paths)]))


def _runs_in_image(files: RepoFiles, build: BuildSpec, process: ProjectProfile) -> bool:
    """Return whether the image can run the process: a queue tool is a dependency, and a script needs the sources."""
    workdir = read_image_workdir(files, build) or "/"
    is_script = process.language in ("javascript", "typescript")
    return bool(_queue_tool(process)) or (is_script and is_copied_by_build(files, build, process.root, workdir))


def _adapt_command(files: RepoFiles, build: BuildSpec, server: ComponentDraft, worker: ProjectProfile) -> str:
    """Return the worker's command for the image's working directory and virtual environment."""
    command, workdir = worker.start_command or "", read_image_workdir(files, build) or "/"
    if found := re.search(r" --workdir (\S+)", command):
        source = join_path(worker.root, found[1])
        if is_copied_by_build(files, build, source, workdir) or is_copied_by_build(
            files, build, dirname(source) or ".", dirname(workdir)
        ):
            command = command.replace(found[0], "")
    launcher = _LAUNCHER.search(str(server.facts.get("start_command") or "")[:4_000])
    return (launcher[1] if launcher else "") + command
