"""The spec of a scratch instance: a copy of a component that has volumes of its own and gets no traffic. Pure."""

import hashlib
from collections.abc import Collection, Mapping

from iarnet.data.resource_types.templates import SingleServer
from iarnet.models.component import Volume
from iarnet.models.devices import DeviceNeeds
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.volume import build_volume_key
from iarnet.providers.container_inputs import normalize_path

# The longest that a peer allows. A server that is killed may not have saved what it has loaded.
_STOP_GRACE_PERIOD_S = 120.0
_MEMBER_VARIABLES = ("IARNET_MEMBER", "IARNET_MEMBERS", "IARNET_SYNCHRONOUS", "IARNET_CLUSTER_PASSWORD")


def derive_scratch_key(scratch_component: str, key: str) -> str:
    """Return the key of the scratch volume that stands for a volume."""
    return f"{scratch_component}/{hashlib.sha256(key.encode()).hexdigest()[:12]}"


def build_server_spec(member: InstanceSpec, server: SingleServer) -> InstanceSpec:
    """Return the spec of a member that runs as a single server, and so takes no part in its cluster."""
    env = tuple(each for each in member.env if each.name not in _MEMBER_VARIABLES)
    ports = tuple(each for each in member.ports if each.port == server.port)
    return member.model_copy(update={"command": server.command, "health": server.health, "env": env, "ports": ports})


def build_scratch_spec(
    spec: InstanceSpec, paths: Mapping[str, str], filled: Collection[str], *, name: str, component: str, epoch: int
) -> InstanceSpec:
    """Return the spec of a scratch instance.

    Args:
        spec: The spec of the instance to copy.
        paths: The key of the volume at each of its paths.
        filled: The keys of the volumes whose scratch volumes already hold restored files.
        name: The scratch instance's name.
        component: Its component name.
        epoch: The application's current epoch.
    """
    declared = {volume.path: volume for volume in spec.volumes}
    code_paths = {normalize_path(path) for path in spec.container.code_volumes}
    volumes = []
    for number, (path, key) in enumerate(paths.items()):
        if path not in declared and path in code_paths:
            continue
        volume = declared.get(path) or Volume(name="data", path=path)
        update: dict[str, str | None] = {"name": f"volume-{number}", "owner_component": None}
        if volume.read_only:
            update["key"] = build_volume_key(spec.component, volume)
        elif volume.seed == "file":  # it is configuration, and is mounted only when it is seeded
            update["key"] = derive_scratch_key(component, f"seed {key}")
        else:
            update |= {"key": derive_scratch_key(component, key), "seed": None if key in filled else volume.seed}
        volumes.append(volume.model_copy(update=update))
    changes = {
        "name": name,
        "component": component,
        "epoch": epoch,
        "volumes": tuple(volumes),
        "image_volumes": type(spec.image_volumes)(),
        "ports": tuple(PortBinding(port=each.port, protocol=each.protocol) for each in spec.ports),
        "mounts": tuple(mount.model_copy(update={"read_only": True}) for mount in spec.mounts),
        "aliases": (),
        "gateway_hosts": {},
        "devices": (),
        "device_needs": DeviceNeeds(),
        "resources": spec.resources.model_copy(update={"gpu_millis": 0}),
        "container": spec.container.model_copy(update={"stop_grace_period_s": _STOP_GRACE_PERIOD_S}),
    }
    return spec.model_copy(update=changes)
