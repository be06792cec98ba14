"""Listing and removal of the containers, networks and volumes that have an owner's label."""

import asyncio
import re
from collections.abc import Collection, Mapping
from typing import Any

from iarnet.errors import Conflict, ProviderError, SpecMismatch
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.written_files import is_kept_name
from iarnet.providers.docker.container_spec import (
    APP_LABEL,
    COMPONENT_LABEL,
    EPOCH_LABEL,
    NAME_LABEL,
    OWNER_LABEL,
    PROJECT_LABEL,
    REPLICA_LABEL,
    REVISION_LABEL,
    SPEC_LABEL,
    instance_from_labels,
    parse_container_state,
)
from iarnet.providers.docker.gateway_container import GATEWAY_LABEL
from iarnet.providers.docker.names import DockerNames
from iarnet.providers.docker.volume_seeding import remove_volume
from iarnet.providers.docker_engine.client import DockerEngineClient, none_if_not_found

_INSTANCE_LABELS = {NAME_LABEL, APP_LABEL, COMPONENT_LABEL, REVISION_LABEL, REPLICA_LABEL, EPOCH_LABEL, SPEC_LABEL}
"""The labels that identify an instance. A container with missing or invalid labels is left alone."""


class ResourceInventory:
    """The managed resources on one engine."""

    def __init__(self, engine: DockerEngineClient, provider_id: str) -> None:
        self._engine = engine
        self._provider_id = provider_id

    async def list_resources(self, owner: str) -> list[ManagedObject]:
        """List the owner's containers, networks and volumes, using three requests regardless of their number."""
        filters = {"label": f"{OWNER_LABEL}={owner}"}
        names = DockerNames(owner)
        containers, networks, volumes = await asyncio.gather(
            self._engine.query(lambda c: c.containers(all=True, filters=filters)),
            self._engine.query(lambda c: c.networks(filters=filters)),
            self._engine.query(lambda c: c.volumes(filters=filters)),
        )
        resources = [
            *(self._container_resource(each, names) for each in containers),
            *(_network_resource(each, names) for each in networks),
            *(_volume_resource(each, names) for each in volumes["Volumes"] or ()),
        ]
        return [resource for resource in resources if resource is not None]

    async def inspect_container(self, id: str, owner: str) -> dict[str, Any] | None:
        """Return the container's inspect data, or None. Raises `SpecMismatch` if it lacks the owner's label."""
        container = await self._engine.inspect_container(id)
        if container is not None:
            _require_owner_label(container["Config"]["Labels"], owner, container["Name"].lstrip("/"))
        return container

    async def remove_network(self, id: str, owner: str) -> None:
        """Remove a network if it exists. Raises `SpecMismatch` if it is unmanaged, `Conflict` if it is in use."""
        network = await none_if_not_found(self._engine.query(lambda c: c.inspect_network(id)))
        if network is None:
            return
        _require_owner_label(network["Labels"], owner, network["Name"])
        try:
            await none_if_not_found(self._engine.call(lambda c: c.remove_network(id)))
        except ProviderError as e:
            if "active endpoints" not in e.message:
                raise
            users = ", ".join(sorted(each["Name"] for each in network["Containers"].values()))
            hint = (
                f"Run `docker network disconnect {network['Name']} CONTAINER`, or restart the engine if no "
                "container is attached."
            )
            raise Conflict(f"Network {network['Name']} is in use by {users or 'stale endpoints'}.", hint=hint) from e

    async def remove_volume(self, id: str, owner: str) -> None:
        """Remove a volume if it exists. Raises `SpecMismatch` if it is unmanaged, `Conflict` if it is in use."""
        volume = await none_if_not_found(self._engine.query(lambda c: c.inspect_volume(id)))
        if volume is None:
            return
        _require_owner_label(volume["Labels"], owner, id)
        try:
            await self._engine.call(lambda c: remove_volume(c, id))
        except Conflict as e:
            users = await self._engine.query(lambda c: c.containers(all=True, filters={"volume": id}))
            if any(is_kept_name(name.partition(".")[0]) for each in users for name in container_names(each)):
                message = f"Volume {id} is mounted by a container that `iarnet volumes files ls` lists."
                raise Conflict(message, hint="Delete that with `iarnet volumes files rm`.") from e
            raise Conflict(
                f"Volume {id} is in use.", hint=f"List its containers with `docker ps -a --filter volume={id}`."
            ) from e

    def _container_resource(self, listed: dict[str, Any], names: DockerNames) -> ManagedObject | None:
        labels = listed["Labels"]
        if GATEWAY_LABEL in labels:
            provider_id = next(iter(container_names(listed)), "").removeprefix(names.gateway_container(""))
            return ManagedObject(kind="gateway", id=listed["Id"], name=provider_id)
        if not _has_instance_labels(labels):
            return None
        if is_kept_name(name := next(iter(container_names(listed)), "").removesuffix(names.container(""))):
            return ManagedObject(kind="kept-container", id=listed["Id"], name=name, app=labels[APP_LABEL])
        try:
            instance = instance_from_labels(
                labels, self._provider_id, id=listed["Id"], state=parse_container_state(listed["State"])
            )
        except ValueError:  # invalid application or component name
            return None
        return ManagedObject(
            kind="instance",
            id=listed["Id"],
            name=labels[NAME_LABEL],
            app=labels[APP_LABEL],
            component=labels[COMPONENT_LABEL],
            misnamed=not is_instance_container(labels, container_names(listed), names),
            instance=instance,
        )


