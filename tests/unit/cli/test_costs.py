import asyncio
import json
from datetime import UTC, datetime

import pytest

from iarnet.store.factory import open_store
from tests.contract.store.builders import ManualClock
from tests.support.monitoring.usage_records import HOUR, build_peer_lease, lend, reserve


async def meter_two_hours(node):
    """Hold leases across the end of January 2020, on a provider without prices."""
    clock = ManualClock()
    clock.now = datetime(2020, 1, 31, 23, tzinfo=UTC)
    store = await open_store(f"sqlite:///{node.data_dir}/iarnet.db", clock)
    await reserve(store, "old", 1.5)
    lent = await lend(store, lease := build_peer_lease("guest", clock.now), "visitor")
    clock.advance(2 * HOUR)
    await store.ledger.release(["old", lent])
    await store.peer_leases.delete(lease.id)
    await store.aclose()


def test_shows_resource_hours_without_prices(node, call):
    asyncio.run(meter_two_hours(node))
    shown = call("admin", "costs", "--month", "2020-01")
    rows = [line.split() for line in shown.stdout.splitlines()[1:]]
    assert rows == [["default", "shop", "1.50", *["0.00"] * 4], ["total", "1.50", *["0.00"] * 4]]
    assert "without prices on box" in shown.stderr
    assert "--attribute core_price" in shown.stderr
    *_, title, _, charge, total = call("admin", "costs", "--by", "project", "--month", "2020-01").stdout.splitlines()
    assert title == "Statement of default from 2020-01-01 00:00:00 to 2020-02-01 00:00:00 UTC"
    assert (charge.split(), total.split()) == (["box", "core-hours", "1.50", "0.0", "0.00"], ["total", "0.00"])
    period = ("--since", "2020-01-01", "--until", "2020-02-01T00:30")
    assert call("admin", "costs", "--by", "lease", *period).stdout.splitlines()[1].split()[:6] == [
        *("guest", "lent", "-", "shop", "box", "1.50")
    ]
    assert "visitor" in call("admin", "costs", "records", "--peer", "guest", *period).stdout
    assert '"shop","","","","","",2.250000' in call("admin", "costs", "export", *period).stdout
    assert call("admin", "costs", "--month", "2019-12").stdout.startswith(
        "No usage from 2019-12-01 00:00:00 to 2020-01-01"
    )
    assert call("admin", "costs", "advice").stdout == "No advice.\n"


@pytest.mark.parametrize(
    "args",
    [
        ["--by", "color"],
        ["--month", "May"],
        ["--month", "2020-01", "--since", "2020-01-01"],
        ["--until", "x"],
        ["export"],
    ],
)
def test_invalid_options_have_a_code(call, args):
    assert (
        json.loads(call("admin", "costs", *args, "--json").stderr.splitlines()[-1])["error"]["code"] == "InvalidInput"
    )
