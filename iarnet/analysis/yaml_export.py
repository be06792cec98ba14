"""Export of components and settings as an `iarnet.yaml` (docs/schemas/iarnet.schema.json)."""

import posixpath
import shlex
from collections.abc import Iterator, Mapping
from typing import Any

import yaml

from iarnet.analysis.declarations.rollout import format_rollout_settings
from iarnet.analysis.declarations.settings import find_refusal
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.models.app_configuration import AppConfiguration, dump_entry, nest_entries
from iarnet.models.component import Component, EnvVar, HealthCheck
from iarnet.models.domains import DomainSpec
from iarnet.models.environment import PreviewPolicy
from iarnet.models.job import DEFAULT_JOB_TIMEOUT_S, JobSchedule
from iarnet.models.quantity import format_bandwidth, format_milli_units
from iarnet.models.resources import MIB
from iarnet.models.variables import SECRET_REFERENCE, format_variable_key, has_plain_credential
from iarnet.planning.release_phase import format_command

_COMMAND_DETECTORS = ("iarnet.yaml", "procfile", "platforms", "render")
_SHUTDOWN_FIELDS = ("drain_timeout_s", "stop_grace_period_s")

_PLACEMENT_PREFERENCES = {"policy", "max_price", "affinity", "anti_affinity", "data"}


def export_iarnet_yaml(analysis: Analysis, overrides: AppOverrides) -> tuple[str, tuple[str, ...]]:
    """Return the text of an `iarnet.yaml`, and notes on what the format cannot express.

    `analysis` has the `overrides` applied, and names its generated secrets relative to the application. The text has
    no secret values and no application variables. Generated Dockerfiles and connection URLs with a password are left
    out, because the analysis derives them again. `compare_export` tells whether it does.
    """
    components = {c.name: _export_component(c, analysis, overrides) for c in analysis.components}
    notes = tuple(note for c in analysis.components for note in _list_omissions(c))
    return _dump({"components": components}), notes


def export_settings(configuration: AppConfiguration) -> tuple[str, tuple[str, ...]]:
    """Return the sections of an `iarnet.yaml` that follow its components, and notes on what needs a command."""
    entries, notes = {}, []
    for key, entry in configuration.list_entries().items():
        values = dump_entry(entry)
        if refusal := find_refusal(entry):
            notes.append(f"{key} needs a command on another node, because a file cannot {refusal[0]}.")
            if not (isinstance(entry, PreviewPolicy) or (isinstance(entry, DomainSpec) and not entry.is_wildcard)):
                continue
            del values["repositories" if isinstance(entry, PreviewPolicy) else "certificate"]
        entries[key] = values
    needed = [f"the resource {name}" for name in configuration.bound_resources if name not in configuration.resources]
    if target := entries.get("backup_schedule", {}).get("target"):
        needed.append(f"the backup target {target}")
    notes += [f"On another node, create {each} first. The file only refers to it." for each in needed]
    for section in ("external_endpoints", "service_configs", "exposed_services", "paused_jobs"):
        if getattr(configuration, section):
            notes.append(f"iarnet.yaml cannot express the application's {section.replace('_', ' ')}.")
    return _dump(nest_entries(entries)) if entries else "", tuple(notes)


def _dump(document: Mapping[str, Any]) -> str:
    return yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=10_000)


def _export_component(component: Component, analysis: Analysis, overrides: AppOverrides) -> dict[str, Any]:
    resources, container = component.resources, component.container
    needs = {edge.to: edge.condition for edge in analysis.edges if edge.from_ == component.name}
    placement, release = component.placement, component.release
    spec = {
        "kind": component.kind,
        **_export_source(component, overrides),
        "command": _export_command(component, analysis),
        "release_command": "auto"
        if release.migrate == "always"
        else format_command(release.command) or ("none" if release.migrate == "never" else None),
        "setup_command": format_command(release.setup) or None,
        "ports": [p.port if p.protocol == "http" else f"{p.port}/{p.protocol}" for p in component.ports],
        "publish": _export_publish(component),
        **_export_variables(component, overrides),
        "health": component.health and _export_health(component.health),
        "resources": _drop_empty(
            {
                "cpu": float(format_milli_units(resources.cpu_millis) or 0) or None,
                "cpu_limit": container.cpu_limit_millis / 1000 or None,
                "memory": None if component.memory_burst else _format_size(resources.memory_bytes),
                "storage": _format_size(resources.storage_bytes),
                "shared_memory": _format_size(container.shm_bytes or 0),
                "gpu": resources.gpu_millis / 1000 or None,
                "bandwidth": format_bandwidth(container.bandwidth_bps) if container.bandwidth_bps else None,
            }
        ),
        "volumes": {v.name: v.path for v in component.volumes if not (v.owner_component or v.seed or v.read_only)},
        "replicas": None if component.replicas == 1 else component.replicas,
        "pull_policy": None if component.pull_policy == "missing" else component.pull_policy,
        "singleton": component.singleton or None,
        "rewrite_source": None if component.rewrite_source else False,
        "smoke_test": None if component.smoke_test else False,
        "restart": None if container.restart == "always" else container.restart,
        "placement": placement
        and _drop_empty(
            {
                "provider": list(placement.providers),
                "region": list(placement.regions),
                "labels": placement.labels,
                "pool": placement.pool,
                "group": placement.group,
                "spread": placement.spread or None,
                **placement.model_dump(mode="json", include=_PLACEMENT_PREFERENCES),
            }
        ),
        "limits": component.limits and component.limits.model_dump(exclude_none=True),
        "ejection": (e := component.ejection) and {"after": e.after, "for": f"{e.for_s:g}s", "percent": e.percent},
        "session_affinity": component.session_affinity,
        "keep_alive": component.keep_alive or None,
        "schedules": {each.name: _export_schedule(each) for each in component.schedules},
        "rollout": component.rollout and format_rollout_settings(component.rollout),
        "user": component.user,
        "working_dir": component.working_dir,
        "capabilities": list(component.capabilities),
        **{
            field.removesuffix("_s"): f"{seconds:g}s"
            for field, seconds in container.model_dump(include={*_SHUTDOWN_FIELDS}, exclude_defaults=True).items()
        },
        "needs": needs,
    }
    return _drop_empty(spec)


