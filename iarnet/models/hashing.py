"""Stable hashes of instance specs and builds.

A hash decides whether an instance is replaced and whether an image is rebuilt, so it must not depend on the shape of
the models. Only the fields listed here count, and only if they differ from their default. Adding a field with a
default therefore changes no existing hash. Changing a default or a listed name does: increase `HASH_VERSION` then.
"""

import hashlib
import json
from collections.abc import Mapping

from pydantic import BaseModel

HASH_VERSION = 2

HASHED_FIELDS: Mapping[str, tuple[str, ...]] = {
    "InstanceSpec": (
        *("app", "component", "kind", "replica", "image", "entrypoint", "command", "env", "ports", "volumes"),
        *("resources", "health", "user", "capabilities", "working_dir", "aliases", "files", "container"),
        "secret_versions",
        "image_volumes",
        "singleton",
        "workload",
        "task_files",
        "workdir_outputs",
        "allocation",
        "priority",
        "preemptible",
        "is_claim",
        "vm",
        "device_needs",
        "mounts",
        "host_mounts",
        "image_pin",
        "memory_burst",
    ),
    "ImagePin": ("id", "digest"),
    "SharedMount": ("resource", "key", "path", "read_only"),
    "HostMount": ("source", "path"),
    "DeviceNeeds": ("gpu_models", "gpu_memory_bytes", "counts"),
    "VmOptions": ("cloud_init", "boot_timeout_s"),
    "BuildSpec": (
        *("context", "dockerfile", "dockerfile_inline", "target", "args", "overlay", "nonce"),
        *("secrets", "secret_versions"),
    ),
    "ContainerOptions": (
        *("network", "hostname", "domain", "extra_hosts", "dns", "dns_search", "dns_options", "init", "tty", "stdin"),
        *("stop_signal", "stop_grace_period_s", "read_only", "tmpfs", "shm_bytes", "pids", "ulimits", "sysctls"),
        *("groups", "cap_drop", "oom_score", "runtime", "labels", "code_volumes", "drain_timeout_s"),
        *("bandwidth_bps", "restart", "cpu_limit_millis"),
    ),
    "EnvVar": ("name", "value", "secret", "required"),
    "ContainerFile": ("name", "path", "value", "secret", "mode", "uid", "gid"),
    "HealthCheck": (
        *("type", "path", "service", "port", "command"),
        *("interval_s", "timeout_s", "start_period_s", "retries", "restart_after_s", "startup_only"),
    ),
    "PortBinding": ("port", "protocol", "host_port", "host_ip"),
    "Resources": ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis"),
    "Ulimit": ("soft", "hard"),
    "Volume": ("name", "path", "read_only", "owner_component", "seed", "concurrent", "key"),
    "ImageVolumes": ("owner", "keys"),
}
"""The fields that enter a hash, by model name."""


def compute_hash(*parts: object) -> str:
    """Return 16 hex digits of the SHA-256 of `parts`: JSON values, and models listed in `HASHED_FIELDS`."""
    document = json.dumps([HASH_VERSION, *parts], sort_keys=True, default=_select_fields)
    return hashlib.sha256(document.encode()).hexdigest()[:16]


def _select_fields(model: BaseModel) -> dict[str, object]:
    fields = type(model).model_fields
    values = {name: getattr(model, name) for name in HASHED_FIELDS[type(model).__name__]}
    # 5 and 5.0 are the same value, but differ in JSON.
    return {
        name: int(value) if isinstance(value, float) and value.is_integer() else value
        for name, value in values.items()
        if value != fields[name].default
    }
