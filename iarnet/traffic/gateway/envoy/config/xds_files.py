"""Translation of xDS resources into the files of a Kubernetes volume, which Envoy reads instead of an xDS stream.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-docs/xds_protocol#filesystem-subscriptions
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.core.v3.config_source_pb2 import ConfigSource
from envoy.extensions.filters.network.http_connection_manager.v3.http_connection_manager_pb2 import Rds
from envoy.extensions.transport_sockets.tls.v3.secret_pb2 import SdsSecretConfig
from envoy.service.discovery.v3.discovery_pb2 import DiscoveryResponse
from google.protobuf import descriptor_pool, message_factory
from google.protobuf.any_pb2 import Any as Packed
from google.protobuf.message import Message

from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    ENDPOINTS_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    SECRET_TYPE,
    XdsResources,
)
from iarnet.traffic.gateway.envoy.config.typed_config import pack_protobuf_any

_LIST_TYPES = (CLUSTER_TYPE, LISTENER_TYPE)
"""The types whose resources share one file. Envoy expects each resource of the other types in a file of its own."""


@dataclass(frozen=True)
class XdsFiles:
    """The contents of the files by name, and the version that Envoy reports once it has accepted them."""

    files: dict[str, bytes]
    version: str


def build_xds_files(resources: XdsResources, directory: str) -> XdsFiles:
    """Serialize resources for a volume at `directory`, replacing their references to an xDS stream."""
    grouped: dict[str, list[Packed]] = {_name_file(type_url): [] for type_url in _LIST_TYPES}
    for type_url, by_name in resources.items():
        for name, resource in sorted(by_name.items()):
            copy = type(resource)()
            copy.CopyFrom(resource)
            _refer_to_files(copy, directory)
            grouped.setdefault(_name_file(type_url, name), []).append(pack_protobuf_any(copy))
    content = b"".join(each.value for _, packed in sorted(grouped.items()) for each in packed)
    version = sha256(content).hexdigest()[:16]
    responses = {name: DiscoveryResponse(version_info=version, resources=packed) for name, packed in grouped.items()}
    return XdsFiles({name: each.SerializeToString() for name, each in responses.items()}, version)


def build_file_source(directory: str, type_url: str, name: str = "") -> dict[str, Any]:
    """Build the `ConfigSource` of one resource, or of all clusters or listeners.

    The kubelet replaces all files at once by renaming the link `..data`, and only then links the new files.
    """
    path = f"{directory}/..data/{_name_file(type_url, name)}"
    return {
        "path_config_source": {"path": path, "watched_directory": {"path": directory}},
        "resource_api_version": "V3",
    }


def _name_file(type_url: str, name: str = "") -> str:
    kind = type_url.rpartition(".")[2]
    return f"{kind}.pb" if type_url in _LIST_TYPES else f"{kind}-{sha256(name.encode()).hexdigest()[:16]}.pb"


def _refer_to_files(message: Any, directory: str) -> None:
    """Replace every config source in a message, including those in its packed extensions."""
    if isinstance(message, Packed):
        inner = message_factory.GetMessageClass(descriptor_pool.Default().FindMessageTypeByName(message.TypeName()))()
        message.Unpack(inner)
        _refer_to_files(inner, directory)
        message.Pack(inner, deterministic=True)
        return
    for source, type_url, name in _list_sources(message):
        source.CopyFrom(ConfigSource(**build_file_source(directory, type_url, name)))
    for child in _list_children(message):
        _refer_to_files(child, directory)


def _list_sources(message: Any) -> Iterator[tuple[Any, str, str]]:
    if isinstance(message, Cluster) and message.HasField("eds_cluster_config"):
        yield message.eds_cluster_config.eds_config, ENDPOINTS_TYPE, message.name
    elif isinstance(message, Rds):
        yield message.config_source, ROUTES_TYPE, message.route_config_name
    elif isinstance(message, SdsSecretConfig):
        yield message.sds_config, SECRET_TYPE, message.name


def _list_children(message: Any) -> Iterator[Message]:
    for field, value in message.ListFields():
        if field.message_type is None:
            continue
        is_map = field.message_type.GetOptions().map_entry
        values: Iterable[Any] = [value] if isinstance(value, Message) else value.values() if is_map else value
        yield from (each for each in values if isinstance(each, Message))
