"""A gRPC client of `DiscoveryService` and `GatewayService`."""

from dataclasses import dataclass, field
from typing import Any

import grpc
from google.protobuf.message_factory import GetMessageClass

from iarnet.rpc.services_pb2 import DESCRIPTOR

_METHODS = {method.name: method for service in DESCRIPTOR.services_by_name.values() for method in service.methods}


@dataclass(frozen=True)
class RegistryClient:
    channel: grpc.Channel | grpc.aio.Channel
    token: str = field(repr=False)

    def call(self, method: str, /, **fields: Any) -> Any:
        """Call a method with a request of these fields."""
        found = _METHODS[method]
        request, response = GetMessageClass(found.input_type), GetMessageClass(found.output_type)
        create = self.channel.unary_stream if found.server_streaming else self.channel.unary_unary
        stub = create(
            f"/{found.containing_service.full_name}/{method}", request.SerializeToString, response.FromString
        )
        return stub(request(**fields), metadata=[("authorization", f"Bearer {self.token}")], timeout=120)