def is_instance_container(labels: Mapping[str, str], actual_names: Collection[str], names: DockerNames) -> bool:
    """Return whether a container has valid instance labels and the name that they imply.

    A container with such labels under another name is misnamed: deployments don't find it.
    """
    return _has_instance_labels(labels) and names.container(labels[NAME_LABEL]) in actual_names


def container_names(listed: dict[str, Any]) -> list[str]:
    """Return the names in a container list entry, without the leading slash."""
    return [name.lstrip("/") for name in listed["Names"] or ()]


def _has_instance_labels(labels: Mapping[str, str]) -> bool:
    return labels.keys() >= _INSTANCE_LABELS and all(
        labels[key].isdecimal() for key in (REVISION_LABEL, REPLICA_LABEL, EPOCH_LABEL)
    )


def _network_resource(listed: dict[str, Any], names: DockerNames) -> ManagedObject | None:
    labels = listed["Labels"] or {}
    if APP_LABEL not in labels:
        return None
    project = labels.get(PROJECT_LABEL, DEFAULT_PROJECT)
    primary = names.network(labels[APP_LABEL], project)
    misnamed = not re.fullmatch(rf"{re.escape(primary)}(\.[1-9]\d*)?", listed["Name"])
    return ManagedObject(
        kind="network",
        id=listed["Id"],
        name=listed["Name"],
        app=labels[APP_LABEL],
        project=project,
        misnamed=misnamed,
    )


def _volume_resource(listed: dict[str, Any], names: DockerNames) -> ManagedObject | None:
    labels = listed["Labels"] or {}
    if not {APP_LABEL, COMPONENT_LABEL} <= labels.keys():
        return None
    app, component, full = labels[APP_LABEL], labels[COMPONENT_LABEL], listed["Name"]
    format_name = names.fallback_volume if full.startswith("iarnet.") else names.volume
    before, _, after = format_name(app, component, "\n").partition("\n")
    short = full.removeprefix(before).removesuffix(after)
    return ManagedObject(
        kind="volume",
        id=full,
        name=f"{component}/{short}",
        app=app,
        component=component,
        misnamed=format_name(app, component, short) != full,
    )


def _require_owner_label(labels: dict[str, str] | None, owner: str, name: str) -> None:
    if (labels or {}).get(OWNER_LABEL) != owner:
        raise SpecMismatch(
            f"{name} is no longer managed by this node.", hint="It was left unchanged. Check who created it."
        )
