"""Translates the Temporal SDK's low-level connection errors into actionable messages."""

from iarnet.errors import PrerequisiteMissing

_ADDRESS_HINT = "Check temporal.address, or leave it empty to use the embedded server."
_CREDENTIALS_HINT = "Check whether the server requires TLS (temporal.tls), a client certificate or an API key."
_REASONS = (
    ("dns error", "host not found", _ADDRESS_HINT),
    ("Connection refused", "connection refused", _ADDRESS_HINT),
    (
        "NotValidForName",
        "its certificate is for another host name",
        "Set temporal.tls.server_name to the name in the certificate.",
    ),
    ("InvalidCertificate", "its certificate is not trusted", "Set temporal.tls.ca_file to the CA that issued it."),
    ("InvalidContentType", "the server does not use TLS", "Set temporal.tls.enabled to false."),
    ("Timeout expired", "connection timed out", _ADDRESS_HINT),
    ("AlertReceived", "the server rejected the client certificate", _CREDENTIALS_HINT),
    ("connection closed", "the server closed the connection", _CREDENTIALS_HINT),
    ("transport error", "the server closed the connection", _CREDENTIALS_HINT),
    ("h2 protocol error", "the server does not support gRPC", _ADDRESS_HINT),
    ("Unimplemented", "it is not a Temporal server", _ADDRESS_HINT),
)


def to_connection_error(address: str, error: Exception) -> PrerequisiteMissing:
    """Convert an SDK error or a timeout into `PrerequisiteMissing`, with the original text as its log."""
    original = str(error) or "Timeout expired"
    known = ((reason, hint) for marker, reason, hint in _REASONS if marker in original)
    reason, hint = next(known, (original.rstrip("."), "Check the address, the certificates and the API key."))
    return PrerequisiteMissing(
        f"Cannot connect to Temporal at {address}: {reason}.",
        where="temporal.address",
        hint=hint,
        log=() if reason in original else (original,),
    )
