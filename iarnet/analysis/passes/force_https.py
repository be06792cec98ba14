"""Applications that send everybody to HTTPS, as they expect somebody in front who has it for them.

Here that is the gateway, under names with a certificate, where it leads to HTTPS itself. Anywhere else nobody would
get through: Rails can be told, and of others people are told.
"""

import re
from posixpath import dirname, join, normpath

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.declarations.stages import folder_of
from iarnet.analysis.defaults import SERVING
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.folders import aside
from iarnet.models.container import File

_SETTINGS = "config/environments/production.rb"
_INSISTS = re.compile(r"^[ \t]{0,40}(config\.(?:force|assume)_ssl)[ \t]{0,9}=[ \t]{0,9}true\b", re.MULTILINE)
_LEADS = (
    r"^[ \t]{0,40}(SECURE_SSL_REDIRECT)\s?=\s?(?:True|not DEBUG)\b",
    r"(redirect)\([^)\n]{0,40}(?:[\"'`]https://[\"'`]\s?\+\s?\(?|`https://\$\{)req(?:uest)?\b",
)
"""Django's setting, and what people write for Express."""
_TEXT = """# Whoever comes by HTTPS is led there by the gateway.
Rails.application.config.assume_ssl = false
Rails.application.config.force_ssl = false
"""


def answer_plainly(files: Files, findings: Findings) -> None:
    """What is set when the application starts, after the settings that it comes with, holds."""
    for draft in findings.drafts:
        build = draft.build
        path = normpath(join(draft.root or ".", _SETTINGS))
        text = files.text(path) if build and draft.kind in SERVING and files.exists(path) else None
        found = _INSISTS.search(text or "")
        if build and text and found:
            file = File(
                name="iarnet.rb", path=f"{folder_of(files, build)}/config/initializers/iarnet.rb", value=_TEXT
            )
            draft.add_file(file)
            line = text.count("\n", 0, found.start(1)) + 1
            draft.witness(Clue("files", f"{found[1]} = false", path, line), "plainly")
        elif draft.profile and draft.kind in SERVING:
            _tell(files, draft)


def _tell(files: Files, draft: Draft) -> None:
    matches = (match for one in _LEADS for match in files.grep(one, draft.root or ".", (".py", ".js", ".ts")))
    first = next((match for match in matches if not aside(dirname(match.path))), None)
    if first:
        message = f"{draft.name} leads people to HTTPS, which it has under a name only: `iarnet domains add --help`"
        draft.warn("leads-to-https", message, first.path, first.line)
