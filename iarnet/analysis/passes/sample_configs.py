"""Configuration files that the documentation tells users to create from a sample.

For example: "copy `config.dist.php` to `data/config.php`".
"""

import re
from posixpath import basename, normpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path, list_file_names
from iarnet.models.source_rewrite import SourceRewrite

_MARKUP = re.compile(r"</?\w{1,10}>|\]\([^()\s]{1,300}\)|[\[`*\"']")
"""HTML and Markdown markup to strip. A link's text is kept."""
_COPY_INSTRUCTION = re.compile(
    r"\b(?:copy|cp|duplicate|mv|rename)\s(?:-\w{1,9}\s)?(?:the\s)?(?:file\s)?([\w./-]{3,100})\s(?:file\s)?"
    r"(?:(?:to|as|into)\s)?([\w./-]{3,100})",
    re.IGNORECASE,
)
_SAMPLE_WORD = re.compile(r"(?<![a-z])(?:default|dist|example|sample|template|tmpl)(?![a-z])", re.IGNORECASE)
_MAX_DOC_LENGTH = 100_000


def copy_sample_configs(files: RepoFiles, app: AppDraft) -> None:
    """Copy each documented sample file in the generated image. `.env` files become variables instead."""
    for draft in app.drafts:
        if draft.profile and draft.user:
            for source, target in _documented_copies(files, draft).items():
                draft.add_build_step(step := f"RUN cp {source} {target} && chown {draft.user} {target}")
                file, reason = join_path(draft.root or ".", target), "The documentation asks to create this file"
                draft.rewrites.append(SourceRewrite(file=file, new=f"a copy of `{source}`", reason=reason, step=step))


def _documented_copies(files: RepoFiles, draft: ComponentDraft) -> dict[str, str]:
    found: dict[str, str] = {}
    root = draft.root or "."
    for name in sorted(list_file_names(files, root)):
        if name.lower().startswith(("readme", "install")):
            text = _MARKUP.sub("", (files.text(join_path(root, name)) or "")[:_MAX_DOC_LENGTH])
            for source, target in _COPY_INSTRUCTION.findall(text):
                source, target = normpath(source), normpath(target.rstrip("."))
                if _is_sample_copy(files, root, source, target) and source not in found:
                    found[source] = target
                    draft.add_evidence(
                        FieldEvidence("files", f"{target} from {source}", join_path(root, name)), "sample_configs"
                    )
    return found


def _is_sample_copy(files: RepoFiles, root: str, source: str, target: str) -> bool:
    sample, target_name = basename(source), basename(target)
    inside = not source.startswith(("/", "..")) and not target.startswith(("/", ".."))
    named = (
        _SAMPLE_WORD.search(sample)
        and "." in target_name
        and not _SAMPLE_WORD.search(target_name)
        and not target_name.startswith(".env")
    )
    return (
        bool(inside and named)
        and files.exists(join_path(root, source))
        and not files.has_prefix(join_path(root, target))
    )
