"""Validation of the file paths that users send. Does no I/O."""

import re
import unicodedata

from iarnet.errors import InvalidInput

_MAX_NAME_BYTES = 255
# Besides `.git` itself, the names that NTFS resolves to it: with trailing dots or spaces, a stream, or in 8.3 form.
_GIT_DIRECTORY = re.compile(r"(\.git|git~1)[. ]*(:.*)?", re.DOTALL)
_SUBMODULE_FILE = re.compile(r"(\.gitmodules|gitmod~[1-4]|gi7eba~[1-9])[. ]*(:.*)?", re.DOTALL)


def split_path(path: str) -> list[str]:
    """Split a relative path into its names.

    Raises:
        InvalidInput: The path is absolute or not normalized, or has a name that stands for `.git`.
    """
    names = path.split("/")
    if "\0" in path or any(name in ("", ".", "..") for name in names):
        hint = "Use a path relative to the application's directory, without `.` and `..`, such as web/index.html."
        raise InvalidInput(f"{path[:200]!r} is not a valid file path.", where="path", hint=hint)
    if any(_GIT_DIRECTORY.fullmatch(_fold_name(name)) for name in names):
        raise InvalidInput("A path can't contain `.git`.", where="path", hint="Choose a file of the application.")
    return names


def is_protected_path(path: str) -> bool:
    """Return whether a path must not be written.

    These are paths that a checkout on another system could misread, and `.gitmodules`, because submodules are
    fetched only for upstream commits.
    """
    return (
        "\\" in path
        or any(unicodedata.category(character) in ("Cc", "Cs") for character in path)
        or any(
            len(name.encode()) > _MAX_NAME_BYTES or _SUBMODULE_FILE.fullmatch(_fold_name(name))
            for name in path.split("/")
        )
    )


def _fold_name(name: str) -> str:
    """Fold a name as HFS+ does, which ignores case and invisible formatting characters."""
    return "".join(character for character in name if unicodedata.category(character) != "Cf").lower()
