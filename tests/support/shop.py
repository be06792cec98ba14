"""A customer of the example shop."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import httpx

from tests.support.node.harness import HTTP, until

RECOVERY_S = 240


@contextmanager
def keep_ordering(url: str) -> Iterator[list[int]]:
    """Place orders before, during and after the block, and check that each confirmed one is processed.

    Yields the numbers of the confirmed orders. The shop may refuse orders while a component is down.
    """
    confirmed: list[int] = []
    done = threading.Event()

    def place_orders() -> None:
        while not done.wait(0.3):
            with suppress(httpx.HTTPError):
                confirmed.append(HTTP.post(f"{url}/api/orders", json={"product": 1}).raise_for_status().json()["id"])

    def wait_for_orders() -> None:
        count = len(confirmed) + 5
        until(lambda: len(confirmed) >= count or customer.done(), "the shop takes orders", RECOVERY_S)

    with ThreadPoolExecutor(1) as thread:
        customer = thread.submit(place_orders)
        try:
            wait_for_orders()
            yield confirmed
            wait_for_orders()
        finally:
            done.set()
        customer.result()
    assert len(set(confirmed)) == len(confirmed), "the database lost orders, and reused their numbers"
    assert_processed(url, confirmed)


def assert_processed(url: str, orders: list[int]) -> None:
    """Wait until the shop shows each order as processed."""
    for number in orders:
        until(lambda number=number: _is_processed(url, number), f"order {number} is processed", RECOVERY_S)


def _is_processed(url: str, number: int) -> bool:
    with suppress(httpx.HTTPError):
        response = HTTP.get(f"{url}/api/orders/{number}")
        assert response.status_code != 404, f"order {number} is lost"
        return bool(response.raise_for_status().json()["status"] == "processed")
    return False
