"""Conversion of an `InstanceSpec` to a pod template. Pure."""

import json
import math
from collections.abc import Iterable, Sequence

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import ProviderRefused
from iarnet.models.component import HEALTH_CHECK_HOST, HealthCheck
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.pod_limits import TMPFS_SIZE, find_pod_refusal
from iarnet.models.volume import build_volume_key
from iarnet.models.workload import is_job_instance, is_task_app
from iarnet.providers.container_inputs import VolumeMount
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import (
    ADMITTED_LABEL,
    CONTAINER_NAME,
    COPY_CONTAINER_NAME,
    NAME_ANNOTATION,
    KubernetesNames,
)
from iarnet.providers.kubernetes.pod_data import PodData
from iarnet.providers.kubernetes.volume_seeding import COPY_SCRIPT, VOLUME_DIRECTORY

_HOST_TOPOLOGY = "kubernetes.io/hostname"
_ZONE_TOPOLOGY = "topology.kubernetes.io/zone"
# IARNet reports a slow start before the kubelet restarts the container for it.
_STARTUP_MARGIN_S = 30
# An instance without a health check is ready after running this long. A misconfigured one usually exits sooner.
_MIN_UPTIME_S = 2
# Any fixed group works: the kubelet gives the volumes to it, and adds the container's user to it.
_VOLUME_GROUP = 10001


def build_pod_template(
    spec: InstanceSpec,
    data: PodData,
    *,
    image: PodImage,
    mounts: Sequence[VolumeMount],
    names: KubernetesNames,
    options: KubernetesOptions,
    copy_files: bool = True,
) -> Object:
    """Return a controller's `spec.template`, without what `add_pod_networking` adds.

    The spec must have passed `check_supported`. With `copy_files`, an init container gives each empty volume the
    image's files at its path, as Docker does, and merges them into each seeded one; that requires a shell.
    """
    claims = {mount.key: f"volume-{index}" for index, mount in enumerate(mounts)}
    memory = _list_memory_directories(spec)
    container = {
        "name": CONTAINER_NAME,
        "image": image.reference,
        "command": data.command,
        "args": data.args,
        "workingDir": spec.working_dir,
        "env": data.env,
        "resources": build_resources(spec, options),
        "securityContext": _build_container_security(spec),
        "volumeMounts": [
            *(
                {"name": claims[m.key], "mountPath": m.path, "subPath": VOLUME_DIRECTORY, "readOnly": m.read_only}
                for m in mounts
            ),
            *({"name": f"memory-{index}", "mountPath": path} for index, path in enumerate(memory)),
            *data.mounts,
        ],
        "tty": spec.container.tty,
        "stdin": spec.container.stdin,
        **_build_probes(spec, data.probe_command),
    }
    # The API server refuses a sleep hook that is longer than the grace period.
    min_grace_period_s = _MIN_UPTIME_S if "lifecycle" in container else 0
    pull_secrets = [*options.pull_secrets, *([data.source] if data.has_pull_credentials else [])]
    pod = {
        "containers": [_omit_empty(container)],
        "initContainers": [_build_seeding_container(spec, container, mounts, claims)]
        if mounts and copy_files
        else [],
        "volumes": [
            *(
                {"name": name, "persistentVolumeClaim": {"claimName": names.claim(spec.app, key)}}
                for key, name in claims.items()
            ),
            *(
                {"name": f"memory-{index}", "emptyDir": _omit_empty({"medium": "Memory", "sizeLimit": size})}
                for index, size in enumerate(memory.values())
            ),
            *data.volumes,
        ],
        "restartPolicy": "Never" if spec.kind == "job" else "Always",
        "terminationGracePeriodSeconds": max(math.ceil(spec.container.stop_grace_period_s), min_grace_period_s),
        "automountServiceAccountToken": False,
        # The sandbox's process becomes PID 1, which reaps zombies and leaves the program its default signal handlers.
        "shareProcessNamespace": spec.container.init,
        "securityContext": _build_pod_security(spec, has_claims=bool(claims or spec.mounts)),
        "runtimeClassName": spec.container.runtime,
        "hostAliases": [{"ip": ip, "hostnames": [host]} for host, ip in spec.container.extra_hosts.items()],
        "dnsConfig": _build_dns_config(spec),
        "imagePullSecrets": [{"name": name} for name in pull_secrets],
        "nodeSelector": options.node_selector
        | ({"kubernetes.io/arch": image.architecture} if image.architecture else {}),
        "tolerations": options.pod_tolerations,
        "affinity": _build_affinity(spec, names, list(claims)),
        "topologySpreadConstraints": _build_zone_spread(spec, names, options),
    }
    # Image volumes have the label too, so that a volume helper is scheduled next to the pod that mounts them.
    volume_labels = {names.volume_label(spec.app, key): "mounted" for key in (*_list_declared_keys(spec), *claims)}
    # As real labels or annotations, a repository's could select foreign Services or configure the cluster's add-ons.
    user_labels = {"iarnet.labels": json.dumps(spec.container.labels)} if spec.container.labels else {}
    metadata = {
        "labels": names.instance_labels(spec) | volume_labels | {ADMITTED_LABEL: str(spec.kind != "job").lower()},
        "annotations": {NAME_ANNOTATION: spec.name} | user_labels | _build_bandwidth_annotations(spec),
    }
    return {"metadata": metadata, "spec": _omit_empty(pod)}


