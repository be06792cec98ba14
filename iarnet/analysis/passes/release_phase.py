"""The release phase of each component: its declared commands, and the migration command of its framework."""

import re
import shlex
from posixpath import basename, dirname, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.declarations.dockerfile.stages import read_base_image_and_env, read_entrypoint_and_cmd
from iarnet.analysis.declarations.quantities import command_to_argv, set_release_command
from iarnet.analysis.ecosystems.migration_commands import runs_migrations
from iarnet.analysis.ecosystems.python.module_names import find_manage_script
from iarnet.analysis.setup_commands import find_setup_commands
from iarnet.errors import InvalidComponent
from iarnet.models.release_phase import ReleasePhase

_MANAGE_PY = re.compile(r"(?<=\s)[\w./-]{1,200}/manage\.py(?=\s)")
_WRAPPER = re.compile(r"\b(?:pdm|pipenv|poetry|uv) run (?:--[\w-]{1,40} )*")
_VIRTUAL_ENV = re.compile(r"(?<![\w./-])[\w./-]{0,100}env/bin(?=/)")
_SCRIPT = re.compile(r"[\w./-]{0,200}(?:/[\w.-]{1,100}|\.sh)(?![\w./-])")
_NOT_A_MIGRATION = re.compile(r"(?:make|show|no-|skip-)migrat\w*|^\s*echo [^;&|\n]*", re.MULTILINE)
_EXEC_ARGUMENTS = re.compile(r"^exec (?:(?:gosu|su-exec) \S{1,100} )?\"?\$@", re.MULTILINE)
_SHELL_LESS_IMAGES = ("scratch", "distroless", "chainguard")


def add_release_phases(files: RepoFiles, app: AppDraft) -> None:
    """Set each component's release phase. What several components of a directory share runs in only one of them."""
    seen: set[tuple[object, ...]] = set()

    def claim(draft: ComponentDraft, command: str) -> str:
        databases = {edge.to for edge in app.edges if edge.from_ == draft.name and edge.type == "database"}
        key = (draft.root, command, *(sorted(databases) if draft.kind in SERVER_KINDS and app.declared_by else ()))
        is_first = key not in seen
        seen.add(key)
        return command if is_first else ""

    for draft in sorted(app.drafts, key=lambda each: (each.kind != "web", each.kind not in SERVER_KINDS)):
        is_server = bool(draft.profile and draft.build and draft.kind in ("web", "api"))
        declared = claim(draft, draft.facts.get("pre_deploy_command", ""))
        if draft.generated_dockerfile and draft.profile and draft.profile.ecosystem == "python":
            declared = _WRAPPER.sub("", declared)  # the image has the packages on its PATH, but not the tool
        migration = claim(draft, draft.profile.migration_command) if draft.profile and is_server else ""
        is_migrated = migration and (_runs_migrations(files, declared) or _is_migrated_at_start(files, app, draft))
        if " manage.py migrate" in migration and not is_migrated:
            migration = _add_missing_django_migrations(files, draft, migration)
        mentioned = find_setup_commands(files, draft) if is_server else ()
        release = ReleasePhase(
            migration=_adapt_migration(files, draft, migration) if migration else (),
            migrate="never" if is_migrated else "internal",
            command=command_to_argv(declared, draft.name),
            suggestions=tuple(_adapt_to_image(files, draft, each) for each in mentioned if claim(draft, each)),
            keeps_entrypoint=_is_passthrough_entrypoint(files, _read_start(files, draft)[0]),
        )
        for key in (key for key in ("release_command", "setup_command") if key in draft.facts):
            try:
                release = set_release_command(release, key, draft.facts[key])
            except InvalidComponent as error:
                error.where = source.location if (source := draft.evidence_of(key)) else error.where
                raise
        draft.facts["release"] = release


def _add_missing_django_migrations(files: RepoFiles, draft: ComponentDraft, command: str) -> str:
    """Return a command that first generates the migrations of installed applications that have models but none."""
    root = draft.root or "."
    models = files.grep(r"^class \w+\((?:models\.Model|Abstract\w*User)\b", root, ("/models.py",))
    listed = files.grep(r"^[^#]*?[\"']([a-z][\w.]{0,99}?)(?:\.apps\.\w+)?[\"']\s*[,\]]", root, ("/settings.py",))
    installed = {match.groups[0].rpartition(".")[2] for match in listed}
    missing = [
        directory
        for directory in sorted({dirname(match.path) for match in models})
        if basename(directory) in installed
        and all(basename(path) == "__init__.py" for path in files.find_by_suffix((".py",), f"{directory}/migrations"))
        and not any(files.grep(r"\blabel = ", directory, ("/apps.py",)))
    ]
    if not missing or not draft.generated_dockerfile:
        return command
    labels = " ".join(map(basename, missing))
    message = (
        f"{draft.name}: the repository lacks migrations, so tables are created but never changed. Before you change "
        f"a model, run `python manage.py makemigrations {labels}` and commit the result."
    )
    draft.warn("manual-migrations", message, f"{missing[0]}/models.py")
    return f"python manage.py makemigrations --noinput {labels} && {command} --fake-initial"


