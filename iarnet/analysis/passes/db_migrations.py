"""Tables of a new database, where a program's own image starts the server and nothing before it."""

import re
import shlex
from posixpath import basename

from iarnet.analysis.base import Files
from iarnet.analysis.declarations.stages import base_image, starts_of
from iarnet.analysis.defaults import SERVING
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.commands import TOOLS
from iarnet.analysis.ecosystems.migration_commands import makes_tables
from iarnet.models.edge import Edge

_PLAIN = re.compile(r"[\w./:=,@+${}-]+(?: (?:[\w./:=,@+${}-]+|'[\w.]+:\w+\(\)'))*")
_FACTORY = re.compile(r"(?<=\s)([\"']?)([\w.]{1,200}:\w{1,100}\(\))\1(?=\s|$)")
"""`shop:create_app()`, for a shell in quotes."""
_MANAGED = re.compile(r"(?<=\s)\S{1,200}/manage\.py(?=\s)")
_MIGRATING = ("node", "python")
_WITHOUT_SHELL = ("scratch", "distroless", "chainguard")


def make_tables(files: Files, findings: Findings) -> None:
    """Instructions have people do it by hand in the running container. Nothing where some component does it, or a job
    comes first that may."""
    if any(makes_tables(_said(draft)) for draft in findings.drafts):
        return
    after_jobs = {edge.from_ for edge in findings.edges if edge.condition == "completed"}
    for draft in [draft for draft in findings.drafts if draft.name not in after_jobs]:
        start = _start(files, draft) if draft.profile and draft.profile.tables and draft.kind in SERVING else ""
        if draft.profile and start:
            # Where npm finds its tools, and a shell doesn't.
            found = "PATH=$PWD/node_modules/.bin:$PATH " if draft.profile.ecosystem == "node" else ""
            draft.facts["command"] = ("/bin/sh", "-c", f"{found}{_beside(start, draft.profile.tables)}; exec {start}")
            findings.edges = [_patient(edge, draft) for edge in findings.edges]


def _patient(edge: Edge, draft: Draft) -> Edge:
    """They are made once, and not in a database that has only been started."""
    hasty = edge.from_ == draft.name and edge.type == "database" and edge.condition == "started"
    return edge.model_copy(update={"condition": "healthy"}) if hasty else edge


def _beside(start: str, tables: str) -> str:
    """By the copy of the program that is started: an image may have another one, with a database file of its own. And
    with the packages that `uv run` finds for it."""
    started, by = _MANAGED.search(start), _wrapper(start)
    steps = (tables.replace("manage.py", started[0]) if started else tables).split(" || ")
    return " || ".join(f"{by}{step}" for step in steps)


def _wrapper(start: str) -> str:
    found = _WRAPPER.match(start)
    return found[0] if found else ""


_WRAPPER = re.compile(r"(?:pdm|pipenv|poetry|uv) run (?:--[\w-]{1,40} )*")


def _said(draft: Draft) -> str:
    vector = (*(draft.facts.get("entrypoint") or ()), *(draft.facts.get("command") or ()))
    return f"{shlex.join(vector)} {draft.facts.get('start_command') or ''}"


def _start(files: Files, draft: Draft) -> str:
    """The plain command of a server that a Dockerfile of the repository runs, else nothing."""
    build = draft.build
    if build is None or build.dockerfile is None or draft.facts.get("entrypoint"):
        return ""
    entry, command = starts_of(files, build.dockerfile, build.target)
    base, _ = base_image(files, build.dockerfile, build.target)
    if (entry and not _hands_over(files, entry)) or any(name in base for name in _WITHOUT_SHELL):
        return ""
    start = _FACTORY.sub(r"'\2'", shlex.join(draft.facts["command"]) if draft.facts.get("command") else command)
    return (
        start if _PLAIN.fullmatch(start) and TOOLS.get(start[len(_wrapper(start)) :].split()[0]) in _MIGRATING else ""
    )


def _hands_over(files: Files, entry: str) -> bool:
    """Whether all that an entry point does with a command is to start it. Others prepare what it needs."""
    found = files.named((basename(entry),))
    script = (files.text(found[0]) or "")[:20_000] if len(found) == 1 else ""
    starts = _STARTS.search(script) and "$1" not in script and not makes_tables(script)
    return bool(starts or _INIT.fullmatch(entry))


_STARTS = re.compile(r"^exec \"?\$@", re.MULTILINE)
_INIT = re.compile(r"(?:\S{0,100}/)?(?:dumb-init|tini)(?: -\S{0,100})*")
