from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Envelope(_message.Message):
    __slots__ = ("hello", "goodbye", "ping", "ack", "ping_request", "ping_reply", "summary", "buckets", "offer", "request", "update", "revocations", "rotation")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    GOODBYE_FIELD_NUMBER: _ClassVar[int]
    PING_FIELD_NUMBER: _ClassVar[int]
    ACK_FIELD_NUMBER: _ClassVar[int]
    PING_REQUEST_FIELD_NUMBER: _ClassVar[int]
    PING_REPLY_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    OFFER_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    UPDATE_FIELD_NUMBER: _ClassVar[int]
    REVOCATIONS_FIELD_NUMBER: _ClassVar[int]
    ROTATION_FIELD_NUMBER: _ClassVar[int]
    hello: Hello
    goodbye: Goodbye
    ping: Ping
    ack: Answer
    ping_request: PingRequest
    ping_reply: Answer
    summary: Summary
    buckets: Buckets
    offer: Stamps
    request: Stamps
    update: Update
    revocations: bytes
    rotation: bytes
    def __init__(self, hello: _Optional[_Union[Hello, _Mapping]] = ..., goodbye: _Optional[_Union[Goodbye, _Mapping]] = ..., ping: _Optional[_Union[Ping, _Mapping]] = ..., ack: _Optional[_Union[Answer, _Mapping]] = ..., ping_request: _Optional[_Union[PingRequest, _Mapping]] = ..., ping_reply: _Optional[_Union[Answer, _Mapping]] = ..., summary: _Optional[_Union[Summary, _Mapping]] = ..., buckets: _Optional[_Union[Buckets, _Mapping]] = ..., offer: _Optional[_Union[Stamps, _Mapping]] = ..., request: _Optional[_Union[Stamps, _Mapping]] = ..., update: _Optional[_Union[Update, _Mapping]] = ..., revocations: _Optional[bytes] = ..., rotation: _Optional[bytes] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("incarnation", "is_full")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    IS_FULL_FIELD_NUMBER: _ClassVar[int]
    incarnation: int
    is_full: bool
    def __init__(self, incarnation: _Optional[int] = ..., is_full: _Optional[bool] = ...) -> None: ...

class Goodbye(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Ping(_message.Message):
    __slots__ = ("nonce", "challenge")
    NONCE_FIELD_NUMBER: _ClassVar[int]
    CHALLENGE_FIELD_NUMBER: _ClassVar[int]
    nonce: int
    challenge: int
    def __init__(self, nonce: _Optional[int] = ..., challenge: _Optional[int] = ...) -> None: ...

class PingRequest(_message.Message):
    __slots__ = ("nonce", "node_id")
    NONCE_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    nonce: int
    node_id: str
    def __init__(self, nonce: _Optional[int] = ..., node_id: _Optional[str] = ...) -> None: ...

class Answer(_message.Message):
    __slots__ = ("nonce", "signature", "time_ms")
    NONCE_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    nonce: int
    signature: bytes
    time_ms: int
    def __init__(self, nonce: _Optional[int] = ..., signature: _Optional[bytes] = ..., time_ms: _Optional[int] = ...) -> None: ...

class Summary(_message.Message):
    __slots__ = ("root", "revocations")
    ROOT_FIELD_NUMBER: _ClassVar[int]
    REVOCATIONS_FIELD_NUMBER: _ClassVar[int]
    root: bytes
    revocations: bytes
    def __init__(self, root: _Optional[bytes] = ..., revocations: _Optional[bytes] = ...) -> None: ...

class Buckets(_message.Message):
    __slots__ = ("hashes", "is_reply")
    class HashesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: bytes
        def __init__(self, key: _Optional[int] = ..., value: _Optional[bytes] = ...) -> None: ...
    HASHES_FIELD_NUMBER: _ClassVar[int]
    IS_REPLY_FIELD_NUMBER: _ClassVar[int]
    hashes: _containers.ScalarMap[int, bytes]
    is_reply: bool
    def __init__(self, hashes: _Optional[_Mapping[int, bytes]] = ..., is_reply: _Optional[bool] = ...) -> None: ...

class Stamps(_message.Message):
    __slots__ = ("stamps",)
    STAMPS_FIELD_NUMBER: _ClassVar[int]
    stamps: _containers.RepeatedCompositeFieldContainer[Stamp]
    def __init__(self, stamps: _Optional[_Iterable[_Union[Stamp, _Mapping]]] = ...) -> None: ...

class Stamp(_message.Message):
    __slots__ = ("node_id", "version", "digest", "accusers")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    ACCUSERS_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    version: int
    digest: bytes
    accusers: int
    def __init__(self, node_id: _Optional[str] = ..., version: _Optional[int] = ..., digest: _Optional[bytes] = ..., accusers: _Optional[int] = ...) -> None: ...

class Update(_message.Message):
    __slots__ = ("entries", "suspicions")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    SUSPICIONS_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedScalarFieldContainer[bytes]
    suspicions: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, entries: _Optional[_Iterable[bytes]] = ..., suspicions: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Signed(_message.Message):
    __slots__ = ("body", "signature")
    BODY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    body: bytes
    signature: bytes
    def __init__(self, body: _Optional[bytes] = ..., signature: _Optional[bytes] = ...) -> None: ...

class Claim(_message.Message):
    __slots__ = ("node_id", "version", "incarnation", "has_left", "info", "certificate", "relays", "replaced", "is_cloned")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    HAS_LEFT_FIELD_NUMBER: _ClassVar[int]
    INFO_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    RELAYS_FIELD_NUMBER: _ClassVar[int]
    REPLACED_FIELD_NUMBER: _ClassVar[int]
    IS_CLONED_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    version: int
    incarnation: int
    has_left: bool
    info: bytes
    certificate: bytes
    relays: _containers.RepeatedScalarFieldContainer[str]
    replaced: _containers.RepeatedScalarFieldContainer[int]
    is_cloned: bool
    def __init__(self, node_id: _Optional[str] = ..., version: _Optional[int] = ..., incarnation: _Optional[int] = ..., has_left: _Optional[bool] = ..., info: _Optional[bytes] = ..., certificate: _Optional[bytes] = ..., relays: _Optional[_Iterable[str]] = ..., replaced: _Optional[_Iterable[int]] = ..., is_cloned: _Optional[bool] = ...) -> None: ...

class Suspicion(_message.Message):
    __slots__ = ("node_id", "version", "accuser", "certificate")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ACCUSER_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    version: int
    accuser: str
    certificate: bytes
    def __init__(self, node_id: _Optional[str] = ..., version: _Optional[int] = ..., accuser: _Optional[str] = ..., certificate: _Optional[bytes] = ...) -> None: ...
