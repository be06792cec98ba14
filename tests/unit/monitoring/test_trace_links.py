"""A log line links to a trace only if it names one that was recorded."""

import pytest

from iarnet.config.telemetry import TelemetrySettings
from iarnet.monitoring.trace_links import find_trace_url

TRACE, SPAN = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"


@pytest.mark.parametrize(
    ("line", "is_linked"),
    [
        (f"GET / 00-{TRACE}-{SPAN}-01", True),
        (f'{{"traceId": "{TRACE.upper()}"}}', True),
        (f"[trace_id={TRACE} span_id={SPAN} trace_sampled=True]", True),
        (f"[trace_id={TRACE} span_id={SPAN} trace_sampled=False]", False),
        (f'{{"trace_id":"{TRACE}","trace_flags":"00"}}', False),
        (f"GET / 00-{TRACE}-{SPAN}-00", False),
        (f"trace_id={'0' * 32}", False),
        (f"trace_id={TRACE}0", False),
        (f"md5={TRACE}", False),
    ],
)
def test_finds_recorded_trace(line: str, is_linked: bool) -> None:
    assert find_trace_url("https://a.test/{trace_id}", line) == (f"https://a.test/{TRACE}" if is_linked else None)
    assert find_trace_url("", line) is None


@pytest.mark.parametrize("url", ["https://a.test/trace", "javascript:{trace_id}", "https://u:p@a.test/{trace_id}"])
def test_refuses_unusable_viewer(url: str) -> None:
    with pytest.raises(ValueError, match="must be a URL such as"):
        TelemetrySettings(viewer_url=url)
