"""Desired state: from analyzed components and overrides to instance specs."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TypeVar

from iarnet.errors import InvalidComponent, MissingVariable, NothingToRun
from iarnet.models.app import Revision
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, Component, EnvVar
from iarnet.models.container import ContainerFile, is_ipv4_address
from iarnet.models.edge import Edge
from iarnet.models.image import find_image_app, is_locally_built
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.models.traffic import HTTP_PROTOCOLS
from iarnet.planning.public_urls import rewrite_public_urls
from iarnet.planning.workload_bounds import clamp_health_check, clamp_ulimits
from iarnet.secrets.base import app_secret_prefix

_SecretUser = TypeVar("_SecretUser", EnvVar, ContainerFile)


def scope_component_to_app(app: str, component: Component, edges: Sequence[Edge]) -> Component:
    """Prefix a component's secret names with the application's, and make it a job if others await its completion.

    An analysis names secrets relative to the application (`db/password`); a revision uses full names.
    """
    awaited = any(edge.to == component.name and edge.condition == "completed" for edge in edges)
    env = tuple(_qualify_secret(app, env) for env in component.env)
    files = tuple(_qualify_secret(app, file) for file in component.files)
    kind = "job" if awaited else component.kind
    secrets = tuple(_qualify_secret(app, secret) for secret in component.build_secrets)
    build = component.build and component.build.model_copy(update={"secrets": secrets})
    return component.model_copy(update={"env": env, "files": files, "kind": kind, "build": build})


def check_has_components(app: str, components: Sequence[Component]) -> None:
    """Raise `NothingToRun` if overrides have removed every component."""
    if not components:
        hint = f"Keep at least one component, or stop the application with `iarnet apps stop {app}`."
        raise NothingToRun(f"The overrides remove every component of {app}.", where=app, hint=hint)


def join_component_name(app: str, component: str) -> str:
    """Return `{app}-{component}`, followed by one hyphen for each hyphen in the component's name.

    No name ends in a hyphen, so the result identifies both: `a-b-c` is `c` of `a-b`, and `a-b-c-` is `b-c` of `a`.
    """
    return f"{app}-{component}{'-' * component.count('-')}"


def format_instance_name(app: str, component: str, revision: int, replica: int) -> str:
    """Return the name of the instance that a revision creates for a replica."""
    return f"iarnet-{join_component_name(app, component)}-r{revision}-{replica}"


def validate_component(app: str, component: Component) -> None:
    """Reject a component that cannot or must not run.

    Raises:
        MissingVariable: A required build secret or file has no value.
        InvalidComponent: It names a locally built image, its replicas conflict with its volumes, its backends or
            `singleton`, or its rollout strategy is invalid.
    """
    if missing := [each.name for each in component.build_secrets if each.required and not each.is_set]:
        flags = " ".join(f"--secret {component.name}.build.{name}=NAME" for name in missing)
        raise MissingVariable(
            f"{component.name} requires build secrets that are not set: {', '.join(missing)}.",
            component=component.name,
            where=f"{component.name}.build.{missing[0]}",
            hint=f"Store each with `iarnet env secrets set NAME`, and run `iarnet deploy {app} {flags}`.",
        )
    empty_file = next((file for file in component.files if file.value is None and file.secret is None), None)
    if empty_file:
        raise MissingVariable(
            f"No content is set for the file {empty_file.path} of {component.name}.",
            component=component.name,
            where=f"{component.name}.file.{empty_file.name}",
            hint=f"Run `iarnet deploy {app} --secret {component.name}.file.{empty_file.name}=NAME` with the "
            "name of a secret.",
        )
    if component.is_address_only and component.replicas:
        raise InvalidComponent(
            f"{component.name} is only the address of the members of {app}, so it cannot have replicas of its own.",
            component=component.name,
            where=f"{component.name}.replicas",
            hint=f"Change the number of members with `iarnet resources set {app} --replicas N`.",
        )
    if component.rollout:
        _check_rollout_strategy(component, component.rollout)
    if component.image and is_locally_built(component.image):
        raise InvalidComponent(
            f"{component.name} cannot use {component.image}: locally built images are private to their application.",
            component=component.name,
            where=f"{component.name}.image",
            hint="Use an image from a registry, or build it from this repository.",
        )
    if component.replicas > 1 and any(not (volume.read_only or volume.seed) for volume in component.volumes):
        raise InvalidComponent(
            f"{component.name} has a writable volume, so it cannot have {component.replicas} replicas.",
            component=component.name,
            where=f"{component.name}.replicas",
            hint=f"Use a single replica: `iarnet retry {app} --set {component.name}.replicas=1`.",
        )
    if component.container.bandwidth_bps and {"NET_ADMIN", "ALL"} & {*component.capabilities}:
        raise InvalidComponent(
            f"{component.name} cannot have a bandwidth limit, because the capability NET_ADMIN could remove it.",
            component=component.name,
            where=f"{component.name}.bandwidth",
            hint=f"Remove the capability, or run `iarnet retry {app} --set {component.name}.bandwidth=0`.",
        )
    _check_session_affinity(app, component)
    if component.replicas > 1 and component.singleton:
        raise InvalidComponent(
            f"{component.name} is a singleton, so it cannot have {component.replicas} replicas.",
            component=component.name,
            where=f"{component.name}.replicas",
            hint=f"Use a single replica, or run `iarnet retry {app} --set {component.name}.singleton=false`.",
        )
    if component.replicas > 1 and component.volumes and component.placement and component.placement.spread:
        raise InvalidComponent(
            f"{component.name} cannot be spread, because its replicas share volume {component.volumes[0].name}.",
            component=component.name,
            where=f"{component.name}.placement.spread",
            hint=f"Remove the volume, or run `iarnet retry {app} --set {component.name}.placement.spread=false`.",
        )


def _check_rollout_strategy(component: Component, strategy: RolloutStrategy) -> None:
    name, has_match = component.name, strategy.header or strategy.cookie
    if strategy.strategy is None:
        problem, hint = "it has settings, but no strategy", f"Set {name}.rollout.strategy."
    elif not strategy.is_staged:
        return
    elif obstacle := component.rollout_obstacle:
        problem, hint = f"{name} {obstacle}", f"Set {name}.rollout.strategy to rolling."
    elif strategy.steps and strategy.strategy != "canary":
        problem, hint = "only a canary has steps", "Remove the steps."
    elif strategy.strategy == "canary" and component.session_affinity:
        problem, hint = "a canary would break its session affinity", "Use the strategy ab or blue-green."
    elif strategy.strategy == "ab" and not has_match:
        problem, hint = "nothing selects the new revision", f"Set {name}.rollout.header or {name}.rollout.cookie."
    else:
        return
    message = f"The rollout strategy of {name} is invalid: {problem}."
    raise InvalidComponent(message, component=name, where=f"{name}.rollout", hint=hint)


def port_ledger_key(component: str, port: int, transport: str) -> str:
    """Return the key under which the ledger records a published port."""
    return f"{component}/{port}/{transport}"


def published_ports(component: Component) -> Iterable[tuple[str, str, str, int | None]]:
    """Yield (ledger key, transport, publish mode, requested host port) for each published port of a component."""
    for port in component.ports:
        if port.publish != "no":
            yield (
                port_ledger_key(component.name, port.port, port.transport),
                port.transport,
                port.publish,
                None if port.publish == "auto" else port.host_port,
            )


def find_promoted_image_app(revision: Revision, component: str) -> str | None:
    """Return the application that built a component's image, if it was promoted from another one."""
    app = find_image_app(revision.images[component]) if revision.promotion else None
    return None if app == revision.app else app


