"""How IARNet treats each field of the Compose specification. `docs/compose.md` lists the same tables.

The fields are those of https://github.com/compose-spec/compose-spec/blob/main/05-services.md and its sibling
documents. In a key, dots separate nested fields, `*` matches a user-defined name and `=` selects a specific value.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Literal

from iarnet.analysis.declarations.yaml_tree import YamlNode

SupportLevel = Literal["supported", "built-in", "no-effect", "blocked", "not-supported"]


@dataclass(frozen=True)
class ComposeFieldSupport:
    """The support level of a Compose field, with a note for users.

    Levels:

    - `supported`: applied to the container.
    - `built-in`: IARNet already behaves this way.
    - `no-effect`: ignored, because it has no meaning in IARNet.
    - `blocked`: blocked, because it would give a repository access to the host.
    - `not-supported`: not implemented.

    The last three are also the codes of the resulting warnings.
    """

    level: SupportLevel
    note: str


@dataclass(frozen=True)
class UnappliedComposeField:
    """An occurrence of a field that is not applied."""

    name: str
    field: ComposeFieldSupport
    node: YamlNode


def _with_notes(level: SupportLevel, **notes: str) -> dict[str, ComposeFieldSupport]:
    return {name: ComposeFieldSupport(level, text) for name, text in notes.items()}


def _with_same_note(level: SupportLevel, note: str, names: str) -> dict[str, ComposeFieldSupport]:
    return {name: ComposeFieldSupport(level, note) for name in names.split()}


_HOST_ACCESS = "it would give the container access to the host"
_WINDOWS = "it applies only to Windows"
_BUILD_OPTION = "images are built by the engine's builder, which does not use this option"
_PLACEMENT = "IARNet decides where replicas run"
_ROLLOUT = "a deployment is rolled out as a whole, and rolled back as a whole if any part fails"
_ONE_NETWORK = "all components of an application share one network, which is isolated from other applications"
_LOCAL_VOLUMES = "volumes are stored on the engine that runs their component"

SERVICE_FIELD_SUPPORT: Mapping[str, ComposeFieldSupport] = {
    # Image and process.
    **_with_notes(
        "supported",
        image="the image to run; with `build`, it only names the result",
        build="how to build the image",
        command="overrides the image's command",
        entrypoint="overrides the image's entrypoint",
        working_dir="the working directory",
        user="the user that the container runs as",
        group_add="additional Unix groups of that user",
        environment="environment variables; a name without a value takes it from `.env` or `iarnet env`",
        env_file="environment variables from a file in the repository",
        profiles="the service is skipped unless `COMPOSE_PROFILES` activates a profile; `default` is "
        "active if every service has a profile",
        extends="inherits the configuration of another service",
        depends_on="startup order and the conditions to wait for",
        links="startup order and hostname aliases",
        scale="the number of replicas",
        deploy="replicas and limits",
        healthcheck="used as the readiness and liveness check",
        stop_signal="the signal that stops the container",
        stop_grace_period="the time between the stop signal and SIGKILL, at most 10 min",
        init="runs an init process that reaps zombies; enabled by default",
        tty="allocates a TTY",
        stdin_open="keeps stdin open",
        labels="container labels, except those reserved by IARNet and Docker",
        label_file="container labels from a file in the repository",
        runtime="the OCI runtime, which must be installed on the engine",
    ),
    # Resources.
    **_with_notes(
        "supported",
        cpus="CPU cores",
        cpu_quota="CPU cores, together with `cpu_period`",
        cpu_period="see `cpu_quota`",
        mem_limit="the memory limit",
        mem_reservation="the memory to reserve if no limit is set",
        shm_size="the size of `/dev/shm`",
        pids_limit="the process limit, at most 4,096",
        ulimits="per-process limits",
        oom_score_adj="the OOM killer score; negative values count as 0",
        gpus="GPUs; `all` counts as one",
    ),
    # Network and storage.
    **_with_notes(
        "supported",
        ports="published on the requested host port, or on a free port if that one is taken",
        expose="ports for other components",
        networks="only aliases and static IPv4 addresses are used; " + _ONE_NETWORK,
        hostname="the container's hostname, also usable as an alias",
        container_name="a hostname alias; IARNet chooses the actual container names",
        domainname="the container's domain name",
        extra_hosts="additional entries in `/etc/hosts`",
        dns="DNS servers",
        dns_search="DNS search domains",
        dns_opt="DNS resolver options",
        sysctls="namespaced kernel parameters only",
        volumes="named volumes and writable bind mounts persist; `:ro` repository files are copied into the image",
        tmpfs="in-memory file systems",
        read_only="makes the root file system read-only",
        configs="files copied into the container before it starts",
        secrets="files copied into the container before it starts",
        cap_add="low-risk capabilities only; others must be granted with an override",
        cap_drop="capabilities to drop",
    ),
    "networks.*": ComposeFieldSupport("supported", "all networks are treated as the default network"),
    "networks.*.aliases": ComposeFieldSupport("supported", "hostname aliases"),
    "networks.*.ipv4_address": ComposeFieldSupport(
        "supported", "replaced with the service's actual address in other services' environment variables"
    ),
    **_with_same_note(
        "no-effect",
        _ONE_NETWORK,
        "networks.*.ipv6_address networks.*.link_local_ips networks.*.mac_address"
        " networks.*.priority networks.*.gw_priority networks.*.driver_opts networks.*.interface_name",
    ),
    "network_mode": ComposeFieldSupport("not-supported", "containers cannot share another container's network"),
    "network_mode=bridge": ComposeFieldSupport("built-in", "the container joins its application's network"),
    "network_mode=none": ComposeFieldSupport("supported", "disables networking"),
    "network_mode=host": ComposeFieldSupport(
        "blocked", "the container stays on its application's network, and only published ports are reachable"
    ),
    **_with_same_note(
        "supported",
        "the long syntax of a port mapping",
        "ports.target ports.published ports.protocol ports.app_protocol",
    ),
    "ports.host_ip": ComposeFieldSupport(
        "supported",
        "the port listens only on this address",
    ),
    "ports.mode": ComposeFieldSupport("built-in", "the gateway balances a published port across all replicas"),
    "ports.name": ComposeFieldSupport("no-effect", "IARNet does not name ports"),
    **_with_same_note(
        "supported",
        "the long syntax of a mount",
        "volumes.type volumes.source volumes.src volumes.target volumes.dst volumes.destination volumes.read_only"
        " volumes.tmpfs volumes.tmpfs.size volumes.tmpfs.mode",
    ),
    "volumes.type=npipe": ComposeFieldSupport("blocked", _WINDOWS),
    "volumes.type=cluster": ComposeFieldSupport("not-supported", "IARNet has no cluster volumes"),
    "volumes.type=image": ComposeFieldSupport("not-supported", "images cannot be mounted"),
    **_with_same_note("no-effect", _LOCAL_VOLUMES, "volumes.consistency volumes.bind volumes.volume.labels"),
    "volumes.volume": ComposeFieldSupport("supported", "see the nested fields"),
    "volumes.volume.nocopy": ComposeFieldSupport("no-effect", "a new volume is always populated from the image"),
    "volumes.volume.subpath": ComposeFieldSupport("not-supported", "only whole volumes can be mounted"),
    "volumes.image": ComposeFieldSupport("not-supported", "images cannot be mounted"),
    "volumes_from": ComposeFieldSupport("supported", "mounts the volumes of another service"),
    "volumes_from=container": ComposeFieldSupport(
        "blocked", "it would give access to a container outside the application"
    ),
    **_with_same_note(
        "supported",
        "the source and the path of the file",
        "configs.source configs.target secrets.source secrets.target",
    ),
    **_with_same_note(
        "supported",
        "the owner and mode of the file",
        "configs.uid configs.gid configs.mode secrets.uid secrets.gid secrets.mode",
    ),
    **_with_same_note(
        "supported", "the long syntax of an env file", "env_file.path env_file.required env_file.format"
    ),
    **_with_same_note("supported", "the service to inherit from", "extends.service extends.file"),
    **_with_same_note(
        "supported",
        "the service and condition to wait for",
        "depends_on.* depends_on.*.condition depends_on.*.required",
    ),
    "depends_on.*.restart": ComposeFieldSupport(
        "built-in", "a replaced component keeps its address, so its dependents need no restart"
    ),
    **_with_same_note(
        "supported",
        "the health check's command and timing",
        "healthcheck.test healthcheck.interval healthcheck.timeout healthcheck.retries healthcheck.start_period"
        " healthcheck.disable",
    ),
    "healthcheck.start_interval": ComposeFieldSupport(
        "built-in", "checks run frequently until the container is ready"
    ),
    **_with_same_note(
        "supported",
        "an input of the image build",
        "build.context build.dockerfile build.dockerfile_inline build.args build.secrets build.target",
    ),
    **_with_same_note(
        "no-effect",
        _BUILD_OPTION,
        "build.cache_from build.cache_to build.no_cache build.pull build.platforms build.tags build.labels"
        " build.shm_size build.ulimits build.isolation build.provenance build.sbom build.no_cache_filter",
    ),
    **_with_same_note("blocked", _HOST_ACCESS, "build.privileged build.entitlements"),
    "build.network": ComposeFieldSupport("no-effect", "builds use the network that `builds.network` configures"),
    **_with_same_note(
        "not-supported",
        "the engine's builder does not provide this feature",
        "build.ssh build.additional_contexts build.extra_hosts",
    ),
    "deploy.replicas": ComposeFieldSupport("supported", "the number of replicas"),
    "deploy.mode": ComposeFieldSupport("supported", "`replicated-job` runs the service as a job"),
    "deploy.mode=global": ComposeFieldSupport("no-effect", _PLACEMENT),
    "deploy.mode=global-job": ComposeFieldSupport("supported", "runs the service as a job"),
    "deploy.labels": ComposeFieldSupport("no-effect", "these labels apply to a Swarm service, not to its containers"),
    **_with_same_note("no-effect", _PLACEMENT, "deploy.placement deploy.endpoint_mode"),
    **_with_same_note("built-in", _ROLLOUT, "deploy.update_config deploy.rollback_config"),
    "deploy.restart_policy": ComposeFieldSupport(
        "built-in", "exited containers are restarted with backoff, except a one-off service that exits with code 0"
    ),
    "deploy.resources": ComposeFieldSupport("supported", "limits and reservations"),
    "deploy.resources.limits": ComposeFieldSupport("supported", "upper limits"),
    "deploy.resources.reservations": ComposeFieldSupport(
        "supported", "used if no limits are set; memory may then exceed it"
    ),
    **_with_same_note(
        "supported",
        "the amount",
        "deploy.resources.limits.cpus deploy.resources.limits.memory deploy.resources.limits.pids"
        " deploy.resources.reservations.cpus deploy.resources.reservations.memory",
    ),
    "deploy.resources.reservations.devices": ComposeFieldSupport("supported", "GPUs only"),
    "deploy.resources.reservations.generic_resources": ComposeFieldSupport("no-effect", _PLACEMENT),
    # Built-in behavior and ignored fields.
    "restart": ComposeFieldSupport(
        "built-in", "exited containers are restarted with backoff, except a one-off service that exits with code 0"
    ),
    **_with_same_note(
        "no-effect",
        "a service with ports is always restarted; to run it as a job, make another service depend on it with "
        "`service_completed_successfully`",
        "restart=no restart=on-failure",
    ),
    "pull_policy": ComposeFieldSupport("supported", "with `always`, each deployment resolves the image's tag again"),
    **_with_same_note(
        "no-effect",
        "images are not pulled on a schedule; use `always` or `iarnet deploy --pull`",
        "pull_policy=daily pull_policy=weekly",
    ),
    "logging": ComposeFieldSupport(
        "built-in", "the engine keeps the last 30 MB of each instance, and `iarnet logs` shows them"
    ),
    "privileged=false": ComposeFieldSupport("built-in", "containers are never privileged"),
    "use_api_socket=false": ComposeFieldSupport("built-in", "containers cannot access the engine's API"),
    "oom_kill_disable=false": ComposeFieldSupport("built-in", "the OOM killer is always enabled"),
    "security_opt": ComposeFieldSupport("blocked", "containers always use the engine's default security profiles"),
    "security_opt=no-new-privileges": ComposeFieldSupport("built-in", "`no-new-privileges` is always set"),
    "security_opt=label": ComposeFieldSupport(
        "no-effect", "containers always use the engine's default SELinux labels"
    ),
    **_with_same_note(
        "built-in",
        "each container has its own namespace",
        "ipc=private ipc=shareable cgroup=private pid=private uts=private",
    ),
    "platform": ComposeFieldSupport("no-effect", "images are pulled and built for the engine's platform"),
    "attach": ComposeFieldSupport("no-effect", "use `iarnet logs` to select the logs to show"),
    "develop": ComposeFieldSupport("no-effect", "it applies only to `docker compose watch`"),
    "annotations": ComposeFieldSupport("no-effect", "IARNet does not read annotations; use `labels`"),
    "mac_address": ComposeFieldSupport("no-effect", _ONE_NETWORK),
    "storage_opt": ComposeFieldSupport("no-effect", "the size of a container's writable layer is not limited"),
    **_with_same_note("no-effect", "containers have no swap", "memswap_limit mem_swappiness"),
    **_with_same_note("no-effect", "use `cpus` to allocate CPU", "cpu_shares cpuset"),
    **_with_same_note("no-effect", _WINDOWS, "isolation credential_spec cpu_count cpu_percent"),
    # Access to the host or to other containers.
    **_with_same_note(
        "blocked",
        _HOST_ACCESS,
        "privileged use_api_socket devices device_cgroup_rules cgroup cgroup_parent ipc pid uts userns_mode"
        " oom_kill_disable blkio_config cpu_rt_period cpu_rt_runtime",
    ),
    **_with_same_note(
        "not-supported",
        "containers cannot share another container's namespaces",
        "ipc=service ipc=container pid=service pid=container",
    ),
    # Not implemented.
    "external_links": ComposeFieldSupport(
        "not-supported", "components of other applications cannot be reached by name"
    ),
    "models": ComposeFieldSupport("not-supported", "IARNet has no model runner"),
    "provider": ComposeFieldSupport("not-supported", "IARNet does not run external service providers"),
    **_with_same_note("not-supported", "IARNet does not run lifecycle hooks", "pre_start post_start pre_stop"),
    "pull_refresh_after": ComposeFieldSupport(
        "no-effect", "images are not pulled on a schedule; use `always` or `iarnet deploy --pull`"
    ),
}

TOP_LEVEL_FIELD_SUPPORT: Mapping[str, ComposeFieldSupport] = {
    "services": ComposeFieldSupport("supported", "see above"),
    "include": ComposeFieldSupport("supported", "other Compose files in the repository, each with its own variables"),
    **_with_same_note(
        "supported", "the long syntax of an include", "include.path include.env_file include.project_directory"
    ),
    "name": ComposeFieldSupport("built-in", "the application's name is used"),
    "version": ComposeFieldSupport("built-in", "files are always read according to the Compose specification"),
    "networks": ComposeFieldSupport("built-in", _ONE_NETWORK),
    "networks.*": ComposeFieldSupport("built-in", _ONE_NETWORK),
    **_with_same_note(
        "built-in",
        _ONE_NETWORK,
        "networks.*.name networks.*.driver networks.*.driver_opts networks.*.attachable networks.*.ipam"
        " networks.*.labels networks.*.enable_ipv4 networks.*.enable_ipv6",
    ),
    "networks.*.external": ComposeFieldSupport("no-effect", _ONE_NETWORK),
    "networks.*.external=false": ComposeFieldSupport("built-in", _ONE_NETWORK),
    "networks.*.internal": ComposeFieldSupport(
        "no-effect", "an application's network always allows outbound traffic"
    ),
    "networks.*.internal=false": ComposeFieldSupport(
        "built-in", "an application's network always allows outbound traffic"
    ),
    "volumes": ComposeFieldSupport("supported", "volumes that persist across deployments"),
    "volumes.*": ComposeFieldSupport("supported", "a named volume"),
    **_with_same_note("built-in", _LOCAL_VOLUMES, "volumes.*.name volumes.*.labels volumes.*.driver=local"),
    **_with_same_note("no-effect", _LOCAL_VOLUMES, "volumes.*.driver volumes.*.driver_opts"),
    "volumes.*.external": ComposeFieldSupport(
        "blocked", "the volume does not belong to the application, which gets a new empty volume instead"
    ),
    "volumes.*.external=false": ComposeFieldSupport("built-in", _LOCAL_VOLUMES),
    **_with_same_note("supported", "files that services can mount", "configs configs.* secrets secrets.*"),
    **_with_same_note(
        "supported",
        "the content of the file",
        "configs.*.file configs.*.content configs.*.environment secrets.*.file secrets.*.content"
        " secrets.*.environment",
    ),
    **_with_same_note(
        "supported", "you provide the content with `--secret`", "configs.*.external secrets.*.external"
    ),
    **_with_same_note(
        "no-effect",
        "it applies only to Swarm",
        "configs.*.name configs.*.labels configs.*.template_driver secrets.*.name secrets.*.labels secrets.*.driver"
        " secrets.*.driver_opts secrets.*.template_driver",
    ),
    "models": ComposeFieldSupport("not-supported", "IARNet has no model runner"),
}


def find_unapplied_compose_fields(
    fields: Mapping[str, YamlNode],
    table: Mapping[str, ComposeFieldSupport],
    table_prefix: str = "",
    display_prefix: str = "",
) -> Iterator[UnappliedComposeField]:
    """Yield the fields that are not applied, in file order. Extension fields (`x-...`) are skipped.

    `table_prefix` and `display_prefix` are the path of the enclosing field in the table and in the file.
    """
    for key, node in fields.items():
        name = f"{table_prefix}{key}"
        if name not in table and not any(known.startswith(f"{name}=") for known in table):
            name = f"{table_prefix}*"
        if key.startswith("x-"):
            continue
        if name in table or not name.endswith("*"):
            yield from _check_field(node, table, name, f"{display_prefix}{key}")
        else:
            yield UnappliedComposeField(
                f"{display_prefix}{key}",
                ComposeFieldSupport("not-supported", "the Compose specification has no such field"),
                node,
            )


def _check_field(
    node: YamlNode, table: Mapping[str, ComposeFieldSupport], name: str, display_name: str
) -> Iterator[UnappliedComposeField]:
    for item in node.value if isinstance(node.value, list) and node.value else [node]:
        field = _look_up(table, name, item)
        if field.level in ("no-effect", "blocked", "not-supported"):
            yield UnappliedComposeField(display_name, field, item)
        elif isinstance(item.value, dict) and any(known.startswith(f"{name}.") for known in table):
            yield from find_unapplied_compose_fields(item.value, table, f"{name}.", f"{display_name}.")


def _look_up(table: Mapping[str, ComposeFieldSupport], name: str, node: YamlNode) -> ComposeFieldSupport:
    candidates = (f"{name}={node.raw}", f"{name}={node.raw.replace('=', ':').partition(':')[0]}", name)
    return next(
        (table[key] for key in candidates if key in table),
        ComposeFieldSupport("not-supported", "the Compose specification has no such value"),
    )
