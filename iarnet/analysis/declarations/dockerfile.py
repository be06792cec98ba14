"""Which Dockerfiles of a repository count, and what each is about."""

import posixpath
import re

from iarnet.analysis.base import Clue, Declared, Files, Structure
from iarnet.analysis.declarations.stages import (
    VARIABLE,
    Stage,
    arguments_of,
    base_image,
    commands_of,
    expand,
    read_facts,
    stages_of,
)
from iarnet.analysis.declarations.unbuilt import unbuilt_pages
from iarnet.analysis.folders import HOLDERS, aside, manifests, own_manifest
from iarnet.analysis.names import component_name, folder_name, is_inner, unique, words
from iarnet.errors import InvalidComponent
from iarnet.models.analysis import Warning
from iarnet.models.component import Build

DEPTH, PLAIN_DEPTH = 4, 6
_PLAIN = ("Dockerfile", "Containerfile", "dockerfile", "containerfile")
FLAVOURS = words(
    "alpine debian ubuntu slim buster bullseye bookworm trixie focal jammy noble default distroless full "
    "rootless cuda gpu amd64 x86 64 arm arm64 armv6 armv7 armv8 aarch64"
)
"""Names of the same program on another base."""
_CHANNELS = words("edge stable latest nightly release")
NOT_FOR_RUNNING = words("dev development local test tests testing ci debug base build builder lint docs")


class Dockerfile:
    """One component for each folder with a Dockerfile, or for each Dockerfile where a folder has several.

    One at the root that does not parse is refused; further down it is told and passed over.
    """

    name = "dockerfile"
    whole = False

    def read(self, files: Files) -> Structure | None:
        structure = Structure()
        plain = {posixpath.dirname(path) or "." for path in _found(files) if is_plain(path)}
        for path in _found(files):
            folder = home(files, path)
            name = _label(path, folder)
            other = folder != (posixpath.dirname(path) or ".") and folder in plain and not variant(path)
            if not other and (name or folder not in [component.root for component in structure.components]):
                self._add(structure, files, path, folder, name)
        return structure if structure.components or structure.warnings else None

    def _add(self, structure: Structure, files: Files, path: str, folder: str, label: str) -> None:
        if warning := useless(files, path):
            structure.warnings.append(warning)
            return
        name = unique(label, [c.name for c in structure.components]) if label else ""
        name = name or (folder_name(folder) if folder != "." else "")
        target = target_of(files, path)
        try:
            facts, clues = read_facts(files, path, target)
        except InvalidComponent as error:
            if folder == ".":
                raise
            structure.warnings.append(Warning(code="broken-dockerfile", message=error.message, file=path))
            return
        alone = label or not own_manifest(files, folder)
        if alone and facts.keys().isdisjoint(("ports", "start_command")) and _is_tool(files, path, target):
            return
        facts["build"] = Build(context=context_of(files, path), dockerfile=path, target=target)
        structure.components.append(Declared(name, folder, facts, [*clues, Clue("build", path, path, 1)]))


def _is_tool(files: Files, path: str, target: str | None) -> bool:
    """An image that starts nothing, on one that does not either: somebody builds or checks something in it."""
    image = _base(files, path, target)
    return image in _IDLE or image.endswith(("builder", "build"))


def starts_nothing(files: Files, build: Build) -> bool:
    """Whether its image has no command but a shell, or the prompt of a language: people give it one by hand."""
    path = build.dockerfile
    told = path and "start_command" in read_facts(files, path, build.target)[0]
    return bool(path and not told and _base(files, path, build.target) in _IDLE)


def takes_nothing(files: Files, path: str) -> bool:
    """Whether nothing of the repository comes into its image: that is somebody else's program."""
    text = (files.text(path) or "").lower()
    return not _copied(files, path) and not any(way in text for way in ("onbuild", "--mount=", "git clone"))


def _base(files: Files, path: str, target: str | None) -> str:
    return posixpath.basename(base_image(files, path, target)[0].partition("@")[0].partition(":")[0])


_IDLE = words("alpine busybox centos debian fedora golang node python rust scratch ubuntu")


def dockerfiles(files: Files) -> list[str]:
    """Those that say how something runs: plain ones, else variants (`Dockerfile.api`); none for development."""
    return [path for path in _found(files) if not useless(files, path)]


