"""Database migrations for projects whose own Dockerfile starts the server without running them."""

import re
import shlex
from posixpath import basename

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.declarations.dockerfile.stages import read_base_image_and_env, read_entrypoint_and_cmd
from iarnet.analysis.dockerfiles.instructions import chain_migration
from iarnet.analysis.ecosystems.migration_commands import runs_migrations
from iarnet.analysis.ecosystems.start_commands import ECOSYSTEM_BY_EXECUTABLE
from iarnet.models.edge import Edge

_SIMPLE_COMMAND = re.compile(r"[\w./:=,@+${}-]+(?: (?:[\w./:=,@+${}-]+|'[\w.]+:\w+\(\)'))*")
_FACTORY = re.compile(r"(?<=\s)([\"']?)([\w.]{1,200}:\w{1,100}\(\))\1(?=\s|$)")
"""An application factory such as `shop:create_app()`, which must be quoted for a shell."""
_MANAGE_PY = re.compile(r"(?<=\s)\S{1,200}/manage\.py(?=\s)")
_SUPPORTED_ECOSYSTEMS = ("node", "python")
_SHELL_LESS_IMAGES = ("scratch", "distroless", "chainguard")


def add_migration_step(files: RepoFiles, app: AppDraft) -> None:
    """Run migrations before the start command, replacing the usual manual step in the running container.

    Nothing changes if any component already migrates, or for a component that waits for a job, which may migrate.
    """
    if any(runs_migrations(_declared_commands(draft)) for draft in app.drafts):
        return
    after_jobs = {edge.from_ for edge in app.edges if edge.condition == "completed"}
    for draft in [draft for draft in app.drafts if draft.name not in after_jobs]:
        start = (
            _wrappable_command(files, draft)
            if draft.profile and draft.profile.migration_command and draft.kind in SERVER_KINDS
            else ""
        )
        if draft.profile and start:
            # npm puts these tools on the PATH, but a plain shell does not.
            path_prefix = "PATH=$PWD/node_modules/.bin:$PATH " if draft.profile.ecosystem == "node" else ""
            step = path_prefix + _adapt_migration_command(start, draft.profile.migration_command)
            draft.facts["command"] = ("/bin/sh", "-c", chain_migration(step, f"exec {start}"))
            app.edges = [_wait_for_healthy_database(edge, draft) for edge in app.edges]


def _wait_for_healthy_database(edge: Edge, draft: ComponentDraft) -> Edge:
    """Make the component wait for a healthy database, because the migration is attempted only once."""
    too_early = edge.from_ == draft.name and edge.type == "database" and edge.condition == "started"
    return edge.model_copy(update={"condition": "healthy"}) if too_early else edge


def _adapt_migration_command(start: str, migration: str) -> str:
    """Adapt the migration command to the start command.

    It uses the same `manage.py`, since the image may hold another copy with its own database file, and the same
    wrapper, such as `uv run`, so that it finds the same packages.
    """
    manage_py, wrapper_prefix = _MANAGE_PY.search(start), _wrapper(start)
    steps = (migration.replace("manage.py", manage_py[0]) if manage_py else migration).split(" || ")
    return " || ".join(f"{wrapper_prefix}{step}" for step in steps)


def _wrapper(start: str) -> str:
    found = _WRAPPER.match(start)
    return found[0] if found else ""


_WRAPPER = re.compile(r"(?:pdm|pipenv|poetry|uv) run (?:--[\w-]{1,40} )*")


def _declared_commands(draft: ComponentDraft) -> str:
    vector = (*(draft.facts.get("entrypoint") or ()), *(draft.facts.get("command") or ()))
    return f"{shlex.join(vector)} {draft.facts.get('start_command') or ''}"


def _wrappable_command(files: RepoFiles, draft: ComponentDraft) -> str:
    """Return the server command of the repository's Dockerfile if it is simple enough to wrap, else `""`."""
    build = draft.build
    if build is None or build.dockerfile is None or draft.facts.get("entrypoint"):
        return ""
    entry, command = read_entrypoint_and_cmd(files, build.dockerfile, build.target)
    base, _ = read_base_image_and_env(files, build.dockerfile, build.target)
    runs_entrypoint = entry and draft.facts.get("entrypoint") is None
    if (runs_entrypoint and not _is_passthrough_entrypoint(files, entry)) or any(
        name in base for name in _SHELL_LESS_IMAGES
    ):
        return ""
    start = _FACTORY.sub(r"'\2'", shlex.join(draft.facts["command"]) if draft.facts.get("command") else command)
    return (
        start
        if _SIMPLE_COMMAND.fullmatch(start)
        and ECOSYSTEM_BY_EXECUTABLE.get(start[len(_wrapper(start)) :].split()[0]) in _SUPPORTED_ECOSYSTEMS
        else ""
    )


def _is_passthrough_entrypoint(files: RepoFiles, entry: str) -> bool:
    """Return whether an entrypoint only executes its arguments. Other entrypoints do their own setup."""
    found = files.find_by_name((basename(entry),))
    script = (files.text(found[0]) or "")[:20_000] if len(found) == 1 else ""
    starts = _EXEC_ARGUMENTS.search(script) and "$1" not in script and not runs_migrations(script)
    return bool(starts or _INIT_PROCESS.fullmatch(entry))


_EXEC_ARGUMENTS = re.compile(r"^exec \"?\$@", re.MULTILINE)
_INIT_PROCESS = re.compile(r"(?:\S{0,100}/)?(?:dumb-init|tini)(?: -\S{0,100})*")
