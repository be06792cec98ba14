"""The components of a replicated resource, derived from its single server (decision 0340). Pure."""

from collections.abc import Collection, Mapping, Sequence

from iarnet.models.component import (
    BuildSpec,
    Component,
    EnvVar,
    ImageVolumes,
    Port,
    PortBackends,
    QuorumMember,
    Volume,
)
from iarnet.models.image_pin import name_image_by_digest
from iarnet.models.instance import InstanceSpec
from iarnet.models.members import BUILD_CONTEXT, CLUSTER_PASSWORD_SECRET, MemberLayout
from iarnet.models.provider import ProviderInfo
from iarnet.models.quantity import parse_size
from iarnet.models.resource_type import PLACEHOLDER, ReplicationTemplate, format_setting
from iarnet.models.resources import Resources
from iarnet.models.volume import build_declared_volume_key, build_volume_key
from iarnet.secrets.base import app_secret_prefix

VolumeKeys = Mapping[str, Mapping[str, str]]
"""The key of each volume by its name, for each component."""

_MEMBERS_VARIABLE = "IARNET_MEMBERS"


def expand_members(app: str, server: Component, layout: MemberLayout) -> tuple[Component, ...]:
    """Return the address that takes the place of a resource's server, followed by the members."""
    return (_build_address(server, layout), *(_build_member(app, server, layout, name) for name in layout.names))


def list_fellow_members(spec: InstanceSpec) -> list[str]:
    """Return the names of all members that an instance was started with; none unless it is a member."""
    return [name for each in spec.env if each.name == _MEMBERS_VARIABLE for name in (each.value or "").split(",")]


def list_volume_keys(components: Sequence[Component]) -> dict[str, dict[str, str]]:
    """Return the `VolumeKeys` of the components that have volumes."""
    return {c.name: {v.name: build_volume_key(c.name, v) for v in c.volumes} for c in components if c.volumes}


def assign_member_volumes(
    components: Sequence[Component], inherited: VolumeKeys, taken: Collection[str], epoch: int
) -> tuple[Component, ...]:
    """Give the components their `inherited` volumes, and all others a volume that nothing has used.

    The volume of a former member is kept, and has outdated data and votes. So a name in `taken` gets the suffix
    `epoch`, which is that of the change.
    """

    def assign(name: str, volume: Volume) -> Volume:
        declared = build_declared_volume_key(name, volume)
        key = inherited.get(name, {}).get(volume.name) or (f"{declared}.{epoch}" if declared in taken else declared)
        return volume.model_copy(update={"key": None if key == declared else key})

    return tuple(
        c.model_copy(update={"volumes": tuple(assign(c.name, v) for v in c.volumes), "image_volumes": ImageVolumes()})
        for c in components
    )


def identify_machines(providers: Collection[ProviderInfo]) -> dict[str, str]:
    """Return a key for each provider ID that is equal for the providers of one machine.

    A registered engine shares the machine of the node, a peer or another engine that has the same host.
    """
    owned = [each for each in providers if each.node_id or each.origin == "internal"]
    hosts = {each.host: each.node_key for each in owned if not _is_loopback(each.host)}
    if own := next((each for each in owned if each.machine and not each.node_id), None):
        hosts["localhost"] = own.node_key
    machines = {each.id: each.node_key for each in owned}
    for info in (each for each in providers if each.id not in machines):
        machines[info.id] = hosts.setdefault("localhost" if _is_loopback(info.host) else info.host, info.node_key)
    return machines


def find_member_obstacles(providers: Collection[ProviderInfo], members: Mapping[str, str]) -> dict[str, str]:
    """Return why each provider that cannot run a further member cannot. `members` has the others' provider IDs."""
    machines = identify_machines(providers)
    taken = {machines.get(id): name for name, id in members.items()}
    obstacles = {}
    for info in providers:
        if info.capabilities.native_services:
            obstacles[info.id] = "members do not run on Kubernetes"
        elif machines[info.id] in taken:
            obstacles[info.id] = f"its machine already has {taken[machines[info.id]]}"
        elif not (info.capabilities.tunnels and info.capabilities.exec):
            obstacles[info.id] = "the provider has no tunnels to the other members"
    return obstacles


def _is_loopback(host: str) -> bool:
    return host in ("localhost", "::1") or host.startswith("127.")


def _build_address(server: Component, layout: MemberLayout) -> Component:
    template = layout.template
    primary = PortBackends(
        components=layout.names, port=layout.port, check_port=template.check_port, check_path=template.primary_path
    )
    replicas = primary.model_copy(
        update={"check_path": template.replica_path, "fallback_path": template.primary_path}
    )
    return Component(
        name=server.name,
        kind=server.kind,
        image=server.image,
        image_pin=server.image_pin,
        ports=(
            Port(port=layout.port, protocol="tcp", backends=primary),
            Port(port=template.read_port, protocol="tcp", backends=replicas),
        ),
        replicas=0,
    )


def _build_member(app: str, server: Component, layout: MemberLayout, name: str) -> Component:
    template = layout.template
    password = f"{app_secret_prefix(app)}/{CLUSTER_PASSWORD_SECRET}"
    env = (
        EnvVar(name="IARNET_MEMBER", value=name),
        EnvVar(name=_MEMBERS_VARIABLE, value=",".join(layout.names)),
        EnvVar(name="IARNET_SYNCHRONOUS", value=format_setting(layout.is_synchronous)),
        EnvVar(name="IARNET_CLUSTER_PASSWORD", value="{secret}", secret=password),
    )
    commands = template.model_dump(include=set(QuorumMember.model_fields))
    return server.model_copy(
        update={
            "name": name,
            "image": None,
            "image_pin": None,
            "build": _describe_build(server, template),
            "command": template.command,
            "start_command": None,
            "env": (*server.env, *env),
            "ports": (*server.ports, *(Port(port=port, protocol="tcp") for port in template.ports)),
            "resources": server.resources + Resources(memory_bytes=parse_size(template.memory_overhead)),
            "aliases": (),
            "quorum": QuorumMember(group=server.name, **commands),
        }
    )


def _describe_build(server: Component, template: ReplicationTemplate) -> BuildSpec:
    """Build on the server's pinned image, because another C library may sort its indexes differently.

    A build cannot name an image by its ID. For an image without a digest, the ID only renames the result.
    """
    image, pin = server.image or "", server.image_pin
    base = name_image_by_digest(image, pin.digest) if pin and pin.digest else image
    dockerfile = PLACEHOLDER.sub(lambda _: base, template.dockerfile)
    return BuildSpec(
        context=BUILD_CONTEXT, dockerfile_inline=dockerfile, nonce=pin.id if pin and not pin.digest else ""
    )