def add_shared_mounts(template: Object, spec: InstanceSpec, names: KubernetesNames) -> None:
    """Mount the claims of `spec.mounts` in a pod template, in place, on the node where they are attached."""
    pod = template["spec"]
    for index, mount in enumerate(spec.mounts):
        name, label = f"shared-{index}", {names.volume_label(mount.resource, mount.key): "mounted"}
        claim = {"claimName": names.claim(mount.resource, mount.key)}
        pod.setdefault("volumes", []).append({"name": name, "persistentVolumeClaim": claim})
        pod["containers"][0].setdefault("volumeMounts", []).append(
            {"name": name, "mountPath": mount.path, "subPath": VOLUME_DIRECTORY, "readOnly": mount.read_only}
        )
        template["metadata"]["labels"] |= label
        term = {"labelSelector": {"matchLabels": label}, "topologyKey": _HOST_TOPOLOGY}
        affinity = pod.setdefault("affinity", {}).setdefault("podAffinity", {})
        # As in `_build_affinity`, only one term can be required.
        if index == 0:
            affinity["requiredDuringSchedulingIgnoredDuringExecution"] = [term]
        else:
            preferred = affinity.setdefault("preferredDuringSchedulingIgnoredDuringExecution", [])
            preferred.append({"weight": 100, "podAffinityTerm": term})


def build_copy_container(main: Object, arguments: Sequence[str], volumes: Iterable[str]) -> Object:
    """Return the init container that runs `COPY_SCRIPT` in the image of `main`. It mounts `volumes` in `/.iarnet`."""
    return {key: main[key] for key in ("image", "resources", "securityContext")} | {
        "name": COPY_CONTAINER_NAME,
        "command": [word.replace("$", "$$") for word in ("sh", "-c", COPY_SCRIPT, "sh", *arguments)],
        "volumeMounts": [{"name": name, "mountPath": f"/.iarnet/{name}"} for name in volumes],
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }


def check_supported(spec: InstanceSpec) -> None:
    """Raise `ProviderRefused` if the spec has a value that a pod cannot honor."""
    if refusal := find_pod_refusal(spec):
        raise ProviderRefused(
            f"{spec.component} {refusal.request}, which is not possible on Kubernetes.",
            where=spec.name,
            component=spec.component,
            hint=f"Run the component on a Docker provider, or {refusal.advice}.",
        )


def is_probed_by_connection(check: HealthCheck) -> bool:
    """Return whether the kubelet only connects for this HTTP check, because it would fail the 4xx that pass it."""
    return check.type == "http" and check.min_failure_status > 400


def get_probe_port(check: HealthCheck, ports: Sequence[PortBinding]) -> int | None:
    """Return the port of a check, which defaults to the first TCP port."""
    return check.port or next((binding.port for binding in ports if binding.protocol == "tcp"), None)


