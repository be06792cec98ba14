"""Conversion between `NodeInfo` and the messages of the provider exchange."""

from typing import TypeVar

from pydantic import ValidationError

from iarnet.errors import InvalidInput
from iarnet.models.network import MAX_ADVERTISED_PROVIDERS, AdvertisedProvider, NodeInfo, NodeLoad
from iarnet.models.provider import ProviderStatus
from iarnet.models.resources import Resources
from iarnet.network.transport.status import sanitize_text
from iarnet.rpc import peer_pb2
from iarnet.rpc.peer_pb2 import ProviderExchangeRequest, ProviderExchangeResponse

ExchangeMessage = TypeVar("ExchangeMessage", ProviderExchangeRequest, ProviderExchangeResponse)

_STATUSES: dict[int, ProviderStatus] = {1: "active", 2: "unreachable", 3: "draining"}
_STATUS_NUMBERS = {status: number for number, status in _STATUSES.items()}
_NODE_TEXT_FIELDS = ("id", "name", "address", "join_address", "region", "datacenter", "mode", "version")
_PROVIDER_TEXT_FIELDS = ("id", "name", "type", "host", "architecture")


def encode_node(info: NodeInfo, kind: type[ExchangeMessage]) -> ExchangeMessage:
    """Return a request or response that describes a node and its providers."""
    providers = [
        peer_pb2.ProviderInfo(
            **provider.model_dump(include={*_PROVIDER_TEXT_FIELDS, "port", "labels", "total", "available"}),
            status=_STATUS_NUMBERS[provider.status],
        )
        for provider in info.providers
    ]
    node = info.model_dump(include={*_NODE_TEXT_FIELDS, "allow_remote_access", "resources", "load"})
    return kind(providers=providers, node=node)


def decode_node(message: ProviderExchangeRequest | ProviderExchangeResponse, anonymous: NodeInfo) -> NodeInfo:
    """Validate another node's description. If the message has only the core fields, `anonymous` supplies the rest.

    Raises:
        InvalidInput: A value is too long or out of range, or there are too many providers.
    """
    hint = "Send values within the limits in proto/peer.proto."
    if (count := len(message.providers)) > MAX_ADVERTISED_PROVIDERS:
        text = f"The message lists {count} providers, and at most {MAX_ADVERTISED_PROVIDERS} are allowed."
        raise InvalidInput(text, where="providers", hint=hint)
    try:
        providers = {provider.id: provider for provider in map(_decode_provider, message.providers)}
        node = _decode_node(message.node) if message.node.id else anonymous
    except ValidationError as error:
        problem = error.errors()[0]
        where = sanitize_text(".".join(map(str, problem["loc"])))[:100]
        raise InvalidInput(f"The field `{where}` is invalid: {problem['msg']}.", where=where, hint=hint) from None
    return node.model_copy(update={"providers": tuple(providers.values())})


def _decode_node(node: peer_pb2.NodeInfo) -> NodeInfo:
    return NodeInfo.model_validate(
        {
            "name": "",
            **{name: sanitize_text(text) for name in _NODE_TEXT_FIELDS if (text := getattr(node, name))},
            "allow_remote_access": node.allow_remote_access,
            "resources": _decode_resources(node.resources),
            "load": {name: getattr(node.load, name) for name in NodeLoad.model_fields},
        }
    )


def _decode_provider(provider: peer_pb2.ProviderInfo) -> AdvertisedProvider:
    return AdvertisedProvider.model_validate(
        {
            **{name: sanitize_text(getattr(provider, name)) for name in _PROVIDER_TEXT_FIELDS},
            "port": provider.port,
            "status": _STATUSES.get(provider.status, "unreachable"),
            "labels": {sanitize_text(key): sanitize_text(value) for key, value in provider.labels.items()},
            "total": _decode_resources(provider.total),
            "available": _decode_resources(provider.available),
        }
    )


def _decode_resources(resources: peer_pb2.Resources) -> Resources:
    return Resources(**{name: getattr(resources, name) for name in Resources.model_fields})
