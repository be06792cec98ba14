import json
import socket

from iarnet.cli.commands.top import draw_trend


def test_once_prints_the_host_and_the_providers(call):
    rows = [line.split() for line in call("node", "top", "--once").stdout.splitlines() if line]
    assert [row[0] for row in rows[:8]] == ["here", "host", "cpu", "memory", "disk", "received", "sent", "provider"]
    assert ["memory", "active", "1.50", "0.00", "0.00", "2.0", "GiB", "0", "B", "0", "B"] in rows


def test_interval_is_refused_with_once(call):
    result = call("node", "top", "--once", "--interval", "2", "--json")
    assert json.loads(result.stderr.splitlines()[-1])["error"]["where"] == "--interval"


def test_trend_keeps_peaks_and_gaps():
    assert draw_trend([0, None, 50, 100, 400], 100) == "▁ ▅██"
    assert draw_trend([None] * 56 + [0, 100, None, 0], 100) == " " * 28 + "█▁"


def test_node_info_shows_the_hardware(call):
    output = call("node", "show").stdout
    assert f"hostname    {socket.gethostname()}" in output
    assert "127.0.0.1/8" in output
