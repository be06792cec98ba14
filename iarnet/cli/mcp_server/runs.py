"""Waiting for the imports and deployments that tools start."""

import asyncio
import time

from iarnet.cli.client import ApiClient
from iarnet.cli.mcp_server.results import Run
from iarnet.cli.rest import schemas
from iarnet.errors import Cancelled, IarnetError, error_from_details

_POLL_INTERVAL_S = 1.0


async def poll_run(client: ApiClient, workflow_id: str, run_id: str, *, wait_s: int) -> Run:
    """Return a run once it has succeeded, or as it stands after `wait_s` seconds.

    Raises:
        RunFailed: The run has failed or was cancelled.
        IarnetError: Its progress could not be read.
    """
    deadline = time.monotonic() + wait_s
    while (progress := await asyncio.to_thread(lambda: client.get("runs", workflow_id, run_id)))[
        "status"
    ] == "running":
        if time.monotonic() >= deadline:
            break
        await asyncio.sleep(_POLL_INTERVAL_S)
    if progress["status"] not in ("running", "succeeded"):
        raise _create_run_error(progress)
    if progress["status"] == "succeeded" and workflow_id.startswith("import."):
        progress["commit"] = await asyncio.to_thread(_read_imported_commit, client, workflow_id, run_id)
    return Run.model_validate(progress | {"workflow_id": workflow_id, "run_id": run_id})


class RunFailed(Exception):
    """A run has ended with `error`, as opposed to a request that failed while the run may continue."""

    def __init__(self, error: IarnetError) -> None:
        super().__init__(error.message)
        self.error = error


def _create_run_error(progress: schemas.DeploymentProgress) -> RunFailed:
    if progress["failure"]:
        return RunFailed(error_from_details(progress["failure"]))
    kind = Cancelled if progress["status"] == "cancelled" else IarnetError
    message = f"The run ended with status {progress['status']}."
    return RunFailed(kind(message, where=progress["app"], hint="Check the current state with `get_app`."))


def _read_imported_commit(client: ApiClient, workflow_id: str, run_id: str) -> str:
    """Read the commit from the run's result, which only the stream of its events carries."""
    for event in client.follow("runs", workflow_id, run_id, "events"):
        if event["event"] == "done" and (result := event["data"]["result"]) and "commit" in result:
            return result["commit"]
    return ""
