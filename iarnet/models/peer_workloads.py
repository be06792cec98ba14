"""Rules for workloads on another member's provider. The owner enforces them, and placement avoids refusals.

These are allow lists: a field that is not named here must have its default, so a new option is refused until it has
been reviewed.
"""

import re
from collections.abc import Collection, Iterator
from typing import NamedTuple

from iarnet.models.allocation import is_allocation_name
from iarnet.models.base import Value
from iarnet.models.component import TASK_CAPABILITIES, UNPRIVILEGED_CAPABILITIES, Component, HealthCheck, Volume
from iarnet.models.container import ContainerOptions, compute_max_pids_limit
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderCapabilities
from iarnet.models.resources import Resources
from iarnet.models.volume_helper import is_volume_helper
from iarnet.models.workload import WorkloadType, is_task_app

PEER_CONTAINER_OPTIONS = (
    *("network", "hostname", "domain", "extra_hosts", "dns_search", "dns_options", "init", "tty", "stdin"),
    *("stop_signal", "stop_grace_period_s", "drain_timeout_s", "read_only", "tmpfs", "code_volumes", "shm_bytes"),
    *("pids", "ulimits", "sysctls", "groups", "cap_drop", "oom_score", "labels", "bandwidth_bps", "restart"),
    "cpu_limit_millis",
)
"""The allowed fields of `ContainerOptions`. Without `dns`, because the engine may query it from the host."""

MAX_NETWORK_SIZE = 250
"""The most instances or service addresses in a network, which bounds its share of the owner's address pool."""
MAX_PEER_TASKS = 100
"""The most tasks that one member may run on another. Each keeps a stream open, and a member may have 256."""
MAX_PEER_TASK_NETWORKS = 8
"""The most task networks, one per project, that one member may have on a provider of another."""
MAX_EPOCH = 2**62
VOLUME_KEY = re.compile(r"[a-z0-9][a-z0-9-]{0,39}/[a-z0-9][a-z0-9.-]{0,79}")

_SPEC_FIELDS = (
    *("name", "app", "component", "kind", "owner", "revision", "replica", "epoch", "image", "entrypoint", "command"),
    *("env", "ports", "volumes", "image_volumes", "resources", "health", "user", "capabilities", "working_dir"),
    *("aliases", "gateway_hosts", "network_size", "files", "container", "secret_versions"),
    *("workload", "vm", "task_files", "workdir_outputs", "allocation", "device_needs"),
    "devices",  # never used: the owner replaces them with its own grants
    *("memory_burst", "memory_headroom_bytes"),  # the owner grants the headroom too
    "mounts",  # the provider finds only the borrower's own volumes
    "host_mounts",  # the provider checks them against the directories that its owner lends
    "gang",  # the owner checks its endpoints
    "image_pin",  # selects one of the borrower's own images by name, never by ID
    "image_app",  # only for a task, which can name none but the borrower's own images
    *("priority", "preemptible", "is_claim", "project", "max_price"),
)
_VOLUME_FIELDS = ("name", "path", "read_only", "owner_component", "seed", "concurrent", "key")
_MAX_VOLUMES = 32
_MAX_STOP_GRACE_PERIOD_S = 120
_MAX_PROBE_TIMEOUT_S = 300
_MAX_OPEN_FILES = 1024**2
# The container's cgroup bounds what these allow, except for `nofile`.
_ULIMITS = ("nofile", "nproc", "memlock", "stack")
_SYSCTL = re.compile(
    r"net\.core\.somaxconn|net\.ipv4\.(ip_unprivileged_port_start|ip_local_port_range|tcp_keepalive_\w+"
    r"|tcp_fin_timeout|tcp_syncookies|tcp_tw_reuse)|net\.ipv6\.conf\.(all|default)\.disable_ipv6"
)
_TMPFS_OPTION = re.compile(r"|r[ow]|(no)?exec|nosuid|nodev|noatime|(size|mode|uid|gid)=[0-9]+[kmgKMG%]?")
# The engine writes these to resolv.conf unchecked, where a line break would add a name server.
_RESOLVER_WORD = re.compile(r"[A-Za-z0-9_.:-]{1,255}")
_PROBE_PATH = re.compile(r"/[^\x00-\x20\x7f]{0,2048}")


