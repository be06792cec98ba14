"""The PersistentVolumeClaims that hold volumes. They belong to no controller, so they outlive instances."""

from collections.abc import Iterable

from iarnet.errors import Conflict, VolumeUnavailable
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import parse_image_volume_key
from iarnet.models.volume_helper import get_component_path, is_volume_helper
from iarnet.providers.container_inputs import VolumeMount, list_volume_mounts, normalize_path
from iarnet.providers.kubernetes import kinds
from iarnet.providers.kubernetes.cluster import Cluster, format_describe_command, is_terminating
from iarnet.providers.kubernetes.kinds import Object
from iarnet.providers.kubernetes.names import APP_LABEL, NAME_ANNOTATION
from iarnet.providers.kubernetes.pod_security import is_unprivileged
from iarnet.providers.kubernetes.workloads import WorkloadView

_PATH_ANNOTATION = "iarnet.path"
_USER_ANNOTATION = "iarnet.user"
_DELETION_TIMEOUT_S = 60.0


async def list_claim_mounts(
    cluster: Cluster, spec: InstanceSpec, image_paths: Iterable[str] | None
) -> list[VolumeMount]:
    """Return the volumes of the spec and of its image, whose `VOLUME` paths are None if they are unknown.

    In that case the paths of the replica's existing claims are used, so that it does not start without its data.
    """
    if is_volume_helper(spec.name):
        image_paths = ()
    elif image_paths is None:
        claims = (await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)).list(labels=cluster.names.selector(spec.app))
        image_paths = [
            *spec.image_volumes.keys,
            *(
                claim["metadata"]["annotations"][_PATH_ANNOTATION]
                for claim in claims
                if parse_image_volume_key(get_volume_key(claim)) and spec.can_mount(get_volume_key(claim))
            ),
        ]
    # An empty claim would hide the code that the image has at these paths.
    code_paths = {normalize_path(path) for path in spec.container.code_volumes}
    return list_volume_mounts(spec, {normalize_path(path) for path in image_paths if path} - code_paths)


async def find_claim_user(cluster: Cluster, app: str, mounts: Iterable[VolumeMount]) -> str:
    """Return the user who writes to the first of these volumes that has one other than root, or ""."""
    names, watch = cluster.names, await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)
    claims = (watch.get(names.namespace(app), names.claim(app, mount.key)) for mount in mounts)
    return next((user for claim in claims if claim and (user := _get_user(claim))), "")


async def ensure_claim(cluster: Cluster, spec: InstanceSpec, mount: VolumeMount, *, size: str, user: str) -> None:
    """Create the claim of a volume unless it exists. An existing claim keeps its size and class.

    The claim records `user` for `find_claim_user`, unless that is empty or the mount is read-only.

    Raises:
        SpecMismatch: A claim without the owner's label, or of another application, has its name.
        VolumeUnavailable: The claim is being deleted.
    """
    names, options, key = cluster.names, cluster.options, mount.key
    namespace, name = names.namespace(spec.app), names.claim(spec.app, key)
    labels = names.labels(spec.app, key.partition("/")[0])
    annotations = {NAME_ANNOTATION: key, _PATH_ANNOTATION: get_component_path(spec.name, mount.path)}
    writer = {_USER_ANNOTATION: user} if user and not mount.read_only else {}
    manifest = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations | writer},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": size}},
            **({"storageClassName": options.storage_class} if options.storage_class else {}),
        },
    }
    watch = await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)
    claim = watch.get(namespace, name)
    if claim is None or not names.belongs_to(claim, spec.app):
        claim = await cluster.create_owned(manifest)
    if is_terminating(claim):
        raise VolumeUnavailable(
            f"The claim of volume {key} is being deleted.",
            where=spec.name,
            component=spec.component,
            hint=f"Try again when it is gone. `{format_describe_command(claim)}` shows what still uses it.",
        )
    if writer and _get_user(claim) != user:
        changes = {"metadata": {"uid": claim["metadata"]["uid"], "annotations": writer}}
        await cluster.client.patch(kinds.PERSISTENT_VOLUME_CLAIM, namespace, name, changes)


async def require_shared_claims(cluster: Cluster, spec: InstanceSpec) -> None:
    """Raise `VolumeUnavailable` unless the instance's namespace has the claim of each of `spec.mounts`."""
    names, namespace = cluster.names, cluster.names.namespace(spec.app)
    for mount in spec.mounts:
        name = names.claim(mount.resource, mount.key)
        claim = await cluster.get_owned(kinds.PERSISTENT_VOLUME_CLAIM, namespace, name)
        if claim is None or is_terminating(claim) or not names.belongs_to(claim, mount.resource):
            raise VolumeUnavailable(
                f"The volume of {mount.resource} is not in the namespace {namespace}.",
                where=f"provider {cluster.provider_id}",
                component=spec.component,
                hint="A pod can mount only the claims of its own namespace. Use a Docker provider.",
            )


async def remove_claim(view: WorkloadView, claim: Object) -> None:
    """Delete a claim with its data, and wait until it is gone. Raises `Conflict` if it is in use."""
    cluster, metadata, key = view.cluster, claim["metadata"], get_volume_key(claim)
    neighbors = view.list_all({APP_LABEL: metadata["labels"].get(APP_LABEL, "")})
    if users := [each.identity.name for each in neighbors if key in each.identity.volumes]:
        raise Conflict(
            f"Volume {key} is in use by {', '.join(users)}.", hint="Remove the instances that use it first."
        )
    watch = await cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)
    await cluster.delete(claim)
    try:
        await watch.wait_for(
            lambda: not watch.get(metadata["namespace"], metadata["name"]), timeout_s=_DELETION_TIMEOUT_S
        )
    except TimeoutError:
        raise Conflict(
            f"The claim of volume {key} is still terminating after {_DELETION_TIMEOUT_S:g} s.",
            where=f"provider {cluster.provider_id}",
            hint=f"Kubernetes deletes it once no pod uses it. `{format_describe_command(claim)}` lists them.",
        ) from None


def get_volume_key(claim: Object) -> str:
    """Return the `{component}/{volume}` of a claim, or "" if it holds no volume."""
    return str((claim["metadata"].get("annotations") or {}).get(NAME_ANNOTATION, ""))


def _get_user(claim: Object) -> str:
    user = (claim["metadata"].get("annotations") or {}).get(_USER_ANNOTATION, "")
    return user if is_unprivileged(user) else ""
