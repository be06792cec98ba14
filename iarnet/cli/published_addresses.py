"""Formatting of published addresses."""

from collections.abc import Collection


def format_published_address(url: str, on_all_interfaces: Collection[str]) -> str:
    """Return the URL, with a remark if other interfaces than the one that it names also accept connections."""
    return f"{url} (all interfaces)" if url in on_all_interfaces else url
