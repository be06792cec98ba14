"""Overrides of analysis results, such as `web.replicas=2` or `api.env.DEBUG=1`.

A user's override takes precedence over a value observed at startup, and both take precedence over the analysis.
A component's own variable takes precedence over an application variable.
"""

import re
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any, get_args

from pydantic import ValidationError

from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.declarations.iarnet_yaml import PLACEMENT_KEYS
from iarnet.analysis.declarations.quantities import (
    command_to_argv,
    parse_bandwidth_bps,
    parse_cpu_limit_millis,
    parse_cpu_millis,
    parse_duration_s,
    parse_entrypoint,
    parse_memory_bytes,
    set_release_command,
)
from iarnet.analysis.declarations.rollout import ROLLOUT_KEYS
from iarnet.analysis.declarations.schedules import SCHEDULE_KEYS, create_schedule, set_schedule_fields
from iarnet.analysis.ecosystems.server_commands import (
    ServerCommand,
    bind_server_command,
    format_port_value,
    parse_port_value,
    parse_server_command,
    replace_listen_port,
)
from iarnet.analysis.generated_secrets import build_generated_key
from iarnet.analysis.graph_overrides import (
    GRAPH_FIELDS,
    add_and_remove_components,
    connect_components,
    is_graph_key,
    list_removed_components,
)
from iarnet.analysis.port_resolution import COMMAND_PORT_FACT, PORT_VARIABLE_FACT, SCRIPT_FACT
from iarnet.analysis.rollout_overrides import APP_ROLLOUT_PREFIX, apply_rollout_overrides
from iarnet.errors import InvalidComponent, InvalidInput
from iarnet.models.analysis import Analysis, AnalysisWarning, Evidence
from iarnet.models.app import AppOverrides
from iarnet.models.component import (
    BuildSpec,
    CircuitBreakerLimits,
    Component,
    ComponentKind,
    EnvVar,
    HealthCheck,
    OutlierDetection,
    PlacementConstraints,
    Port,
    Volume,
)
from iarnet.models.container import ContainerOptions
from iarnet.models.job import JobSchedule
from iarnet.models.listen_address import parse_host_ip
from iarnet.models.names import HIGH_AVAILABILITY_KEY
from iarnet.models.release_phase import ReleasePhase
from iarnet.models.scheduler import FAILURE_DOMAINS, parse_price
from iarnet.models.variables import (
    ALL_COMPONENTS,
    ANALYSIS_SETTINGS,
    GENERATE_VALUE,
    UNSET_VALUE,
    format_variable_key,
    parse_variable_key,
)
from iarnet.models.written_files import AUTO_VOLUMES_FIELD, validate_directory
from iarnet.planning.source_rewrites import apply_rewrite_setting, replace_rewrite_warnings
from iarnet.secrets.base import app_secret_prefix

HEALTH_FIELDS = (
    *("type", "path", "service", "port", "command"),
    *("interval", "timeout", "start_period", "retries", "restart_after", "startup_only"),
)
LIMIT_FIELDS = tuple(CircuitBreakerLimits.model_fields)
EJECTION_FIELDS = ("after", "for", "percent")
_INVALID_VALUE_HINT = "Set a different value, or an empty value to remove the override."
_BACKING_KINDS = ("database", "cache", "queue")
_GROUPS = {
    "health": HEALTH_FIELDS,
    "limits": LIMIT_FIELDS,
    "ejection": EJECTION_FIELDS,
    "placement": PLACEMENT_KEYS,
    "rollout": ROLLOUT_KEYS,
}


