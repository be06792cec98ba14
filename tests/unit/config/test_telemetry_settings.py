"""Settings for trace export."""

from pathlib import Path

import pytest

from iarnet.config.settings import get_config_value, load_settings
from iarnet.errors import InvalidConfig

TRACED = {"IARNET_TELEMETRY__REQUEST_SAMPLE_RATE": "0.5", "OTEL_EXPORTER_OTLP_ENDPOINT": "http://localhost:4318/"}


def test_standard_headers_are_parsed_and_masked(tmp_path: Path) -> None:
    environ = TRACED | {"HOME": str(tmp_path), "OTEL_EXPORTER_OTLP_HEADERS": "Authorization=Bearer%20hunter2, a=b=c"}
    settings = load_settings(None, environ, {}).settings
    assert settings.telemetry.parse_headers() == {"authorization": "Bearer hunter2", "a": "b=c"}
    assert settings.telemetry.traces_url == "http://localhost:4318/v1/traces"
    assert "hunter2" not in str(get_config_value(settings, "telemetry.headers"))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"OTEL_EXPORTER_OTLP_ENDPOINT": ""}, "requires an endpoint"),
        ({"OTEL_EXPORTER_OTLP_ENDPOINT": "http://localhost:99999"}, "out of range"),
        ({"OTEL_EXPORTER_OTLP_ENDPOINT": "http://me:hunter2@localhost"}, "requires an endpoint"),
        ({"OTEL_EXPORTER_OTLP_HEADERS": "a=hunter2%0D%0Ab: c"}, "requires headers"),
        ({"OTEL_EXPORTER_OTLP_ENDPOINT": "https://localhost", "OTEL_EXPORTER_OTLP_CERTIFICATE": "/absent"}, "CA"),
        ({"IARNET_TELEMETRY__REQUEST_SAMPLE_RATE": "50"}, "less than or equal to 1"),
    ],
)
def test_unusable_request_tracing_is_rejected(tmp_path: Path, change: dict[str, str], message: str) -> None:
    with pytest.raises(InvalidConfig, match=message) as raised:
        load_settings(None, TRACED | {"HOME": str(tmp_path)} | change, {})
    assert "hunter2" not in raised.value.message
