"""Detection of uncommitted changes in a local Git work tree."""

import tempfile
from pathlib import Path

from iarnet.sources.git_env import GitExecutableConfig, build_git_env
from iarnet.sources.subprocess_runner import run_process

_GIT_PATHS = ("index", "objects", "info/exclude")
_STATUS_ARGS = ("status", "--porcelain", "--no-renames", "--untracked-files=normal", "--ignore-submodules=all")


async def count_uncommitted_changes(directory: Path, subdir: str = "", *, git: str) -> tuple[int, str]:
    """Count the files below `subdir` that differ from HEAD. An untracked directory counts as one.

    Git reads the work tree's index and objects under a separate configuration, so programs named in the repository's
    own configuration, such as filters and file system monitors, never run.

    Args:
        directory: The root of the work tree.
        subdir: Limits the count to this subdirectory.
        git: Absolute path of the Git executable.

    Returns:
        The count and the SHA of HEAD, or `(0, "")` if there is no commit.
    """
    with tempfile.TemporaryDirectory(prefix="iarnet-") as name:
        git_dir = Path(name)
        program = GitExecutableConfig(git, "", git_dir)
        paths = [word for git_path in _GIT_PATHS for word in ("--git-path", git_path)]
        env = build_git_env(program) | {"GIT_DIR": str(directory / ".git")}
        resolved = await run_process(
            [git, "rev-parse", "--path-format=absolute", *paths, "HEAD"], env=env, cwd=str(directory)
        )
        if resolved.returncode:
            return 0, ""
        index, objects, exclude, head = resolved.stdout.decode("utf-8", "surrogateescape").splitlines()
        (git_dir / "refs").mkdir()
        (git_dir / "HEAD").write_text(f"{head}\n")
        env = build_git_env(program, repository=git_dir, config=(("core.excludesFile", exclude),)) | {
            "GIT_INDEX_FILE": index,
            "GIT_OBJECT_DIRECTORY": objects,
            "GIT_WORK_TREE": str(directory),
            "GIT_OPTIONAL_LOCKS": "0",
            "GIT_LITERAL_PATHSPECS": "1",
        }
        changed = await run_process([git, *_STATUS_ARGS, "--", subdir or "."], env=env, cwd=str(directory))
        return len(changed.stdout.splitlines()), head