def apply_overrides(analysis: Analysis, overrides: AppOverrides, app: str = "") -> Analysis:
    """Return the analysis with the overrides applied.

    Each override is recorded as evidence with the detector `user`, or `startup` for a value observed at startup.
    The overrides of a removed component are ignored. The generated secrets of added components are named below the
    application `app` or, without it, relative to the application as in an analysis.

    Raises:
        InvalidInput: A component or field is unknown, or a value is malformed.
    """
    analysis = add_and_remove_components(analysis, overrides.values, app)
    removed = list_removed_components(overrides.values)
    components = {c.name: _with_app_variables(c, analysis, overrides) for c in analysis.components}
    evidence = list(analysis.evidence)
    warnings = list(analysis.warnings)
    observed = _select_observed_ports(analysis, overrides)
    # A release phase has found a database in these directories.
    volumes = {k: v for k, v in overrides.observed.items() if ".volumes." in k and k.partition(".")[0] in components}
    values = _select_component_keys(volumes | observed | overrides.values, removed)
    # Choosing a health check resets `startup_only`, so an explicit value comes last.
    for key, value in sorted(values.items(), key=lambda item: item[0].endswith(".startup_only")):
        if is_graph_key(key):
            continue
        name, field = _parse_key(key, components)
        if key in observed and not components[name].port:
            components[name] = _convert_to_server(components[name], value, publish=not analysis.has_published_port)
        else:
            setting = value.removesuffix("/tcp") if key in observed else value
            components[name] = _apply_override(components[name], field, setting, key)
        detector = "user" if key in overrides.values else "startup"
        visible_value = "" if ".env." in key or ".build." in key else value
        evidence.append(Evidence(fact=key, value=visible_value, file="overrides", detector=detector))
    for original in analysis.components:
        warnings += _reconcile_port(components, original, analysis, overrides.values)
    for key, secret in _select_component_keys(overrides.secrets, removed).items():
        name, field = _parse_key(key, components)
        if field.startswith("file."):
            components[name] = _with_file(components[name], field.removeprefix("file."), secret, key)
        elif field.startswith("env."):
            variable = EnvVar(name=_env_name(field, key), value="{secret}", secret=secret)
            components[name] = _with_env(components[name], variable)
        elif field.startswith("build.") and not field.startswith("build.args."):
            components[name] = _with_build_input(components[name], field, key, secret=secret)
        else:
            hint = f"Only {name}.env.NAME, {name}.file.NAME and {name}.build.NAME can be set from a secret."
            raise InvalidInput(f"{key} cannot be set from a secret.", where=key, hint=hint)
        evidence.append(Evidence(fact=key, value=f"secret {secret}", file="overrides", detector="user"))
    components = {name: _resolve_special_values(c, components.values(), app) for name, c in components.items()}
    final = apply_rollout_overrides([*map(apply_rewrite_setting, components.values())], overrides.values)
    changed = {
        "components": final,
        "warnings": replace_rewrite_warnings(warnings, final),
        "evidence": tuple(evidence),
    }
    return connect_components(analysis.model_copy(update=changed), overrides.values)


def validate_override_values(values: Mapping[str, str]) -> None:
    """Check that each override would be valid for some component.

    Component names are not checked: they come from the analysis of a commit that may not have been fetched yet.

    Raises:
        InvalidInput: A field is unknown or a value is malformed.
    """
    names = {key.partition(".")[0] for key, value in _select_component_keys(values).items() if value}
    names |= {key.rpartition(".")[2] for key in values if key.partition(".")[2].startswith("needs.")}
    names |= {"any" for key in values if key.startswith(APP_ROLLOUT_PREFIX)}
    server: dict[str, Any] = {"kind": "web", "ports": (Port(port=80),), "health": HealthCheck(type="http")}
    server["release"] = ReleasePhase(migration=("any",))
    built = {key.partition(".")[0] for key in values if key.partition(".")[2].startswith("build.")}
    placeholders = (
        *(Component(name=name, build=BuildSpec(), **server) for name in names & built),
        *(Component(name=name, image="any", **server) for name in names - built),
    )
    overrides = AppOverrides(values={key: value for key, value in values.items() if value})
    apply_overrides(Analysis(tree="", components=placeholders), overrides)
    parse_high_availability(values)


def parse_high_availability(values: Mapping[str, str]) -> bool | None:
    """Return the override of `high_availability`, or None without one. Raises `InvalidInput`."""
    try:
        return _parse_boolean(value) if (value := values.get(HIGH_AVAILABILITY_KEY)) else None
    except ValueError as error:
        raise InvalidInput(
            f"high_availability: {error}", where="high_availability", hint=_INVALID_VALUE_HINT
        ) from None


def parse_capabilities(value: str) -> tuple[str, ...]:
    """Return the Linux capabilities that an override lists, in upper case and without `CAP_`."""
    return tuple(name.removeprefix("CAP_") for name in value.replace(",", " ").upper().split())


