"""The handling of files outside volumes in a plan, and the notes about them."""

import re
import shlex
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain, count

from iarnet.models.app import Revision
from iarnet.models.component import Component, Volume
from iarnet.models.instance import Instance
from iarnet.models.plan import WARNING_PREFIX, Operation
from iarnet.models.quantity import format_size
from iarnet.models.workflow_io import ChangeRequest
from iarnet.models.written_files import AUTO_VOLUMES_FIELD, FileHandling, SavedFiles, is_within

ALL_DATA = ("/",)
"""The `carry` of a stop. Only the next start decides on the volumes."""

_SUBJECT = "wrote files outside its volumes"


def assign_file_handling(
    operations: Sequence[Operation],
    request: ChangeRequest,
    actual: Iterable[Instance],
    remaining: Collection[str],
    carry: Mapping[str, tuple[str, ...]],
) -> tuple[Operation, ...]:
    """Return the operations with their `files`. `remaining` names the components that can get a volume afterward.

    `carry` has, by component, the directories whose data goes into volumes.
    """
    removed = {op.instance for op in operations if op.kind == "remove"}
    stopped = {each.name for each in actual if each.state == "exited"} - removed
    discard = request.cause == "delete" and not request.keep_data
    first: dict[str, str] = {}

    def assign(op: Operation) -> Operation:
        restore, carried = request.restore_files.get(op.component, ()), carry.get(op.component, ())
        files, after = FileHandling(), op.after
        if op.kind == "remove":
            files = FileHandling(
                discard=discard, is_final=op.component not in remaining, restore=restore, carry=carried
            )
        elif op.kind == "release":
            files = FileHandling(discard=discard)
        elif op.kind == "deploy":
            # Replicas share the volume, so the first one fills it while the others wait.
            if (restore or carried) and first.setdefault(op.component, op.id) != op.id:
                restore, carried, after = (), (), (*after, first[op.component])
            files = FileHandling(
                restore=restore, carry=carried, may_recreate=op.instance in stopped and not op.is_skipped
            )
        return op.model_copy(update={"files": None if files == FileHandling() else files, "after": after})

    return tuple(map(assign, operations))


def find_volume(volumes: Iterable[Volume], directory: str) -> Volume | None:
    """Return the innermost volume that holds a directory, or None."""
    return max((v for v in volumes if is_within(directory, v.path)), key=lambda v: len(v.path), default=None)


def may_carry_data(revision: Revision, component: Component) -> bool:
    """Return whether a component may get volumes unasked. They would rule out a staged rollout."""
    is_declined = revision.settings.values.get(f"{component.name}.{AUTO_VOLUMES_FIELD}") == "false"
    return not (is_declined or component.kind == "job" or (component.rollout and component.rollout.is_staged))


def build_volume_overrides(
    component: Component, directories: Iterable[str], taken: Collection[str] = ()
) -> dict[str, str]:
    """Return the overrides that add a volume for each directory which is not in one. None gets a name in `taken`."""
    volumes = list(component.volumes)
    for directory in sorted(directories):
        if not find_volume(volumes, directory):
            stem = "-".join(re.findall(r"[a-z0-9]+", directory.lower()))[-36:].strip("-") or "files"
            names = chain([stem], (f"{stem}-{number}" for number in count(2)))
            used = {*taken, *(volume.name for volume in volumes)}
            volumes.append(Volume(name=next(name for name in names if name not in used), path=directory))
    return {f"{component.name}.volumes.{v.name}": v.path for v in volumes[len(component.volumes) :]}


def describe_written_files(component: str, directories: Sequence[str], size_bytes: int) -> str:
    """Return a sentence that names the directories. None means that they are unknown."""
    if not directories:
        return f"It is unknown whether {component} {_SUBJECT}."
    return f"{component} {_SUBJECT}, in {', '.join(directories)} ({format_size(size_bytes)}B)."


def suggest_volume(app: str, component: str, directories: Iterable[str]) -> str:
    """Return a sentence with the command that turns the directories into volumes, or "" if none can be one."""
    paths = [each for each in directories if each != "/"]
    command = shlex.join(["iarnet", "volumes", "create", "-a", app, component, *paths])
    return f"To keep them in a volume, run `{command}`." if paths else ""


def describe_saved_files(saved: SavedFiles, *, is_final: bool, problem: str = "") -> str:
    """Return the warning about a removed instance's files. `problem` says why they are not in an archive."""
    until = f"until {saved.expires_at:%Y-%m-%d %H:%M} UTC"
    kept = f"{problem.rstrip('.')}, so the stopped container is kept on {saved.provider_id} {until}."
    command = "" if is_final else suggest_volume(saved.app, saved.component, saved.directories)
    download = f"Download them with `iarnet volumes files download -a {saved.app} {saved.id}`."
    sentences = (
        describe_written_files(saved.component, saved.directories, saved.size_bytes),
        kept if problem else f"They are saved {until}.",
        "" if is_final else "New instances start without them.",
        command,
        download if not command or "/" in saved.directories else "",
    )
    return WARNING_PREFIX + " ".join(filter(None, sentences))


def describe_pending_data(saved: SavedFiles) -> str:
    """Return the note about the data that a component's next instance gets."""
    return (
        f"{saved.component}'s data in {', '.join(saved.pending)} is saved until {saved.expires_at:%Y-%m-%d %H:%M} "
        "UTC. A start before then moves it into a volume."
    )


def select_file_warnings(notes: Iterable[str]) -> tuple[str, ...]:
    """Return the notes that `describe_saved_files` has made, without their prefix."""
    return tuple(note.removeprefix(WARNING_PREFIX) for note in notes if _SUBJECT in note)


def describe_unrestored_files(request: ChangeRequest, results: Iterable[tuple[Operation, bool]]) -> list[str]:
    """Return the leftovers of a rollback after instances were removed to move their files into volumes."""
    removed = {op.component for op, succeeded in results if succeeded and op.kind == "remove"}
    return [
        f"{name} runs without its files in {', '.join(paths)}, which are saved. "
        + suggest_volume(request.app, name, paths)
        for name, paths in request.restore_files.items()
        if name in removed
    ]
