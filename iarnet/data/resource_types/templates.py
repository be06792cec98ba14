"""Rendering of a resource type with the settings of one resource."""

import shlex
from collections.abc import Mapping
from importlib.resources import files
from typing import Any, NamedTuple

import yaml

from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.quantities import command_to_argv
from iarnet.errors import InvalidInput
from iarnet.models.component import HealthCheck
from iarnet.models.members import (
    BUILD_CONTEXT,
    LAYOUT_FILE,
    SYNCHRONOUS_SETTING,
    MemberLayout,
    count_replicas,
)
from iarnet.models.quantity import parse_milli_units, parse_size
from iarnet.models.resource_type import (
    PASSWORD_SECRET,
    PLACEHOLDER,
    RESOURCE_COMPONENT,
    ReplicationTemplate,
    ResourceType,
    format_setting,
)

DECLARATION_FILE = "iarnet.yaml"

_IDLE_COMMAND = ("sh", "-c", "trap exit TERM; while :; do sleep 3600 & wait; done")


class SingleServer(NamedTuple):
    """How a resource's server runs without replicas. `port` is the one that clients use."""

    command: tuple[str, ...] | None
    health: HealthCheck
    port: int | None


def resolve_settings(
    resource_type: ResourceType, settings: Mapping[str, object], current: Mapping[str, object] | None = None
) -> dict[str, bool | int | str]:
    """Validate settings and return all of the type's settings. Store the result, because defaults may change.

    Args:
        resource_type: The type that declares the settings.
        settings: The values that a user gave.
        current: The settings of the resource, if it exists. They take the place of the defaults.

    Raises:
        InvalidInput: A setting is unknown, missing or invalid, or an immutable one would change.
    """
    declared = resource_type.settings
    for name in settings:
        if name not in declared:
            hint = did_you_mean(name[:60], declared) or "This type has no settings."
            message = f"The type {resource_type.name} has no setting {name[:60]!r}."
            raise InvalidInput(message, where=f"settings.{name[:60]}", hint=hint)
    resolved = {}
    for name, setting in declared.items():
        where, previous = f"settings.{name}", (current or {}).get(name)
        value = settings.get(name, setting.default if previous is None else previous)
        if value is None:
            hint = f"Set it. {setting.description}".strip()
            raise InvalidInput(f"The setting {name} is required.", where=where, hint=hint)
        try:
            resolved[name] = setting.parse(value)
        except ValueError as error:
            hint = f"Correct the value. {setting.description}".strip()
            raise InvalidInput(f"The setting {name} {error}.", where=where, hint=hint) from None
        if setting.immutable and previous is not None and format_setting(previous) != format_setting(resolved[name]):
            hint = "Create another resource with the new value."
            raise InvalidInput(f"The setting {name} cannot be changed.", where=where, hint=hint)
    return resolved


def render_declaration(
    resource_type: ResourceType, name: str, settings: Mapping[str, object], *, is_idle: bool = False
) -> str:
    """Return the `iarnet.yaml` of the resource `name`. It declares one singleton, `RESOURCE_COMPONENT`.

    With `is_idle`, its container only holds its capacity and its volumes. With several replicas, it has the
    health check of the members, which planning derives from it.

    Raises:
        InvalidInput: The settings are invalid, or the type has no component.
    """
    if resource_type.component is None:
        hint = "Choose a type that runs a container."
        raise InvalidInput(f"The type {resource_type.name} has no component.", where="type", hint=hint)
    values = _format_values(resource_type, name, settings)
    component = _substitute(resource_type.component, values)
    if is_idle:
        component |= {"command": _IDLE_COMMAND, "health": {"command": ["sh", "-c", "true"], "interval": "30s"}}
    if resource_type.replication and count_replicas(values) > 1:
        component["health"] = resource_type.replication.health
    if "restart_after" in values:
        health = component["health"]
        if not isinstance(health, dict):
            health = {"type": "none"} if health == "none" else {"path": health}
        component["health"] = health | {"restart_after": values["restart_after"]}
    if "command" in component:
        component["command"] = _join_command([format_setting(each) for each in component["command"]])
    if "secrets" in component:
        component["secrets"] = dict.fromkeys(component["secrets"], PASSWORD_SECRET)
    document = {"components": {RESOURCE_COMPONENT: component | {"singleton": True}}}
    return yaml.safe_dump(document, allow_unicode=True, width=10_000)