def _with_app_variables(component: Component, analysis: Analysis, overrides: AppOverrides) -> Component:
    """Set the application variables in a component's environment, unless it is a backing service.

    A variable that the Compose project uses is left to it: `PORT` in `"${PORT}:80"` is not meant for the process.
    """
    if component.kind in _BACKING_KINDS and component.build is None:
        return component
    compose = analysis.compose_variables
    excluded = {*ANALYSIS_SETTINGS, *(compose.used if component.name in compose.components else ())}
    for key, value in (overrides.values | overrides.secrets).items():
        owner, name = parse_variable_key(key) or ("", "")
        if owner == ALL_COMPONENTS and name not in excluded:
            secret = overrides.secrets.get(key)
            variable = EnvVar(
                name=_env_name(f"env.{name}", key), value="{secret}" if secret else value, secret=secret
            )
            component = _with_env(component, variable)
    return component


def _resolve_special_values(component: Component, components: Collection[Component], app: str) -> Component:
    """Replace `{generate}` with a generated key and `{unset}` with no value."""
    for variable in component.env:
        name = variable.name
        if variable.value == UNSET_VALUE:
            component = _with_env(component, EnvVar(name=name))
        elif variable.value == GENERATE_VALUE:
            key = build_generated_key(name, [c.language for c in components if any(v.name == name for v in c.env)])
            secret = f"{app_secret_prefix(app)}/{key.secret}" if app else key.secret
            component = _with_env(component, key.model_copy(update={"secret": secret}))
        elif special := next((each for each in (GENERATE_VALUE, UNSET_VALUE) if each in (variable.value or "")), ""):
            where = format_variable_key(name, component.name)
            hint = "Set a variable that is part of another one to an actual value."
            raise InvalidInput(f"{special} must be the whole value of {name}.", where=where, hint=hint)
    return component


def _select_observed_ports(analysis: Analysis, overrides: AppOverrides) -> dict[str, str]:
    """Return the ports observed at startup, except where the repository or the user has decided otherwise."""
    keys = (
        f"{c.name}.port"
        for c in analysis.components
        if not analysis.find_port_declaration(c.name)
        and (c.ports or overrides.values.get(f"{c.name}.kind") not in ("worker", "job"))
    )
    return {key: overrides.observed[key] for key in keys if key in overrides.observed and key not in overrides.values}


def _convert_to_server(component: Component, observed: str, *, publish: bool) -> Component:
    """Give a component without ports the one that it opened at startup: `NUMBER` for HTTP, or `NUMBER/tcp`."""
    number, _, is_tcp = observed.partition("/")
    port = Port(port=int(number), protocol="tcp" if is_tcp else "http", publish="auto" if publish else "no")
    health = component.health
    if health is None or health.type == "none":
        health = HealthCheck(type="tcp" if is_tcp else "http", port=port.port, startup_only=not is_tcp)
    container = component.container.model_copy(update={"restart": "always"})
    kind = "web" if publish and not is_tcp else "api"
    return _update(component, kind=kind, ports=(port,), health=health, container=container)


def _select_component_keys(overrides: Mapping[str, str], removed: Collection[str] = ()) -> dict[str, str]:
    prefixes = (format_variable_key(""), APP_ROLLOUT_PREFIX, HIGH_AVAILABILITY_KEY, *(f"{name}." for name in removed))
    return {key: value for key, value in overrides.items() if not key.startswith(prefixes)}


def _parse_key(key: str, components: dict[str, Component]) -> tuple[str, str]:
    name, _, field = key.partition(".")
    if name not in components:
        raise InvalidInput(f"Component {name!r} does not exist.", where=key, hint=did_you_mean(name, components))
    known = (*_FIELD_SETTERS, *(f"{group}.{part}" for group, parts in _GROUPS.items() for part in parts))
    if field not in known and not field.startswith(("env.", "build.", "schedules.", "file.", "volumes.")):
        raise InvalidInput(
            f"Unknown component field {field!r}.",
            where=key,
            hint=did_you_mean(field, [*known, *GRAPH_FIELDS, "env.NAME", "build.args.NAME"]),
        )
    return name, field


