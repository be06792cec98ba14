"""Worker Versioning: a run finishes on the version it started on, and new runs start on the leader's.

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
from temporalio.worker import UnsandboxedWorkflowRunner, WorkerDeploymentConfig

from iarnet import __version__
from workers.temporal.auto_upgrade import AutoUpgradeWorkflowRunner

WORKER_DEPLOYMENT_NAME = "iarnet"

_REGISTRATION_TIMEOUT_S = 30.0
_RETRY_INTERVAL_S = 0.1
# The version or its task queue is not registered yet, or another worker changed the deployment concurrently.
_RETRYABLE_STATUSES = (RPCStatusCode.NOT_FOUND, RPCStatusCode.FAILED_PRECONDITION, RPCStatusCode.ABORTED)
_UNVERSIONED_STATUSES = (
    RPCStatusCode.NOT_FOUND,
    RPCStatusCode.UNIMPLEMENTED,
    RPCStatusCode.PERMISSION_DENIED,
    RPCStatusCode.FAILED_PRECONDITION,
)

log = structlog.get_logger()


def workflow_worker_options(build_id: str) -> dict[str, Any]:
    """Return the runner and versioning options of a workflow worker. An empty `build_id` disables versioning.

    The runner has no sandbox (decision 0006).
    """
    if not build_id:
        return {"workflow_runner": UnsandboxedWorkflowRunner(), **unversioned_worker_options()}
    deployment_version = WorkerDeploymentVersion(deployment_name=WORKER_DEPLOYMENT_NAME, build_id=build_id)
    config = WorkerDeploymentConfig(
        version=deployment_version, use_worker_versioning=True, default_versioning_behavior=VersioningBehavior.PINNED
    )
    return {"workflow_runner": AutoUpgradeWorkflowRunner(), "deployment_config": config}


@cache
def unversioned_worker_options() -> dict[str, Any]:
    """Return the options of a worker that does not use versioning."""
    # The default build ID hashes every loaded module, which takes 0.2 s, or 3 s without cached bytecode.
    return {"build_id": __version__}


async def is_versioned(client: Client) -> bool:
    """Return whether a worker with a build ID has used the namespace. A server may lack or deny the feature."""
    try:
        await _describe_deployment(client)
    except RPCError as error:
        if error.status not in _UNVERSIONED_STATUSES:
            raise
        return False
    return True


async def set_current_worker_version(client: Client, build_id: str) -> None:
    """Send new runs to this build, whose workers must already be polling, or with "" to workers without a build ID.

    Only the leader runs workers, so its build is current even if it is not the newest.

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


async def _describe_deployment(client: Client) -> DescribeWorkerDeploymentResponse:
    request = DescribeWorkerDeploymentRequest(namespace=client.namespace, deployment_name=WORKER_DEPLOYMENT_NAME)
    return await client.workflow_service.describe_worker_deployment(request)


async def _try_set_current(client: Client, build_id: str) -> None:
    found = await _describe_deployment(client)
    current: VersionMessage = found.worker_deployment_info.routing_config.current_deployment_version
    if current.build_id == build_id:
        return
    await client.workflow_service.set_worker_deployment_current_version(
        SetWorkerDeploymentCurrentVersionRequest(
            namespace=client.namespace,
            deployment_name=WORKER_DEPLOYMENT_NAME,
            build_id=build_id,
            conflict_token=found.conflict_token,
            identity=client.identity,
        )
    )
    log.info("build set as the current version", build=build_id, before=current.build_id)
