"""The Kubernetes provider."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Sequence
from contextlib import aclosing, asynccontextmanager, nullcontext, suppress
from functools import partial
from operator import attrgetter
from typing import IO
from weakref import WeakValueDictionary

from iarnet.config.kubernetes import KubernetesOptions
from iarnet.errors import (
    Conflict,
    IarnetError,
    InstanceFailed,
    InsufficientCapacity,
    NotFound,
    ProviderRefused,
    ProviderUnavailable,
    SpecMismatch,
    StaleEpoch,
    StopUnconfirmed,
)
from iarnet.models.component import HealthCheck
from iarnet.models.edge import DependencyCondition
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.instance import Instance, InstanceSpec, LogLine, LogQuery, ProbeResult
from iarnet.models.pod_limits import POD_CONTAINER_OPTIONS
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderCapabilities, ProviderEvent, ProviderHealth, ProviderInfo, UsageSample
from iarnet.models.reconciliation import ManagedObject
from iarnet.models.resources import Capacity
from iarnet.models.workload import is_task_instance
from iarnet.providers.base import ByteStream, ExecSession, ImageSource, SecretReader
from iarnet.providers.claim_home import has_home_volume
from iarnet.providers.kubernetes import kinds, launcher
from iarnet.providers.kubernetes.admission import read_policy
from iarnet.providers.kubernetes.capacity import CapacityReader, describe_cluster, get_architecture
from iarnet.providers.kubernetes.claims import remove_claim
from iarnet.providers.kubernetes.client import KubernetesClient
from iarnet.providers.kubernetes.cluster import Cluster
from iarnet.providers.kubernetes.controllers import Workload
from iarnet.providers.kubernetes.events import stream_events
from iarnet.providers.kubernetes.exec import attach_to_output, open_exec_session
from iarnet.providers.kubernetes.health import HealthReader
from iarnet.providers.kubernetes.images import ClusterImages
from iarnet.providers.kubernetes.inventory import list_resources
from iarnet.providers.kubernetes.logs import stream_logs, stream_task_logs
from iarnet.providers.kubernetes.names import CONTAINER_NAME
from iarnet.providers.kubernetes.namespaces import ensure_namespace, list_retained_objects, remove_namespace
from iarnet.providers.kubernetes.permission_check import check_access
from iarnet.providers.kubernetes.pod_security import restrict_spec
from iarnet.providers.kubernetes.pod_template import build_resources, check_supported, is_probed_by_connection
from iarnet.providers.kubernetes.port_forwarding import connect_pod
from iarnet.providers.kubernetes.probe import PodProber
from iarnet.providers.kubernetes.readiness import wait_until_ready
from iarnet.providers.kubernetes.services import NativeServicesMixin, describe_networking
from iarnet.providers.kubernetes.start_failures import ShellMissing, wait_for_start
from iarnet.providers.kubernetes.task_files import copy_inputs, has_input_container_started, stream_outputs
from iarnet.providers.kubernetes.task_results import inspect_task
from iarnet.providers.kubernetes.task_termination import end_pod, stop_task, stop_task_for_removal, withdraw_task
from iarnet.providers.kubernetes.termination import stop_workload
from iarnet.providers.kubernetes.traffic_admission import withhold_traffic
from iarnet.providers.kubernetes.usage import UsageReader
from iarnet.providers.kubernetes.volume_seeding import describe_conflicts
from iarnet.providers.kubernetes.workloads import WorkloadView, watch_workloads
from iarnet.providers.progress import add_progress
from iarnet.providers.readiness import build_disappeared_error
from iarnet.providers.staged_inputs import StagedInputs
from iarnet.runtime import fault_injection

CAPABILITIES = ProviderCapabilities(
    disk_limit="native",
    task_files=True,
    app_networks=False,
    overlays=False,
    port_inspection=False,
    port_forwarding=True,
    self_healing=True,
    container_options=POD_CONTAINER_OPTIONS,
)
"""The capabilities of every cluster. The rest depends on its options and its nodes."""


class KubernetesProvider(NativeServicesMixin):
    """Runs each instance as a Deployment, StatefulSet or Job with one pod.

    An instance's ID is the UID of its controller, so it stays the same when Kubernetes replaces the pod. Every object
    has the label `iarnet.owner`; objects without it are never modified.

    Args:
        info: The provider's description; `check_health` updates it.
        client: Connection to the API server, which the provider closes.
        owner: The installation whose instances this provider runs.
        secrets: Resolves the secrets in environment variables, commands and files.
        options: How the cluster is used.
        images: Makes images pullable for the cluster.
        gateway_architecture: The CPU architecture of the gateway pod's image, or "" for any. With None, there is no
            such image, so applications cannot span this provider and another.
        egress: The exceptions to what pods are kept from.
    """

    def __init__(
        self,
        info: ProviderInfo,
        client: KubernetesClient,
        *,
        owner: str,
        secrets: SecretReader,
        options: KubernetesOptions,
        images: ClusterImages,
        gateway_architecture: str | None = None,
        egress: EgressSettings = DEFAULT_EGRESS,
    ) -> None:
        features = {**describe_networking(options), "image_delivery": images.delivery}
        features |= {"tunnels": gateway_architecture is not None, "task_idle_timeout_s": options.task_idle_timeout}
        features |= {"shared_volumes": bool(options.shared_namespace)}
        self.info = info.model_copy(update={"capabilities": CAPABILITIES.model_copy(update=features)})
        self.cluster = Cluster(client, owner, options, egress)
        """What the provider shares with its gateway."""
        self.images = images
        self._gateway_architecture = gateway_architecture
        self._owner = owner
        self._secrets = secrets
        self._capacity = CapacityReader(self.cluster)
        self._health = HealthReader(self.cluster)
        self._usage = UsageReader(self.cluster)
        self._prober = PodProber(client)
        self._inputs = StagedInputs(info.id)
        self._epochs: dict[str, int] = {}
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def capacity(self) -> Capacity:
        """Return the allocatable resources of the eligible nodes, and the requests of their pods."""
        return await self._capacity.read_capacity()

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Push the image to the cluster's registry if only `source` has it. The kubelet pulls it in `deploy`."""
        await self.cluster.watch(kinds.POD)
        await self.images.ensure(image, source, self.info.architecture, project)

    async def is_image_pushed(self, image: str) -> bool:
        """Return whether the cluster's registry has a built image."""
        return await self.images.is_pushed(image, self.info.architecture)

    async def check_image(self, app: str, image: str, source: ImageSource | None, project: str) -> None:
        """Check that an image can reach the cluster, without pushing it."""
        await self.images.check(app, image, source, self.info.architecture, project)

    async def check_admission(self, spec: InstanceSpec, source: ImageSource | None) -> None:
        """Check an instance against the rules of its namespace and the provider's options. Nothing is changed."""
        options, policy = self.cluster.options, await read_policy(self.cluster, spec)
        container = {"name": CONTAINER_NAME, "resources": build_resources(spec, options)}
        policy.limits.fit_pod({"containers": [container]}, spec)
        if spec.volumes:
            policy.limits.fit_claim(spec, options.volume_size)
        if policy.is_restricted:
            restrict_spec(spec, await self._find_image_user(spec, source), policy.namespace)

    async def find_volume_user(self, spec: InstanceSpec, source: ImageSource | None) -> str | None:
        """Return the user of an instance, if its namespace does not allow root."""
        await ensure_namespace(self.cluster, spec.app)
        if not (policy := await read_policy(self.cluster, spec)).is_restricted:
            return None
        return restrict_spec(spec, await self._find_image_user(spec, source), policy.namespace).user

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Return the image's `VOLUME` paths, or None if they are unknown."""
        return await self.images.list_volume_paths(image, self.info.architecture)

    async def deploy(self, spec: InstanceSpec) -> Instance:
        """Create or adopt the instance's controller, and wait until its container has started.

        A new instance that cannot start is removed again, except for its claims. Raises as `wait_for_start` does too.
        A task is returned once its pod has a node and its inputs, so that it can be stopped during its image pull.
        """
        self._validate_spec(spec)
        view = await watch_workloads(self.cluster)
        if is_task_instance(spec.app, spec.name) or spec.task_files:
            try:
                return await self._deploy_task(view, spec, copy_files=has_home_volume(spec))
            except ShellMissing:
                await self._discard(view, spec)
                return await self._deploy_task(view, spec, copy_files=False)
        try:
            return await self._deploy(view, spec, copy_files=True)
        except ShellMissing:
            if seeded := next((volume for volume in spec.volumes if volume.seed), None):
                # It could keep running the code of an earlier commit.
                raise ProviderRefused(
                    f"The image of {spec.component} lacks the programs that merge its files into {seeded.path}.",
                    where=spec.name,
                    component=spec.component,
                    hint="Add BusyBox to the image, or use a Docker provider. If the directory holds no code, "
                    "declare the volume in iarnet.yaml instead.",
                ) from None
            instance = await self._deploy(view, spec, copy_files=False)
        note = f"{spec.image} has no shell, so files that it has at the paths of its volumes were not copied there."
        return instance.model_copy(update={"notes": (*instance.notes, note)})

    async def stage_files(self, spec: InstanceSpec, inputs: IO[bytes]) -> None:
        """Keep the archive until `deploy` has a pod to copy it into."""
        self._inputs.add(spec.name, inputs)

    async def export_outputs(self, name: str, offset: int = 0) -> AsyncGenerator[bytes, None]:
        """Stream the output directory of an exited task from its pod."""
        view = await watch_workloads(self.cluster)
        self._require_workload(view, name)
        async with aclosing(stream_outputs(view, name, offset)) as chunks:
            async for chunk in chunks:
                yield chunk

    async def free_task(self, name: str) -> None:
        """Stop the containers that outlive a task's program, so that its pod no longer holds its requests."""
        view = await watch_workloads(self.cluster)
        async with self._lock(name):
            if workload := view.get(name):
                with suppress(StopUnconfirmed):
                    await end_pod(view, workload)

    async def remove(self, name: str, epoch: int) -> bool:
        """Stop the instance and delete its controller, which takes its Secret and ConfigMap along. Claims stay."""
        view = await watch_workloads(self.cluster)
        async with self._lock(name):
            if (workload := view.get(name)) is None:
                await launcher.require_no_foreign_controller(self.cluster, name)
                return False
            self._admit_epoch(view, workload.identity.app, epoch)
            return await self._remove_workload(view, workload)

    async def release(self, app: str, epoch: int, volumes: tuple[str, ...] = ()) -> None:
        """Delete the claims of the given volumes, and the application's namespace if nothing in it must stay."""
        view, names = await watch_workloads(self.cluster), self.cluster.names
        self._admit_epoch(view, app, epoch)
        for key in volumes:
            location = names.namespace(app), names.claim(app, key)
            claim = await self.cluster.get_owned(kinds.PERSISTENT_VOLUME_CLAIM, *location)
            if claim and names.belongs_to(claim, app):
                await remove_claim(view, claim)
                fault_injection.crash_if_fault_armed("kubernetes.claim.removed")
        await remove_namespace(self.cluster, app)
        self._reset_epoch(app, epoch)

    async def list_managed_objects(self, owner: str) -> list[ManagedObject]:
        """List the owner's controllers, claims and namespaces."""
        resources = await list_resources(await watch_workloads(self.cluster))
        return [resource for resource, _ in resources if owner == self._owner]

    async def remove_managed_object(self, resource: ManagedObject, epoch: int) -> None:
        """Remove one controller, claim or namespace by its UID, if it still has the owner's label."""
        view = await watch_workloads(self.cluster)
        async with self._lock(resource.name):
            if resource.app:
                self._admit_epoch(view, resource.app, epoch)
            found = next((found for each, found in await list_resources(view) if each.id == resource.id), None)
            if found is None:
                return
            if resource.kind == "instance":
                for workload in view.list_all({}):
                    if workload.identity.id == resource.id:
                        await self._remove_workload(view, workload)
            elif resource.kind == "volume":
                await remove_claim(view, found)
                # Without its last claim, the namespace of a deleted application has no purpose.
                if not (await self.cluster.watch(kinds.SERVICE)).list(found["metadata"]["namespace"]):
                    await remove_namespace(self.cluster, resource.app)
            elif retained := await list_retained_objects(self.cluster, resource.name):
                raise Conflict(
                    f"Namespace {resource.name} still has {retained[0]['kind']} {retained[0]['metadata']['name']}.",
                    where=f"provider {self.info.id}",
                    hint=f"If nothing in it is needed, run `kubectl delete namespace {resource.name}`.",
                )
            else:
                await self.cluster.delete(found)
                self._reset_epoch(resource.app, epoch)

    async def measure_volumes(self, owner: str) -> dict[str, int]:
        """Return no sizes: the API reports a claim's capacity, but not how much of it is used."""
        await self.cluster.watch(kinds.PERSISTENT_VOLUME_CLAIM)
        return {}

    async def stop(self, name: str) -> bool:
        """Scale the instance's controller to zero, or stop a task's program. Return whether it had to be killed."""
        view = await watch_workloads(self.cluster)
        async with self._lock(name):
            workload = self._require_workload(view, name)
            return await (stop_task if workload.is_task else stop_workload)(view, workload)

    async def restart(self, name: str) -> Instance:
        """Replace the instance's pod. Its address changes, but Services follow it. A job is only deployed again."""
        view = await watch_workloads(self.cluster)
        async with self._lock(name):
            workload = self._require_workload(view, name)
            if workload.is_job:
                raise ProviderRefused(
                    f"{name} is a job, which Kubernetes cannot restart in place.",
                    where=name,
                    hint=f"Run it again with `iarnet retry {workload.identity.app}`.",
                )
            replaced_pods = await launcher.start_workload(self.cluster, workload)
        await wait_for_start(view, name, replaced_pods)
        return self._require_workload(view, name).instance

    async def inspect(self, name: str) -> Instance | None:
        """Return the state of the instance's controller and pod, or None if it is missing or unmanaged."""
        view = await watch_workloads(self.cluster)
        if (workload := view.get(name)) is None:
            return None
        return await inspect_task(view, name) if workload.is_task else workload.instance

    async def list_instances(self, owner: str, app: str | None = None) -> list[Instance]:
        """List the owner's instances, except misnamed ones."""
        view = await watch_workloads(self.cluster)
        found = view.list_all(self.cluster.names.selector(app or "")) if owner == self._owner else []
        return [workload.instance for workload in found if not view.is_misnamed(workload)]

    async def wait_ready(
        self, spec: InstanceSpec, condition: DependencyCondition, started: Instance | None = None
    ) -> Instance:
        """Wait until the watch cache shows that the instance meets the condition."""
        return await wait_until_ready(await watch_workloads(self.cluster), self._prober, spec, condition)

    async def probe(self, name: str, check: HealthCheck) -> ProbeResult:
        """Return the result of the instance's health check."""
        view = await watch_workloads(self.cluster)
        return await self._prober.probe(self._require_workload(view, name), check)

    async def execute(
        self, name: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
    ) -> ExecSession:
        """Start a command in the instance's container, as `kubectl exec` does."""
        pod = self._require_workload(await watch_workloads(self.cluster), name).pod
        if pod is None:
            raise Conflict(f"{name} is not running.", where=name, hint="Wait until the instance has started.")
        return await open_exec_session(self.cluster.client, pod, command, stdin=stdin, tty=tty)

    @asynccontextmanager
    async def connect(self, name: str, port: int) -> AsyncIterator[ByteStream]:
        """Connect to a port of the instance's pod through the API server, as `kubectl port-forward` does."""
        workload = self._require_workload(await watch_workloads(self.cluster), name)
        if workload.pod is None or workload.instance.state != "running":
            raise Conflict(f"{name} is not running.", where=name, hint="Wait until the instance has started.")
        async with connect_pod(self.cluster.client, workload.pod, port) as stream:
            yield stream

    async def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        """Stream the log of the instance's pod, as `kubectl logs` does. An instance without a pod has none."""
        workload = self._require_workload(await watch_workloads(self.cluster), name)
        # The node of a lost task may be unreachable.
        if (pod := workload.pod) and workload.instance.state != "lost":
            stream = stream_task_logs if workload.is_task else stream_logs
            lines = stream(self.cluster.client, pod, name, query)
            if query.follow and query.progress:
                lines = add_progress(lines, partial(attach_to_output, self.cluster.client, pod), name)
            async with aclosing(lines):
                async for line in lines:
                    yield line

    async def usage(self, owner: str) -> list[UsageSample]:
        """Sample the owner's running instances, if the Metrics API or the kubelets can be read."""
        return await self._usage.read_usage() if owner == self._owner else []

    async def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        """Stream the changes of the owner's controllers and pods as lifecycle events."""
        async with aclosing(stream_events(await watch_workloads(self.cluster), owner)) as events:
            async for event in events:
                yield event

    async def check_health(self) -> ProviderHealth:
        """Report whether the watches are open, and update `info` with the architecture and GPUs of the nodes."""
        health = await self._health.read_health()
        if health.reachable:
            if self._usage.source == "unknown":
                await self._usage.detect_source()
            capabilities = self.info.capabilities.model_copy(update={"usage": self._usage.source != "none"})
            self.info = self.info.model_copy(update={"capabilities": capabilities})
            with suppress(IarnetError):
                nodes = await self._capacity.list_nodes()
                self.info = describe_cluster(self.info, nodes, self.cluster.options)
                if nodes and self._gateway_architecture:
                    tunnels = self._gateway_architecture in map(get_architecture, nodes)
                    capabilities = self.info.capabilities.model_copy(update={"tunnels": tunnels})
                    self.info = self.info.model_copy(update={"capabilities": capabilities})
        return health

    async def check_access(self) -> ProviderHealth:
        """Contact the cluster now, and check every RBAC permission. Never raises."""
        self._usage.source = "unknown"  # the Metrics API may have been installed
        return await check_access(self.cluster.client, self.cluster.options)

    async def aclose(self) -> None:
        """Stop the watches and close all connections. Instances keep running."""
        await self.cluster.aclose()

    async def _deploy(self, view: WorkloadView, spec: InstanceSpec, *, copy_files: bool) -> Instance:
        is_new = False
        try:
            async with self._lock(spec.name):
                self._admit_epoch(view, spec.app, spec.epoch)
                existing = view.get(spec.name)
                is_new = existing is None or existing.instance.state == "created"
                replaced_pods, notes = await self._launch(view, spec, existing, copy_files=copy_files)
            needs_admission = is_new and spec.health is not None and is_probed_by_connection(spec.health)
            async with withhold_traffic(view, spec.name) if needs_admission else nullcontext():
                started = await wait_for_start(view, spec.name, replaced_pods)
        except IarnetError as error:
            error.component = error.component or spec.component
            if isinstance(error, ShellMissing) or (
                is_new and not isinstance(error, ProviderUnavailable | StaleEpoch)
            ):
                await self._discard(view, spec)
            raise
        if started is None:
            raise build_disappeared_error(spec)
        conflicts = describe_conflicts(spec.component, started.pod) if is_new and started.pod else ()
        return started.instance.model_copy(update={"notes": (*notes, *conflicts)})

    async def _deploy_task(self, view: WorkloadView, spec: InstanceSpec, *, copy_files: bool) -> Instance:
        """Start a task's Job unless it has ever been started. Only `InsufficientCapacity` removes it again."""
        try:
            async with self._lock(spec.name):
                self._admit_epoch(view, spec.app, spec.epoch)
                await self._launch(view, spec, view.get(spec.name), copy_files=copy_files)
            is_enough = has_input_container_started if spec.task_files else attrgetter("is_scheduled")
            started = await wait_for_start(view, spec.name, is_enough=lambda each: not copy_files and is_enough(each))
        except InsufficientCapacity as error:
            # This error queues the task again, but the cluster may find room for it until its Job is gone.
            async with self._lock(spec.name):
                if (refused := view.get(spec.name)) and not await withdraw_task(view, refused):
                    raise InstanceFailed(
                        f"The task started while it was being withdrawn from the cluster: {error.message}",
                        where=spec.name,
                        hint="It was stopped. Submit it again, or set retries.",
                    ) from None
            raise
        if spec.task_files and started and started.instance.state == "pending":
            await copy_inputs(view, spec.name, self._inputs.require(spec.name))
        if (instance := await inspect_task(view, spec.name)) is None:
            raise build_disappeared_error(spec)
        return instance

    async def _launch(
        self, view: WorkloadView, spec: InstanceSpec, existing: Workload | None, *, copy_files: bool
    ) -> tuple[Collection[str], tuple[str, ...]]:
        """Start the instance unless it is running. Return the UIDs of the pods that it replaces, and any notes."""
        if existing and not self._needs_start(spec, existing):
            return (), ()
        image = await self.images.resolve(
            spec.image_app or spec.app, spec.image_reference, self.info.architecture, spec.project
        )
        if existing and existing.is_job and existing.is_started:
            # A Job that has failed never runs again.
            await self._remove_workload(view, existing)
            existing = None
        workload = existing or await launcher.create_workload(view, spec, image, self._secrets, copy_files=copy_files)
        if not self._needs_start(spec, workload):
            return (), ()
        await launcher.write_pod_data(self.cluster, workload, spec, image, self._secrets)
        self._admit_epoch(view, spec.app, spec.epoch)
        replaced_pods = await launcher.start_workload(self.cluster, workload)
        note = (
            f"The registry of {spec.image} did not tell this node which volumes the image declares. On Kubernetes, "
            f"only the volumes that {spec.component} itself declares are certain to outlive its pod."
        )
        return replaced_pods, (note,) if image.volume_paths is None and not workload.identity.volumes else ()

    async def _find_image_user(self, spec: InstanceSpec, source: ImageSource | None) -> str | None:
        if spec.user or not spec.image:
            return None
        return await self.images.find_user(spec.image_reference, source, self.info.architecture, spec.project)

    def _needs_start(self, spec: InstanceSpec, workload: Workload) -> bool:
        """Return whether an existing instance must be started. Raise `SpecMismatch` if it has another spec."""
        instance = workload.instance
        if instance.spec_hash != spec.spec_hash:
            raise SpecMismatch(
                f"{spec.name} already exists with a different spec ({instance.spec_hash} instead of "
                f"{spec.spec_hash}).",
                where=self.info.id,
                component=spec.component,
                hint="Remove it first. A changed component gets a new revision and therefore a new name.",
            )
        if workload.is_task:
            return instance.state == "created"
        return not spec.is_completed_by(instance) and (not workload.is_started or instance.state == "exited")

    async def _discard(self, view: WorkloadView, spec: InstanceSpec) -> None:
        """Remove an instance that could not start, so that Kubernetes does not start it unobserved later."""
        # The deployment's rollback removes it too, so the original error matters more than this one.
        with suppress(IarnetError):
            async with self._lock(spec.name):
                self._admit_epoch(view, spec.app, spec.epoch)
                if (workload := view.get(spec.name)) and workload.identity.spec_hash == spec.spec_hash:
                    await self._remove_workload(view, workload)

    async def _remove_workload(self, view: WorkloadView, workload: Workload) -> bool:
        # The controller goes last, so that a retry still waits for the pod before a successor mounts its volumes.
        was_killed = await (stop_task_for_removal if workload.is_task else stop_workload)(view, workload)
        fault_injection.crash_if_fault_armed("kubernetes.controller.stopped")
        if workload.is_task and workload.instance.state == "pending":
            await withdraw_task(view, workload)
        else:
            await self.cluster.delete(workload.controller)
        self._prober.forget(workload.identity.name)
        return was_killed

    def _admit_epoch(self, view: WorkloadView, app: str, epoch: int) -> None:
        """Record the epoch as the application's newest. After a restart, the controllers tell which that is."""
        stored = (workload.identity.epoch for workload in view.list_all(self.cluster.names.selector(app)))
        newest = max((self._epochs.get(app, 0), *stored))
        if epoch < newest:
            raise StaleEpoch(
                f"Epoch {epoch} of {app} was superseded by a newer change (epoch {newest}).",
                where=self.info.id,
                hint=f"Follow the newer change with `iarnet status {app}`.",
            )
        self._epochs[app] = epoch

    def _reset_epoch(self, app: str, epoch: int) -> None:
        """Drop the epoch of a removed application, which may be created again with a low one."""
        if self._epochs.get(app) == epoch:
            del self._epochs[app]

    def _require_workload(self, view: WorkloadView, name: str) -> Workload:
        if (workload := view.get(name)) is None:
            raise NotFound(f"Instance {name} was not found on provider {self.info.id}.", where=self.info.id)
        return workload

    def _validate_spec(self, spec: InstanceSpec) -> None:
        if spec.owner != self._owner:
            raise ProviderRefused(
                f"{spec.name} belongs to {spec.owner}, but provider {self.info.id} runs instances of {self._owner}.",
                where=self.info.id,
                hint="Deploy it from the node that owns it.",
            )
        if spec.resources.gpu_millis and not self.info.capabilities.gpu:
            raise ProviderRefused(
                f"{spec.component} requires a GPU, but no node of {self.info.id} has "
                f"{self.cluster.options.gpu_resource}.",
                where=self.info.id,
                component=spec.component,
                hint="Use a provider with a GPU, or correct the options `gpu_resource` and `tolerations`.",
            )
        if unmapped := sorted(spec.device_needs.counts.keys() - self.cluster.options.device_resources.keys()):
            raise ProviderRefused(
                f"{spec.component} requires a device of the kind {unmapped[0]}, which {self.info.id} does not have.",
                where=self.info.id,
                component=spec.component,
                hint="Use another provider, or name its extended resource in the option `device_resources`.",
            )
        check_supported(spec)

    def _lock(self, name: str) -> asyncio.Lock:
        return self._locks.setdefault(name, asyncio.Lock())
