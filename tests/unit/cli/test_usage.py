import asyncio
import json
from datetime import UTC, datetime

import pytest

from iarnet.models.quantity import format_uptime
from iarnet.models.usage import InstanceReading, Usage, UsageReport
from iarnet.store.factory import open_store


async def record(node):
    store = await open_store(f"sqlite:///{node.data_dir}/iarnet.db", lambda: datetime.now(UTC))
    usage = Usage(cpu_millis=250, memory_bytes=3 * 2**19)
    reading = InstanceReading(name="iarnet-shop-web-r1-0", app="shop", component="web", replica=0, usage=usage)
    await store.usage.record(
        UsageReport(kind="provider", source="memory", time=datetime.now(UTC), over_s=10, instances=[reading])
    )
    await store.aclose()


def test_lists_applications_and_summarizes_history(node, call):
    asyncio.run(record(node))
    assert ["idle", "0", *"-----"] in [line.split() for line in call("apps", "metrics").stdout.splitlines()]
    rows = [line.split() for line in call("apps", "metrics", "shop", "--since", "15m").stdout.splitlines()[1:]]
    assert rows == [["web", "cpu", *["250m"] * 3], ["web", "memory", *["1.5", "MiB"] * 3]]
    assert call("apps", "metrics", "idle", "--since", "30d").stdout == "No usage was recorded in the last 30d.\n"


@pytest.mark.parametrize(
    ("args", "code"),
    [
        (["nothing"], "NotFound"),
        (["--provider", "nothing"], "NotFound"),
        (["shop", "--provider", "memory"], "InvalidInput"),
        (["--since", "1h"], "InvalidInput"),
    ],
)
def test_errors_have_a_code(call, args, code):
    assert json.loads(call("apps", "metrics", *args, "--json").stderr.splitlines()[-1])["error"]["code"] == code


def test_uptime_has_two_units():
    assert [format_uptime(s) for s in (0.9, 59, 63, 7200, 273_600)] == ["0s", "59s", "1m3s", "2h0m", "3d4h"]
