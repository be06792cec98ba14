"""Resource types: templates from which managed resources are created. The format is in `docs/resource-types.md`."""

import re
from collections.abc import Iterator, Mapping
from typing import Annotated, Any, Literal, Self

from pydantic import Field, JsonValue, StrictBool, StrictInt, StrictStr, StringConstraints, model_validator

from iarnet.models.base import ComponentName, Value
from iarnet.models.component import EnvName
from iarnet.models.container import ContainerPath
from iarnet.models.quantity import parse_milli_units, parse_size

RESOURCE_COMPONENT = "server"
"""The name of the only component of a resource's application."""
PASSWORD_SECRET = f"{RESOURCE_COMPONENT}/password"
"""The name of a resource's generated password, relative to its application's secrets."""
VERSION_SETTING = "version"
PLACEHOLDER = re.compile(r"\{\{\s*(\w+)\s*\}\}")
BINDING_PLACEHOLDERS = frozenset({"host", "port", "password", "path"})
"""Placeholders that only binding variables may use. No setting can have one of these names."""
WEIGHTS_VOLUME, WEIGHTS_DIRECTORY = "data", "weights"
"""The volume of a model server, and the directory in it that holds the model's files."""

WeightsFormat = Literal["gguf", "safetensors"]
SettingName = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9_]{0,39}$")]
SettingValue = StrictBool | StrictInt | StrictStr
Command = Annotated[tuple[str, ...], Field(min_length=1)]
PortNumber = Annotated[int, Field(ge=1, le=65535)]

_TEXT = re.compile(r"[^\x00-\x1f\x7f]{0,255}")


class Setting(Value):
    """A typed parameter of a resource type. Without a `default`, it is required.

    A `size` is text such as `512Mi`, and `cores` is text such as `0.5` or `250m`. `pattern` is a regular expression
    that must match the whole value. An `immutable` setting cannot change after the resource has been created.
    """

    type: Literal["string", "integer", "boolean", "size", "cores"] = "string"
    description: str = ""
    default: SettingValue | None = None
    choices: tuple[SettingValue, ...] = ()
    pattern: str | None = None
    minimum: int | None = None
    maximum: int | None = None
    immutable: bool = False

    @model_validator(mode="after")
    def _check_constraints(self) -> Self:
        if self.type != "integer" and (self.minimum, self.maximum) != (None, None):
            raise ValueError("only an integer has a minimum or a maximum")
        try:
            re.compile(self.pattern or "")
        except re.error as error:
            raise ValueError(f"the pattern is not a regular expression: {error}") from None
        for value in (*self.choices, *(() if self.default is None else (self.default,))):
            try:
                self.parse(value)
            except ValueError as error:
                raise ValueError(f"{value!r} {error}") from None
        return self

    def parse(self, value: object) -> bool | int | str:
        """Return a value in the setting's type. Text is accepted for every type, because the CLI sends only text.

        Raises:
            ValueError: The value is not valid. The message continues a sentence that names the setting.
        """
        if not isinstance(value, bool | int | float | str) or not _TEXT.fullmatch(text := format_setting(value)):
            raise ValueError("must be a single value of at most 255 printable characters")
        if self.choices and text not in (allowed := [format_setting(choice) for choice in self.choices]):
            raise ValueError(f"must be one of {', '.join(allowed)}")
        if self.pattern and not re.fullmatch(self.pattern, text):
            raise ValueError(f"must match {self.pattern}")
        if self.type == "boolean":
            if text not in ("true", "false"):
                raise ValueError("must be true or false")
            return text == "true"
        if self.type == "integer":
            return self._parse_integer(text)
        if self.type == "size":
            parse_size(text)
        elif self.type == "cores":
            parse_milli_units(text)
        return text

    def _parse_integer(self, text: str) -> int:
        if not re.fullmatch(r"-?[0-9]{1,18}", text):
            raise ValueError("must be an integer")
        if self.minimum is not None and int(text) < self.minimum:
            raise ValueError(f"must be at least {self.minimum}")
        if self.maximum is not None and int(text) > self.maximum:
            raise ValueError(f"must be at most {self.maximum}")
        return int(text)


class BindingMount(Value):
    """A volume of the resource that bound components mount. `path` is the default mount point.

    An `exclusive` volume has either one instance that writes, or any number that only read.
    """

    volume: ComponentName
    path: ContainerPath
    exclusive: bool = False


class BindingTemplate(Value):
    """The network path to `port`, the mounted volume, and the environment variables of a bound component."""

    port: int | None = Field(default=None, ge=1, le=65535)
    mount: BindingMount | None = None
    env: dict[EnvName, str] = {}