def build_instance_specs(
    revision: Revision,
    component: Component,
    host_ports: Mapping[str, int],
    owner: str,
    epoch: int,
    served: Mapping[str, int] | None = None,
    public_urls: Callable[[Component], Mapping[int, str]] | None = None,
    host: str = "localhost",
) -> list[InstanceSpec]:
    """Build one instance spec per replica of a component.

    Args:
        revision: The revision that contains the component.
        component: The component to build specs for.
        host_ports: The allocated host port for each ledger key.
        owner: The installation's owner label.
        epoch: The epoch of the change.
        served: The address index of each component behind the gateway. The gateway binds the host ports of these. For
            other components the first replica does, because a host port has a single holder.
        public_urls: Returns a component's HTTPS URLs by port.
        host: The name of the machine that has the host ports.
    """
    served = served or {}
    env = rewrite_public_urls(
        component, _host_ports_by_port(component, host_ports), public_urls(component) if public_urls else {}, host
    )
    aliases = {a: served[c.name] for c in revision.components if c.name in served for a in c.aliases}
    own_ports = {} if component.name in served else host_ports
    return [
        InstanceSpec(
            name=format_instance_name(revision.app, component.name, revision.number, replica),
            app=revision.app,
            component=component.name,
            kind=component.kind,
            owner=owner,
            revision=revision.number,
            replica=replica,
            epoch=epoch,
            image=revision.images[component.name],
            image_app=find_promoted_image_app(revision, component.name),
            image_pin=component.image_pin,
            entrypoint=component.entrypoint,
            command=component.command,
            env=tuple(variable for variable in env if variable.value is not None),
            ports=_bindings(component, own_ports if replica == 0 else {}),
            volumes=component.volumes,
            image_volumes=component.image_volumes,
            mounts=tuple(each.mount for each in revision.list_bindings(component.name) if each.mount),
            resources=component.resources,
            memory_burst=component.memory_burst,
            max_price=component.placement.max_price if component.placement else None,
            health=clamp_health_check(component.health),
            user=component.user,
            capabilities=_capabilities(component),
            working_dir=component.working_dir,
            aliases=(component.name, *(alias for alias in component.aliases if not is_ipv4_address(alias))),
            gateway_hosts=dict(sorted((aliases | dict(served)).items())),
            files=component.files,
            container=clamp_ulimits(component.container),
            secret_versions=revision.secret_versions.get(component.name, {}),
        )
        for replica in range(component.replicas)
    ]


