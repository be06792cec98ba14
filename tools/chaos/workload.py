"""The workload: simulated users who change applications continuously and record every accepted change."""

import threading
import time
from collections import Counter
from collections.abc import Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any

import httpx

from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from tests.support.node.harness import NodeProcess

CHANGE_TIMEOUT_S = 180.0
"""An accepted change that has not finished by then counts as lost. Requests are retried for as long."""
_RETRY_S = 0.1
# Polling ten times per second would take a quarter of a core from the system under test.
_POLL_S = 0.4
_RUNNING_ACTIONS = ("change", "change", "scale", "scale", "stop", "delete")
_STOPPED_ACTIONS = ("start", "start", "delete")
_NEVER_RAN_ACTIONS = ("change", "delete")
# The last value is large enough for the instances to be created and removed as a batch.
_REPLICAS = (1, 1, 2, 2, 3, 3, MIN_BATCH_SIZE + 3)
# One in this many changes is cancelled, after a random delay that can also hit its last steps or its rollback.
_CANCEL_ONE_IN = 5
_MAX_CANCEL_DELAY_S = 4.0


@dataclass(frozen=True)
class AcceptedChange:
    """An accepted change. `status` is empty if it never finished; `cancelled` means the user requested that."""

    app: str
    verb: str
    run_id: str
    status: str
    error: str = ""
    cancelled: bool = False

    @property
    def has_expected_status(self) -> bool:
        return self.status == "succeeded" or (self.cancelled and self.status == "cancelled")


@dataclass
class ExpectedState:
    """The expected state of an application. Every instance has `marker` in its `WORD` environment variable."""

    replicas: dict[str, int] = field(default_factory=dict)
    marker: str = ""
    is_running: bool = False
    has_run: bool = False
    exists: bool = False

    def instances(self) -> Counter[tuple[str, str]]:
        """Return the expected number of instances for each `(component, marker)`."""
        return Counter({(c, self.marker): n for c, n in self.replicas.items()}) if self.is_running else Counter()

    @property
    def status(self) -> str:
        """The status that the API should report."""
        return "running" if self.is_running else "stopped" if self.exists else "deleted"


