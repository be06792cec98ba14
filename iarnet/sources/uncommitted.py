"""What of a folder in Git is not committed."""

import tempfile
from pathlib import Path

from iarnet.sources.git_env import GitProgram, environment
from iarnet.sources.process import run

_PLACES = ("index", "objects", "info/exclude")
_STATUS = ("status", "--porcelain", "--no-renames", "--untracked-files=normal", "--ignore-submodules=all")


async def uncommitted(folder: Path, subdir: str = "", *, git: str) -> tuple[int, str]:
    """How many files below `subdir` differ from HEAD, a new folder being one, and the commit at HEAD.

    (0, "") where there is no commit. `git` is the program's absolute path. Nothing runs that the folder's
    configuration names, such as filters and monitors: git gets its index and objects under another configuration.
    """
    with tempfile.TemporaryDirectory(prefix="iarnet-") as name:
        own = Path(name)
        program = GitProgram(git, "", own)
        paths = [word for place in _PLACES for word in ("--git-path", place)]
        env = environment(program) | {"GIT_DIR": str(folder / ".git")}
        found = await run([git, "rev-parse", "--path-format=absolute", *paths, "HEAD"], env=env, cwd=str(folder))
        if found.code:
            return 0, ""
        index, objects, exclude, head = found.out.decode("utf-8", "surrogateescape").splitlines()
        (own / "refs").mkdir()
        (own / "HEAD").write_text(f"{head}\n")
        env = environment(program, repository=own, settings=(("core.excludesFile", exclude),)) | {
            "GIT_INDEX_FILE": index,
            "GIT_OBJECT_DIRECTORY": objects,
            "GIT_WORK_TREE": str(folder),
            "GIT_OPTIONAL_LOCKS": "0",
            "GIT_LITERAL_PATHSPECS": "1",
        }
        changed = await run([git, *_STATUS, "--", subdir or "."], env=env, cwd=str(folder))
        return len(changed.out.splitlines()), head
