"""What an image of the repository's own needs beyond its Dockerfile: folders for its data, arguments, its port."""

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.kept import data_folders
from iarnet.analysis.declarations.stages import starts_of
from iarnet.analysis.draft import Draft
from iarnet.analysis.guides import Guide, guide
from iarnet.analysis.readme import told_port
from iarnet.models.component import Build, Port, Volume


def equip(files: Files, draft: Draft, build: Build, kept: tuple[Volume, ...]) -> None:
    """`kept`: the volumes of its Dockerfile, which an engine makes also where a compose file only has others."""
    if any(evidence.detector == "compose" for evidence in draft.evidence):
        _add(draft, [volume.path for volume in kept], Clue("volumes", "VOLUME", build.dockerfile or ""))
        return
    told = guide(files, draft.root or ".", draft.name)
    if not kept:
        folders = data_folders(files, build, told.folders)
        _add(draft, folders, Clue("volumes", " ".join(folders), told.file or build.dockerfile or "", None, 0.7))
    _start(files, draft, build, told)
    _order_ports(files, draft, told)


def _add(draft: Draft, folders: list[str], clue: Clue) -> None:
    new = [path for path in folders if draft.keep(path)]
    if new:
        draft.witness(clue, "dockerfile")


def _start(files: Files, draft: Draft, build: Build, told: Guide) -> None:
    """An image that only has an entry point is told the rest by whoever starts it."""
    entrypoint, command = starts_of(files, build.dockerfile or "", build.target)
    if told.arguments and entrypoint and not command and "command" not in draft.facts:
        draft.facts["command"] = told.arguments
        draft.witness(Clue("command", " ".join(told.arguments), told.file), "readme")


def _order_ports(files: Files, draft: Draft, told: Guide) -> None:
    """The one that people are told to open comes first."""
    ports: tuple[Port, ...] = draft.facts.get("ports", ()) or tuple(Port(port=number) for number in told.ports[:1])
    if len(ports) > 1:
        opened = told.ports[0] if told.ports else told_port(files, draft.root or ".")
        ports = tuple(sorted(ports, key=lambda port: port.port != opened))
    if ports:
        draft.facts["ports"] = ports
