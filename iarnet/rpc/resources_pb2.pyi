import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Resource(_message.Message):
    __slots__ = ("id", "type", "config", "status", "message", "project", "kind", "url", "provider_id", "allocation_id", "bound_apps", "is_configured", "created_by", "created_at", "follow")
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    PROVIDER_ID_FIELD_NUMBER: _ClassVar[int]
    ALLOCATION_ID_FIELD_NUMBER: _ClassVar[int]
    BOUND_APPS_FIELD_NUMBER: _ClassVar[int]
    IS_CONFIGURED_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    id: str
    type: str
    config: _containers.ScalarMap[str, str]
    status: str
    message: str
    project: str
    kind: str
    url: str
    provider_id: str
    allocation_id: str
    bound_apps: _containers.RepeatedScalarFieldContainer[str]
    is_configured: bool
    created_by: str
    created_at: _timestamp_pb2.Timestamp
    follow: str
    def __init__(self, id: _Optional[str] = ..., type: _Optional[str] = ..., config: _Optional[_Mapping[str, str]] = ..., status: _Optional[str] = ..., message: _Optional[str] = ..., project: _Optional[str] = ..., kind: _Optional[str] = ..., url: _Optional[str] = ..., provider_id: _Optional[str] = ..., allocation_id: _Optional[str] = ..., bound_apps: _Optional[_Iterable[str]] = ..., is_configured: _Optional[bool] = ..., created_by: _Optional[str] = ..., created_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., follow: _Optional[str] = ...) -> None: ...

class ResourceType(_message.Message):
    __slots__ = ("name", "kind", "description", "settings", "variables")
    class Setting(_message.Message):
        __slots__ = ("type", "description", "default", "choices", "immutable")
        TYPE_FIELD_NUMBER: _ClassVar[int]
        DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
        DEFAULT_FIELD_NUMBER: _ClassVar[int]
        CHOICES_FIELD_NUMBER: _ClassVar[int]
        IMMUTABLE_FIELD_NUMBER: _ClassVar[int]
        type: str
        description: str
        default: str
        choices: _containers.RepeatedScalarFieldContainer[str]
        immutable: bool
        def __init__(self, type: _Optional[str] = ..., description: _Optional[str] = ..., default: _Optional[str] = ..., choices: _Optional[_Iterable[str]] = ..., immutable: _Optional[bool] = ...) -> None: ...
    class SettingsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: ResourceType.Setting
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[ResourceType.Setting, _Mapping]] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    VARIABLES_FIELD_NUMBER: _ClassVar[int]
    name: str
    kind: str
    description: str
    settings: _containers.MessageMap[str, ResourceType.Setting]
    variables: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., kind: _Optional[str] = ..., description: _Optional[str] = ..., settings: _Optional[_Mapping[str, ResourceType.Setting]] = ..., variables: _Optional[_Iterable[str]] = ...) -> None: ...

class ListResourceTypesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListResourceTypesResponse(_message.Message):
    __slots__ = ("types",)
    TYPES_FIELD_NUMBER: _ClassVar[int]
    types: _containers.RepeatedCompositeFieldContainer[ResourceType]
    def __init__(self, types: _Optional[_Iterable[_Union[ResourceType, _Mapping]]] = ...) -> None: ...

class ListResourcesRequest(_message.Message):
    __slots__ = ("project",)
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    project: str
    def __init__(self, project: _Optional[str] = ...) -> None: ...

class ListResourcesResponse(_message.Message):
    __slots__ = ("resources",)
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    resources: _containers.RepeatedCompositeFieldContainer[Resource]
    def __init__(self, resources: _Optional[_Iterable[_Union[Resource, _Mapping]]] = ...) -> None: ...

class GetResourceRequest(_message.Message):
    __slots__ = ("project", "id")
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    project: str
    id: str
    def __init__(self, project: _Optional[str] = ..., id: _Optional[str] = ...) -> None: ...

class CreateResourceRequest(_message.Message):
    __slots__ = ("project", "id", "type", "config", "url", "placement", "reuse_data")
    class Placement(_message.Message):
        __slots__ = ("provider", "region", "pool")
        PROVIDER_FIELD_NUMBER: _ClassVar[int]
        REGION_FIELD_NUMBER: _ClassVar[int]
        POOL_FIELD_NUMBER: _ClassVar[int]
        provider: str
        region: str
        pool: str
        def __init__(self, provider: _Optional[str] = ..., region: _Optional[str] = ..., pool: _Optional[str] = ...) -> None: ...
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    PLACEMENT_FIELD_NUMBER: _ClassVar[int]
    REUSE_DATA_FIELD_NUMBER: _ClassVar[int]
    project: str
    id: str
    type: str
    config: _containers.ScalarMap[str, str]
    url: str
    placement: CreateResourceRequest.Placement
    reuse_data: bool
    def __init__(self, project: _Optional[str] = ..., id: _Optional[str] = ..., type: _Optional[str] = ..., config: _Optional[_Mapping[str, str]] = ..., url: _Optional[str] = ..., placement: _Optional[_Union[CreateResourceRequest.Placement, _Mapping]] = ..., reuse_data: _Optional[bool] = ...) -> None: ...

class UpdateResourceRequest(_message.Message):
    __slots__ = ("project", "id", "config")
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    project: str
    id: str
    config: _containers.ScalarMap[str, str]
    def __init__(self, project: _Optional[str] = ..., id: _Optional[str] = ..., config: _Optional[_Mapping[str, str]] = ...) -> None: ...

class DeleteResourceRequest(_message.Message):
    __slots__ = ("project", "id", "delete_data")
    PROJECT_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    DELETE_DATA_FIELD_NUMBER: _ClassVar[int]
    project: str
    id: str
    delete_data: bool
    def __init__(self, project: _Optional[str] = ..., id: _Optional[str] = ..., delete_data: _Optional[bool] = ...) -> None: ...
