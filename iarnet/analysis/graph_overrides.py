"""Overrides that change the graph: `db.add=postgres:15`, `worker.remove=true` and `api.needs.db=healthy`.

They describe a result, so they stay valid when a later commit declares the same thing.
"""

import re
from collections.abc import Mapping, Sequence
from typing import get_args

from iarnet.analysis import backing_services
from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.component_names import did_you_mean
from iarnet.analysis.dependency_edges import env_points_to_host
from iarnet.analysis.service_connections import resolve_connection
from iarnet.errors import InvalidInput
from iarnet.models.analysis import Analysis, AnalysisWarning, Evidence
from iarnet.models.component import Component, EnvVar, HealthCheck
from iarnet.models.edge import DependencyCondition, Edge
from iarnet.secrets.base import app_secret_prefix

GRAPH_FIELDS = ("add", "remove", "needs.COMPONENT")
NO_DEPENDENCY = "none"
_CONDITIONS = (*get_args(DependencyCondition), NO_DEPENDENCY)
_IMAGE = re.compile(r"[A-Za-z0-9][A-Za-z0-9._/:@-]{0,511}")
_SCHEMES = {"http": "http://", "websocket": "ws://", "grpc": "", "tcp": "tcp://", "udp": "udp://"}


def is_graph_key(key: str) -> bool:
    """Return whether an override key adds, removes or connects a component."""
    field = key.partition(".")[2]
    return field in ("add", "remove") or field.startswith("needs.")


def list_removed_components(values: Mapping[str, str]) -> set[str]:
    """Return the names of the components that the overrides remove. Raises `InvalidInput`."""
    removals = _select_field(values, "remove")
    for name, value in removals.items():
        if value != "true":
            hint = f"Use {name}.remove=true, or an empty value to restore the component."
            raise InvalidInput(f"{name}.remove: {value[:60]!r} is not true.", where=f"{name}.remove", hint=hint)
    return set(removals)


def add_and_remove_components(analysis: Analysis, values: Mapping[str, str], app: str) -> Analysis:
    """Apply the overrides `add` and `remove`. Generated secrets are named below the application `app`, if any.

    Raises:
        InvalidInput: A value is malformed, or an added name belongs to a component that is built from source.
    """
    removed = list_removed_components(values)
    components = {c.name: c for c in analysis.components}
    evidence, warnings = list(analysis.evidence), list(analysis.warnings)
    for name, image in _select_field(values, "add").items():
        components[name] = _create_component(name, image, components.get(name), app)
        evidence.append(_create_evidence(name, image))
    for name in sorted(removed & components.keys()):
        del components[name]
        components = {key: _unset_references(each, name, warnings) for key, each in components.items()}
    return analysis.model_copy(
        update={
            "components": tuple(components.values()),
            "edges": tuple(e for e in analysis.edges if not {e.from_, e.to} & removed),
            "evidence": tuple(evidence),
            "warnings": tuple(warnings),
        }
    )


def connect_components(analysis: Analysis, values: Mapping[str, str]) -> Analysis:
    """Apply the overrides `needs.COMPONENT`, after all others, because an address depends on ports and credentials.

    A new dependency also sets the variables that locate its target, unless they have a value.

    Raises:
        InvalidInput: A component or condition is unknown, or a component would depend on itself.
    """
    removed = list_removed_components(values)
    components = {c.name: c for c in analysis.components}
    edges = {(e.from_, e.to): e for e in analysis.edges}
    evidence = list(analysis.evidence)
    for key, value in values.items():
        source, _, field = key.partition(".")
        target = field.removeprefix("needs.")
        if target == field or {source, target} & removed:
            continue
        if value == NO_DEPENDENCY:
            edges.pop((source, target), None)
            continue
        _check_dependency(key, value, (source, target), components)
        if (edge := edges.get((source, target))) is None:
            components[source], edge = _connect(components[source], components[target])
        edges[source, target] = edge.model_copy(update={"condition": value})
        if value == "completed":
            components[target] = components[target].model_copy(update={"kind": "job"})
        evidence.append(_create_evidence(f"{source}->{target}", value))
    for name in _select_field(values, "add").keys() & components.keys():
        components[name] = _with_default_health_check(components[name])
    return analysis.model_copy(
        update={"components": tuple(components.values()), "edges": tuple(edges.values()), "evidence": tuple(evidence)}
    )


def _select_field(values: Mapping[str, str], field: str) -> dict[str, str]:
    return {key.partition(".")[0]: value for key, value in values.items() if key.partition(".")[2] == field}


def _create_evidence(fact: str, value: str) -> Evidence:
    return Evidence(fact=fact, value=value, file="overrides", detector="user")


