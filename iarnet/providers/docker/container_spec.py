"""Conversion of an `InstanceSpec` to a container configuration, and of container data to an `Instance`. Pure."""

import math
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from pydantic import TypeAdapter, ValidationError

from iarnet.models.container import ContainerOptions, is_ipv4_address
from iarnet.models.devices import DeviceGrant, DeviceGrants
from iarnet.models.firewall import GATEWAY_HOST
from iarnet.models.instance import Instance, InstanceSpec, InstanceState, PortBinding
from iarnet.models.listen_address import select_listen_address
from iarnet.providers.container_inputs import VolumeMount, normalize_path
from iarnet.providers.docker.names import DockerNames, bridge_name
from iarnet.providers.docker_engine.image_ownership import BORROWED_IMAGE_PREFIX

OWNER_LABEL = "iarnet.owner"
APP_LABEL = "iarnet.app"
PROJECT_LABEL = "iarnet.project"
NAME_LABEL = "iarnet.name"
COMPONENT_LABEL = "iarnet.component"
REVISION_LABEL = "iarnet.revision"
REPLICA_LABEL = "iarnet.replica"
EPOCH_LABEL = "iarnet.epoch"
SPEC_LABEL = "iarnet.spec"
PORTS_LABEL = "iarnet.ports"
VOLUMES_LABEL = "iarnet.volumes"
FILES_LABEL = "iarnet.files"
IMAGE_LABEL = "iarnet.image"
WORKDIR_OUTPUTS_LABEL = "iarnet.workdir-outputs"
DEVICES_LABEL = "iarnet.devices"
BANDWIDTH_LABEL = "iarnet.bandwidth"

INTERNAL_DIRECTORY = "/.iarnet"
"""The directory in a container below which volumes are mounted that the program does not use."""

_LOG_CONFIG = {"Type": "json-file", "Config": {"max-size": "10m", "max-file": "3"}}
_EXIT_CODES = {126: "command is not executable", 127: "command not found in the image"}
_GRANTS: TypeAdapter[tuple[DeviceGrant, ...]] = TypeAdapter(DeviceGrants)
_MIN_HEALTH_INTERVAL_NS = 1_000_000_000
_STATES: dict[str, InstanceState] = {
    "created": "created",
    "running": "running",
    "paused": "running",
    "restarting": "pending",
    "removing": "removed",
    "exited": "exited",
    "dead": "exited",
}


def has_implicit_volumes(container: dict[str, Any]) -> bool:
    """Return whether the engine gave a container anonymous volumes that its configuration did not request."""
    requested = {normalize_path(mount["Target"]) for mount in container["HostConfig"].get("Mounts") or ()}
    return any(m["Type"] == "volume" and m["Destination"] not in requested for m in container["Mounts"] or ())


def list_image_volume_paths(image: dict[str, Any]) -> list[str]:
    """Return the `VOLUME` paths in the `docker inspect` data of an image."""
    return [normalize_path(path) for path in (image.get("Config") or {}).get("Volumes") or ()]


def instance_labels(spec: InstanceSpec) -> dict[str, str]:
    """Return the container labels of an instance: the user's labels plus IARNet's, which take precedence."""
    return spec.container.labels | {
        OWNER_LABEL: spec.owner,
        APP_LABEL: spec.app,
        NAME_LABEL: spec.name,
        COMPONENT_LABEL: spec.component,
        REVISION_LABEL: str(spec.revision),
        REPLICA_LABEL: str(spec.replica),
        EPOCH_LABEL: str(spec.epoch),
        SPEC_LABEL: spec.spec_hash,
        PORTS_LABEL: ",".join(_port_key(p) for p in spec.ports),
        DEVICES_LABEL: _GRANTS.dump_json(spec.devices).decode() if spec.devices else "",
        **({FILES_LABEL: "\n".join(normalize_path(file.path) for file in spec.files)} if spec.files else {}),
        # Only a task that was built from a source has both.
        **({WORKDIR_OUTPUTS_LABEL: "true"} if spec.workdir_outputs else {}),
        **({BANDWIDTH_LABEL: str(spec.container.bandwidth_bps)} if spec.container.bandwidth_bps else {}),
    }


def volume_labels(owner: str, app: str, component: str) -> dict[str, str]:
    """Return the labels of a component's volume."""
    return {OWNER_LABEL: owner, APP_LABEL: app, COMPONENT_LABEL: component}


