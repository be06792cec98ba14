"""Discovery of peer addresses. An address is only a hint where to connect: discovery never grants trust."""

from iarnet.network.discovery.runner import check_static_addresses, run_discovery

__all__ = ["check_static_addresses", "run_discovery"]
