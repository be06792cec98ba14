"""The Git source of a request, checked against what its caller may read."""

import os
from pathlib import Path
from urllib.parse import unquote

from api.access import authorize
from api.schemas.requests import build_git_source
from api.secret_scope import SecretScope
from iarnet.models.access import Resource
from iarnet.models.source import GitSource
from iarnet.sources.url import parse_repository_url


async def resolve_git_source(
    scope: SecretScope, url: str, ref: str, credential: str | None = None, subdir: str = ""
) -> GitSource:
    """Return a new Git source with the project's credential.

    Raises:
        InvalidInput: The URL, the ref or the directory is malformed.
        Forbidden: The caller may not read this local repository, or use this credential.
        NotFound: The credential does not exist.
    """
    git = build_git_source(url, ref, credential, subdir)
    parsed = parse_repository_url(url, allow_file=True, allow_http=True)
    # The node's machine has the source of every project's applications.
    if parsed.scheme == "file" and not _is_below(parsed.text, scope.context.shared_git_directory):
        authorize(scope.principal, "node.read_files", Resource(kind="node"))
    return git.model_copy(update={"credential": await scope.require_credential(credential)})


def _is_below(url: str, directory: Path | None) -> bool:
    path = unquote(url.removeprefix("file://"), errors="surrogateescape")
    # Git would take the part up to `]` for a host. It also tries `PATH.git`, so the directory itself does not count.
    if directory is None or "@[" in path or "\0" in path:
        return False
    return directory.resolve() in Path(os.path.realpath(path)).parents
