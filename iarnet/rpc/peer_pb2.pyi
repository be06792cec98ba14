from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExchangeRequest(_message.Message):
    __slots__ = ("known_peers",)
    KNOWN_PEERS_FIELD_NUMBER: _ClassVar[int]
    known_peers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, known_peers: _Optional[_Iterable[str]] = ...) -> None: ...

class ExchangeResponse(_message.Message):
    __slots__ = ("known_peers",)
    KNOWN_PEERS_FIELD_NUMBER: _ClassVar[int]
    known_peers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, known_peers: _Optional[_Iterable[str]] = ...) -> None: ...

class ProviderExchangeRequest(_message.Message):
    __slots__ = ("providers", "node")
    PROVIDERS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    providers: _containers.RepeatedCompositeFieldContainer[ProviderInfo]
    node: NodeInfo
    def __init__(self, providers: _Optional[_Iterable[_Union[ProviderInfo, _Mapping]]] = ..., node: _Optional[_Union[NodeInfo, _Mapping]] = ...) -> None: ...

class ProviderExchangeResponse(_message.Message):
    __slots__ = ("providers", "node")
    PROVIDERS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    providers: _containers.RepeatedCompositeFieldContainer[ProviderInfo]
    node: NodeInfo
    def __init__(self, providers: _Optional[_Iterable[_Union[ProviderInfo, _Mapping]]] = ..., node: _Optional[_Union[NodeInfo, _Mapping]] = ...) -> None: ...

class ProviderInfo(_message.Message):
    __slots__ = ("id", "name", "type", "host", "port", "status", "architecture", "labels", "total", "available")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ARCHITECTURE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    id: str
    name: str
    type: str
    host: str
    port: int
    status: int
    architecture: str
    labels: _containers.ScalarMap[str, str]
    total: Resources
    available: Resources
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., type: _Optional[str] = ..., host: _Optional[str] = ..., port: _Optional[int] = ..., status: _Optional[int] = ..., architecture: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., total: _Optional[_Union[Resources, _Mapping]] = ..., available: _Optional[_Union[Resources, _Mapping]] = ...) -> None: ...

class ProviderCallRequest(_message.Message):
    __slots__ = ("provider_id", "method", "payload")
    PROVIDER_ID_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    provider_id: str
    method: str
    payload: bytes
    def __init__(self, provider_id: _Optional[str] = ..., method: _Optional[str] = ..., payload: _Optional[bytes] = ...) -> None: ...

class ProviderCallResponse(_message.Message):
    __slots__ = ("success", "response", "error", "error_details")
    SUCCESS_FIELD_NUMBER: _ClassVar[int]
    RESPONSE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    ERROR_DETAILS_FIELD_NUMBER: _ClassVar[int]
    success: bool
    response: bytes
    error: str
    error_details: Error
    def __init__(self, success: _Optional[bool] = ..., response: _Optional[bytes] = ..., error: _Optional[str] = ..., error_details: _Optional[_Union[Error, _Mapping]] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("code", "message", "where", "hint", "component", "log", "observed")
    class ObservedEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    WHERE_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    COMPONENT_FIELD_NUMBER: _ClassVar[int]
    LOG_FIELD_NUMBER: _ClassVar[int]
    OBSERVED_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    where: str
    hint: str
    component: str
    log: _containers.RepeatedScalarFieldContainer[str]
    observed: _containers.ScalarMap[str, str]
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., where: _Optional[str] = ..., hint: _Optional[str] = ..., component: _Optional[str] = ..., log: _Optional[_Iterable[str]] = ..., observed: _Optional[_Mapping[str, str]] = ...) -> None: ...

class StreamFrame(_message.Message):
    __slots__ = ("accepted", "part", "message", "end", "result")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    PART_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    part: bytes
    message: bytes
    end: bool
    result: StreamResult
    def __init__(self, accepted: _Optional[bool] = ..., part: _Optional[bytes] = ..., message: _Optional[bytes] = ..., end: _Optional[bool] = ..., result: _Optional[_Union[StreamResult, _Mapping]] = ...) -> None: ...

class StreamResult(_message.Message):
    __slots__ = ("error",)
    ERROR_FIELD_NUMBER: _ClassVar[int]
    error: Error
    def __init__(self, error: _Optional[_Union[Error, _Mapping]] = ...) -> None: ...

class NodeInfo(_message.Message):
    __slots__ = ("id", "name", "address", "join_address", "region", "datacenter", "mode", "allow_remote_access", "version", "resources", "load")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    JOIN_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    DATACENTER_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    ALLOW_REMOTE_ACCESS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    id: str
    name: str
    address: str
    join_address: str
    region: str
    datacenter: str
    mode: str
    allow_remote_access: bool
    version: str
    resources: Resources
    load: NodeLoad
    def __init__(self, id: _Optional[str] = ..., name: _Optional[str] = ..., address: _Optional[str] = ..., join_address: _Optional[str] = ..., region: _Optional[str] = ..., datacenter: _Optional[str] = ..., mode: _Optional[str] = ..., allow_remote_access: _Optional[bool] = ..., version: _Optional[str] = ..., resources: _Optional[_Union[Resources, _Mapping]] = ..., load: _Optional[_Union[NodeLoad, _Mapping]] = ...) -> None: ...

class Resources(_message.Message):
    __slots__ = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis")
    CPU_MILLIS_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    GPU_MILLIS_FIELD_NUMBER: _ClassVar[int]
    cpu_millis: int
    memory_bytes: int
    storage_bytes: int
    gpu_millis: int
    def __init__(self, cpu_millis: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., storage_bytes: _Optional[int] = ..., gpu_millis: _Optional[int] = ...) -> None: ...

class NodeLoad(_message.Message):
    __slots__ = ("cpu", "available_memory_bytes", "active_allocations")
    CPU_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_ALLOCATIONS_FIELD_NUMBER: _ClassVar[int]
    cpu: float
    available_memory_bytes: int
    active_allocations: int
    def __init__(self, cpu: _Optional[float] = ..., available_memory_bytes: _Optional[int] = ..., active_allocations: _Optional[int] = ...) -> None: ...

class Frame(_message.Message):
    __slots__ = ("hello", "welcome", "message", "compressed_message", "close", "callback")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    COMPRESSED_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CLOSE_FIELD_NUMBER: _ClassVar[int]
    CALLBACK_FIELD_NUMBER: _ClassVar[int]
    hello: Hello
    welcome: Welcome
    message: bytes
    compressed_message: bytes
    close: str
    callback: bytes
    def __init__(self, hello: _Optional[_Union[Hello, _Mapping]] = ..., welcome: _Optional[_Union[Welcome, _Mapping]] = ..., message: _Optional[bytes] = ..., compressed_message: _Optional[bytes] = ..., close: _Optional[str] = ..., callback: _Optional[bytes] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("protocol_version", "nonce", "time", "min_protocol_version")
    PROTOCOL_VERSION_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    MIN_PROTOCOL_VERSION_FIELD_NUMBER: _ClassVar[int]
    protocol_version: int
    nonce: bytes
    time: int
    min_protocol_version: int
    def __init__(self, protocol_version: _Optional[int] = ..., nonce: _Optional[bytes] = ..., time: _Optional[int] = ..., min_protocol_version: _Optional[int] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("protocol_version", "certificate", "signature")
    PROTOCOL_VERSION_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    protocol_version: int
    certificate: bytes
    signature: bytes
    def __init__(self, protocol_version: _Optional[int] = ..., certificate: _Optional[bytes] = ..., signature: _Optional[bytes] = ...) -> None: ...