def _apply_override(component: Component, field: str, value: str, key: str) -> Component:
    try:
        if field.startswith("env."):
            return _with_env(component, EnvVar(name=_env_name(field, key), value=value))
        if field.startswith("file."):
            raise ValueError("File content must be a secret. Store it as a secret and reference it with --secret.")
        if field.startswith("build."):
            return _with_build_input(component, field, key, value=value)
        if field.startswith("rollout."):
            return component  # applied last, together with those of the application
        if field.startswith("health."):
            return _update(component, health=_override_health(component, field.removeprefix("health."), value))
        if field.startswith("schedules."):
            return _update(component, schedules=_override_schedule(component, field, value))
        if field.startswith("limits."):
            return _update(component, limits=_override_limits(component, field.removeprefix("limits."), value))
        if field.startswith("ejection."):
            return _update(component, ejection=_override_ejection(component, field.removeprefix("ejection."), value))
        if field.startswith("placement."):
            return _update(
                component, placement=_override_placement(component, field.removeprefix("placement."), value)
            )
        setter = _FIELD_SETTERS.get(field) or partial(_override_volume, name=field.removeprefix("volumes."))
        return _update(component, **setter(component, value))
    except ValidationError as error:
        first = error.errors()[0]
        raise InvalidInput(f"{key}={value[:100]}: {first['msg']}", where=key, hint=_INVALID_VALUE_HINT) from error
    except InvalidComponent as error:
        raise InvalidInput(f"{key}: {error.message}", where=key, hint=error.hint) from error
    except ValueError as error:
        raise InvalidInput(f"{key}: {error}", where=key, hint=_INVALID_VALUE_HINT) from error


def _update(component: Component, **fields: Any) -> Component:
    return Component.model_validate({name: getattr(component, name) for name in Component.model_fields} | fields)


def _env_name(field: str, key: str) -> str:
    name = field.removeprefix("env.")
    if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_.-]{0,255}", name):
        raise InvalidInput(
            f"{name[:60]!r} is not a valid environment variable name.",
            where=key,
            hint="Use letters, digits and underscores.",
        )
    return name


def _with_env(component: Component, variable: EnvVar) -> Component:
    env = {known.name: known for known in component.env} | {variable.name: variable}
    return _update(component, env=tuple(env[name] for name in sorted(env)))


def _with_build_input(component: Component, field: str, key: str, *, value: str = "", secret: str = "") -> Component:
    """Return the component with a build argument (`build.args.NAME`) or a build secret (`build.NAME`)."""
    build, name = component.build, field.removeprefix("build.")
    if not secret and not name.startswith("args."):
        hint = f"Use `--set {component.name}.build.args.NAME=VALUE`, or `--secret {key}=NAME` for a build secret."
        raise InvalidInput(f"Unknown component field {field!r}.", where=key, hint=hint)
    if build is None:
        hint = f"Remove it with `--set {key}=`, and set {component.name}.env.NAME for the running container."
        raise InvalidInput(f"{key} has no effect: {component.name} runs a prebuilt image.", where=key, hint=hint)
    name = _env_name(f"env.{name.removeprefix('args.')}", key)
    if not secret:
        return _update(component, build=build.model_copy(update={"args": build.args | {name: value}}))
    secrets = {each.name: each for each in (*build.secrets, EnvVar(name=name, secret=secret))}
    return _update(component, build=build.model_copy(update={"secrets": tuple(secrets[n] for n in sorted(secrets))}))


def _with_file(component: Component, file: str, secret: str, key: str) -> Component:
    """Return the component with the content of one of its files taken from a stored secret."""
    if file not in [known.name for known in component.files]:
        hint = did_you_mean(file, [known.name for known in component.files])
        raise InvalidInput(f"{component.name} has no file {file!r}.", where=key, hint=hint)
    update = {"value": None, "secret": secret}
    files = tuple(f.model_copy(update=update) if f.name == file else f for f in component.files)
    return _update(component, files=files)


def _override_port(component: Component, value: str) -> dict[str, Any]:
    """Change the listening port, along with the health check that refers to it."""
    number = _parse_integer(value)
    old = component.port
    first = (old or Port(port=number)).model_copy(update={"port": number})
    changed: dict[str, Any] = {"ports": (Port.model_validate(first.model_dump()), *component.ports[1:])}
    if component.health and old and component.health.port == old.port:
        changed["health"] = component.health.model_copy(update={"port": number})
    return changed


