"""Packing of Envoy extension configurations into protobuf `Any` messages."""

from typing import Any

from google.protobuf.any_pb2 import Any as Packed
from google.protobuf.message import Message


def pack_protobuf_any(config: Message) -> Packed:
    """Pack a message into a protobuf `Any` deterministically, so that an unchanged resource keeps its version."""
    wrapped = Packed()
    wrapped.Pack(config, deterministic=True)
    return wrapped


def build_envoy_extension_config(name: str, config: Message) -> dict[str, Any]:
    """Return the `name` and `typed_config` entry that configures an Envoy filter or other extension."""
    return {"name": name, "typed_config": pack_protobuf_any(config)}