def container_config(
    spec: InstanceSpec,
    env: dict[str, str],
    *,
    names: DockerNames,
    addresses: Mapping[int, str],
    publish_address: str,
    mounts: Sequence[VolumeMount],
    volume_names: Mapping[tuple[str, str], str],
) -> dict[str, Any]:
    """Return the body of `POST /containers/create`. Unset options keep the image's defaults.

    `addresses` holds the application's gateway addresses by address index. `mounts` is from `list_volume_mounts`.
    `volume_names` holds the engine's name of each volume, by application and key.
    """
    body: dict[str, Any] = {
        "Image": spec.image,
        "Entrypoint": _optional_list(spec.entrypoint),
        "Cmd": _optional_list(spec.command),
        "Env": [f"{name}={value}" for name, value in env.items()],
        "User": spec.user,
        "WorkingDir": spec.working_dir,
        "ExposedPorts": {_port_key(p): {} for p in spec.ports},
        "Labels": instance_labels(spec) | {VOLUMES_LABEL: ",".join(sorted({mount.key for mount in mounts}))},
        **_process_options(spec.container),
        "HostConfig": _host_config(spec, names, addresses, publish_address)
        | {"Mounts": _mounts(spec, volume_names, mounts)},
    }
    if spec.gang:  # with an overlay, the sandbox has the host name
        body["Hostname"] = None if spec.gang.endpoints else spec.container.hostname or spec.gang.host
    if spec.container.network == "app" and not (spec.gang and spec.gang.endpoints):
        joined = {names.network(spec.app, spec.network_project): {"Aliases": list(spec.aliases)}}
        body["NetworkingConfig"] = {"EndpointsConfig": joined}
    return {key: value for key, value in body.items() if value is not None}


