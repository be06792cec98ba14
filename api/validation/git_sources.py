"""The Git source of a request, checked against what its caller may read."""

from api.access import authorize
from api.credentials import require_git_credential
from api.schemas.requests import build_git_source
from api.secret_scope import SecretScope
from iarnet.models.access import Resource
from iarnet.models.source import GitSource
from iarnet.models.task import TaskSpec
from iarnet.sources.local_urls import reads_node_files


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
    if reads_node_files(url, scope.context.shared_git_directory):
        authorize(scope.principal, "node.read_files", Resource(kind="node"))
    return git.model_copy(update={"credential": await require_git_credential(scope, credential, url)})


async def resolve_task_source(scope: SecretScope, spec: TaskSpec) -> TaskSpec:
    """Return a new task's spec with its source checked and normalized. Raises as `resolve_git_source`."""
    if (source := spec.source) is None:
        return spec
    if source.is_upload:  # it may be an application's code, which the task could print
        authorize(scope.principal, "code.write", Resource(kind="app", project=scope.project))
    git = await resolve_git_source(scope, source.url, source.ref, source.credential, source.subdir)
    return spec.model_copy(update={"source": source.model_copy(update={"ref": git.ref, "subdir": git.subdir})})