def useless(files: Files, path: str) -> Warning | None:
    """Why a Dockerfile builds nothing from what is in the repository, and what happens instead."""
    try:
        commands_of(files, path)
    except InvalidComponent as error:
        return Warning(code="broken-dockerfile", message=error.message, file=path) if "/" in path else None
    if missing := _unset(files, path):
        message = f"{path} builds nothing until somebody gives {missing}; it is passed over"
        return Warning(code="dockerfile-of-many", message=message, file=path)
    made = _built_before(files, path)
    if made and not compiled_before(files, path):
        message = f"{path} packs {made}, which is not in the repository but built before; the build is generated"
        return Warning(code="built-before", message=message, file=path, severity="info")
    return None


def compiled_before(files: Files, path: str) -> str:
    """The program that it packs, as it writes it, where that is all that is missing, and one in Go."""
    made = _built_before(files, path)
    missing = [source for source in _copied(files, path) if _expanded(files, path, source) == made]
    is_go = bool(made) and files.exists(posixpath.normpath(posixpath.join(home(files, path), "go.mod")))
    return missing[0] if is_go and _BINARY.fullmatch(made) else ""


def _found(files: Files) -> list[str]:
    return files.once("dockerfiles", lambda: _meant(files, _all(files)))


def _meant(files: Files, paths: list[str]) -> list[str]:
    """Those beside programs; where there is none, that with which the authors pack the one at the top."""
    beside = [path for path in paths if not _is_aside(files, path)]
    packing = (path for path in paths if _PACKING.match(path) and home(files, path) == ".")
    return beside or [path for path in packing if _serves(files, path)]


_PACKING = re.compile(r"^(?:build|contrib|extras?|hack|infra|packaging|scripts|setup)/")


def _is_aside(files: Files, path: str) -> bool:
    """Packing a program that lies elsewhere, in a folder for other purposes."""
    folder = posixpath.dirname(path) or "."
    return aside(folder) and home(files, path) != folder and posixpath.basename(folder).lower() not in HOLDERS


def _all(files: Files) -> list[str]:
    by_folder: dict[str, list[str]] = {}
    shallow = [path for path in files.paths(depth=DEPTH) if "ockerfile" in path or "ontainerfile" in path]
    for path in sorted({*shallow, *files.named(_PLAIN, depth=PLAIN_DEPTH)}):
        if variant(path) is not None and not _packs(path):
            by_folder.setdefault(posixpath.dirname(path), []).append(path)
    return [path for paths in by_folder.values() for path in _chosen(files, paths)]


def _packs(path: str) -> bool:
    """Quarkus puts files there that pack what Maven has built before: no clone has it. A development container
    runs an editor."""
    return "src/main/docker/" in path or ".devcontainer" in path.split("/")


def variant(path: str) -> str | None:
    """`` for a plain Dockerfile or one of several on other bases, `api` for `Dockerfile.api` or `api.Dockerfile`,
    None for another file."""
    name = posixpath.basename(path)
    if name in _PLAIN:
        return ""
    found = re.fullmatch(r"Dockerfile[.-]([\w.-]+)|([\w-]+)\.[Dd]ockerfile", name)
    if not found or name.endswith((".dockerignore", ".md", ".j2", ".tmpl", ".template", ".bak")):
        return None
    label = component_name(found[1] or found[2])
    parts = set(label.split("-")) - _CHANNELS
    return "" if parts and parts <= FLAVOURS else label


def is_plain(path: str) -> bool:
    """Whether it needs no name beside others. One for building by hand or for development only counts where it takes
    the place of the plain one."""
    return not _said(path)


def _said(path: str) -> str:
    said = variant(path) or ""
    return "" if said in NOT_FOR_RUNNING or said in _PRODUCTION else said


def home(files: Files, path: str) -> str:
    """The folder that a Dockerfile is about: its own; the one above where it lies in `docker/` or the like; or that
    of a program which it copies from, where there is none beside it."""
    folder = posixpath.dirname(path) or "."
    if own_manifest(files, folder):
        return folder
    above = posixpath.dirname(folder) or "."
    if posixpath.basename(folder).lower() in HOLDERS or (is_inner(folder) and own_manifest(files, above)):
        return above
    context = _context(files, path, [folder, *_above(folder)])
    packs = context != folder and own_manifest(files, context) and not manifests(files, folder, 4)
    return context if packs else folder