class Refusal(NamedTuple):
    """A field that a peer does not accept. `request` completes "does not allow", such as "the runtime kata"."""

    field: str
    request: str


def describe_shared_capabilities(
    capabilities: ProviderCapabilities, limit: Resources, host_ports: range, *, builds: bool
) -> ProviderCapabilities:
    """Return the capabilities offered to a member that may reserve `limit` and publish `host_ports`."""
    restrictions = {
        "builds": builds and "container" in capabilities.workloads,
        "container_options": PEER_CONTAINER_OPTIONS,
        "firewall": capabilities.firewall if capabilities.gateway else (),
        "gpu": capabilities.gpu and limit.gpu_millis > 0,
        "host_directories": tuple(each for each in capabilities.host_directories if each.peers),
        "host_port_range": (host_ports[0], host_ports[-1]),
    }
    return capabilities.model_copy(update=restrictions)


def is_offered(capabilities: ProviderCapabilities, workloads: Collection[WorkloadType]) -> bool:
    """Return whether an owner that shares these kinds of workload offers a provider to its peers."""
    return set(capabilities.workloads) <= set(workloads)


def find_component_refusal(component: Component | InstanceSpec) -> Refusal | None:
    """Return the first reason for which no peer would run a component, or None."""
    return next(_check_workload(component), None)


def find_spec_refusal(spec: InstanceSpec) -> Refusal | None:
    """Return the first reason for which no peer would run an instance, or None."""
    return find_component_refusal(spec) or next(_check_spec(spec), None)


def find_container_refusal(options: ContainerOptions) -> Refusal | None:
    """Return the first container option that no peer would accept, or None."""
    return next(_check_container(options), None)


def is_safe_sysctl(name: str) -> bool:
    """Return whether a sysctl only tunes the connections of its own container."""
    return _SYSCTL.fullmatch(name) is not None


def find_probe_refusal(check: HealthCheck) -> Refusal | None:
    """Return why no peer would run a health check, or None. A check names no host but its instance."""
    if check.type == "http" and not _PROBE_PATH.fullmatch(check.path):
        return Refusal("health.path", "a health check path that does not start with / or contains white space")
    if check.port is not None and not 0 <= check.port <= 65535:
        return Refusal("health.port", f"a health check on port {check.port}")
    if not check.timeout_s <= _MAX_PROBE_TIMEOUT_S:
        return Refusal("health.timeout_s", f"a health check timeout above {_MAX_PROBE_TIMEOUT_S} s")
    return None


def _check_workload(workload: Component | InstanceSpec) -> Iterator[Refusal]:
    is_task = isinstance(workload, InstanceSpec) and is_task_app(workload.app)
    for name in workload.capabilities:
        if name not in (TASK_CAPABILITIES if is_task else UNPRIVILEGED_CAPABILITIES):
            yield Refusal("capabilities", f"the Linux capability {name[:40]}")
    if not workload.resources.memory_bytes:
        yield Refusal("resources.memory", "an instance without a memory limit")
    if workload.container.pids > (most := compute_max_pids_limit(workload.resources.memory_bytes)):
        yield Refusal("container.pids", f"more than {most} processes with this much memory")
    if len(workload.volumes) > _MAX_VOLUMES:
        yield Refusal("volumes", f"more than {_MAX_VOLUMES} volumes")
    for volume in workload.volumes:
        yield from _check_volume(volume)
    if workload.health and (refusal := find_probe_refusal(workload.health)):
        yield refusal
    yield from _check_container(workload.container)


def _check_volume(volume: Volume) -> Iterator[Refusal]:
    yield from _check_fields(volume, _VOLUME_FIELDS, "volumes.")
    if volume.seed == "file":
        # It is a bind mount, and another instance could replace its source with a link to any path of the host.
        yield Refusal("volumes", f"a writable mount of a single file ({volume.path[:100]})")
    if volume.key is not None and not VOLUME_KEY.fullmatch(volume.key):
        yield Refusal("volumes", f"the volume name {volume.key[:100]!r}")


