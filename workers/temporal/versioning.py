"""Worker Versioning: a run finishes on the version it started on, and new runs start on the newest.

Watches never finish, so they upgrade automatically instead. See https://docs.temporal.io/worker-versioning.
"""

import asyncio
from functools import cache
from typing import Any

import structlog
from temporalio.api.deployment.v1 import WorkerDeploymentVersion as VersionMessage
from temporalio.api.workflowservice.v1 import (
    DescribeWorkerDeploymentRequest,
    DescribeWorkerDeploymentResponse,
    SetWorkerDeploymentCurrentVersionRequest,
)
from temporalio.client import Client
from temporalio.common import VersioningBehavior, WorkerDeploymentVersion
from temporalio.service import RPCError, RPCStatusCode
from temporalio.worker import WorkerDeploymentConfig

from iarnet import __version__
from workers.sandbox import create_workflow_runner
from workers.temporal.auto_upgrade import AutoUpgradeWorkflowRunner

WORKER_DEPLOYMENT_NAME = "iarnet"

_REGISTRATION_TIMEOUT_S = 30.0
_RETRY_INTERVAL_S = 0.1
# The version or its task queue is not registered yet, or another worker changed the deployment concurrently.
_RETRYABLE_STATUSES = (RPCStatusCode.NOT_FOUND, RPCStatusCode.FAILED_PRECONDITION, RPCStatusCode.ABORTED)

log = structlog.get_logger()


def workflow_worker_options(build_id: str) -> dict[str, Any]:
    """Return the runner and versioning options of a workflow worker. An empty `build_id` disables versioning."""
    if not build_id:
        return {"workflow_runner": create_workflow_runner(), **unversioned_worker_options()}
    deployment_version = WorkerDeploymentVersion(deployment_name=WORKER_DEPLOYMENT_NAME, build_id=build_id)
    config = WorkerDeploymentConfig(
        version=deployment_version, use_worker_versioning=True, default_versioning_behavior=VersioningBehavior.PINNED
    )
    return {"workflow_runner": create_workflow_runner(AutoUpgradeWorkflowRunner), "deployment_config": config}


@cache
def unversioned_worker_options() -> dict[str, Any]:
    """Return the options of a worker that does not use versioning."""
    # The default build ID hashes every loaded module, which takes 0.2 s, or 3 s without cached bytecode.
    return {"build_id": __version__}


async def set_current_worker_version(client: Client, build_id: str) -> bool:
    """Make this build the current version for new runs, or return False if a newer one is current.

    The build's workers must already be polling.

    Raises:
        RPCError: The request failed, or the server does not know the workers after 30 s.
    """
    deadline = asyncio.get_running_loop().time() + _REGISTRATION_TIMEOUT_S
    while True:
        try:
            return await _try_set_current(client, build_id)
        except RPCError as error:
            if error.status not in _RETRYABLE_STATUSES or asyncio.get_running_loop().time() > deadline:
                raise
        await asyncio.sleep(_RETRY_INTERVAL_S)


async def _try_set_current(client: Client, build_id: str) -> bool:
    service = client.workflow_service
    found: DescribeWorkerDeploymentResponse = await service.describe_worker_deployment(
        DescribeWorkerDeploymentRequest(namespace=client.namespace, deployment_name=WORKER_DEPLOYMENT_NAME)
    )
    current: VersionMessage = found.worker_deployment_info.routing_config.current_deployment_version
    if current.build_id and _parse_version(current.build_id) >= _parse_version(build_id):
        if current.build_id != build_id:
            log.info("a newer build is the current version", build=build_id, current=current.build_id)
        return current.build_id == build_id
    await service.set_worker_deployment_current_version(
        SetWorkerDeploymentCurrentVersionRequest(
            namespace=client.namespace,
            deployment_name=WORKER_DEPLOYMENT_NAME,
            build_id=build_id,
            conflict_token=found.conflict_token,
            identity=client.identity,
        )
    )
    log.info("build set as the current version", build=build_id, before=current.build_id)
    return True


def _parse_version(build_id: str) -> tuple[int, ...]:
    return tuple(map(int, build_id.split(".")))
