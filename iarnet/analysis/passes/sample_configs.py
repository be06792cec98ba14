"""Files that no clone has and people make from a sample, as the instructions say: "copy `config.dist.php` to
`data/config.php`"."""

import re
from posixpath import basename, normpath

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.manifests import join, names

_MARKS = re.compile(r"</?\w{1,10}>|\]\([^()\s]{1,300}\)|[\[`*\"']")
"""Of a link, its text is left."""
_COPIED = re.compile(
    r"\b(?:copy|cp|duplicate|mv|rename)\s(?:-\w{1,9}\s)?(?:the\s)?(?:file\s)?([\w./-]{3,100})\s(?:file\s)?"
    r"(?:(?:to|as|into)\s)?([\w./-]{3,100})",
    re.IGNORECASE,
)
_SAMPLE = re.compile(r"(?<![a-z])(?:default|dist|example|sample|template|tmpl)(?![a-z])", re.IGNORECASE)
_LENGTH = 100_000


def copy_samples(files: Files, findings: Findings) -> None:
    """Where the image is generated. `.env` is read as settings instead."""
    for draft in findings.drafts:
        if draft.profile and draft.user:
            for source, target in _told(files, draft).items():
                draft.prepare(f"RUN cp {source} {target} && chown {draft.user} {target}")


def _told(files: Files, draft: Draft) -> dict[str, str]:
    found: dict[str, str] = {}
    root = draft.root or "."
    for name in sorted(names(files, root)):
        if name.lower().startswith(("readme", "install")):
            text = _MARKS.sub("", (files.text(join(root, name)) or "")[:_LENGTH])
            for source, target in _COPIED.findall(text):
                source, target = normpath(source), normpath(target.rstrip("."))
                if _is_made(files, root, source, target) and source not in found:
                    found[source] = target
                    draft.witness(Clue("files", f"{target} from {source}", join(root, name)), "guided")
    return found


def _is_made(files: Files, root: str, source: str, target: str) -> bool:
    sample, plain = basename(source), basename(target)
    inside = not source.startswith(("/", "..")) and not target.startswith(("/", ".."))
    named = _SAMPLE.search(sample) and "." in plain and not _SAMPLE.search(plain) and not plain.startswith(".env")
    return bool(inside and named) and files.exists(join(root, source)) and not files.begins(join(root, target))