def _check_container(options: ContainerOptions) -> Iterator[Refusal]:
    yield from _check_fields(options, PEER_CONTAINER_OPTIONS, "container.")
    if "host-gateway" in options.extra_hosts.values():
        yield Refusal("container.extra_hosts", "a host name for its own machine (host-gateway)")
    for field, words in (("dns_search", options.dns_search), ("dns_options", options.dns_options)):
        for word in words:
            if not _RESOLVER_WORD.fullmatch(word):
                yield Refusal(f"container.{field}", f"the DNS setting {word[:100]!r}")
    if options.stop_grace_period_s > _MAX_STOP_GRACE_PERIOD_S:
        yield Refusal("container.stop_grace_period_s", f"a stop grace period above {_MAX_STOP_GRACE_PERIOD_S} s")
    for option in ",".join(options.tmpfs.values()).split(","):
        if not _TMPFS_OPTION.fullmatch(option):
            yield Refusal("container.tmpfs", f"the tmpfs option {option[:40]!r}")
    for name, limit in options.ulimits.items():
        if name not in _ULIMITS:
            yield Refusal("container.ulimits", f"the ulimit {name[:40]!r}")
        elif name == "nofile" and not all(0 <= value <= _MAX_OPEN_FILES for value in (limit.soft, limit.hard)):
            yield Refusal("container.ulimits", f"more than {_MAX_OPEN_FILES} open files")
    for name in options.sysctls:
        if not is_safe_sysctl(name):
            yield Refusal("container.sysctls", f"the sysctl {name[:100]}")


def _check_spec(spec: InstanceSpec) -> Iterator[Refusal]:
    yield from _check_fields(spec, _SPEC_FIELDS, "")
    if spec.workload != "container" and not is_task_app(spec.app):
        yield Refusal("workload", f"a {spec.workload} that is not a task")
    is_helper = is_volume_helper(spec.name) and spec.workload == "container"
    if is_task_app(spec.app) and spec.kind != "job" and not is_helper:
        yield Refusal("kind", "a task that is not a job")
    if spec.image_app and not is_task_app(spec.app):
        yield Refusal("image_app", "the option image_app")
    if spec.gang and not is_task_app(spec.app):
        yield Refusal("gang", "a gang of anything but tasks")
    if spec.allocation and not is_task_app(spec.app):
        yield Refusal("allocation", "an allocation for anything but a task")
    if is_task_app(spec.app) and is_allocation_name(spec.name):
        yield Refusal("name", "a task with the name of an allocation")
    if len(spec.mounts) + len(spec.host_mounts) > _MAX_VOLUMES:
        yield Refusal("mounts", f"more than {_MAX_VOLUMES} mounts")
    if (spec.mounts or spec.host_mounts) and spec.workload != "container":
        yield Refusal("mounts", f"a mount in a {spec.workload}")
    if spec.host_mounts and not is_task_app(spec.app):
        yield Refusal("host_mounts", "a host directory for anything but a task")
    for mount in (each for each in spec.mounts if not VOLUME_KEY.fullmatch(each.key)):
        yield Refusal("mounts", f"the volume name {mount.key[:100]!r}")
    if spec.epoch > MAX_EPOCH:
        yield Refusal("epoch", f"an epoch above {MAX_EPOCH}")
    if not all(0 <= size <= MAX_NETWORK_SIZE for size in (spec.network_size, *spec.gateway_hosts.values())):
        yield Refusal("network_size", f"a network with more than {MAX_NETWORK_SIZE} instances or services")
    for key in (*spec.image_volumes.keys.values(), f"{spec.image_volumes.owner or spec.component}/image"):
        if not VOLUME_KEY.fullmatch(key):
            yield Refusal("image_volumes", f"the volume name {key[:100]!r}")


def _check_fields(value: Value, allowed: tuple[str, ...], prefix: str) -> Iterator[Refusal]:
    for name, field in type(value).model_fields.items():
        if name not in allowed and getattr(value, name) != field.default:
            yield Refusal(f"{prefix}{name}", f"the option {name}")