def _build_seeding_container(
    spec: InstanceSpec, main: Object, mounts: Sequence[VolumeMount], claims: dict[str, str]
) -> Object:
    seeded = {build_volume_key(spec.component, volume) for volume in spec.volumes if volume.seed}
    # Components that share a volume deliver different images to it.
    manifest = f"manifest-{spec.image_volumes.owner or spec.component}"
    triples = ((m.path, f"/.iarnet/{claims[m.key]}", manifest if m.key in seeded else "") for m in mounts)
    return build_copy_container(main, [word for triple in triples for word in triple], claims.values())


def _list_memory_directories(spec: InstanceSpec) -> dict[str, str | None]:
    """Return the size limit of each in-memory directory, by path."""

    def parse_size(text: str) -> str | None:
        match = TMPFS_SIZE.search(text)
        return match[1] + (f"{match[2].upper()}i" if match[2] else "") if match else None

    shared_memory = {"/dev/shm": str(spec.container.shm_bytes)} if spec.container.shm_bytes else {}
    return {**shared_memory, **{path: parse_size(text) for path, text in spec.container.tmpfs.items()}}


def _build_bandwidth_annotations(spec: InstanceSpec) -> dict[str, str]:
    """Return the annotations of the CNI `bandwidth` plugin, in bits per second. Other plugins may ignore them."""
    limit = spec.container.bandwidth_bps
    return {f"kubernetes.io/{direction}-bandwidth": str(limit) for direction in ("ingress", "egress") if limit}


def build_resources(spec: InstanceSpec, options: KubernetesOptions) -> Object:
    """Return the requests and limits of an instance's container, before they are fitted into its namespace."""
    resources = spec.resources
    fixed = {"memory": resources.memory_bytes, options.gpu_resource: math.ceil(resources.gpu_millis / 1000)}
    fixed |= {options.device_resources[kind]: count for kind, count in spec.device_needs.counts.items()}
    # The storage of a component is the size of its claims.
    fixed["ephemeral-storage"] = resources.storage_bytes if is_task_app(spec.app) and spec.kind == "job" else 0
    both = {name: str(amount) for name, amount in fixed.items() if amount}
    burst = {"memory": str(spec.memory_limit_bytes)} if spec.memory_headroom_bytes else {}
    # As on Docker, the request is the share under contention, and an instance may burst to a full core.
    return {
        "requests": {"cpu": f"{resources.cpu_millis}m", **both},
        "limits": {"cpu": f"{spec.cpu_limit_millis}m", **both, **burst},
    }


def _build_container_security(spec: InstanceSpec) -> Object:
    user, _, group = (spec.user or "").replace("root", "0").partition(":")
    return _omit_empty(
        {
            "allowPrivilegeEscalation": False,
            "capabilities": _omit_empty({"drop": ["ALL"], "add": list(spec.capabilities)}),
            "readOnlyRootFilesystem": spec.container.read_only,
            "runAsUser": int(user) if user else None,
            "runAsGroup": int(group) if group else None,
            "runAsNonRoot": int(user) > 0 if user else None,
        }
    )


def _build_pod_security(spec: InstanceSpec, *, has_claims: bool) -> Object:
    # As on Docker, an unprivileged program may listen on any port.
    sysctls = {"net.ipv4.ip_unprivileged_port_start": "0"} | spec.container.sysctls
    return _omit_empty(
        {
            "seccompProfile": {"type": "RuntimeDefault"},
            "sysctls": [{"name": name, "value": value} for name, value in sysctls.items()],
            "supplementalGroups": [int(group) for group in spec.container.groups],
            **({"fsGroup": _VOLUME_GROUP, "fsGroupChangePolicy": "OnRootMismatch"} if has_claims else {}),
        }
    )


