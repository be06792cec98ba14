"""Resolution of a request's `project_path` to source code, confined to the workspace directory."""

import asyncio
import os
import stat
from pathlib import Path, PurePosixPath

from iarnet.errors import Forbidden, InvalidInput, NotFound
from iarnet.sources.base import SourceStore, SourceTree
from iarnet.sources.directory_tree import DirectoryTree
from iarnet.store.interfaces.deployments import RevisionRepository

_WHERE = "project_path"
_BARE_REPOSITORY_SUFFIX = ".git"


class ProjectPathResolver:
    """Resolves project paths to directories or imported repositories in the workspace directory."""

    def __init__(
        self, workspace: Path, revisions: RevisionRepository, sources: SourceStore, *, max_bytes: int, max_files: int
    ) -> None:
        self._workspace = workspace.absolute()
        self._revisions = revisions
        self._sources = sources
        self._max_bytes = max_bytes
        self._max_files = max_files

    async def tree(self, project_path: str) -> SourceTree:
        """Return the source tree at `project_path`. `<app>.git` refers to the app's last imported commit.

        Raises:
            InvalidInput: The path is malformed.
            Forbidden: The path leaves the workspace directory, is hidden, or contains a symbolic link.
            NotFound: The project does not exist.
            SourceTooLarge: The directory exceeds the size or file count limit.
        """
        first, *rest = self._validate_path(project_path)
        if first.endswith(_BARE_REPOSITORY_SUFFIX):
            return await self._imported_tree(first.removesuffix(_BARE_REPOSITORY_SUFFIX), "/".join(rest))
        return await asyncio.to_thread(self._directory_tree, (first, *rest))

    def _validate_path(self, project_path: str) -> tuple[str, ...]:
        """Return the path's segments relative to the workspace directory.

        Top-level dot entries are refused because they hold the node's own data, including keys.
        """
        if not project_path or "\0" in project_path or len(project_path) > 4096:
            raise InvalidInput(
                "The project path is invalid.",
                where=_WHERE,
                hint="Specify a directory inside the workspace directory.",
            )
        path = PurePosixPath(project_path)
        if ".." in path.parts:
            raise InvalidInput(
                "The project path must not contain `..`.", where=_WHERE, hint="Remove `..` from the path."
            )
        if path.is_absolute() and not path.is_relative_to(self._workspace):
            raise _outside_workspace_error()
        parts = path.relative_to(self._workspace).parts if path.is_absolute() else path.parts
        if not parts:
            raise InvalidInput(
                "The workspace directory itself is not a project.",
                where=_WHERE,
                hint="Specify a directory inside it.",
            )
        if parts[0].startswith("."):
            raise Forbidden(
                "This directory is reserved for the node's own data.",
                where=_WHERE,
                hint="Specify a directory that contains source code.",
            )
        return parts

    async def _imported_tree(self, app: str, subdir: str) -> SourceTree:
        """Return the app's last imported tree from its bare repository."""
        source = await self._revisions.get_source(app)
        if source is None:
            raise NotFound(
                f"Repository {app}{_BARE_REPOSITORY_SUFFIX} not found.",
                where=_WHERE,
                hint=f"iarnet apps import URL --name {app}",
            )
        tree = await self._sources.tree(app, source.tree)
        path = "/".join(filter(None, (source.git.subdir, subdir)))
        return tree.subtree(path) if path else tree

    def _directory_tree(self, parts: tuple[str, ...]) -> SourceTree:
        path = self._workspace
        try:
            for segment in parts:
                path = path / segment
                if stat.S_ISLNK(os.lstat(path).st_mode):
                    raise Forbidden(
                        "The project path must not contain symbolic links.",
                        where=_WHERE,
                        hint="Specify the link's target directory instead.",
                    )
            return DirectoryTree(path, max_files=self._max_files, max_bytes=self._max_bytes)
        except (OSError, ValueError) as error:
            hint = "The path must be a directory inside the workspace directory that this node can read."
            raise NotFound(f"Project {'/'.join(parts)!r} not found.", where=_WHERE, hint=hint) from error


def _outside_workspace_error() -> Forbidden:
    hint = "Move the project into the workspace directory (`workspace_dir`), or use a path relative to it."
    return Forbidden("The project path is outside the workspace directory.", where=_WHERE, hint=hint)
