"""Fault injection: named points between a side effect and its record, at which tests crash the process.

Faults are disabled unless the node is started with `IARNET_FAULTS` set to a directory. A file there with a point's
name arms that point. The first process to reach it deletes the file and kills itself with SIGKILL, so the next
process passes. Workflows have no fault points, because they have no side effects.
"""

import os
import signal
from pathlib import Path
from types import MappingProxyType

FAULT_POINTS = MappingProxyType(
    {
        # Node startup.
        "temporal.started": "embedded Temporal started but not recorded",
        "envoy.started": "Envoy started but not recorded",
        # Accepting a request.
        "app.created": "app stored, import not started",
        "run.started": "workflow started, client not notified",
        "deployment.begun": "deployment recorded, event not written",
        "provider.registered": "provider registered but not watched",
        # Import and analysis.
        "source.fetched": "commit fetched but not recorded",
        "import_source.done": "commit recorded, activity not completed",
        "analyze_source.done": "analysis recorded, activity not completed",
        # Planning.
        "secret.generated": "secret generated, plan not created",
        "port.claimed": "host port claimed, plan not recorded",
        "capacity.reserved": "capacity reserved, revision not recorded",
        "revision.saved": "revision recorded, plan not recorded",
        "prepare_change.done": "plan recorded, activity not completed",
        "ensure_watch.done": "health watch started, activity not completed",
        # Creating resources.
        "image.built": "image built, build log not saved",
        "build_image.done": "image built and build log saved, activity not completed",
        "network.created": "network created, services not recorded",
        "serve_app.done": "gateway listening, activity not completed",
        "instance.intended": "instance intent and lease recorded, provider not called",
        "volume.created": "volume created, container not created",
        "container.created": "container created but not started",
        "container.started": "container started but not recorded",
        "instance.recorded": "container recorded, readiness not awaited",
        "instance.ready": "instance ready but not receiving traffic",
        "deploy_instance.done": "instance receiving traffic, activity not completed",
        "execute_batch.done": "batch executed, activity not completed",
        # Creating and removing resources in a cluster.
        "kubernetes.namespace.created": "namespace created, claims not created",
        "kubernetes.claim.created": "claim created, controller not created",
        "kubernetes.controller.created": "controller created without a pod, its Secret not written",
        "kubernetes.secret.applied": "Secret and ConfigMap written, controller not started",
        "kubernetes.controller.started": "controller started but not recorded",
        "kubernetes.inputs.copied": "inputs extracted in a pod, which is not yet allowed to start",
        "kubernetes.controller.stopped": "pod stopped, controller not deleted",
        "kubernetes.claim.removed": "claim deleted, namespace not deleted",
        # Removing resources.
        "instance.drained": "instance drained but still running",
        "container.stopped": "container stopped but not removed",
        "container.removed": "container removed, record not deleted",
        "remove_instance.done": "instance and record removed, activity not completed",
        "services.closed": "gateway listeners closed, network not removed",
        "network.removed": "network removed, volumes not removed",
        "volume.removed": "volume removed, provider cleanup not finished",
        "release_provider.done": "provider cleanup finished, activity not completed",
        "sources.deleted": "sources deleted, images not deleted",
        "images.deleted": "images deleted, secrets not deleted",
        "delete_source.done": "sources, images and secrets deleted, activity not completed",
        # Finishing a change.
        "deployment.finished": "deployment finished, app not updated",
        "revision.running": "new revision recorded, surplus reservations not released",
        "app.deleted": "app deleted, activity not completed",
        "finish_change.done": "change recorded, activity not completed",
        # Self-healing.
        "instance.suspended": "exited instance suspended but not restarted",
        "instance.restarted": "instance restarted, readiness not awaited",
        "restart_instance.done": "restarted instance receiving traffic, activity not completed",
        "start_change.done": "healing change started, activity not completed",
        # Running a task.
        "volume-copy.transferring": "part of a named volume sent to its cached copy",
        "task.assigned": "attempt and lease stored, workflow not notified",
        "task.preempted": "victims marked, none of them stopped",
        "task.started": "instance started, task not marked as running",
        "task.staged": "inputs of a task staged, instance not deployed",
        "task.collecting": "half of an archive of files received",
        "task.collected": "outputs of a task stored, but not recorded in the task",
        "task.decided": "outcome stored, instance not removed",
        "task.removed": "instance removed, lease not released",
        # Creating and destroying a cloud machine.
        "machine.recorded": "machine recorded in its pool, workflow not started",
        "machine.requested": "request recorded, vendor not called",
        "machine.created": "instance created but not recorded",
        "machine.installed": "Docker installed, provider not registered",
        "machine.registered": "provider registered, machine not ready",
        "machine.drained": "machine cordoned and empty, provider not removed",
        "machine.released": "provider removed, instance not destroyed",
        "machine.destroyed": "instance destroyed, record not deleted",
        # Copying volumes.
        "helper.started": "volume helper running, but not used yet",
        "move.opened": "move recorded, deployment not begun",
        "move.claimed": "target claimed, its volumes not created",
        "move.transferring": "part of a pass transferred",
        "move.copied": "volumes copied while in use, components not stopped",
        "move.synchronized": "rest copied, not verified",
        "move.verified": "copy verified, not switched",
        "move.switched": "data switched to the target, components not started",
        "move.cleaned": "helpers removed, move not finished",
        # Binding a resource, and rotating its password.
        "binding.copied": "data copied to the resource, clients still stopped",
        "binding.password_set": "the server has the next password, the secret has the previous one",
        # Alerts.
        "alert.queued": "alert and its notifications stored, nothing sent",
        "alert.sent": "notification accepted by its receiver, but still queued",
        # Backing up and restoring.
        "backup.paused": "instances stopped for a backup or a restore, activity not completed",
        "backup.frozen": "writers frozen for a backup, changes not copied",
        "backup.written": "snapshot stored, but not recorded in its backup",
        "backup.scratch-started": "scratch instance healthy, dump not loaded",
        "backup.recreated": "missing application recorded from a manifest, not marked as stopped",
        "backup.replaced": "volume overwritten with the restored data, instances not started",
        # Deploying on push.
        "push.started": "deployment started, its delivery still pending",
        # Applying iarnet.yaml.
        "setting.stored": "a setting of iarnet.yaml stored, the following ones not",
        # Creating and deleting a preview.
        "preview.databases_created": "resources of a preview stored but not deployed",
        "preview.expired": "preview marked for deletion, its deletion not started",
        # Rolling out a revision.
        "rollout.activated": "first step of a rollout stored, deployment not finished",
        "rollout.advanced": "next step or outcome of a rollout stored, but not applied by the gateway",
        # Issuing certificates.
        "key.stored": "private key stored, certificate not stored",
        "certificate.recorded": "certificate stored but not served by the gateway",
    }
)
"""Each fault point, with the state that a crash there leaves behind."""

# Module state, so that a fault point anywhere in the code needs nothing but its name.
_directory: Path | None = None


def enable_fault_injection(directory: str) -> None:
    """Make this process look for armed fault points in a directory. An empty string disables faults."""
    global _directory
    _directory = Path(directory) if directory else None


def crash_if_fault_armed(point: str) -> None:
    """Kill this process if the fault point is armed."""
    if _directory is not None and point in FAULT_POINTS:
        _consume_and_crash(_directory / point)


def _consume_and_crash(file: Path) -> None:
    try:
        file.unlink()
    except FileNotFoundError:
        return
    os.kill(os.getpid(), signal.SIGKILL)
