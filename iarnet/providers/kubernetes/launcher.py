"""The API writes that deploy an instance. After a crash between any two of them, the next attempt continues."""

from collections.abc import Sequence

from iarnet.errors import ProviderRefused, SpecMismatch
from iarnet.models.instance import InstanceSpec
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.volume_helper import HELPER_COMPONENT
from iarnet.models.workload import is_task_app
from iarnet.providers.base import SecretReader
from iarnet.providers.claim_home import find_home, has_home_volume, mount_home
from iarnet.providers.container_inputs import VolumeMount
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.admission import NamespacePolicy, adapt_pod, read_policy
from iarnet.providers.kubernetes.claims import ensure_claim, find_claim_user, list_claim_mounts, require_shared_claims
from iarnet.providers.kubernetes.cluster import Cluster, format_describe_command, is_terminating
from iarnet.providers.kubernetes.controllers import (
    CONTROLLER_KINDS,
    Workload,
    build_controller,
    build_dependent_metadata,
    build_scale_patch,
    read_identity,
)
from iarnet.providers.kubernetes.gang_service import build_member_service
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.kinds import Object, get_kind
from iarnet.providers.kubernetes.names import ADDRESS_INDEX_LABEL, CREDENTIAL_ANNOTATION
from iarnet.providers.kubernetes.namespaces import ensure_namespace
from iarnet.providers.kubernetes.pod_data import PodData, resolve_pod_data
from iarnet.providers.kubernetes.pod_network import add_pod_networking
from iarnet.providers.kubernetes.pod_security import find_unprivileged_user, is_unprivileged, restrict_spec
from iarnet.providers.kubernetes.pod_template import add_shared_mounts, build_pod_template
from iarnet.providers.kubernetes.task_files import add_file_containers
from iarnet.providers.kubernetes.traffic_manifests import build_task_policy
from iarnet.providers.kubernetes.workloads import WorkloadView
from iarnet.runtime import fault_injection


async def create_workload(
    view: WorkloadView, spec: InstanceSpec, image: PodImage, secrets: SecretReader, *, copy_files: bool = True
) -> Workload:
    """Create an instance's namespace, claims and controller unless they exist, without starting it.

    The controller comes before its Secret and ConfigMap, so that it can own them from the start. `copy_files` is
    passed to `build_pod_template`.

    Raises:
        SpecMismatch: A name belongs to an unmanaged object, or to a controller with another spec.
        ProviderRefused: The pod cannot comply with the rules of its namespace.
    """
    cluster, names = view.cluster, view.cluster.names
    # First, because a terminating namespace has lost its Services, and their absence alone would be retried.
    await ensure_namespace(cluster, spec.app)
    fault_injection.crash_if_fault_armed("kubernetes.namespace.created")
    # The container runtime provides the volumes that the image of a task declares.
    image_paths = () if is_task_app(spec.app) else image.volume_paths
    mounts = await list_claim_mounts(cluster, _place_home(spec, image), image_paths)
    await require_shared_claims(cluster, spec)
    data = await _resolve_data(cluster, spec, image, secrets)
    policy = await read_policy(cluster, spec)
    admitted = await _select_user(cluster, spec, image, mounts, policy)
    template = build_pod_template(
        admitted, data, image=image, mounts=mounts, names=names, options=cluster.options, copy_files=copy_files
    )
    if policy.is_restricted:  # the kubelet checks the user of an image that this node cannot read
        template["spec"]["containers"][0]["securityContext"]["runAsNonRoot"] = True
    add_pod_networking(template, spec, names, await _list_services(cluster, spec.app))
    add_shared_mounts(template, spec, names)
    if spec.task_files:
        add_file_containers(template, spec, cluster.options.task_files_image, image.working_dir)
    adapt_pod(template["spec"], cluster.options, policy.limits, spec)
    manifest = build_controller(spec, template, (mount.key for mount in mounts), names)
    for mount in mounts:
        size = policy.limits.fit_claim(spec, cluster.options.volume_size)
        await ensure_claim(cluster, spec, mount, size=size, user=find_unprivileged_user(admitted, image.user))
        fault_injection.crash_if_fault_armed("kubernetes.claim.created")
    try:
        controller = await cluster.create_owned(manifest)
    except SpecMismatch:
        raise cluster.build_foreign_error(manifest, needed_by=spec.name) from None
    fault_injection.crash_if_fault_armed("kubernetes.controller.created")
    identity = read_identity(controller, cluster.provider_id)
    if identity is None or is_terminating(controller):
        raise SpecMismatch(
            f"{spec.name} needs the name of {controller['kind']} {names.controller(spec.name)}, which is being "
            "deleted or was changed outside IARNet.",
            where=f"provider {cluster.provider_id}",
            component=spec.component,
            hint=f"Check it with `{format_describe_command(controller)}`, delete it, and try again.",
        )
    # If another process has created it, the cache may not show it yet.
    await cluster.cache.observe_write(get_kind(controller), controller)
    return view.get(spec.name) or Workload(identity, controller, ())


