"""`.env`, which everybody makes from its example and no clone has: what it names are settings of the program beside
it, and some programs end where it is missing."""

from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.stages import folder_of
from iarnet.analysis.draft import Findings
from iarnet.analysis.samples import beside, holds
from iarnet.models.component import EnvVar
from iarnet.models.container import MAX_FILE_BYTES, File

_CODE = (".go", ".rs", ".py", ".js", ".ts", ".java", ".kt", ".cs")
_NAMED = r"[\"'`]((?!NODE_ENV)[A-Z][A-Z0-9]{0,40}(?:_[A-Z0-9]{1,40}){1,9})[\"'`]"
_LOADED = (
    r"\bgodotenv\.Load\(|\bdotenvy?\(\)\s{0,20}\.(?:unwrap|expect)\(|\bSetConfig(?:File|Name)\(\"(?:\./)?\.env\""
)

_TOLD = (
    r"\"(?:start|prod)[\w:-]{0,40}\"\s{0,9}:\s{0,9}\"[^\"\n]{0,200}"
    r"(?:--env-file[= ]|\benv-cmd (?:-f|--file) )([\w./-]{1,80})"
)
"""Node and `env-cmd` end where the file is missing that their start script names."""


def note(files: Files, findings: Findings) -> None:
    """What the code names is read, however it asks for it: often through a function of its own."""
    for draft in findings.drafts:
        if draft.profile is None or draft.root is None:
            continue
        path, given = beside(files, draft)
        unknown = given.keys() - draft.reads.keys() - draft.env.keys()
        named = {match.groups[0] for match in files.grep(_NAMED, draft.root, _CODE)} if unknown else set()
        for name in sorted(unknown & named):
            draft.reads[name] = EnvVar(name=name, required=holds(name, given[name]))
            draft.witness(Clue(f"env.{name}", "", path, confidence=0.7), "dotenv")


def lay(files: Files, findings: Findings) -> None:
    """For programs that insist on the file. Settings count more than what it says."""
    for draft in findings.drafts:
        build = draft.build
        if build is None or draft.profile is None or draft.root is None:
            continue
        if any(True for _ in files.grep(_LOADED, draft.root, (".go", ".rs"))):
            path, _ = beside(files, draft)
            text = (files.text(path) or "") if path else ""
            place = join(draft.facts.get("working_dir") or folder_of(files, build) or "/", ".env")
            file = File(name="dotenv", path=place, value=text if len(text.encode()) <= MAX_FILE_BYTES else "")
            draft.add_file(file)
        told = next(iter(files.grep(_TOLD, draft.root, ("package.json",))), None)
        name = normpath(join(dirname(told.path), told.groups[0])) if told else ""
        if told and not name.startswith("..") and not files.exists(name):
            within = relpath(draft.root, build.context) if build.dockerfile_inline else ""
            folder = draft.facts.get("working_dir") or join(folder_of(files, build) or "/", within)
            draft.add_file(File(name="dotenv", path=normpath(join(folder, told.groups[0])), value=""))