def _build_probes(spec: InstanceSpec, command: list[str]) -> Object:
    check = spec.health
    if spec.kind == "job":
        return {}
    if check is None or check.type == "none":
        # The kubelet reads the container's state again after this hook, before it reports the container as running.
        # A timer in IARNet could instead expire while a busy kubelet has not reported an exit yet.
        return {"lifecycle": {"postStart": {"sleep": {"seconds": _MIN_UPTIME_S}}}}
    timeout = {"timeoutSeconds": math.ceil(check.timeout_s)}
    probe = _build_probe_handler(spec, check, command) | timeout
    periodic = _build_probe_handler(spec, check.periodic, command) | timeout
    periodic |= {"periodSeconds": math.ceil(check.interval_s), "failureThreshold": check.retries}
    startup = probe | {"periodSeconds": 1, "failureThreshold": math.ceil(check.start_period_s) + _STARTUP_MARGIN_S}
    liveness = periodic | {"failureThreshold": check.retries + math.ceil(spec.restart_after_s / check.interval_s)}
    # No other pod could serve the clients of a database whose check is merely slow to start.
    is_alone = spec.singleton or any(volume.is_exclusive for volume in spec.volumes)
    readiness = liveness if is_alone and check.type == "command" else periodic
    return {"startupProbe": startup, "readinessProbe": readiness, "livenessProbe": liveness}


def _build_probe_handler(spec: InstanceSpec, check: HealthCheck, command: list[str]) -> Object:
    if check.type == "command":
        return {"exec": {"command": command}}
    port = get_probe_port(check, spec.ports)
    if port is None:
        raise ProviderRefused(
            f"Neither {spec.component} nor its {check.type} health check has a TCP port.",
            where=spec.name,
            component=spec.component,
            hint=f"Set one with `iarnet retry {spec.app} --set {spec.component}.health.port=…`.",
        )
    if check.type == "grpc":
        return {"grpc": {"port": port, "service": check.service or ""}}
    if check.type == "tcp" or is_probed_by_connection(check):
        return {"tcpSocket": {"port": port}}
    return {
        "httpGet": {"port": port, "path": check.path, "httpHeaders": [{"name": "Host", "value": HEALTH_CHECK_HOST}]}
    }


def _build_dns_config(spec: InstanceSpec) -> Object:
    pairs = (option.partition(":") for option in spec.container.dns_options)
    options = [_omit_empty({"name": name, "value": value or None}) for name, _, value in pairs]
    return _omit_empty({"searches": list(spec.container.dns_search), "options": options})


def _build_affinity(spec: InstanceSpec, names: KubernetesNames, mounted_keys: list[str]) -> Object:
    """Spread the replicas of a component, and keep the pods that share a ReadWriteOnce claim on one node."""

    def select(labels: dict[str, str]) -> Object:
        return {"labelSelector": {"matchLabels": labels}, "topologyKey": _HOST_TOPOLOGY}

    def prefer(terms: list[Object]) -> Object:
        weighted = [{"weight": 100, "podAffinityTerm": term} for term in terms]
        return _omit_empty({"preferredDuringSchedulingIgnoredDuringExecution": weighted})

    # The run of a job also shares the image volumes of the instance that it copies.
    keys = _list_declared_keys(spec) or (mounted_keys if is_job_instance(spec.name) else [])
    shared = [select({names.volume_label(spec.app, key): "mounted"}) for key in keys]
    if not shared:
        return {"podAntiAffinity": prefer([select(names.selector(spec.app, spec.component))])}
    # The scheduler counts only pods that match all required terms, so a second one would cancel the first.
    return {"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": shared[:1], **prefer(shared[1:])}}


def _build_zone_spread(spec: InstanceSpec, names: KubernetesNames, options: KubernetesOptions) -> list[Object]:
    """Spread the replicas of a component over zones, unless a shared claim keeps them on one node."""
    if options.zone_spread == "none" or spec.kind == "job" or spec.volumes:
        return []
    constraint = {
        "topologyKey": _ZONE_TOPOLOGY,
        "maxSkew": 1,
        "whenUnsatisfiable": "DoNotSchedule" if options.zone_spread == "required" else "ScheduleAnyway",
        "labelSelector": {"matchLabels": names.selector(spec.app, spec.component)},
        # A zone whose nodes the pod cannot use would otherwise count as empty, and block all others.
        "nodeTaintsPolicy": "Honor",
    }
    return [constraint]


def _list_declared_keys(spec: InstanceSpec) -> list[str]:
    """Return the keys of the declared volumes. Those of other components come first: they are shared."""
    volumes = sorted(spec.volumes, key=lambda volume: volume.owner_component is None)
    return list(dict.fromkeys(build_volume_key(spec.component, volume) for volume in volumes))


def _omit_empty(fields: Object) -> Object:
    return {key: value for key, value in fields.items() if value not in (None, [], {})}
