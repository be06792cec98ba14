"""Databases that are a file beside the code. A new image would begin them anew: they lie in a volume instead."""

import re
from dataclasses import replace
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.base import Clue, Files, Match
from iarnet.analysis.declarations.stages import folder_of, stage_of
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.folders import aside
from iarnet.analysis.passes.sqlite_settings import settled
from iarnet.models.component import Build, Volume
from iarnet.models.edge import Edge

_FOLDER = "/data"
_SPRING = ("application.properties", "application.yml", "application.yaml")
_CODE = (".py", ".js", ".mjs", ".cjs", ".ts", ".prisma", ".go", ".cs", ".php", "appsettings.json", "database.yml",
         *_SPRING)  # fmt: skip
_BESIDE = r"(?:__DIR__|dirname\(__FILE__\)|__dirname)\s?[.+]\s?[\"'`]/|\{(?i:\w{0,20}(?:dir|root|base)\w{0,20})\}/"
"""The folder of the code, as PHP, JavaScript and Python put it before a name."""
_FILE = (
    rf"(?:{_BESIDE}|[\"'`]|sqlite3?:(?:///)?|file:|(?i:data source|filename)\s?=\s?|\bdatabase:\s)(?:\./)?"
    r"((?:\.\./)?(?:[\w-][\w.-]{0,60}/){0,4}[\w-]{1,60}\.(?:db|sqlite3?))(?=[\"'`?;]|$)"
)
_H2 = r"jdbc:h2:(?:file:)?\./((?:[\w-][\w.-]{0,60}/){0,4}[\w-]{1,60})(?=[;}\"'\s]|$)"
"""Of Java's own such database, without the ending that it adds."""
_OPENS = re.compile(r"(?i)sqlite|database|connect|file:|\b(?:storage|filename)\b|\w_(?:file|path)\s?=")
_MOST = 5


def keep(files: Files, findings: Findings) -> None:
    """Where no server has its data. Processes of one folder share the volume."""
    keepers: dict[str, Draft] = {}
    served = {edge.from_ for edge in findings.edges if edge.type == "database"}
    for draft in findings.drafts:
        build = draft.build
        user = _user(files, draft, build) if build and draft.profile else ""
        if not (build and user) or draft.volumes or draft.name in served:
            continue
        said = [match for match in files.grep(_FILE, draft.root or ".", _CODE) if _counts(match)]
        found = [*settled(files, draft), *said, *_of_h2(files, draft)][:_MOST]
        if not found:
            continue
        places = dict.fromkeys(place for match in found for place in _places(draft, match))
        folder = _home(files, draft, build, found[0].groups[0])
        _add(files, draft, build, _links([*places], user, folder), user)
        _mount(findings, draft, keepers.setdefault(draft.root or ".", draft), found[0], folder)


def _of_h2(files: Files, draft: Draft) -> list[Match]:
    found = files.grep(_H2, draft.root or ".", _SPRING)
    return [replace(match, groups=(f"{match.groups[0]}.mv.db",)) for match in found if not aside(dirname(match.path))]


def _user(files: Files, draft: Draft, build: Build) -> str:
    """Who runs the program. Empty for an image of the repository's own that has no shell to make links with, gets its
    code only later, or may have its user from somebody else's."""
    if build.dockerfile_inline is not None:
        return draft.user
    stage = stage_of(files, build.dockerfile or "") if not build.target and not build.overlay else None
    if stage is None or stage.folder == "/" or _BARE.search(stage.base):
        return ""
    return str(draft.facts.get("user") or ("" if "/" in stage.base else "root"))


_BARE = re.compile(r"^scratch$|distroless|chainguard")


def _add(files: Files, draft: Draft, build: Build, step: str, user: str) -> None:
    if build.dockerfile_inline is not None:
        draft.prepare(step)
    else:
        draft.write(f"{(files.text(build.dockerfile or '') or '').rstrip()}\nUSER root\n{step}\nUSER {user}\n")


def _counts(match: Match) -> bool:
    if match.path.endswith("database.yml") and match.groups[0].startswith("storage/"):
        return False  # Rails has its files there, too, and all of that is kept.
    known = match.groups[0].endswith(("sqlite", "sqlite3")) or _OPENS.search(match.text)
    return bool(known) and not aside(dirname(match.path)) and "test" not in match.groups[0]


def _places(draft: Draft, match: Match) -> list[str]:
    """Where the program may look: from where it runs, or beside the file that says so, which Spring's is packed
    into the program. Flask's SQLAlchemy has a folder of its own for them."""
    beside = "." if match.path.endswith(_SPRING) else relpath(dirname(match.path) or ".", draft.root or ".")
    extension = draft.profile is not None and "flask-sqlalchemy" in draft.profile.dependencies
    folders = (".", beside, *(("instance",) if extension else ()))
    found = dict.fromkeys(normpath(join(folder, match.groups[0])) for folder in folders)
    return [path for path in found if not path.startswith("../..")]


def _home(files: Files, draft: Draft, build: Build, path: str) -> str:
    """A folder beside the code that is for data has more in it than the database: pictures, for example."""
    folder = dirname(path)
    place = join(draft.root or ".", folder).removeprefix("./")
    empty = not any("/." not in found for found in files.paths(place))
    return join(folder_of(files, build), folder) if _DATA.fullmatch(folder) and empty else _FOLDER


_DATA = re.compile(r"(?:[\w-]{1,60}[-_])?data")


def _links(places: list[str], user: str, folder: str) -> str:
    """A file that comes with the code is what the volume begins with."""
    parents = sorted({dirname(place) for place in places} - {"", ".."})
    steps = [f"mkdir -p {' '.join([folder, *parents])}"]
    for place in places:
        kept = f"{folder}/{place.rpartition('/')[2]}"
        if folder == _FOLDER or not kept.endswith(f"/{place}"):  # else it is there
            steps.append(f"{{ [ ! -f {place} ] || mv {place} {kept}; }} && ln -s {kept} {place}")
    steps.append(f"chown -R {user} {folder} && chown {user} {' '.join(['.', *parents])}")
    return f"RUN {' && '.join(steps)}"


def _mount(findings: Findings, draft: Draft, keeper: Draft, match: Match, folder: str) -> None:
    shared = keeper.name if keeper is not draft else None
    draft.facts["volumes"] = (Volume(name="data", path=folder, owner_component=shared),)
    draft.witness(Clue("volumes", match.groups[0], match.path, match.line), "sqlite")
    if shared:
        findings.edges.append(Edge(from_=draft.name, to=shared, type="volume", condition="started"))