def _label(path: str, folder: str) -> str:
    """What a Dockerfile is called beside others about the same folder; nothing for the plain one."""
    own = posixpath.dirname(path) or "."
    held = posixpath.basename(own).lower() in HOLDERS or is_inner(own)
    held = held or _PACKING.match(path) is not None
    plain = own == folder or (held and posixpath.dirname(own) in (folder, ""))
    named = "" if plain else component_name(posixpath.basename(own))
    return _said(path) or ("" if named in FLAVOURS else named)


def context_of(files: Files, path: str) -> str:
    """The folder relative to which most of what it copies lies: its home, its own one, or the nearest above. Tools of
    a workspace want all of it."""
    folder = posixpath.dirname(path) or "."
    if _OF_WORKSPACE.search((files.text(path) or "")[:20_000]):
        whole = [at for at in (folder, *_above(folder)) if any(files.exists(_at(at, name)) for name in _WORKSPACES)]
        if whole:
            return whole[-1]
    return _context(files, path, list(dict.fromkeys([home(files, path), folder, *_above(folder)])))


_OF_WORKSPACE = re.compile(r"\b(?:turbo prune|pnpm (?:deploy|--filter|-F)|nx build|nx run)\b")
_WORKSPACES = ("turbo.json", "pnpm-workspace.yaml", "nx.json")


def _at(folder: str, name: str) -> str:
    return name if folder == "." else f"{folder}/{name}"


def _context(files: Files, path: str, folders: list[str]) -> str:
    copied = [source for source in _copied(files, path) if not VARIABLE.search(source)]
    present = {folder: sum(_present(files, folder, source) for source in copied) for folder in folders}
    return max(folders, key=lambda folder: (present[folder], -folders.index(folder)))


def target_of(files: Files, path: str) -> str | None:
    """The stage to build where nobody says which. None for the last one, unless that has a name of its own, and
    nothing in it of one that is called as for release and starts something."""
    try:
        stages = stages_of(files, path)
    except InvalidComponent:
        return None
    if not stages or not stages[-1].name or _is_released(stages[-1]):
        return None
    released = (s for s in reversed(stages) if _is_released(s) and "start_command" in s.facts)
    return next((stage.name for stage in released if stage.name not in stages[-1].parents), None)


def _is_released(stage: Stage) -> bool:
    said = set(re.split(r"[-_.]", stage.name))
    return not said.isdisjoint(_RELEASED) and said.isdisjoint(NOT_FOR_RUNNING)


_RELEASED = words("release released production prod final")


def _unset(files: Files, path: str) -> str:
    """An argument without a default on which depends what is copied, or from which image: it is for many builds."""
    try:
        commands = commands_of(files, path)
    except InvalidComponent:
        return ""
    given: dict[str, bool] = {}
    for command in commands:
        verb, value = command.cmd.upper(), command.value
        if verb == "ARG":
            said = {name: text and not _PLACEHOLDER.fullmatch(text) for name, text in arguments_of(command).items()}
            given |= {name: bool(told) or given.get(name, False) for name, told in said.items()}
        used = value[:1] if verb == "FROM" else value[:-1] if verb in ("COPY", "ADD") else ()
        for found in (found for text in used for found in VARIABLE.finditer(text)):
            name = found[1] or found[3]
            if given.get(name) is False and not found[2] and not _GIVEN.match(name):
                return name
    return ""


_PLACEHOLDER = re.compile(r"<[^<>]{1,80}>|[A-Z]{1,40}(?:_[A-Z]{1,40}){2,9}")
"""`PLEASE_GIVE_VERSION`"""
_GIVEN = re.compile(r"(?:TARGET|BUILD)(?:PLATFORM|OS|ARCH|VARIANT)$")
"""What BuildKit sets (https://docs.docker.com/reference/dockerfile/#automatic-platform-args-in-the-global-scope)."""