def render_source_files(resource_type: ResourceType, settings: Mapping[str, object]) -> tuple[tuple[str, str], ...]:
    """Return `GitSource.files` of a resource: the layout and the build context of its members, if any."""
    settings = resolve_settings(resource_type, {}, settings)
    template, port = resource_type.replication, resource_type.binding.port
    if not (template and port and count_replicas(settings) > 1):
        return ()
    is_synchronous = bool(settings[SYNCHRONOUS_SETTING])
    layout = MemberLayout(count=count_replicas(settings), is_synchronous=is_synchronous, port=port, template=template)
    context = read_member_program(template) or {".dockerignore": ""}  # Git has no empty directories
    return ((LAYOUT_FILE, layout.model_dump_json()), *((f"{BUILD_CONTEXT}/{p}", text) for p, text in context.items()))


def read_member_program(template: ReplicationTemplate) -> dict[str, str]:
    """Return the files of the members' program, by their path in the build context."""
    if not template.program:
        return {}
    found = (files("iarnet.data.resource_types") / "builtin" / template.program).iterdir()
    modules = sorted((file for file in found if file.name.endswith(".py")), key=lambda file: file.name)
    return {f"{template.program}/{file.name}": file.read_text(encoding="utf-8") for file in modules}


def render_single_server(resource_type: ResourceType, name: str, settings: Mapping[str, object]) -> SingleServer:
    """Return the command and the health check of a type's component. Without a check command, its port is checked."""
    component = _substitute(resource_type.component or {}, _format_values(resource_type, name, settings))
    port, health = resource_type.binding.port, component.get("health")
    check = health.get("command") if isinstance(health, dict) else None
    return SingleServer(
        tuple(map(format_setting, component.get("command") or ())) or None,
        HealthCheck(type="command", command=tuple(check)) if isinstance(check, list) else HealthCheck(port=port),
        port,
    )


def render_binding_env(
    resource_type: ResourceType,
    name: str,
    settings: Mapping[str, object],
    *,
    host: str = "",
    port: int | str | None = None,
    read_port: int | str | None = None,
    path: str | None = None,
    password: str = "{secret}",
) -> dict[str, str]:
    """Return the environment variables of a component that is bound to the resource `name`.

    Args:
        resource_type: The resource's type.
        name: The resource's name.
        settings: The resource's settings.
        host: The host name at which the component reaches the resource.
        port: The port there, if it is not the type's.
        read_port: The port for reads there. Without it, the variables of `replication.read_env` are left out.
        path: Where the component mounts the resource's volume, if not at the type's default.
        password: Inserted as it is. The default is the placeholder of `EnvVar`.
    """
    binding = resource_type.binding
    values = _format_values(resource_type, name, settings) | {
        "host": host,
        "port": str(port or binding.port),
        "path": path or render_mount_path(resource_type, name, settings) or "",
        "password": password,
    }
    reads = resource_type.replication.read_env if resource_type.replication and read_port else {}
    return {**_substitute(binding.env, values), **_substitute(reads, values | {"port": str(read_port)})}


def render_mount_path(resource_type: ResourceType, name: str, settings: Mapping[str, object]) -> str | None:
    """Return where bound components mount the resource's volume by default, or None if they mount nothing."""
    mount = resource_type.binding.mount
    return str(_substitute(mount.path, _format_values(resource_type, name, settings))) if mount else None


def _format_values(resource_type: ResourceType, name: str, settings: Mapping[str, object]) -> dict[str, str]:
    values = {"name": name}
    for key, value in resolve_settings(resource_type, settings).items():
        # Declarations read `1G` as a power of 1024, unlike the API, so quantities are passed without units.
        if resource_type.settings[key].type == "size":
            values[key] = str(parse_size(value))
        elif resource_type.settings[key].type == "cores":
            values[key] = str(parse_milli_units(value) / 1000)
        else:
            values[key] = format_setting(value)
    if resource_type.engine:
        values["threads"] = str(max(1, int(float(values.get("cpu", 1)))))
    return values


def _substitute(template: Any, values: Mapping[str, str]) -> Any:
    """Replace placeholders in parsed values, so that no setting can change the structure of the document."""
    if isinstance(template, str):
        return PLACEHOLDER.sub(lambda found: values[found[1]], template)
    if isinstance(template, dict):
        return {key: _substitute(item, values) for key, item in template.items()}
    return [_substitute(item, values) for item in template] if isinstance(template, list) else template


def _join_command(argv: list[str]) -> str:
    """Quote an argument vector for `iarnet.yaml`, which takes a line. `exec` replaces a shell that runs it."""
    line = shlex.join(argv)
    return line if list(command_to_argv(line, "command")) == argv else f"exec {line}"
