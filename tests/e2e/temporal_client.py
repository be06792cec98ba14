"""A Temporal client that has a node's key."""

from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from temporalio.client import Client

from iarnet.secrets.encrypted_store import load_or_create_encryption_key
from tests.e2e.harness import NodeProcess
from workers.payload_codec import create_data_converter
from workers.temporal.input_authentication import InputAuthenticationInterceptor


async def connect_client(node: NodeProcess, identity: str | None = None) -> Client:
    """Connect a client that encrypts and binds its payloads as the node does."""
    key = load_or_create_encryption_key(Path(node.extra.get("IARNET_SECRETS__KEY_FILE", node.data / "secrets.key")))
    return await Client.connect(
        node.temporal_address,
        namespace=node.namespace,
        identity=identity,
        data_converter=create_data_converter(key, node.namespace, partial(datetime.now, UTC)),
        interceptors=[InputAuthenticationInterceptor()],
    )