def _built_before(files: Files, path: str) -> str:
    """What it copies that only a build beside it would leave there, of a program whose own files say how to build it.
    No clone has that."""
    folder = posixpath.dirname(path) or "."
    if not own_manifest(files, home(files, path)):
        return ""
    copied = _copied(files, path)
    for source in copied:
        expanded = _expanded(files, path, source)
        stem = re.split(r"[*?[]", expanded)[0]
        places = (posixpath.normpath(posixpath.join(context, stem)) for context in (folder, *_above(folder)))
        made = not _OUTPUTS.isdisjoint(expanded.split("/")) or _BINARY.fullmatch(expanded)
        if made and not any(files.begins(place) for place in places):
            return expanded
    return unbuilt_pages(files, home(files, path), commands_of(files, path)) if copied else ""


def _expanded(files: Files, path: str, source: str) -> str:
    return posixpath.normpath(expand(source, _defaults(files, path)).lstrip("/"))


_OUTPUTS = words("target build dist out bin publish .output")
_BINARY = re.compile(r"[a-z][a-z0-9_-]{1,60}(?:\.jar|\.war)?")
"""At the top, where `go build` and GoReleaser put a program. Scripts and settings have other endings."""


def _defaults(files: Files, path: str) -> dict[str, str]:
    given = (arguments_of(command) for command in commands_of(files, path) if command.cmd.upper() == "ARG")
    return {name: value for arguments in given for name, value in arguments.items()}


def _chosen(files: Files, paths: list[str]) -> list[str]:
    plain = sorted((path for path in paths if variant(path) == ""), key=_plainness)
    if plain and _built_before(files, plain[0]) and (makes := [path for path in paths if _makes(files, path)]):
        return makes[:1]
    production = [path for path in paths if variant(path) in _PRODUCTION]
    if plain or production:  # Who has one for production develops with the plain one.
        return ([path for path in production if _serves(files, path)] or plain or production)[:1]
    return [path for path in paths if NOT_FOR_RUNNING.isdisjoint((variant(path) or "").split("-"))]


_PRODUCTION = ("prod", "production")


def _serves(files: Files, path: str) -> bool:
    try:
        return not _built_before(files, path) and "ports" in read_facts(files, path, target_of(files, path))[0]
    except InvalidComponent:
        return False


def _makes(files: Files, path: str) -> bool:
    """Whether it compiles in one stage what it starts in another: for whoever has nothing but the sources."""
    try:
        stages = stages_of(files, path)
    except InvalidComponent:
        return False
    made = bool(stages) and not stages[-1].parents.isdisjoint(stage.name for stage in stages[:-1] if stage.name)
    return made and "start_command" in stages[-1].facts and not _built_before(files, path)


def _plainness(path: str) -> tuple[bool, bool, bool, str]:
    """Of those for several machines first the one for what most people have."""
    name = posixpath.basename(path)
    return "arm" in name or "aarch" in name, name not in _PLAIN, "default" not in name, name


def _copied(files: Files, path: str) -> list[str]:
    """Paths of its context; where it copies all of it, also the folders of that in which it works."""
    try:
        commands = commands_of(files, path)
    except InvalidComponent:
        return []
    found: list[str] = []
    folder, whole = "/", ""
    for command in commands:
        verb, value = command.cmd.upper(), command.value
        if verb == "FROM":
            folder, whole = "/", ""
        elif verb == "WORKDIR" and value:
            folder = posixpath.normpath(posixpath.join(folder, value[0].strip("\"'")))
            if whole and folder.startswith(f"{whole.rstrip('/')}/"):
                found.append(posixpath.relpath(folder, whole))
        elif verb in ("COPY", "ADD") and not any("--from" in flag for flag in command.flags):
            sources = [source for source in value[:-1] if "://" not in source and "<<" not in source]
            found += sources
            if {".", "./"} & set(sources):
                whole = posixpath.normpath(posixpath.join(folder, value[-1]))
    return found


def _above(folder: str) -> list[str]:
    parts = folder.split("/")
    return ["/".join(parts[:count]) or "." for count in range(len(parts) - 1, -1, -1)]


def _present(files: Files, folder: str, source: str) -> bool:
    path = posixpath.normpath(posixpath.join(folder, source.lstrip("/") or "."))
    stem = re.split(r"[*?[]", path)[0]
    if stem in (".", folder):
        return True
    if stem == path:
        return files.exists(path) or bool(files.paths(path))
    return any(found.startswith(stem) for found in files.paths(posixpath.dirname(stem) or "."))
