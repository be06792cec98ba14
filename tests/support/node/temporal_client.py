"""A Temporal client for a node's server."""

from temporalio.client import Client

from iarnet.config.settings import load_settings
from tests.support.node.harness import NodeProcess
from workers.payload_converter import DATA_CONVERTER
from workers.temporal.client import load_tls_config
from workers.temporal.embedded_server import PROXIED_ADDRESS


async def connect_client(node: NodeProcess, identity: str | None = None) -> Client:
    """Connect a client that converts its payloads as the node does."""
    external = node.extra.get("IARNET_TEMPORAL__ADDRESS")
    temporal = {key: value for key, value in node.extra.items() if key.startswith("IARNET_TEMPORAL__")}
    return await Client.connect(
        external or PROXIED_ADDRESS,
        http_connect_proxy_config=None if external else node.temporal_sockets.proxy,
        namespace=node.namespace,
        identity=identity,
        tls=load_tls_config(load_settings(None, temporal, {}).settings.temporal.tls),
        data_converter=DATA_CONVERTER,
    )