class BackupCommands(Value):
    """Commands that run in the instance. Both exit with a nonzero status if they fail.

    They have no placeholders and read the instance's environment, so they work in any component with that image.

    Attributes:
        dump: Writes all data to stdout while the server runs.
        restore: Replaces all data of a running, healthy server with a dump from stdin. The server keeps its own
            password. After a failure, the data may be incomplete. With `IARNET_RESTORE_SETTINGS`, it also writes
            the configuration files in the dump. Its last lines that start with `warning: ` are shown to the user.
        paths: The directories whose data the dump holds. Volumes that a component mounts elsewhere are copied too.
            By default, the dump stands for all volumes.
    """

    dump: Command
    restore: Command
    paths: tuple[ContainerPath, ...] = ()


class ReplicationTemplate(Value):
    """How a resource with several replicas runs: as members that elect a primary among themselves.

    A member has the environment, the volumes and the ports of the type's component, and also these variables:
    `IARNET_MEMBER` (its name), `IARNET_MEMBERS` (all names, separated by commas), `IARNET_SYNCHRONOUS` (`true` or
    `false`) and the secret `IARNET_CLUSTER_PASSWORD`. The commands run in a member. If one fails, it exits with a
    nonzero status, and the last line on stderr is the reason.

    Attributes:
        dockerfile: Builds the members' image. `{{image}}` stands for the image of the type's component.
        program: A directory of Python files next to the built-in types, which is added to the build context.
        command: Runs a member.
        ports: The TCP ports on which members reach each other, besides those of the component.
        health: A health check in the syntax of `iarnet.yaml`. It passes without a quorum.
        memory_overhead: The memory that a member needs besides that of the server, such as `128Mi`.
        check_port: The port of `primary_path` and `replica_path`, which answer 200 in a member with that role.
        read_port: The port of the resource's address that leads to the replicas.
        read_env: The variables that bindings get besides `binding.env`. Their `{{port}}` is `read_port`.
        status: Prints a `ReplicationStatus` as JSON, also without a quorum.
        wait: Waits until writes are accepted and every member is current, or those whose names are appended. It
            gives up after 10 minutes without progress.
        step_down: Prepares this member to stop while the others go on, with a switchover if it is the primary.
        leave: Steps down, and then gives up this member's vote permanently.
        promote: Switches over to this member.
    """

    dockerfile: str
    program: Literal["iarnet_member"] | None = None
    command: Command
    ports: tuple[PortNumber, ...]
    health: dict[str, JsonValue]
    memory_overhead: str = "0"
    check_port: PortNumber
    primary_path: str = Field(pattern=r"^/\S*$")
    replica_path: str = Field(pattern=r"^/\S*$")
    read_port: PortNumber
    read_env: dict[EnvName, str] = {}
    status: Command
    wait: Command
    step_down: Command
    leave: Command
    promote: Command

    @model_validator(mode="after")
    def _check_values(self) -> Self:
        parse_size(self.memory_overhead)
        _check_placeholders("dockerfile", self.dockerfile, {"image"})
        if self.check_port not in self.ports:
            raise ValueError(f"check_port {self.check_port} is not one of the ports")
        return self


class EngineTemplate(Value):
    """How the component of a model server is called, and which models it can run.

    Requests carry the resource's password as their API key.

    Attributes:
        path: The prefix of the OpenAI-compatible routes at `port`.
        model_name: The engine's own name for its model. `{{name}}` stands for the resource's name.
        architectures: The values of `architectures` in `config.json` that it reads from safetensors. Empty means all.
        reads_shards: Whether it reads a GGUF file that is split into parts.
        gpu_settings: Settings that a server with GPUs gets, such as another image.
        memory_overhead: The memory that it needs besides the weights and the KV cache, such as `512Mi`.
        storage_factor: The disk space that it needs, as a multiple of the weights' size.
    """

    port: int = Field(ge=1, le=65535)
    path: str = Field(default="/v1", pattern=r"^(/[\w.-]+)*$")
    model_name: str = Field(default="{{name}}", min_length=1)
    formats: tuple[WeightsFormat, ...] = Field(min_length=1)
    architectures: tuple[str, ...] = ()
    reads_shards: bool = False
    requires_gpu: bool = False
    gpu_settings: dict[SettingName, SettingValue] = {}
    memory_overhead: str = "512Mi"
    storage_factor: int = Field(default=1, ge=1, le=10)

    @model_validator(mode="after")
    def _check_values(self) -> Self:
        parse_size(self.memory_overhead)
        _check_placeholders("model_name", self.model_name, {"name"})
        return self

    def render_model_name(self, resource: str) -> str:
        """Return the name under which the server with this resource name lists and accepts its model."""
        return PLACEHOLDER.sub(resource, self.model_name)