def _reconcile_port(
    components: dict[str, Component], original: Component, analysis: Analysis, values: Mapping[str, str]
) -> list[AnalysisWarning]:
    """Make a component's port, port variables and generated image agree after one of them is overridden.

    Returns a warning if the command sets another port than the override does.
    """
    name, component = original.name, components[original.name]
    if not (original.port and component.port):
        return []
    old, port = original.port.port, component.port.port
    facts = {e.fact.removeprefix(f"{name}."): e.value for e in analysis.evidence if e.detector == "ports"}
    command = ServerCommand(parse_port_value(facts.get(COMMAND_PORT_FACT, "")), facts.get(PORT_VARIABLE_FACT))
    if chosen := values.get(f"{name}.command", ""):
        parsed = parse_server_command(facts.get(SCRIPT_FACT, chosen))
        command = parsed if parsed.listens else ServerCommand(variable=command.variable)
    elif port == old:
        command = ServerCommand(variable=command.variable)
    overridden = {v.name: v.value or "" for v in component.env if v not in original.env}
    selected = command.port or parse_port_value(overridden.get(command.variable or "", ""))
    if f"{name}.port" not in values and port == old:
        is_settable = command.variable == "PORT" or (command.variable and analysis.find_port_declaration(name))
        port = selected or (not is_settable and command.default) or old
        component = _update(component, **_override_port(component, str(port)))
    if chosen and (bound := bind_server_command(chosen, facts.get(SCRIPT_FACT, chosen), port)) != chosen:
        component = _update(component, command=command_to_argv(bound, "command"))
    if command.host_variable and command.host_variable not in overridden:
        component = _with_env(component, EnvVar(name=command.host_variable, value="0.0.0.0"))
    stale = [v.name for v in component.env if v.name == "PORT" and v.value == str(old)]
    for variable in {*stale, "" if command.port else command.variable or ""} - {"", *overridden}:
        if port != old or f"{name}.command" in values:
            component = _with_env(component, EnvVar(name=variable, value=format_port_value(variable, port)))
    if component.build and component.build.dockerfile_inline and not command.port and not component.command:
        text = replace_listen_port(component.build.dockerfile_inline, old, port)
        start = component.start_command and replace_listen_port(component.start_command, old, port)
        build = component.build.model_copy(update={"dockerfile_inline": text})
        component = _update(component, build=build, start_command=start)
    components[name] = component
    if component.port and component.port.port != old:
        _update_port_references(components, name, old)
    source = "its start command" if command.port else command.variable
    message = f"{name}: port {port} is set, but {source} sets port {selected}. Change one of them."
    return [AnalysisWarning(code="contradiction", message=message)] if selected not in (None, port) else []


def _update_port_references(components: dict[str, Component], moved: str, old: int) -> None:
    """Update environment variables that contain `moved:old` to the component's new port."""
    pattern = re.compile(rf"(?<![\w.-]){re.escape(moved)}:{old}(?!\d)")
    port = components[moved].port
    for name, component in components.items():
        env = tuple(
            v.model_copy(update={"value": pattern.sub(f"{moved}:{port.port if port else old}", v.value)})
            if v.value
            else v
            for v in component.env
        )
        components[name] = component.model_copy(update={"env": env})


def _override_publish(component: Component, value: str) -> dict[str, Any]:
    if not component.ports:
        raise ValueError(f"{component.name} has no port. Set {component.name}.port first.")
    mode = {"true": "auto", "auto": "auto", "yes": "auto", "false": "no", "no": "no"}.get(value.strip().lower())
    if mode == "no":
        return {"ports": tuple(p.model_copy(update={"publish": "no", "host_port": None}) for p in component.ports)}
    address, _, number = value.strip().rpartition(":")
    host = None if mode else _parse_integer(number)
    first = component.ports[0].model_dump() | {"publish": mode or "exact", "host_port": host}
    if address:
        first["host_ip"] = parse_host_ip(address)
    return {"ports": (Port.model_validate(first), *component.ports[1:])}


def _override_kind(_component: Component, value: str) -> dict[str, Any]:
    if value not in get_args(ComponentKind):
        raise ValueError(f"{value[:60]!r} is not a component kind. {did_you_mean(value, get_args(ComponentKind))}")
    return {"kind": value}


def _override_command(component: Component, value: str) -> dict[str, Any]:
    """Override the image's command, whether or not the image is generated."""
    return {"command": command_to_argv(value, "command"), "start_command": value}