def _create_component(name: str, image: str, existing: Component | None, app: str) -> Component:
    """Create a component that runs an image. A known service gets its port, volume, health check and a password."""
    key = f"{name}.add"
    if not _IMAGE.fullmatch(image):
        raise InvalidInput(f"{key}: {image[:60]!r} is not an image name.", where=key, hint="Use NAME or NAME:TAG.")
    if existing and existing.build:
        hint = f"Choose another name, or replace its image with {name}.image={image}."
        raise InvalidInput(f"Component {name!r} already exists.", where=key, hint=hint)
    if existing:
        return existing.model_copy(update={"image": image})
    service = backing_services.find_service_by_image(image)
    if service is None:
        return Component(name=name, kind="worker", image=image, memory_burst=True)
    prefix = f"{app_secret_prefix(app)}/{name}" if app else name
    env = tuple(
        each.model_copy(update={"secret": f"{prefix}/{each.secret}"}) if each.secret else each
        for each in sorted(backing_services.build_service_init_env(service, name), key=lambda each: each.name)
    )
    literals = {each.name: each.value for each in env if each.value and not each.secret}
    fields = backing_services.build_service_component_fields(service, image, literals)
    if service.provided_command and f"{image}:".startswith(("postgres:", "pgvector/", "postgis/")):
        fields["command"] = service.provided_command
    return Component.model_validate({"name": name, "image": image, "env": env, "memory_burst": True, **fields})


def _unset_references(component: Component, removed: str, warnings: list[AnalysisWarning]) -> Component:
    """Unset the detected variables that point to a removed component, so that a new dependency can set them."""
    names = [each.name for each in component.env if env_points_to_host(each.name, each.value, removed)]
    if names:
        message = f"{component.name} no longer gets the address of {removed} in {', '.join(names)}."
        warnings.append(AnalysisWarning(code="dependency-removed", message=message))
    env = tuple(EnvVar(name=each.name) if each.name in names else each for each in component.env)
    return component.model_copy(update={"env": env})


def _check_dependency(key: str, condition: str, names: Sequence[str], components: Mapping[str, Component]) -> None:
    for name in names:
        if name not in components:
            raise InvalidInput(f"Component {name!r} does not exist.", where=key, hint=did_you_mean(name, components))
    if names[0] == names[1]:
        raise InvalidInput(f"{names[0]} cannot depend on itself.", where=key, hint="Name another component.")
    if condition not in _CONDITIONS:
        hint = f"Use one of {', '.join(_CONDITIONS)}."
        raise InvalidInput(f"{key}: {condition[:60]!r} is not a valid condition.", where=key, hint=hint)


def _connect(source: Component, target: Component) -> tuple[Component, Edge]:
    """Return the source with the variables that locate the target, and the edge between them."""
    env = {each.name: each for each in source.env}
    if not any(env_points_to_host(each.name, each.value, target.name) for each in source.env):
        unset = [each.name for each in source.env if each.value is None]
        for variable in _build_address_variables(target, unset):
            if variable.name in unset or variable.name not in env:
                env[variable.name] = variable
    locator = next((name for name, each in env.items() if env_points_to_host(name, each.value, target.name)), None)
    protocol = target.port.protocol if target.port else "order"
    kind = target.kind if target.kind in ("database", "cache", "queue") else protocol
    edge = Edge.model_validate({"from": source.name, "to": target.name, "type": kind, "env": locator})
    return source.model_copy(update={"env": tuple(env[name] for name in sorted(env))}), edge


def _build_address_variables(target: Component, unset: Sequence[str]) -> list[EnvVar]:
    """Return the variables for a target's address: those among `unset` that fit, or else the conventional ones."""
    service = backing_services.find_service_by_image(target.image) if target.image else None
    facts = {"image": target.image, "ports": target.ports, "command": target.command}
    draft = ComponentDraft(target.name, facts=facts, env={each.name: each for each in target.env}, service=service)
    if connection := resolve_connection(draft):
        known = connection.service
        parts = {
            name: part for name in unset if (part := backing_services.classify_connection_env(name, known.prefixes))
        }
        parts = parts or {
            name: backing_services.classify_connection_env(name, known.prefixes) or "url"
            for name in known.conventional_env
        }
        values = {name: connection.value(part, known.scheme) for name, part in parts.items()}
        return [
            EnvVar(name=name, value=value, secret=connection.secret if "{secret}" in value else None)
            for name, value in values.items()
            if value
        ]
    if target.port is None:
        return []
    name = re.sub(r"^(?=\d)", "_", f"{target.name.upper().replace('-', '_')}_URL")
    return [EnvVar(name=name, value=f"{_SCHEMES[target.port.protocol]}{target.name}:{target.port.port}")]


def _with_default_health_check(component: Component) -> Component:
    if component.health or not component.port or component.kind == "job":
        return component
    return component.model_copy(update={"health": HealthCheck(type="tcp", port=component.port.port)})
