import pytest

from iarnet.errors import PrerequisiteMissing
from workers.temporal.connection_errors import to_connection_error


@pytest.mark.parametrize(
    ("original", "reason", "hint"),
    [
        ("tonic: InvalidCertificate(NotValidForNameContext { expected: x })", "another host name", "server_name"),
        ("tonic: InvalidCertificate(UnknownIssuer)", "not trusted", "ca_file"),
        ('tonic: Os { code: 111, message: "Connection refused" }', "connection refused", "temporal.address"),
        ("", "timed out", "temporal.address"),
        ("something new.", "something new", "certificates"),
    ],
)
def test_translates_sdk_error_into_reason_and_hint(original: str, reason: str, hint: str) -> None:
    error = to_connection_error("t:7233", RuntimeError(original))
    assert isinstance(error, PrerequisiteMissing)
    assert reason in error.message
    assert hint in error.hint
    assert error.message.startswith("Cannot connect to Temporal at t:7233: ")
    assert not error.message.endswith("..")
    assert error.log == (() if reason == "something new" else (original or "Timeout expired",))