def _check_session_affinity(app: str, component: Component) -> None:
    needs_http = component.session_affinity == "cookie"
    if component.session_affinity and not any(
        p.protocol in HTTP_PROTOCOLS or not needs_http for p in component.ports
    ):
        key = f"{component.name}.session_affinity"
        raise InvalidComponent(
            f"{component.name} has no {'HTTP ' if needs_http else ''}port, so session affinity would have no effect.",
            component=component.name,
            where=key,
            hint=f"Run `iarnet retry {app} --set {key}={'client-ip' if component.ports else 'none'}`.",
        )


def _host_ports_by_port(component: Component, host_ports: Mapping[str, int]) -> dict[int, int]:
    keys = {port.port: port_ledger_key(component.name, port.port, port.transport) for port in component.ports}
    return {port: host_ports[key] for port, key in keys.items() if key in host_ports}


def _capabilities(component: Component) -> tuple[str, ...]:
    dropped = component.container.cap_drop
    if component.capabilities:
        return tuple(name for name in component.capabilities if name not in dropped)
    return () if "ALL" in dropped else tuple(name for name in _default_capabilities(component) if name not in dropped)


def _default_capabilities(component: Component) -> tuple[str, ...]:
    """Return the default Linux capabilities.

    Images that start as root and then switch user need them (nginx fails otherwise). Images that set a user, as all
    generated Dockerfiles do, need none.
    """
    dockerfile = component.build.dockerfile_inline if component.build else None
    if component.user or (dockerfile and "\nUSER " in dockerfile):
        return ()
    return tuple(sorted(UNPRIVILEGED_CAPABILITIES))


def _bindings(component: Component, host_ports: Mapping[str, int]) -> tuple[PortBinding, ...]:
    bindings = []
    for port in component.ports:
        host_port = host_ports.get(port_ledger_key(component.name, port.port, port.transport))
        host_ip = port.host_ip if host_port else None
        bindings.append(PortBinding(port=port.port, protocol=port.transport, host_port=host_port, host_ip=host_ip))
    return tuple(bindings)


def _qualify_secret(app: str, item: _SecretUser) -> _SecretUser:
    return item.model_copy(update={"secret": f"{app_secret_prefix(app)}/{item.secret}"}) if item.secret else item
