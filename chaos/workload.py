"""People who change applications without end, and remember what was promised to them."""

import threading
import time
from collections import Counter
from copy import deepcopy
from dataclasses import dataclass, field
from random import Random
from typing import Any

import httpx

from iarnet.planning.batches import MANY
from tests.e2e.harness import NodeProcess

COMPONENTS = ("front", "back")
WITHIN_S = 180.0
"""A change that was accepted and has not ended by then counts as lost; so long is asked without an answer."""
_AGAIN_S = 0.1
# To ask ten times a second would take a quarter of a core from what is waited for.
_LOOK_S = 0.4
_RUNS = ("change", "change", "scale", "scale", "stop", "delete")
_STOPPED = ("start", "start", "delete")
_NEVER_RAN = ("change", "delete")
# The last are so many that they come and go as a batch.
_REPLICAS = (1, 1, 2, 2, 3, 3, MANY + 3)
# Of so many changes one is cancelled, so soon: also when it is nearly done, or is being undone already.
_CANCELLED = 5
_MIND_CHANGES_S = 4.0


@dataclass(frozen=True)
class Promise:
    """A change that was accepted, and how it ended; empty: it never did. `cancelled`: somebody asked for that."""

    app: str
    verb: str
    run_id: str
    status: str
    why: str = ""
    cancelled: bool = False

    @property
    def is_kept(self) -> bool:
        return self.status == "succeeded" or (self.cancelled and self.status == "cancelled")


@dataclass
class Wanted:
    """`word` is in the environment of every instance."""

    replicas: dict[str, int] = field(default_factory=lambda: dict.fromkeys(COMPONENTS, 1))
    word: str = ""
    runs: bool = False
    ran: bool = False
    exists: bool = False

    def instances(self) -> Counter[tuple[str, str]]:
        """Component and word, as many times as there should be instances."""
        return Counter({(c, self.word): n for c, n in self.replicas.items()}) if self.runs else Counter()

    @property
    def status(self) -> str:
        """What the API says of it."""
        return "running" if self.runs else "stopped" if self.exists else "gone"


class Person(threading.Thread):
    """Does one thing after the other with an app, until told to stop: what was begun then is waited for.

    What it was promised it adds to `promises`, and what made it give up to `problems`.
    """

    def __init__(
        self, node: NodeProcess, url: str, app: str, random: Random, promises: list[Promise], problems: list[str]
    ) -> None:
        super().__init__(name=app)
        self.app = app
        self.wanted = Wanted()
        self.promises = promises
        self.problems = problems
        self.told = threading.Event()
        self._node = node
        self._url = url
        self._random = random

    def run(self) -> None:
        try:
            while not self.told.is_set():
                self._do(self._choice())
        except Exception as error:
            self.problems.append(f"{self.app}: {error!r}")

    def _choice(self) -> str:
        if not self.wanted.exists:
            return "create"
        return self._random.choice(_RUNS if self.wanted.runs else _STOPPED if self.wanted.ran else _NEVER_RAN)

    def _do(self, verb: str) -> None:
        path, wanted = f"/api/v1/apps/{self.app}", deepcopy(self.wanted)
        if verb == "create":
            self._ask("POST", "/api/v1/apps", {"url": self._url, "name": self.app})
            self.wanted = Wanted(exists=True)
            self._change("deploy", "POST", f"{path}/deploy", Wanted(runs=True, ran=True, exists=True))
        elif verb == "change":
            # One that never ran may not be imported yet.
            fetch = not wanted.ran
            wanted.runs = wanted.ran = True
            wanted.word = f"{self._random.getrandbits(32):08x}"
            settings = {f"{component}.env.WORD": wanted.word for component in COMPONENTS}
            self._change("deploy", "POST", f"{path}/deploy", wanted, {"settings": settings, "fetch": fetch})
        elif verb == "scale":
            component, number = self._random.choice(COMPONENTS), self._random.choice(_REPLICAS)
            wanted.replicas[component] = number
            self._change("scale", "POST", f"{path}/scale", wanted, {"replicas": {component: number}})
        elif verb == "delete":
            self._change("delete", "DELETE", f"{path}?keep_data=false", Wanted())
        else:
            wanted.runs = verb == "start"
            self._change(verb, "POST", f"{path}/{verb}", wanted)

    def _change(self, cause: str, method: str, path: str, wanted: Wanted, body: Any = None) -> None:
        """Ask for it, sometimes take that back, and wait for its end. Then all is as `wanted`, or as it was."""
        run_id = self._ask(method, path, body, cause)
        cancelled = self._random.randrange(_CANCELLED) == 0 and self._cancel(run_id)
        ended = self._end(run_id)
        status, failure = ended.get("status", ""), ended.get("failure") or {}
        self.promises.append(Promise(self.app, cause, run_id, status, failure.get("message", ""), cancelled))
        if status != "cancelled":
            self.wanted = wanted

    def _cancel(self, run_id: str) -> bool:
        """Unless it has ended by then; whether that was asked for."""
        time.sleep(_MIND_CHANGES_S * self._random.random() ** 3)
        newest = self._newest()
        if (newest.get("run_id"), newest.get("status")) != (run_id, "running"):
            return False
        self._answer("POST", f"/api/v1/apps/{self.app}/cancel")
        return True

    def _ask(self, method: str, path: str, body: Any = None, cause: str = "") -> str:
        """The run. Without an answer it is asked again, unless what then runs already is what was asked for."""
        unanswered = False
        deadline = time.monotonic() + WITHIN_S
        while time.monotonic() < deadline:
            answer = self._answer(method, path, body)
            if answer is None or answer.status_code >= 500:
                unanswered = True
                time.sleep(_AGAIN_S)
            elif answer.status_code == 409:
                other = answer.json()["where"].rpartition("/")[2]
                if self._end(other).get("cause") == cause and unanswered:
                    return str(other)
            elif answer.status_code == 404 and cause == "delete" and unanswered:
                return str(self._newest().get("run_id"))
            else:
                assert answer.is_success, f"{method} {path}: {answer.text}"
                return str(answer.json()["run_id"])
        raise AssertionError(f"{method} {path}: not taken within {WITHIN_S:g} s")

    def _end(self, run_id: str) -> dict[str, Any]:
        """The deployment, once it has ended; nothing when that takes too long."""
        deadline = time.monotonic() + WITHIN_S
        while time.monotonic() < deadline:
            found = next((d for d in self._deployments() if d["run_id"] == run_id), None)
            if found and found["status"] != "running":
                return found
            time.sleep(_LOOK_S)
        return {}

    def _newest(self) -> dict[str, Any]:
        return next(iter(self._deployments()), {})

    def _deployments(self) -> list[dict[str, Any]]:
        answer = self._answer("GET", f"/api/v1/apps/{self.app}/deployments?limit=5")
        return answer.json()["deployments"] if answer and answer.is_success else []

    def _answer(self, method: str, path: str, body: Any = None) -> httpx.Response | None:
        try:
            return self._node.api(method, path, body)
        except (httpx.TransportError, OSError, ValueError):  # it is down, or not yet up
            return None