def _resource_setter(amount: str, parse: Callable[[str, str], int]) -> Callable[[Component, str], dict[str, Any]]:
    def override(component: Component, value: str) -> dict[str, Any]:
        resources = component.resources.model_copy(update={amount: parse(value, amount)})
        return {"resources": resources, "memory_burst": component.memory_burst and amount != "memory_bytes"}

    return override


def _override_cpu(component: Component, value: str) -> dict[str, Any]:
    """Set the request, and raise a lower limit to it."""
    request, limit = parse_cpu_millis(value, "cpu_millis"), component.container.cpu_limit_millis
    return _set_cpu(component, request, limit and max(limit, request))


def _override_cpu_limit(component: Component, value: str) -> dict[str, Any]:
    """Set the limit, and lower a higher request to it."""
    request, limit = component.resources.cpu_millis, parse_cpu_limit_millis(value, "cpu_limit")
    return _set_cpu(component, min(request, limit or request), limit)


def _set_cpu(component: Component, request: int, limit: int) -> dict[str, Any]:
    return {
        "resources": component.resources.model_copy(update={"cpu_millis": request}),
        "container": ContainerOptions.model_validate(component.container.model_dump() | {"cpu_limit_millis": limit}),
    }


def _override_bandwidth(component: Component, value: str) -> dict[str, Any]:
    limit = parse_bandwidth_bps(value, "bandwidth")
    return {"container": component.container.model_copy(update={"bandwidth_bps": limit})}


def _override_restart(component: Component, value: str) -> dict[str, Any]:
    return {"container": ContainerOptions.model_validate(component.container.model_dump() | {"restart": value})}


def _duration_setter(field: str) -> Callable[[Component, str], dict[str, Any]]:
    def override(component: Component, value: str) -> dict[str, Any]:
        options = component.container.model_dump() | {f"{field}_s": parse_duration_s(value, field)}
        return {"container": ContainerOptions.model_validate(options)}

    return override


def _override_health(component: Component, field: str, value: str) -> HealthCheck:
    """Change one health check field. `path`, `service` and `command` also set the type: HTTP, gRPC or command.

    A check whose type is set this way is no longer inferred, so it keeps running after startup.
    """
    facts = (component.health or HealthCheck(port=component.port.port if component.port else None)).model_dump()
    if field in ("type", "path", "service", "command"):
        facts["startup_only"] = False
    if field == "path":
        facts |= {"type": "http", "path": "/" + value.lstrip("/")}
    elif field == "service":
        facts |= {"type": "grpc", "service": value or None}
    elif field == "command":
        facts |= {"type": "command", "command": command_to_argv(value, "health.command")}
    elif field in ("interval", "timeout", "start_period", "restart_after"):
        facts[f"{field}_s"] = parse_duration_s(value, field)
    else:
        facts[field] = _parse_integer(value) if field in ("port", "retries") else value
    return HealthCheck.model_validate(facts)


def _override_schedule(component: Component, field: str, value: str) -> tuple[JobSchedule, ...]:
    """Change one field of a schedule, which is added if the component does not have it."""
    name, _, key = field.removeprefix("schedules.").partition(".")
    if key not in SCHEDULE_KEYS:
        raise InvalidComponent(f"Unknown schedule field {key!r}.", hint=did_you_mean(key, SCHEDULE_KEYS))
    schedules = {each.name: each for each in component.schedules}
    schedules[name] = set_schedule_fields(schedules.get(name) or create_schedule(name, field), {key: value}, field)
    return tuple(schedules.values())


def _check_auto_volumes(_: Component, value: str) -> dict[str, Any]:
    """Change no field, because planning reads the override itself."""
    if value not in ("true", "false"):
        raise ValueError("Expected true or false.")
    return {}


def _override_volume(component: Component, value: str, name: str) -> dict[str, Any]:
    """Add a volume, unless the path has one. It is seeded, so that later commits still update the image's files."""
    if (path := validate_directory(value)) == "/":
        raise ValueError("The root directory cannot be a volume.")
    if any(volume.path.rstrip("/") == path for volume in component.volumes):
        return {}
    if any(volume.name == name for volume in component.volumes):
        raise ValueError(f"{component.name} already has a volume {name} at another path.")
    return {"volumes": (*component.volumes, Volume(name=name, path=path, seed="directory"))}