class ResourceType(Value):
    """A template for managed resources.

    Attributes:
        component: A component in the syntax of `iarnet.yaml`, with `{{SETTING}}` placeholders. Its `command` is a
            list. It is None if the type runs no container of its own, like that of a plugin.
        backup: Without it, a backup is a copy of the component's volumes.
        rotate: Runs in the instance and sets the password to the line on stdin. It can be repeated. The instance must
            be restarted afterward. Without it, the server reads its password at every start, so a restart is enough.
        shell: The server's own client, signed in from the instance's environment. It reads a terminal or a script.
        upgrade: How data reaches another major version: the new server reads the old volume (`in-place`), or a dump
            must be restored into an empty one (`restore`).
        engine: Makes its resources model servers, which `iarnet models serve` creates.
        replication: Lets its resources have several replicas.
    """

    name: ComponentName
    description: str = ""
    settings: dict[SettingName, Setting] = {}
    component: dict[str, JsonValue] | None = None
    binding: BindingTemplate = BindingTemplate()
    backup: BackupCommands | None = None
    rotate: Command | None = None
    shell: Command | None = None
    upgrade: Literal["in-place", "restore"] = "in-place"
    engine: EngineTemplate | None = None
    replication: ReplicationTemplate | None = None

    @model_validator(mode="after")
    def _check_references(self) -> Self:
        if reserved := sorted({"name", *BINDING_PLACEHOLDERS} & self.settings.keys()):
            raise ValueError(f"a setting cannot be named {reserved[0]!r}")
        known = {"name", *self.settings, *(["threads"] if self.engine else [])}
        available = {"host": self.binding.port, "port": self.binding.port, "path": self.binding.mount}
        available_names = {name for name, source in (available | {"password": self.has_password}).items() if source}
        _check_placeholders("component", self.component, known)
        _check_placeholders("binding.env", self.binding.env, known | available_names)
        if self.replication:
            _check_placeholders("replication.read_env", self.replication.read_env, known | available_names)
        if self.binding.mount:
            _check_placeholders("binding.mount", self.binding.mount.path, known)
        if self.component and self.binding.mount and self.binding.mount.volume not in self.volumes:
            raise ValueError(f"binding.mount names the volume {self.binding.mount.volume!r}, which is not declared")
        if self.upgrade == "restore" and not self.backup:
            raise ValueError("`upgrade: restore` requires backup commands")
        paths = _list_strings([(self.component or {}).get(key) for key in ("env", "command")])
        if self.upgrade == "restore" and not any(VERSION_SETTING in PLACEHOLDER.findall(text) for text in paths):
            raise ValueError("`upgrade: restore` requires {{version}} in env or command, to name the data directory")
        if self.rotate and not self.has_password:
            raise ValueError("rotate requires a password: set one of the component's secrets to `password`")
        if self.rotate and self.volumes and not self.backup:
            raise ValueError("rotate requires backup commands, because a copied volume would hold an old password")
        if self.replication and not (self.binding.port and self.volumes):
            raise ValueError("replication requires binding.port and a volume")
        if self.engine and WEIGHTS_VOLUME not in self.volumes:
            raise ValueError(f"an engine requires the volume {WEIGHTS_VOLUME!r}, which holds the weights")
        if self.engine and (unknown := sorted(self.engine.gpu_settings.keys() - self.settings.keys())):
            raise ValueError(f"engine.gpu_settings names {unknown[0]!r}, which is not a setting")
        return self

    @property
    def has_password(self) -> bool:
        """Whether its resources have the generated secret `PASSWORD_SECRET`, which can be rotated."""
        secrets = (self.component or {}).get("secrets")
        return isinstance(secrets, dict) and "password" in secrets.values()

    @property
    def volumes(self) -> tuple[str, ...]:
        """The names of the component's volumes. A type without one holds no data."""
        volumes = (self.component or {}).get("volumes")
        return tuple(volumes) if isinstance(volumes, dict) else ()

    def get_major_version(self, settings: Mapping[str, object]) -> int | None:
        """Return the first number in the setting `version`, or None if there is none."""
        setting = self.settings.get(VERSION_SETTING)
        found = setting and re.search(r"[0-9]{1,9}", str(settings.get(VERSION_SETTING, setting.default)))
        return int(found[0]) if found else None


def format_setting(value: object) -> str:
    """Format the value of a setting as it replaces a placeholder."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def _check_placeholders(where: str, template: Any, known: set[str]) -> None:
    for text in _list_strings(template):
        if unknown := [name for name in PLACEHOLDER.findall(text) if name not in known]:
            raise ValueError(f"{where} uses {{{{{unknown[0]}}}}}, which is not one of {', '.join(sorted(known))}")


def _list_strings(template: Any) -> Iterator[str]:
    if isinstance(template, str):
        yield template
    elif isinstance(template, dict | list):
        for item in template.values() if isinstance(template, dict) else template:
            yield from _list_strings(item)
