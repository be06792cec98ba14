"""Translation of Git's error output into IARNet errors."""

import re
from pathlib import Path
from shlex import quote

from iarnet.errors import (
    AccessDenied,
    IarnetError,
    InvalidUrl,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
    StoreUnavailable,
)

_CONTROL = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f]")
_NOT_ALLOWED = re.compile(r"transport '.*' not allowed")
_NO_REF = re.compile(
    r"couldn't find remote ref|not our ref|unadvertised object|upload-pack: not our|no such remote ref"
)
_SSH_KEY = re.compile(r"Permission denied|Load key .*(invalid|libcrypto)|Too many authentication failures")
_HOST_KEY = re.compile(r"Host key verification failed|REMOTE HOST IDENTIFICATION HAS CHANGED")
_DENIED = re.compile(
    r"Authentication failed|could not read (Username|Password)|returned error: 40[13]\b|not authorized|access denied",
    re.IGNORECASE,
)
_NOT_FOUND = re.compile(
    r"returned error: 4(04|10)\b|repository .*not found|not found: did you run|could not be found"
    r"|does not appear to be a git repository|no such file or directory|not valid: is this a git repository",
    re.IGNORECASE,
)
_REDIRECT = re.compile(r"returned error: 30[12378]\b")
# Lines that start with `remote:` describe the server's disk, not ours.
_DISK_FULL = re.compile(r"(?m)^(?!remote:).*(No space left on device|Disk quota exceeded)")
_MALFORMED_OBJECT = re.compile(r"fsck error|in object [0-9a-f]{40}: ")


def is_git_redirect_error(stderr: str) -> bool:
    """Return whether Git's stderr reports an HTTP redirect."""
    return bool(_REDIRECT.search(stderr))


def is_unknown_git_object_error(stderr: str) -> bool:
    """Return whether the server does not have the requested commit or refuses to serve it by SHA."""
    return bool(_NO_REF.search(stderr))


def classify_local_git_error(command: str, stderr: str) -> IarnetError:
    """Translate the stderr of a failed Git command that does not contact a server."""
    if _DISK_FULL.search(stderr):
        return _disk_full_error()
    log = tuple(strip_control_characters(stderr).splitlines()[-10:])
    return SourceError(f"git {command} failed: {log[-1] if log else 'no error output'}", hint="See the log.", log=log)


def classify_remote_git_error(stderr: str, *, where: str, authenticated: bool) -> IarnetError:
    """Translate the stderr of a failed remote Git command. `authenticated` says whether a credential was used."""
    if _DISK_FULL.search(stderr):
        return _disk_full_error()
    log = tuple(strip_control_characters(stderr).splitlines()[-10:])
    access_hint = (
        "Check the credential and its permissions." if authenticated else "Provide a credential with read access."
    )
    if _NOT_ALLOWED.search(stderr):
        return InvalidUrl("This URL protocol is not allowed.", where=where, hint="Use https or ssh.")
    if is_unknown_git_object_error(stderr):
        return RefNotFound("The repository has no such branch, tag or commit.", where=where, hint="Check the ref.")
    if _HOST_KEY.search(stderr):
        hint = "If the change is expected, remove the host from known_hosts in the sources directory."
        return AccessDenied("The server's SSH host key has changed.", where=where, hint=hint, log=log)
    if _SSH_KEY.search(stderr) or _DENIED.search(stderr):
        return AccessDenied("The Git server denied access.", where=where, hint=access_hint, log=log)
    if _NOT_FOUND.search(stderr):
        hint = f"Check the URL. Servers also report private repositories as not found. {access_hint}"
        return RepositoryNotFound("Repository not found.", where=where, hint=hint, log=log)
    if _MALFORMED_OBJECT.search(stderr):
        hint = "Repair the repository's history (git fsck names the object) and push again."
        return SourceError("The repository has a malformed object.", where=where, hint=hint, log=log)
    return SourceError("Failed to fetch the repository.", where=where, hint=_fetch_hint(stderr), log=log)


def not_a_repository_error(directory: Path) -> RepositoryNotFound:
    """Return the error for a local directory that is not a Git repository, with a command that fixes it."""
    git = f"git -C {quote(str(directory))}"
    hint = f"Create one: {git} init && {git} add -A && {git} commit -m first"
    if repository := next((parent for parent in directory.parents if (parent / ".git").exists()), None):
        subdir = directory.relative_to(repository)
        hint = f"It is inside a repository: iarnet deploy {quote(str(repository))} --subdir {quote(str(subdir))}"
    return RepositoryNotFound("The directory is not a Git repository.", where=str(directory), hint=hint)


def strip_control_characters(text: str) -> str:
    """Remove escape sequences and control characters that could move a terminal's cursor or hide text."""
    return _CONTROL.sub("", text.replace("\r", "\n"))


def _disk_full_error() -> StoreUnavailable:
    hint = "Free up space in the data directory. Pending operations then continue automatically."
    return StoreUnavailable("No disk space is left for application source code.", where="data_dir", hint=hint)


def _fetch_hint(stderr: str) -> str:
    if re.search(r"certificate|SSL", stderr):
        return "Set git.ca_bundle to the certificate bundle of your CA."
    if re.search(r"timed out|too slow|Connection (refused|reset)|Failed to connect", stderr, re.IGNORECASE):
        return "Check that the server is reachable from this machine, then try again."
    return "See the last lines of the Git output for the cause, fix it and try again."
