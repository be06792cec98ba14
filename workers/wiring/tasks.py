"""Wiring of `iarnet.tasks`."""

from functools import partial

from activities.jobs import JobActivities
from activities.machines import ensure_machine_workflow
from activities.task_outputs import TaskOutputActivities
from activities.tasks import TaskActivities
from iarnet.data.backups.checkpoints import CheckpointStore
from iarnet.data.volumes.copies import VolumeCopies
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.data.volumes.own_volumes import OwnVolumeKeeper
from iarnet.tasks.claim_controller import ClaimController
from iarnet.tasks.jobs.service import JobService
from iarnet.tasks.pool_scaler import PoolScaler
from iarnet.tasks.port_forwarder import ClaimPortForwarder
from iarnet.tasks.runner import TaskRunner
from workers.adapters.jobs import create_job_controller
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_tasks(node: NodeAdapters) -> Wiring:
    """Wire tasks, claims, scheduled jobs and the growth of pools."""
    settings, service, dispatcher = node.settings, node.tasks, node.tasks.dispatcher
    helpers = VolumeHelpers(node.store, node.providers, node.builder, node.owner, settings.volumes.helper_image)
    # Copies go before the storage guard stops any workload.
    min_free_bytes = 2 * settings.system_reserve.storage_bytes
    copies = VolumeCopies(
        store=node.store, helpers=helpers, policy=service.policy, clock=node.clock, min_free_bytes=min_free_bytes
    )
    keeper = OwnVolumeKeeper(
        store=node.store,
        providers=node.providers,
        helpers=helpers,
        checkpoints=CheckpointStore(store=node.store, targets=node.backup_targets, owner=node.owner),
        files=service.files,
        janitor=service.janitor,
        policy=service.policy,
        clock=node.clock,
    )
    runner = TaskRunner(
        node.store,
        node.providers,
        node.builder,
        node.secrets,
        dispatcher,
        service.janitor,
        service.policy,
        node.clock,
        node.firewall.prepare_start,
        keeper=keeper,
        copies=copies,
        builds=service.builds,
    )
    tasks, jobs = TaskActivities(service, runner), JobService(service, node.control.standby.require_majority)
    forwarder = ClaimPortForwarder(
        node.store.tasks,
        node.providers,
        node.clock,
        node=settings.node_name,
        publish_address=settings.docker.publish_address,
    )
    claims = ClaimController(service, forwarder)
    schedules = create_job_controller(jobs, node.client)
    ticks = JobActivities(jobs)
    outputs = TaskOutputActivities(runner.outputs)
    scaler = PoolScaler(node.store, dispatcher, partial(ensure_machine_workflow, node.client), node.clock)
    return Wiring(
        shared=[
            tasks.submit_task,
            tasks.submit_claim,
            tasks.stop_task,
            ticks.start_due_runs,
            outputs.request_collection,
        ],
        watches=[
            tasks.prepare_task_attempt,
            tasks.run_task_attempt,
            tasks.collect_task_attempt,
            outputs.repeat_collection,
        ],
        builds=[tasks.build_task_image],
        peer_methods=[node.machines.register],
        controllers={
            "recovered": [
                *dispatcher.controllers,
                service.controller,
                claims.controller,
                copies.controller,
                keeper.controller,
                schedules,
                scaler.controller,
            ]
        },
    )
