"""A Temporal client for a node's server."""

from temporalio.client import Client

from tests.e2e.harness import NodeProcess
from workers.payload_converter import DATA_CONVERTER


async def connect_client(node: NodeProcess, identity: str | None = None) -> Client:
    """Connect a client that converts its payloads as the node does."""
    return await Client.connect(
        node.temporal_address,
        namespace=node.namespace,
        identity=identity,
        data_converter=DATA_CONVERTER,
    )
