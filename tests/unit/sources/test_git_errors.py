"""Translation of Git's error output."""

import pytest

from iarnet.errors import (
    AccessDenied,
    IarnetError,
    InvalidUrl,
    RefNotFound,
    RepositoryNotFound,
    SourceError,
    StoreUnavailable,
)
from iarnet.sources.git_errors import classify_remote_git_error, is_git_redirect_error, strip_control_characters


@pytest.mark.parametrize(
    ("stderr", "kind"),
    [
        ("fatal: transport 'ext' not allowed", InvalidUrl),
        ("fatal: couldn't find remote ref refs/heads/x", RefNotFound),
        ("error: Server does not allow request for unadvertised object 12ab", RefNotFound),
        ("fatal: remote error: upload-pack: not our ref 12ab", RefNotFound),
        ("fatal: Authentication failed for 'https://example.org/a/'", AccessDenied),
        ("fatal: could not read Username for 'https://example.org': terminal prompts disabled", AccessDenied),
        ("fatal: unable to access 'https://example.org/a/': The requested URL returned error: 403", AccessDenied),
        ("git@example.org: Permission denied (publickey).\nfatal: Could not read from remote", AccessDenied),
        ("Host key verification failed.", AccessDenied),
        ("remote: Repository not found.\nfatal: repository 'https://example.org/a/' not found", RepositoryNotFound),
        ("fatal: '/x' does not appear to be a git repository", RepositoryNotFound),
        (
            "fatal: unable to access 'https://example.org/a/': The requested URL returned error: 404",
            RepositoryNotFound,
        ),
        ("fatal: unable to access 'x': Failed to connect to example.org port 443", SourceError),
        ("fatal: unable to access 'x': server certificate verification failed", SourceError),
        ("error: object 12: badTree\nfatal: fsck error in packed object", SourceError),
        ("fatal: cannot mkdir /x/objects: No space left on device", StoreUnavailable),
        ("remote: fatal: write error: No space left on device", SourceError),
        ("", SourceError),
    ],
)
def test_classifies_git_output(stderr: str, kind: type[IarnetError]) -> None:
    error = classify_remote_git_error(stderr, where="example.org", authenticated=False)
    assert type(error) is kind
    assert error.hint


def test_hint_depends_on_whether_a_credential_was_used() -> None:
    stderr = "fatal: Authentication failed for 'x'"
    without = classify_remote_git_error(stderr, where="", authenticated=False).hint
    assert without != classify_remote_git_error(stderr, where="", authenticated=True).hint


def test_detects_redirects() -> None:
    assert is_git_redirect_error("The requested URL returned error: 301")
    assert not is_git_redirect_error("The requested URL returned error: 404")


def test_strips_terminal_control_characters() -> None:
    assert strip_control_characters("remote: \x1b[31mred\x1b[0m\x07\rover\n") == "remote: red\nover\n"