class SimulatedUser(threading.Thread):
    """Changes one application repeatedly until `stop_requested` is set, then waits for the current change.

    Accepted changes are appended to `changes`, and an error that ends the thread to `problems`.
    """

    def __init__(
        self,
        node: NodeProcess,
        url: str,
        components: Sequence[str],
        app: str,
        random: Random,
        changes: list[AcceptedChange],
        problems: list[str],
    ) -> None:
        super().__init__(name=app)
        self.app = app
        self.expected = ExpectedState()
        self.changes = changes
        self.problems = problems
        self.stop_requested = threading.Event()
        self._node = node
        self._url = url
        self._components = components
        self._random = random
        self._cancels = True

    def run(self) -> None:
        try:
            while not self.stop_requested.is_set():
                self._perform(self._choose_action())
        except Exception as error:
            self.problems.append(f"{self.app}: {error!r}")

    def deploy_once(self) -> None:
        """Create and deploy the application, in place of running the thread."""
        self._cancels = False
        self._perform("create")

    def _choose_action(self) -> str:
        if not self.expected.exists:
            return "create"
        return self._random.choice(
            _RUNNING_ACTIONS
            if self.expected.is_running
            else _STOPPED_ACTIONS
            if self.expected.has_run
            else _NEVER_RAN_ACTIONS
        )

    def _perform(self, verb: str) -> None:
        path, expected = f"/api/v1/apps/{self.app}", deepcopy(self.expected)
        if verb == "create":
            self._submit("POST", "/api/v1/apps", {"url": self._url, "name": self.app})
            self.expected = ExpectedState(dict.fromkeys(self._components, 1), exists=True)
            self._change("deploy", "POST", f"{path}/deploy", replace(self.expected, is_running=True, has_run=True))
        elif verb == "change":
            # An application that never ran may not have been imported yet.
            fetch = not expected.has_run
            expected.is_running = expected.has_run = True
            expected.marker = f"{self._random.getrandbits(32):08x}"
            overrides = {f"{component}.env.WORD": expected.marker for component in self._components}
            self._change("deploy", "POST", f"{path}/deploy", expected, {"settings": overrides, "fetch": fetch})
        elif verb == "scale":
            component, number = self._random.choice(self._components), self._random.choice(_REPLICAS)
            expected.replicas[component] = number
            self._change("scale", "POST", f"{path}/scale", expected, {"replicas": {component: number}})
        elif verb == "delete":
            self._change("delete", "DELETE", f"{path}?keep_data=false", ExpectedState())
        else:
            expected.is_running = verb == "start"
            self._change(verb, "POST", f"{path}/{verb}", expected)

    def _change(self, cause: str, method: str, path: str, expected: ExpectedState, body: Any = None) -> None:
        """Request a change, sometimes cancel it, and wait for it. If it succeeds, expect the new state."""
        run_id = self._submit(method, path, body, cause)
        cancelled = self._cancels and self._random.randrange(_CANCEL_ONE_IN) == 0 and self._cancel(run_id)
        deployment = self._wait_for_run(run_id)
        status, failure = deployment.get("status", ""), deployment.get("failure") or {}
        self.changes.append(AcceptedChange(self.app, cause, run_id, status, failure.get("message", ""), cancelled))
        if status not in ("cancelled", "failed", "rolled-back"):
            self.expected = expected

    def _cancel(self, run_id: str) -> bool:
        """Cancel the run after a random delay unless it has finished. Return whether the request was sent."""
        time.sleep(_MAX_CANCEL_DELAY_S * self._random.random() ** 3)
        newest = self._newest()
        if (newest.get("run_id"), newest.get("status")) != (run_id, "running"):
            return False
        self._request("POST", f"/api/v1/apps/{self.app}/cancel")
        return True

    def _submit(self, method: str, path: str, body: Any = None, cause: str = "") -> str:
        """Submit a request and return its run ID.

        A request without a response is retried, unless the conflicting run turns out to be the one that it started.
        """
        response_lost = False
        deadline = time.monotonic() + CHANGE_TIMEOUT_S
        while time.monotonic() < deadline:
            response = self._request(method, path, body)
            if response is None or response.status_code >= 500:
                response_lost = True
                time.sleep(_RETRY_S)
            elif response.status_code == 409:
                other = response.json()["where"].rpartition("/")[2]
                if self._wait_for_run(other).get("cause") == cause and response_lost:
                    return str(other)
            elif response.status_code == 404 and cause == "delete" and response_lost:
                return str(self._newest().get("run_id"))
            else:
                assert response.is_success, f"{method} {path}: {response.text}"
                return str(response.json()["run_id"])
        raise AssertionError(f"{method} {path}: not accepted within {CHANGE_TIMEOUT_S:g} s")

    def _wait_for_run(self, run_id: str) -> dict[str, Any]:
        """Wait for the run to finish and return its deployment, or an empty dict on timeout."""
        deadline = time.monotonic() + CHANGE_TIMEOUT_S
        while time.monotonic() < deadline:
            deployment = next((d for d in self._deployments() if d["run_id"] == run_id), None)
            if deployment and deployment["status"] != "running":
                return deployment
            time.sleep(_POLL_S)
        return {}

    def _newest(self) -> dict[str, Any]:
        return next(iter(self._deployments()), {})

    def _deployments(self) -> list[dict[str, Any]]:
        response = self._request("GET", f"/api/v1/apps/{self.app}/deployments?limit=5")
        return response.json()["deployments"] if response and response.is_success else []

    def _request(self, method: str, path: str, body: Any = None) -> httpx.Response | None:
        try:
            return self._node.api(method, path, body)
        except (httpx.TransportError, OSError, ValueError):  # the node is down or still starting
            return None