async def write_pod_data(
    cluster: Cluster, workload: Workload, spec: InstanceSpec, image: PodImage, secrets: SecretReader
) -> None:
    """Write the Secret and the ConfigMap that an instance's pod refers to, and a task's NetworkPolicy and Service."""
    data = await _resolve_data(cluster, spec, image, secrets)
    metadata = build_dependent_metadata(workload.controller)
    if data.secret:
        is_default = image.credential_project == DEFAULT_PROJECT
        annotations = {} if is_default else {"annotations": {CREDENTIAL_ANNOTATION: image.credential_project}}
        await _write_secret(cluster, data.build_secret(metadata | annotations))
    if data.config:
        await cluster.apply_owned(data.build_config_map(metadata))
    if is_task_app(spec.app):  # The policies of its component select the run of a job.
        await cluster.apply_owned(build_task_policy(metadata, spec, cluster.names, cluster.default_egress))
    if spec.gang:
        selector = cluster.names.selector(spec.app, instance=spec.name)
        await cluster.apply_owned(build_member_service(metadata, spec.gang, selector))
    fault_injection.crash_if_fault_armed("kubernetes.secret.applied")


async def start_workload(cluster: Cluster, workload: Workload) -> set[str]:
    """Give a controller a new pod now, regardless of any restart back-off. Return the UIDs of the replaced pods."""
    controller, metadata = workload.controller, workload.controller["metadata"]
    if not workload.is_started:
        patch = build_scale_patch(controller, is_started=True)
        await cluster.client.patch(get_kind(controller), metadata["namespace"], metadata["name"], patch)
        fault_injection.crash_if_fault_armed("kubernetes.controller.started")
    elif workload.pod:
        await cluster.delete(workload.pod)
    return {pod["metadata"]["uid"] for pod in workload.pods}


async def require_no_foreign_controller(cluster: Cluster, name: str) -> None:
    """Raise `SpecMismatch` if an unmanaged controller has the name of an instance's controller."""
    namespace, selector = cluster.names.shared_namespace or None, f"metadata.name={cluster.names.controller(name)}"
    for kind in CONTROLLER_KINDS:
        for found in await cluster.client.list(kind, namespace, fields=selector):
            if not (cluster.names.owns(found) and read_identity(found, cluster.provider_id)):
                raise cluster.build_foreign_error(found, needed_by=name)


async def _select_user(
    cluster: Cluster, spec: InstanceSpec, image: PodImage, mounts: Sequence[VolumeMount], policy: NamespacePolicy
) -> InstanceSpec:
    """Return the spec with the user and the capabilities of its pod."""
    if not policy.is_restricted:
        return spec.model_copy(update={"user": image.user}) if not spec.user and is_unprivileged(image.user) else spec
    if spec.component == HELPER_COMPONENT and not is_unprivileged(spec.user):
        if not (user := await find_claim_user(cluster, spec.app, mounts)):
            raise ProviderRefused(
                f"Namespace {policy.namespace} enforces the Pod Security Standard `restricted`, and no user other "
                f"than root is known to own volume {mounts[0].key}.",
                where=f"provider {cluster.provider_id}",
                hint="Deploy the volume's component with a numeric `user`, then try again.",
            )
        spec = spec.model_copy(update={"user": user})
    return restrict_spec(spec, image.user, policy.namespace)


def _place_home(spec: InstanceSpec, image: PodImage) -> InstanceSpec:
    user = spec.user or image.user or ""
    return mount_home(spec, find_home(spec, image.home, user)) if has_home_volume(spec) else spec


async def _write_secret(cluster: Cluster, manifest: Object) -> None:
    try:
        await cluster.apply_owned(manifest)
    except ProviderRefused as error:
        # Its type changes when it gains or loses a pull credential.
        if "immutable" not in error.message:
            raise
        await cluster.delete_owned(kinds.SECRET, manifest["metadata"]["namespace"], manifest["metadata"]["name"])
        await cluster.apply_owned(manifest)


async def _resolve_data(cluster: Cluster, spec: InstanceSpec, image: PodImage, secrets: SecretReader) -> PodData:
    addresses = {
        int(index): service["spec"]["clusterIP"]
        for service in await _list_services(cluster, spec.app)
        if (index := service["metadata"]["labels"].get(ADDRESS_INDEX_LABEL, "")).isdecimal()
    }
    data = await resolve_pod_data(_place_home(spec, image), secrets, cluster.names.controller(spec.name), addresses)
    if image.docker_config:
        data.add_pull_credentials(image.docker_config)
    return data


async def _list_services(cluster: Cluster, app: str) -> Sequence[Object]:
    return (await cluster.watch(kinds.SERVICE)).list(labels=cluster.names.selector(app))
