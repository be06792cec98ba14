"""A client of the peer service that is compiled from `documented_peer.proto` and shares no code with the node."""

import subprocess
import sys
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from google.protobuf.descriptor import ServiceDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass

_PROTO = Path(__file__).with_suffix(".proto")


def call_documented(channel: Any, method: str, service: str = "PeerService", /, **fields: Any) -> Any:
    """Call a method on a synchronous or asynchronous channel."""
    request, response = get_message_types(method)
    call = channel.unary_unary(f"/{service}/{method}", request.SerializeToString, response.FromString)
    return call(request(**fields), timeout=60)


def get_message_types(method: str) -> tuple[Any, Any]:
    """Return the classes of a method's request and response."""
    described = _compile_service().FindMethodByName(method)
    return GetMessageClass(described.input_type), GetMessageClass(described.output_type)


@cache
def _compile_service() -> ServiceDescriptor:
    with TemporaryDirectory() as directory:
        output = Path(directory) / "descriptors"
        command = [sys.executable, "-m", "grpc_tools.protoc", f"-I{_PROTO.parent}", f"-o{output}", str(_PROTO)]
        subprocess.run(command, check=True, timeout=60)
        (file,) = FileDescriptorSet.FromString(output.read_bytes()).file
    pool = DescriptorPool()
    pool.Add(file)
    return pool.FindServiceByName("PeerService")
