"""The user's choice of an entry point with `--set COMPONENT.command=...`, and the messages that offer it."""

import shlex
from collections.abc import Mapping
from posixpath import dirname

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, ProjectProfile, RepoFiles
from iarnet.analysis.directory_roles import find_manifests
from iarnet.analysis.ecosystems.entry_ranking import (
    ALTERNATIVE_FIELD,
    MAX_LISTED_CANDIDATES,
    find_project_root,
    is_auxiliary_file,
    rank_entry_path,
)
from iarnet.analysis.ecosystems.manifests import join_path, strip_root_prefix
from iarnet.analysis.ecosystems.server_commands import expand_scripts, parse_server_command
from iarnet.analysis.port_resolution import SCRIPT_FACT
from iarnet.analysis.project_discovery import ProjectDetector

_INTERPRETERS = {".py": "python", ".js": "node", ".mjs": "node", ".cjs": "node", ".ts": "tsx", ".rb": "ruby"}


def apply_chosen_commands(
    files: RepoFiles, detect_project: ProjectDetector, app: AppDraft, commands: Mapping[str, str]
) -> None:
    """Analyze a component with the user's command if that selects another candidate or a Node.js development server,
    or if no project was found.

    `commands` holds the `command` overrides by component name. Any other override only replaces the image's command.
    """
    found_project = any(draft.root for draft in app.drafts)
    for name, command in sorted(commands.items()):
        draft = app.get(name)
        if draft is None and not found_project:
            roots = [root for root, offered in _list_scripts(files).values() if offered == command]
            roots += [".", *(dirname(path) or "." for path in _list_manifests(files))]
            root = next((root for root in roots if detect_project(root, command)), ".")
            app.drafts.append(ComponentDraft(name, root, {"start_command": command}))
        elif draft and draft.root and command in _list_alternatives(detect_project(draft.root)).values():
            draft.facts["start_command"] = command
            detect_project.keep_workers(draft.root, command)
        elif draft and draft.root and (project := detect_project(draft.root)) and project.ecosystem == "node":
            expanded = expand_scripts(files, draft.root, command)
            if parse_server_command(expanded).default:  # It needs Node.js and the development dependencies.
                draft.facts["start_command"] = command
                detect_project.keep_workers(draft.root, command)
                source = FieldEvidence(SCRIPT_FACT, expanded[-500:], join_path(draft.root, "package.json"))
                draft.add_evidence(source, "ports")


def warn_about_other_entry_points(_files: RepoFiles, app: AppDraft) -> None:
    """Warn if only a file's name or depth decided how a generated image starts, and list the other candidates."""
    running = {draft.facts.get("start_command") for draft in app.drafts}
    for draft in app.drafts:
        others = {path: each for path, each in _list_alternatives(draft.profile).items() if each not in running}
        if others and draft.build and draft.build.dockerfile_inline:
            options = "; ".join(f"for {path}, {_format_option(draft.name, each)}" for path, each in others.items())
            message = f"{draft.name} has several entry points and runs `{draft.facts['start_command']}`."
            draft.warn("ambiguous-entry-point", f"{message} To choose another, pass: {options}", next(iter(others)))


def describe_candidates(files: RepoFiles) -> tuple[str, str]:
    """Return the sentences that a refusal adds to its message and to its hint; empty if there is no candidate."""
    scripts = _list_scripts(files)
    considered = ", ".join([*scripts, *_list_manifests(files)])
    options = "; ".join(f"for {path}, {_format_option('web', command)}" for path, (_, command) in scripts.items())
    return (
        considered and f" Considered, but found no server or main program outside tests and tools: {considered}.",
        options and f"To run one of these files, deploy with: {options}. ",
    )


def _list_scripts(files: RepoFiles) -> dict[str, tuple[str, str]]:
    """Return the project root and the start command of the most likely scripts, by path."""
    paths = [path for path in files.find_by_suffix(tuple(_INTERPRETERS), ".", 4) if not path.endswith("__init__.py")]
    scripts = {}
    for path in sorted(paths, key=lambda p: (is_auxiliary_file(".", p), rank_entry_path(p)))[:MAX_LISTED_CANDIDATES]:
        root = find_project_root(files, dirname(path) or ".") or dirname(path) or "."
        prefix = "bundle exec " if path.endswith(".rb") and files.exists(join_path(root, "Gemfile")) else ""
        argv = (_INTERPRETERS["." + path.rpartition(".")[2]], strip_root_prefix(root, path))
        scripts[path] = root, prefix + shlex.join(argv)
    return scripts


def _list_manifests(files: RepoFiles) -> list[str]:
    return sorted(find_manifests(files, ".", 4), key=rank_entry_path)[:MAX_LISTED_CANDIDATES]


def _list_alternatives(profile: ProjectProfile | None) -> dict[str, str]:
    return {
        each.file: each.value for each in (profile.evidence if profile else ()) if each.field == ALTERNATIVE_FIELD
    }


def _format_option(component: str, command: str) -> str:
    return f"--set {shlex.quote(f'{component}.command={command}')}"
