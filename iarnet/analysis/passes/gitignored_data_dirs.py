"""Git-ignored data directories of PHP applications.

The application writes user data there, from notes to the configuration chosen during setup. Without a volume, each
new image would lose it.
"""

import re
from posixpath import dirname, relpath

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.ecosystems.manifests import join_path

_DATA_DIRS = split_into_word_set(
    "_data attachments content data galleries local media mediafiles storage upload uploads user userfiles"
)
_CONFIG_DIRS = split_into_word_set("cfg conf config user")
"""Configuration directories. Frameworks keep theirs in the code and read overrides from the environment."""
_GITIGNORE = ".gitignore"
_DIRECTORY_PATTERN = re.compile(r"\*|[^!#*?\[\s][^!*?\[\s]{0,100}(?:/.{0,100})?")


def persist_gitignored_dirs(files: RepoFiles, app: AppDraft) -> None:
    """Add a volume for each Git-ignored data directory of a PHP project with a generated image.

    Laravel is skipped: its storage directory already has a volume.
    """
    for draft in app.drafts:
        framework = draft.facts.get("framework")
        if draft.user and draft.facts.get("language") == "php" and draft.port and framework != "laravel":
            names = _DATA_DIRS | (_CONFIG_DIRS if framework in (None, "slim") else frozenset())
            for directory, path in sorted(_ignored_directories(files, draft.root or ".", names).items()):
                draft.add_build_step(
                    _prepare_instruction(files, join_path(draft.root or ".", directory), directory, draft.user)
                )
                draft.add_volume(f"/app/{directory}")
                draft.data_dirs.add(f"/app/{directory}")
                draft.add_evidence(FieldEvidence("volumes", directory, path), "gitignored_data_dirs")


def _ignored_directories(files: RepoFiles, root: str, names: frozenset[str]) -> dict[str, str]:
    """Map each ignored directory to the `.gitignore` that lists it: the project's, or one in the directory."""
    found: dict[str, str] = {}
    for path in files.find_by_name((_GITIGNORE,), root, 2):
        subdirectory = relpath(dirname(path) or ".", root)
        lines = [line.strip().lstrip("/") for line in (files.text(path) or "")[:20_000].splitlines()]
        for line in filter(_DIRECTORY_PATTERN.fullmatch, lines):
            directory = line.partition("/")[0] if subdirectory == "." else subdirectory if line == "*" else ""
            if directory in names:
                found.setdefault(directory, path)
    return found


def _prepare_instruction(files: RepoFiles, repo_path: str, directory: str, user: str) -> str:
    """Return the instruction that prepares the directory.

    Code in the directory is replaced by symlinks, so the volume always uses the current image's version.
    """
    code = [path for path in files.find_by_suffix((".php",), repo_path) if not path.endswith("/index.php")]
    links = f" && mv {directory} {directory}.shipped && cp -as $PWD/{directory}.shipped {directory}" if code else ""
    return f"RUN mkdir -p {directory}{links} && chown -R {user} {directory}"
