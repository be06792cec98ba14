import gzip
import json
import logging
import sys
from pathlib import Path

import pytest
import structlog

from iarnet.config.sections import LoggingSettings, LogRotationSettings
from iarnet.monitoring.node_log import logging as node_logging


@pytest.fixture(autouse=True)
def _restore_logging():
    root = logging.getLogger()
    handlers, level, config = list(root.handlers), root.level, structlog.get_config()
    yield
    node_logging.configure_logging(LoggingSettings())
    for handler in [h for h in root.handlers if h not in handlers]:
        root.removeHandler(handler)
        handler.close()
    root.setLevel(level)
    structlog.configure(**config)


def lines(path: Path) -> list[dict]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def test_writes_json_lines_from_structlog_and_libraries(tmp_path):
    file = tmp_path / "logs" / "node.log"
    node_logging.configure_logging(LoggingSettings(output=str(file)))
    structlog.get_logger("iarnet.test").info("deployed", app="shop", took_s=1.5)
    logging.getLogger("uvicorn.error").warning("port %d is busy", 8083)
    ours, theirs = lines(file)
    assert (ours["event"], ours["level"], ours["app"], ours["took_s"]) == ("deployed", "info", "shop", 1.5)
    assert ours["time"].endswith("Z")
    assert (theirs["event"], theirs["level"], theirs["logger"]) == ("port 8083 is busy", "warning", "uvicorn.error")


def test_redacts_tokens_and_secrets_even_in_tracebacks(tmp_path):
    file = tmp_path / "node.log"
    node_logging.configure_logging(
        LoggingSettings(output=str(file)), redact=lambda text: text.replace("hunter2", "***")
    )
    logging.getLogger("uvicorn.error").info('"GET /ui?token=%s HTTP/1.1" 200', "abcdef")
    try:
        raise ValueError("bad password hunter2")
    except ValueError:
        structlog.get_logger().exception("failed", data={"nested": ["hunter2"]}, thing=Path("/hunter2"))
    text = file.read_text()
    assert "abcdef" not in text
    assert "hunter2" not in text
    (failed,) = (line for line in lines(file) if line["event"] == "failed")
    assert "Traceback" in failed["exception"]


def test_malformed_record_is_reported_and_logging_continues(tmp_path, capsys):
    handler = node_logging.RotatingLogFileHandler(tmp_path / "node.log", LogRotationSettings())
    handler.emit(logging.LogRecord("test", logging.INFO, __file__, 1, "%d", ("not a number",), None))
    handler.emit(record("lone surrogate \udcff"))
    handler.close()
    assert "Logging error" in capsys.readouterr().err
    assert (tmp_path / "node.log").read_text() == "lone surrogate \\udcff\n"


def test_filters_by_level_and_can_be_reconfigured(tmp_path):
    first, second = tmp_path / "a.log", tmp_path / "b.log"
    node_logging.configure_logging(LoggingSettings(output=str(first), level="warning"))
    structlog.get_logger().info("quiet")
    node_logging.configure_logging(LoggingSettings(output=str(second)))
    structlog.get_logger().info("loud")
    assert first.read_text() == ""
    assert [line["event"] for line in lines(second)] == ["loud"]


@pytest.mark.parametrize("library", ["uvicorn.error", "websockets.server", "sqlalchemy.engine", "temporalio", "new"])
def test_debug_level_does_not_apply_to_libraries(tmp_path, library):
    file = tmp_path / "node.log"
    node_logging.configure_logging(LoggingSettings(output=str(file), level="debug"))
    logging.getLogger(library).debug("< TEXT 'a command and its output'")
    logging.getLogger("sqlalchemy.engine.Engine").info("INSERT INTO apps ('a value')")
    structlog.get_logger("iarnet.gateway").debug("ours")
    assert [line["event"] for line in lines(file)] == ["ours"]


def test_masks_api_token(tmp_path):
    file = tmp_path / "node.log"
    node_logging.configure_logging(LoggingSettings(output=str(file)), token="correct-horse")
    logging.getLogger("uvicorn.error").warning("invalid header: Bearer %s", "correct-horse")
    assert [line["event"] for line in lines(file)] == ["invalid header: Bearer ***"]


def test_masks_the_secret_part_of_user_tokens(tmp_path):
    file = tmp_path / "node.log"
    node_logging.configure_logging(LoggingSettings(output=str(file)))
    prefixes = ["iarnet_api_0123456789abcdef_", "iarnet_refresh_0123456789abcdef_", "eyJhbGciOiJIUzI1NiJ9.e30."]
    for prefix in prefixes:
        structlog.get_logger().info("request", path=f"/tokens/{prefix}c2Vj-cm_V0")
    assert [line["path"] for line in lines(file)] == [f"/tokens/{prefix}***" for prefix in prefixes]


def test_log_file_needs_no_extension(tmp_path):
    node_logging.configure_logging(LoggingSettings(output=str(tmp_path / "log")))
    structlog.get_logger().info("ready")
    assert [line["event"] for line in lines(tmp_path / "log")] == ["ready"]


def test_text_format(tmp_path):
    file = tmp_path / "node.log"
    node_logging.configure_logging(LoggingSettings(output=str(file), format="text"))
    structlog.get_logger().info("deployed", app="shop")
    assert "deployed" in file.read_text()
    assert not file.read_text().startswith("{")


def test_rotation_keeps_limited_compressed_backups_without_losing_lines(tmp_path):
    file = tmp_path / "node.log"
    times = iter(range(1_700_000_000, 1_800_000_000))
    rotation = LogRotationSettings(max_size_bytes=100, max_backups=3, max_age_days=0)
    handler = node_logging.RotatingLogFileHandler(file, rotation, clock=lambda: float(next(times)))
    for n in range(50):
        handler.emit(record(f"{n:019d}"))
    handler.close()
    backups = handler.list_backups()
    assert len(backups) == 3
    assert all(b.suffix == ".gz" and b.stat().st_mode & 0o777 == 0o600 for b in backups)
    kept = [int(n) for b in backups for n in gzip.decompress(b.read_bytes()).split()]
    kept += [int(n) for n in file.read_bytes().split()]
    assert kept == list(range(50 - len(kept), 50))
    assert len(kept) == 20


def test_rotations_at_the_same_instant_do_not_overwrite_each_other(tmp_path):
    rotation = LogRotationSettings(max_size_bytes=10, max_backups=0, max_age_days=0, compress=False)
    handler = node_logging.RotatingLogFileHandler(tmp_path / "node.log", rotation, clock=lambda: 1e9)
    for n in range(5):
        handler.emit(record(f"line {n}"))
    handler.close()
    assert [b.read_text() for b in handler.list_backups()] == [f"line {n}\n" for n in range(4)]


def test_prunes_backups_by_age_and_keeps_unrelated_files(tmp_path):
    rotation = LogRotationSettings(max_size_bytes=10, max_backups=0, max_age_days=1)
    (tmp_path / "node-notes.txt").write_text("mine")
    handler = node_logging.RotatingLogFileHandler(tmp_path / "node.log", rotation)
    handler.emit(record("something long"))
    handler.emit(record("something else"))
    handler.close()
    assert len(handler.list_backups()) == 1
    later = node_logging.RotatingLogFileHandler(tmp_path / "node.log", rotation, clock=lambda: sys.maxsize / 1e9)
    later.close()
    assert later.list_backups() == []
    assert (tmp_path / "node-notes.txt").exists()
    assert (tmp_path / "node.log").read_text() == "something else\n"


def record(text: str) -> logging.LogRecord:
    return logging.LogRecord("test", logging.INFO, __file__, 1, text, None, None)
