import logging

import pytest
import structlog

from iarnet.config.sections import LoggingSettings
from iarnet.monitoring.node_log.log_buffer import CAPACITIES, MAX_ENTRY_LENGTH, LogBuffer, LogFilter
from iarnet.monitoring.node_log.logging import configure_logging


def append(buffer, event, level="info", time="2026-01-31T12:00:00Z", **fields):
    buffer.append({"time": time, "level": level, "event": event, **fields})


def read(buffer, redact=str, after=0, tail=None, **selection):
    return [entry.message for entry in buffer.read(LogFilter(**selection), redact, after=after, tail=tail)[0]]


@pytest.fixture
def attached(tmp_path):
    """Return a buffer that receives the process's log, beside a file."""
    root, buffer = logging.getLogger(), LogBuffer()
    handlers, level, config = root.handlers[:], root.level, structlog.get_config()
    settings = LoggingSettings(output=str(tmp_path / "node.log"))
    configure_logging(settings, lambda text: text.replace("hunter2", "***"), "api-token", buffer)
    yield buffer
    for handler in set(root.handlers) - set(handlers):
        handler.close()
    root.handlers[:], root.level = handlers, level
    structlog.configure(**config)


def test_own_and_library_entries_arrive_once_and_redacted(attached, caplog):
    # Pytest would put the surrogate into its report, which a parallel worker cannot send.
    root = logging.getLogger()
    root.handlers[:] = [handler for handler in root.handlers if not isinstance(handler, type(caplog.handler))]
    structlog.get_logger("iarnet.test").info("login hunter2", url="/docs?token=abc", nested={"a": ["api-token"]})
    try:
        raise ValueError("hunter2")
    except ValueError:
        logging.getLogger("asyncio").critical("broken %s", "\udcff", exc_info=True)
    (own, library), _ = attached.read(LogFilter(), str)
    assert (own.message, own.fields) == ("login ***", {"url": "/docs?token=***", "nested": '{"a": ["***"]}'})
    assert (library.level, library.logger, library.message) == ("error", "asyncio", "broken \\udcff")
    assert library.fields["exception"].endswith("ValueError: ***")


def test_requests_displace_nothing_else_and_information_no_warning():
    buffer = LogBuffer()
    append(buffer, "disk full", "warning")
    for _ in range(CAPACITIES["others"]):
        append(buffer, "old")
    append(buffer, "new")
    for _ in range(CAPACITIES["requests"] + 1):
        append(buffer, "request", logger="api.access")
    assert read(buffer) == ["disk full", *["old"] * (CAPACITIES["others"] - 1), "new"]
    assert read(buffer, requests=True).count("request") == CAPACITIES["requests"]


def test_long_entry_keeps_short_values_and_both_ends_of_long_ones():
    buffer = LogBuffer()
    append(buffer, "failed", exception=f"first{'x' * 10**6}last", body="y" * 10**6, app="shop")
    (entry,), _ = buffer.read(LogFilter(), str)
    assert len(entry.message) + sum(map(len, entry.fields.values())) <= MAX_ENTRY_LENGTH
    assert (entry.fields["app"], entry.fields["exception"][:5], entry.fields["exception"][-4:]) == (
        "shop",
        "first",
        "last",
    )


def test_tail_counts_the_selected_entries():
    buffer = LogBuffer()
    for message, level in (("a", "error"), ("b", "warning"), ("c", "info"), ("d", "debug")):
        append(buffer, message, level, app="Shop" if message in "ac" else "blog")
    assert read(buffer, level="warning", tail=1) == ["b"]
    assert read(buffer, text="APP=shop") == ["a", "c"]
    assert read(buffer, tail=0) == []


def test_secret_that_became_known_later_is_neither_shown_nor_found():
    buffer = LogBuffer()
    append(buffer, "password hunter2", detail="hunter2")

    def redact(text):
        return text.replace("hunter2", "***")

    assert (read(buffer, redact), read(buffer, redact, text="hunt")) == (["password ***"], [])


@pytest.mark.parametrize("restarted_at", ["2026-01-31T12:00:01Z", "2026-01-31T11:00:00Z"])
def test_cursor_continues_after_a_restart_whatever_the_clock_says(restarted_at):
    first, second = LogBuffer(), LogBuffer()
    append(first, "one")
    cursor = first.last_id
    append(first, "two")
    append(second, "three", time=restarted_at)
    assert (read(first, after=cursor), read(second, after=first.last_id)) == (["two"], ["three"])
