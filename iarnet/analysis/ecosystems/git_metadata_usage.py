"""Detection of builds that read Git metadata."""

import re

from iarnet.analysis.base import RepoFiles

_GIT_USAGE = re.compile(
    r"\bgit[\"', ]{1,4}(?:rev-parse|rev-list|describe|log|show)\b|simple-git|lastUpdated|showLastUpdate"
    r"|enableGitInfo|\bgit-(?:revision-date|authors|committers)"
)
_CONFIG_FILE = re.compile(r"(?:^|/)(?:[\w.-]{0,40}config[\w.-]{0,20}|hugo|mkdocs|package|\.eleventy)\.\w{2,5}$")
_MAX_CONFIG_FILES = 60


def build_uses_git(files: RepoFiles, root: str) -> bool:
    """Return whether the build configuration reads the commit hash or file modification dates from Git."""
    found = [path for path in files.paths(root, 4) if _CONFIG_FILE.search(path)]
    return any(_GIT_USAGE.search((files.text(path) or "")[:100_000]) for path in found[:_MAX_CONFIG_FILES])