def _override_limits(component: Component, field: str, value: str) -> CircuitBreakerLimits:
    facts = (component.limits or CircuitBreakerLimits()).model_dump()
    return CircuitBreakerLimits.model_validate(facts | {field: None if value == "none" else _parse_integer(value)})


def _override_ejection(component: Component, field: str, value: str) -> OutlierDetection:
    facts = (component.ejection or OutlierDetection()).model_dump()
    changed = {"for_s": parse_duration_s(value, field)} if field == "for" else {field: _parse_integer(value)}
    return OutlierDetection.model_validate(facts | changed)


def _override_placement(component: Component, field: str, value: str) -> PlacementConstraints:
    """Change one constraint. Lists are separated by commas, and `any` lifts a declared constraint."""
    facts = (component.placement or PlacementConstraints()).model_dump()
    items = [] if value.strip() == "any" else [item.strip() for item in value.split(",")]
    if field == "spread":
        facts["spread"] = value.strip() if value.strip() in FAILURE_DOMAINS else _parse_spread(value)
    elif field == "policy":
        facts["policy"] = value.strip() if items else None
    elif field == "max_price":
        facts["max_price"] = parse_price(value) if items else None
    elif field in ("affinity", "anti_affinity", "data"):
        facts[field] = items
    elif field in ("pool", "group"):
        facts[field] = value.strip() if items else None
    elif field == "labels":
        if not all("=" in item for item in items):
            raise ValueError(f"{value[:60]!r} is not a list of labels, such as disk=ssd,zone=a.")
        facts["labels"] = dict(item.split("=", 1) for item in items)
    else:
        facts[f"{field}s"] = items
    return PlacementConstraints.model_validate(facts)


def _parse_spread(value: str) -> bool:
    try:
        return _parse_boolean(value)
    except ValueError as error:
        raise ValueError(f"{error} The failure domains are {', '.join(FAILURE_DOMAINS)}.") from None


def _parse_boolean(value: str) -> bool:
    if value.strip().lower() not in ("true", "false"):
        raise ValueError(f"{value[:60]!r} is neither true nor false.")
    return value.strip().lower() == "true"


def _parse_integer(value: str) -> int:
    if not re.fullmatch(r"\s*[0-9]{1,9}\s*", value):
        raise ValueError(f"{value[:60]!r} is not an integer.")
    return int(value)


_FIELD_SETTERS: dict[str, Callable[[Component, str], dict[str, Any]]] = {
    "replicas": lambda _, value: {"replicas": _parse_integer(value)},
    "singleton": lambda _, value: {"singleton": _parse_boolean(value)},
    "rewrite_source": lambda _, value: {"rewrite_source": _parse_boolean(value)},
    AUTO_VOLUMES_FIELD: _check_auto_volumes,
    "smoke_test": lambda _, value: {"smoke_test": _parse_boolean(value)},
    "session_affinity": lambda _, value: {"session_affinity": None if value == "none" else value},
    "keep_alive": lambda _, value: {"keep_alive": _parse_boolean(value)},
    "kind": _override_kind,
    "image": lambda c, value: {
        "image": value,
        "build": None,
        "release": c.release.model_copy(update={"migration": ()}),
    },
    "pull_policy": lambda _, value: {"pull_policy": value},
    "command": _override_command,
    "release_command": lambda c, value: {"release": set_release_command(c.release, "release_command", value)},
    "setup_command": lambda c, value: {"release": set_release_command(c.release, "setup_command", value)},
    "entrypoint": lambda c, value: {
        "entrypoint": parse_entrypoint(value, "entrypoint"),
        "release": c.release.model_copy(update={"keeps_entrypoint": False}),
    },
    "port": _override_port,
    "publish": _override_publish,
    "cpu": _override_cpu,
    "cpu_limit": _override_cpu_limit,
    "memory": _resource_setter("memory_bytes", parse_memory_bytes),
    "storage": _resource_setter("storage_bytes", parse_memory_bytes),
    "gpu": _resource_setter("gpu_millis", parse_cpu_millis),
    "bandwidth": _override_bandwidth,
    "restart": _override_restart,
    "drain_timeout": _duration_setter("drain_timeout"),
    "stop_grace_period": _duration_setter("stop_grace_period"),
    "user": lambda _, value: {"user": value or None},
    "working_dir": lambda _, value: {"working_dir": value or None},
    "capabilities": lambda _, value: {"capabilities": parse_capabilities(value)},
}