def _drop_empty(spec: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in spec.items() if value not in (None, [], {})}


def _format_size(size: int) -> str | None:
    return None if not size else str(size) if size % MIB else f"{size // MIB}Mi"


def _export_source(component: Component, overrides: AppOverrides) -> dict[str, Any]:
    build = component.build
    if build is None:
        return {"image": component.image}
    prefix = f"{component.name}.build.args."
    args = {name: v for name, v in build.args.items() if not has_plain_credential(prefix + name, v, overrides)}
    inputs = _drop_empty({"args": args, "secrets": [each.name for each in build.secrets]})
    if build.dockerfile is None:
        return {"root": component.root, "build": inputs}
    dockerfile = posixpath.relpath(f"/{build.dockerfile}", f"/{build.context}")
    details = {"context": build.context, "dockerfile": dockerfile, "target": build.target, **inputs}
    return {"root": component.root, "build": _drop_empty(details)}


def _export_command(component: Component, analysis: Analysis) -> str | None:
    """Return the command unless the analysis finds it again in the component's source code or Dockerfile."""
    if component.command:
        return _format_command(component.command)
    if component.build is None or component.build.dockerfile:
        return None
    fact = f"{component.name}.start_command"
    is_declared = any(e.fact == fact and e.detector in _COMMAND_DETECTORS for e in analysis.evidence)
    shares_root = any(c.build and c.root == component.root and c is not component for c in analysis.components)
    return component.start_command if is_declared or shares_root else None


def _format_command(command: tuple[str, ...]) -> str:
    return command[2] if len(command) == 3 and command[:2] == ("/bin/sh", "-c") else shlex.join(command)


def _export_schedule(schedule: JobSchedule) -> dict[str, Any]:
    fields = schedule.model_dump(include={"cron", "timezone", "overlap"}, exclude_defaults=True)
    timeout = None if schedule.timeout_s == DEFAULT_JOB_TIMEOUT_S else f"{schedule.timeout_s:.10g}s"
    return _drop_empty(fields | {"command": _format_command(schedule.command) or None, "timeout": timeout})


def _export_publish(component: Component) -> bool | int | None:
    port = component.port
    if port is None:
        return None
    return port.host_port if port.publish == "exact" else port.publish != "no"


def _export_variables(component: Component, overrides: AppOverrides) -> dict[str, Any]:
    env: dict[str, str | None] = {}
    secrets: dict[str, str | None] = {}
    keys = overrides.values | overrides.secrets
    for variable in component.env:
        key = format_variable_key(variable.name, component.name)
        if format_variable_key(variable.name) in keys and key not in keys:
            continue
        value = variable.value or ""
        if key in overrides.secrets or SECRET_REFERENCE.search(value) or has_plain_credential(key, value, overrides):
            secrets[variable.name] = None
        elif _is_generated_secret(variable):
            secrets[variable.name] = variable.secret
        elif not variable.secret and (variable.value is not None or variable.required):
            env[variable.name] = variable.value
    return {"env": env, "secrets": secrets}


def _is_generated_secret(variable: EnvVar) -> bool:
    return bool(variable.secret) and variable.value == "{secret}"


def _export_health(health: HealthCheck) -> str | dict[str, Any]:
    if health.type == "none":
        return "none"
    timing = health.model_dump(
        include={"interval_s", "timeout_s", "start_period_s", "restart_after_s"}, exclude_defaults=True
    )
    return _drop_empty(
        {
            "type": health.type,
            "path": health.path if health.type == "http" else None,
            "service": health.service,
            "command": list(health.command),
            "port": health.port,
            **{field.removesuffix("_s"): f"{seconds:g}s" for field, seconds in timing.items()},
            **health.model_dump(include={"retries", "startup_only"}, exclude_defaults=True),
        }
    )


def _list_omissions(component: Component) -> Iterator[str]:
    expressible = {*_SHUTDOWN_FIELDS, "code_volumes", "bandwidth_bps", "restart"}
    options = component.container.model_dump(exclude=expressible, exclude_defaults=True)
    ports = component.ports
    omitted = {
        "entrypoint": component.entrypoint is not None,
        "mounted files": bool(component.files or (component.build and component.build.overlay)),
        "aliases": bool(component.aliases),
        "shared, seeded or read-only volumes": any(
            v.owner_component or v.seed or v.read_only for v in component.volumes
        ),
        "additional published ports": any(p.publish != "no" for p in ports[1:]),
        "host address": any(p.host_ip for p in ports),
        "preferred host port": any(p.publish == "prefer" for p in ports),
        "privileged capabilities": bool(component.privileged_capabilities),
        f"container options ({', '.join(options)})": bool(options),
    }
    if found := [label for label, is_used in omitted.items() if is_used]:
        yield (
            f"iarnet.yaml cannot express these settings of {component.name}: {'; '.join(found)}. "
            "Keep the file or the override that sets them."
        )
