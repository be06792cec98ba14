"""The tools of `--allow-writes`. Their docstrings are the descriptions that an assistant reads."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Annotated

from pydantic import Field

from iarnet.cli.client import ApiClient
from iarnet.cli.mcp_server.arguments import DEFAULT_WAIT_S, App, Commit, Number, OnFailure, Settings, WaitSeconds
from iarnet.cli.mcp_server.results import Run
from iarnet.cli.mcp_server.runs import poll_run
from iarnet.cli.rest import schemas
from iarnet.errors import IarnetError


@dataclass(frozen=True)
class WriteTools:
    """Each public method is a tool. `connect` returns the client for one call."""

    connect: Callable[[], ApiClient]

    async def create_app(
        self,
        app: App,
        url: Annotated[str, Field(description="The URL of a Git repository that the node can reach.")],
        ref: Annotated[str, Field(description="A branch, tag or commit. Defaults to the default branch.")] = "",
        subdir: Annotated[str, Field(description="The application's directory in the repository.")] = "",
        wait_s: WaitSeconds = DEFAULT_WAIT_S,
    ) -> Run:
        """Create an application and import its repository. Nothing runs until `deploy_app` is called."""
        body = {"name": app, "url": url, "ref": ref, "subdir": subdir}
        return await self._start_run(lambda client: client.post("apps", body=body), wait_s)

    async def import_app(self, app: App, wait_s: WaitSeconds = DEFAULT_WAIT_S) -> Run:
        """Fetch an application's latest commit, to pass it to `plan_deployment` and `deploy_app`."""
        return await self._start_run(lambda client: client.post("apps", app, "import"), wait_s)

    async def deploy_app(
        self,
        app: App,
        commit: Annotated[
            Commit | None,
            Field(description="An imported commit, such as that of a plan. By default, the latest one is fetched."),
        ] = None,
        settings: Settings = None,
        on_failure: OnFailure = "auto",
        wait_s: WaitSeconds = DEFAULT_WAIT_S,
    ) -> Run:
        """Deploy an application, replacing the instances that changed. `settings` also apply to later deployments."""
        body = {"fetch": commit is None, "commit": commit, "settings": settings or {}, "on_failure": on_failure}
        return await self._start_run(lambda client: client.post("apps", app, "deploy", body=body), wait_s)

    async def roll_back_app(
        self,
        app: App,
        revision: Annotated[Number | None, Field(description="Defaults to the previous successful one.")] = None,
        wait_s: WaitSeconds = DEFAULT_WAIT_S,
    ) -> Run:
        """Deploy an earlier revision of an application. The data in its volumes is not restored."""
        return await self._start_run(
            lambda client: client.post("apps", app, "rollback", body={"revision": revision}), wait_s
        )

    async def _start_run(self, start: Callable[[ApiClient], schemas.RunAccepted], wait_s: int) -> Run:
        client = self.connect()
        run = await asyncio.to_thread(start, client)
        try:
            return await poll_run(client, run["workflow_id"], run["run_id"], wait_s=wait_s)
        except IarnetError as error:
            # Otherwise the assistant would take the change for refused, and start it again.
            error.message += (
                f" The run has started and may continue: call `wait_for_run` with the workflow ID "
                f"{run['workflow_id']} and the run ID {run['run_id']}."
            )
            raise