def _read_start(files: RepoFiles, draft: ComponentDraft) -> tuple[str, str]:
    """Return the entrypoint and the command of a component's container, as far as the repository shows them."""
    build, facts = draft.build, draft.facts
    entry, command = "", str(facts.get("start_command") or "")
    if build and build.dockerfile:
        entry, command = read_entrypoint_and_cmd(files, build.dockerfile, build.target)
    entry = entry if facts.get("entrypoint") is None else shlex.join(facts["entrypoint"])
    return entry, " ".join(facts["command"]) if facts.get("command") else command


def _with_scripts(files: RepoFiles, command: str) -> str:
    """Return a command, followed by the text of the repository's shell scripts that it names."""
    names = [basename(each) for each in _SCRIPT.findall(command[:4_000])][:5]
    texts = ((path, files.text(path) or "") for path in (files.find_by_name(tuple(names))[:5] if names else ()))
    scripts = (text[:20_000] for path, text in texts if path.endswith(".sh") or re.match(r"#!.{0,40}sh\b", text))
    return "\n".join((command, *scripts))


def _runs_migrations(files: RepoFiles, command: str) -> bool:
    return runs_migrations(_NOT_A_MIGRATION.sub("", _with_scripts(files, command)))


def _is_migrated_at_start(files: RepoFiles, app: AppDraft, draft: ComponentDraft) -> bool:
    """Return whether the repository runs the migrations itself, possibly after steps that they depend on."""
    related = (each for each in app.drafts if each.root == draft.root or each.kind not in SERVER_KINDS)
    return any(edge.from_ == draft.name and edge.condition == "completed" for edge in app.edges) or any(
        _runs_migrations(files, " ".join(_read_start(files, each))) for each in related
    )


def _adapt_migration(files: RepoFiles, draft: ComponentDraft, command: str) -> tuple[str, ...]:
    """Return the argument vector for the component's image, which is empty if the image has no shell."""
    build, command = draft.build, _adapt_to_image(files, draft, command)
    if draft.facts.get("language") == "go" and build and (build.dockerfile or build.is_custom):
        return ()  # Only a generated image has the programs at known paths.
    if not (build and build.dockerfile):
        return command_to_argv(command, draft.name)
    base, _ = read_base_image_and_env(files, build.dockerfile, build.target)
    return () if any(name in base for name in _SHELL_LESS_IMAGES) else ("/bin/sh", "-c", command)


def _adapt_to_image(files: RepoFiles, draft: ComponentDraft, command: str) -> str:
    """Make a command use the same packages and the same `manage.py` as the start command.

    The image may hold another copy of `manage.py`, with its own database file.
    """
    start = _with_scripts(files, " ".join(_read_start(files, draft)))
    prefix, is_generated = "", not (draft.build and draft.build.dockerfile)
    if " manage.py" in command and (found := _MANAGE_PY.search(start)):
        command = command.replace("manage.py", found[0])
    elif " manage.py" in command and (directory := _find_manage_py_dir(files, draft.root or ".")) != ".":
        # A Dockerfile may copy a directory such as `src` to its working directory.
        change = f"cd {shlex.quote(directory)}"
        prefix = f"{change} && " if is_generated else f"[ -f manage.py ] || {change} || exit 127; "
    if is_generated:
        return prefix + command
    if wrapper := _WRAPPER.search(start):
        return prefix + " || ".join(wrapper[0] + step for step in command.split(" || "))
    # npm and an activated virtual environment put the tools on the PATH, but a plain shell does not.
    if draft.profile and draft.profile.ecosystem == "node" and not command.startswith("npm "):
        return f"PATH=$PWD/node_modules/.bin:$PATH {command}"
    found = _VIRTUAL_ENV.search(start)
    return f"export PATH={found[0]}:$PATH; {prefix}{command}" if found else prefix + command


def _find_manage_py_dir(files: RepoFiles, root: str) -> str:
    path = find_manage_script(files, root)
    return relpath(dirname(path) or ".", root) if path else "."


def _is_passthrough_entrypoint(files: RepoFiles, entry: str) -> bool:
    """Return whether an entrypoint executes its arguments, possibly after it has set variables or the user."""
    script = _with_scripts(files, entry)
    return bool(_EXEC_ARGUMENTS.search(script)) and "$1" not in script and not runs_migrations(script)
