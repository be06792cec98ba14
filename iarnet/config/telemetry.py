"""Settings for the export of traces over OTLP/HTTP."""

import re
from pathlib import Path
from typing import Annotated, Self
from urllib.parse import unquote, urlsplit

from pydantic import AfterValidator, Field, SecretStr, model_validator

from iarnet.config.sections import FilePath
from iarnet.models.base import Value

TRACE_ID_PLACEHOLDER = "{trace_id}"

# A field name and a visible ASCII value (RFC 9110, section 5).
_HEADER_NAME, _HEADER_VALUE = re.compile(r"[a-z0-9!#$&'*+.^_`|~-]+"), re.compile(r"[ -~]+")


def _validate_collector_url(text: str) -> str:
    if text and not text.startswith(("http://", "https://")):
        raise ValueError("must be a URL that starts with http:// or https://")
    return text


def _validate_viewer_url(text: str) -> str:
    if text and not (re.fullmatch(r"https?://[^/?#@{\s]+[/?#][!-~]*", text) and TRACE_ID_PLACEHOLDER in text):
        raise ValueError(
            "must be a URL such as http://localhost:16686/trace/{trace_id}, without spaces or a password"
        )
    return text


class TelemetrySettings(Value):
    """The collector of traces, and which requests the gateways trace."""

    endpoint: Annotated[str, AfterValidator(_validate_collector_url)] = Field(
        default="", description="OTLP/HTTP URL for traces, such as `http://localhost:4318`"
    )
    headers: SecretStr | None = Field(
        default=None, description="headers for the collector, as `name=value` pairs that commas separate"
    )
    ca_file: FilePath | None = Field(
        default=None, description="CA certificates to trust for the collector (PEM); defaults to the system's"
    )
    request_sample_rate: float = Field(
        default=0,
        ge=0,
        le=1,
        description="fraction of new requests that the gateways trace, from 0 to 1; 0 disables request tracing",
    )
    viewer_url: Annotated[str, AfterValidator(_validate_viewer_url)] = Field(
        default="", description="URL of a trace in your viewer, with `{trace_id}`; log lines link to it"
    )

    @property
    def traces_url(self) -> str:
        """The URL to which spans are posted."""
        return f"{self.endpoint.rstrip('/')}/v1/traces"

    def parse_headers(self) -> dict[str, str]:
        """Return the valid headers. As in `OTEL_EXPORTER_OTLP_HEADERS`, values may be percent-encoded."""
        return {name: value for name, value in self._split_headers() if _is_valid_header(name, value)}

    def read_trusted_certificates(self) -> str:
        """Return the CA certificates for an HTTPS endpoint as PEM, or "" for HTTP.

        Raises:
            ValueError: They cannot be read.
        """
        if not self.endpoint.startswith("https://"):
            return ""
        import ssl

        path = self.ca_file or ssl.get_default_verify_paths().cafile
        if path is None:
            raise ValueError("requires ca_file, because this system has no file of CA certificates")
        try:
            ssl.create_default_context(cafile=path)
            return Path(path).read_text(errors="replace")
        except OSError as error:
            raise ValueError(f"requires CA certificates in {path}: {error}") from error

    @model_validator(mode="after")
    def _validate_request_tracing(self) -> Self:
        """Refuse what Envoy would reject later, together with the listeners of every application."""
        if not self.request_sample_rate:
            return self
        url = urlsplit(self.endpoint)
        if not url.hostname or url.port == 0 or url.username or not _HEADER_VALUE.fullmatch(self.endpoint):
            raise ValueError("requires an endpoint such as http://localhost:4318 with request_sample_rate")
        if not all(_is_valid_header(name, value) for name, value in self._split_headers()):
            raise ValueError("requires headers of the form name=value,name=value")
        self.read_trusted_certificates()
        return self

    def _split_headers(self) -> list[tuple[str, str]]:
        text = self.headers.get_secret_value() if self.headers else ""
        pairs = (each.partition("=") for each in text.split(",") if each.strip())
        return [(name.strip().lower(), unquote(value).strip()) for name, _, value in pairs]


def _is_valid_header(name: str, value: str) -> bool:
    return bool(_HEADER_NAME.fullmatch(name) and _HEADER_VALUE.fullmatch(value))