def clamp_image_health_check(image: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the container settings that raise the intervals of an image's `HEALTHCHECK` to one second.

    The engine runs that check itself, at intervals as short as 1 ms. `image` is the `docker inspect` data.
    """
    check = ((image or {}).get("Config") or {}).get("Healthcheck") or {}
    short = [name for name in ("Interval", "StartInterval") if 0 < check.get(name, 0) < _MIN_HEALTH_INTERVAL_NS]
    return {"Healthcheck": dict.fromkeys(short, _MIN_HEALTH_INTERVAL_NS)} if short else {}


def instance_from_container(container: dict[str, Any], provider_id: str) -> Instance:
    """Convert the `docker inspect` data of a managed container to an `Instance`."""
    container_labels = container["Config"]["Labels"]
    state = container["State"]
    instance_state = parse_container_state(state["Status"])
    ended = instance_state in ("exited", "removed")
    network = container["NetworkSettings"]["Networks"].get(container["HostConfig"]["NetworkMode"]) or {}
    return Instance(
        **_identity(container_labels, provider_id),
        id=container["Id"],
        state=instance_state,
        image=_name_image(container["Config"]["Image"], container_labels),
        address=network.get("IPAddress") or None,
        bridge=bridge_name(network["NetworkID"]) if network.get("IPAddress") else "",
        ports=_ports(container_labels.get(PORTS_LABEL, ""), container["HostConfig"].get("PortBindings") or {}),
        undeclared_ports=_image_ports(container["Config"]),
        devices=_parse_grants(container_labels.get(DEVICES_LABEL, "")),
        exit_code=state["ExitCode"] if ended else None,
        oom_killed=state["OOMKilled"],
        memory_limit_bytes=container["HostConfig"].get("Memory") or 0,
        started_at=_parse_time(state["StartedAt"]),
        finished_at=_parse_time(state["FinishedAt"]) if ended else None,
        message=_message(state),
    )


def parse_container_state(status: str) -> InstanceState:
    """Map a Docker container status to an instance state; an unknown status maps to `lost`."""
    return _STATES.get(status, "lost")


def instance_from_labels(attributes: dict[str, str], provider_id: str, *, id: str, state: InstanceState) -> Instance:
    """Build an `Instance` from labels or event attributes alone, without inspecting the container."""
    code = attributes.get("exitCode")
    return Instance(
        **_identity(attributes, provider_id),
        id=id,
        state=state,
        image=_name_image(attributes.get("image", ""), attributes),
        exit_code=None if code is None else int(code),
    )


def _host_config(
    spec: InstanceSpec, names: DockerNames, addresses: Mapping[int, str], publish_address: str
) -> dict[str, Any]:
    memory = spec.memory_limit_bytes
    sandbox = {"NetworkMode": f"container:{names.sandbox_container(spec.name)}"}
    return {
        **(sandbox if spec.gang and spec.gang.endpoints else build_network_options(spec, names, addresses)),
        "PortBindings": {
            _port_key(p): [
                {"HostIp": select_listen_address(p.host_ip, publish_address), "HostPort": str(p.host_port)}
            ]
            for p in spec.ports
            if p.host_port
        },
        "CapDrop": ["ALL"],
        "CapAdd": _list_capabilities(spec),
        "SecurityOpt": ["no-new-privileges"],
        **_runtime_options(spec.container),
        "Memory": memory,
        # When the host is short of memory, the kernel reclaims it from containers above their reservation first.
        "MemoryReservation": spec.resources.memory_bytes if spec.memory_headroom_bytes else 0,
        # The limit for memory plus swap equals the memory limit, which disables swap.
        "MemorySwap": memory,
        # The request is the container's share under contention; on an idle host it may burst to a full core. With a
        # hard limit at the default quarter core, a database took 4.5 s to start instead of 1.8 s.
        "CpuShares": max(2, spec.resources.cpu_millis * 1024 // 1000),
        "NanoCpus": spec.cpu_limit_millis * 1_000_000,
        "RestartPolicy": {"Name": "no"},
        "LogConfig": _LOG_CONFIG,
    }


def _mounts(
    spec: InstanceSpec, names: Mapping[tuple[str, str], str], mounts: Sequence[VolumeMount]
) -> list[dict[str, Any]]:
    mounted = {normalize_path(mount.path) for mount in mounts}
    found: list[dict[str, Any]] = []
    for index, mount in enumerate(mounts):
        volume = {"Type": "volume", "Source": names[spec.app, mount.key]}
        if mount.host_file:
            # Engines before 26 cannot mount part of a volume. The second mount marks the volume as in use.
            found.append(
                {"Type": "bind", "Source": mount.host_file, "Target": mount.path, "ReadOnly": mount.read_only}
            )
            found.append(volume | {"Target": f"{INTERNAL_DIRECTORY}/{index}", "ReadOnly": True})
        else:
            found.append(volume | {"Target": mount.path, "ReadOnly": mount.read_only})
    for shared in spec.mounts:
        mounted.add(normalize_path(shared.path))
        source = names[shared.resource, shared.key]
        # Otherwise the image's directory at this path would give an empty volume its files, owner and mode.
        options = {"ReadOnly": shared.read_only, "VolumeOptions": {"NoCopy": True}}
        found.append({"Type": "volume", "Source": source, "Target": shared.path, **options})
    return found + [
        {"Type": "volume", "Target": path} for path in directories_needing_volumes(spec) if path not in mounted
    ]


def directories_needing_volumes(spec: InstanceSpec) -> tuple[str, ...]:
    """Return the directories of the spec's files that need an anonymous volume.

    Files can't be copied into a read-only file system or a tmpfs before the container starts. The volume is
    initialized with the image's content at that path.
    """
    options = spec.container
    directories = dict.fromkeys(file.path.rpartition("/")[0] for file in spec.files)
    tmpfs_paths = [each.rstrip("/") for each in options.tmpfs]
    return tuple(
        directory
        for directory in directories
        if directory
        and (options.read_only or any(directory == each or directory.startswith(f"{each}/") for each in tmpfs_paths))
    )


def _process_options(options: ContainerOptions) -> dict[str, Any]:
    return {
        "Hostname": options.hostname,
        "Domainname": options.domain,
        "StopSignal": options.stop_signal,
        "StopTimeout": math.ceil(options.stop_grace_period_s),
        "Tty": options.tty,
        "OpenStdin": options.stdin,
    }


def build_network_options(spec: InstanceSpec, names: DockerNames, addresses: Mapping[int, str]) -> dict[str, Any]:
    """Return the fields of `HostConfig` that describe an instance's network. See `container_config`."""
    options = spec.container
    if options.network == "none":
        return {"NetworkMode": "none"}
    gateway_hosts = {
        name: addresses[index] for name, index in spec.gateway_hosts.items() if not is_ipv4_address(name)
    }
    gateway_hosts |= {GATEWAY_HOST: addresses[0]} if addresses else {}
    return {
        "NetworkMode": names.network(spec.app, spec.network_project),
        "ExtraHosts": [f"{name}:{address}" for name, address in (options.extra_hosts | gateway_hosts).items()],
        "Dns": list(options.dns),
        "DnsSearch": list(options.dns_search),
        "DnsOptions": list(options.dns_options),
    }


def _list_capabilities(spec: InstanceSpec) -> list[str]:
    """Return the capabilities to add, with KILL if the program may switch to another user.

    The init process stays root. Without KILL, it cannot forward the stop signal and exits, which kills the program.
    SETUID already allows signaling every process in the container.
    """
    needs_kill = spec.container.init and "SETUID" in spec.capabilities and "KILL" not in spec.container.cap_drop
    return list(dict.fromkeys((*spec.capabilities, *(("KILL",) if needs_kill else ()))))


def _runtime_options(options: ContainerOptions) -> dict[str, Any]:
    return {
        "Init": options.init,
        "ReadonlyRootfs": options.read_only,
        "Tmpfs": dict(options.tmpfs),
        "ShmSize": options.shm_bytes,
        "PidsLimit": options.pids,
        "Ulimits": [{"Name": n, "Soft": u.soft, "Hard": u.hard} for n, u in options.ulimits.items()],
        "Sysctls": dict(options.sysctls),
        "GroupAdd": list(options.groups),
        "OomScoreAdj": options.oom_score,
        "Runtime": options.runtime or "",
    }


def _parse_grants(label: str) -> tuple[DeviceGrant, ...]:
    try:
        return _GRANTS.validate_json(label) if label else ()
    except ValidationError:  # the image has a label of this name
        return ()


def _name_image(reference: str, container_labels: dict[str, str]) -> str:
    """Return the image as the spec names it. A borrower's image has another tag, and a pinned one may have none."""
    is_renamed = reference.startswith((BORROWED_IMAGE_PREFIX, "sha256:"))
    return container_labels.get(IMAGE_LABEL, reference) if is_renamed else reference


def _identity(container_labels: dict[str, str], provider_id: str) -> dict[str, Any]:
    return {
        "name": container_labels[NAME_LABEL],
        "app": container_labels[APP_LABEL],
        "component": container_labels[COMPONENT_LABEL],
        "replica": int(container_labels[REPLICA_LABEL]),
        "revision": int(container_labels[REVISION_LABEL]),
        "epoch": int(container_labels[EPOCH_LABEL]),
        "spec_hash": container_labels[SPEC_LABEL],
        "provider_id": provider_id,
        "volumes": tuple(filter(None, container_labels.get(VOLUMES_LABEL, "").split(","))),
    }


def _message(state: dict[str, Any]) -> str:
    if state["Error"]:
        return str(state["Error"])
    if state["Status"] == "paused":
        return "paused"
    return _EXIT_CODES.get(state["ExitCode"], "") if state["Status"] == "exited" else ""


def _ports(listed: str, bindings: dict[str, list[dict[str, str]] | None]) -> tuple[PortBinding, ...]:
    """Return the port bindings in the spec's order, which is kept in a label because the engine loses it."""
    return tuple(_port(key, bindings.get(key) or []) for key in listed.split(",") if key)


def _image_ports(config: dict[str, Any]) -> tuple[PortBinding, ...]:
    """Return the TCP and UDP ports that only the image exposes. The engine does not validate them."""
    keys = {*(config.get("ExposedPorts") or ())} - {*config["Labels"].get(PORTS_LABEL, "").split(",")}
    matches = (re.fullmatch(r"([1-9][0-9]{0,4})/(tcp|udp)", key) for key in sorted(keys))
    return tuple(_port(match[0], []) for match in matches if match and int(match[1]) < 65536)


def _port(key: str, bindings: list[dict[str, str]]) -> PortBinding:
    port, protocol = key.split("/")
    published = {"host_port": int(bindings[0]["HostPort"]), "host_ip": bindings[0]["HostIp"]} if bindings else {}
    return PortBinding.model_validate({"port": int(port), "protocol": protocol, **published})


def _port_key(port: PortBinding) -> str:
    return f"{port.port}/{port.protocol}"


def _optional_list(arguments: tuple[str, ...] | None) -> list[str] | None:
    return None if arguments is None else list(arguments)


def _parse_time(text: str) -> datetime | None:
    # The engine uses the zero time for "never".
    return None if text.startswith("0001-") else datetime.fromisoformat(text)
