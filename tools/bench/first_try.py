"""`python -m tools.bench.first_try OUTPUT FILE...`: deploy applications without settings, and use them.

Each FILE, `NAME.yaml`, has the steps of a user of the Git repository `NAME` beside it; see `README.md`. The node is
the one that `iarnet` selects, and it must accept `file:` URLs. Every attempt appends one JSON line to OUTPUT. An
application that works is deleted. One that does not is kept, for inspection and for `--start`.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml
from pydantic import BaseModel, ConfigDict, Field

from tools.bench.user_steps import Step, StepError, User, substitute

_IARNET = str(Path(sys.executable).with_name("iarnet"))
_OUTPUT_CHARS = 12_000


class Scenario(BaseModel):
    """What the user of one application does."""

    model_config = ConfigDict(frozen=True, extra="forbid")

    create: tuple[Step, ...] = Field(min_length=1)
    read: tuple[Step, ...] = Field(min_length=1)
    change: str
    component: str = ""
    ignore_assets: tuple[str, ...] = ()
    remedies: tuple[tuple[str, ...], ...] = ()


def main() -> None:
    """Try each application, print one line for each attempt, and exit with 1 unless all work in the end."""
    parser = argparse.ArgumentParser(prog="python -m tools.bench.first_try", description=__doc__)
    parser.add_argument("output", type=Path, metavar="OUTPUT")
    parser.add_argument("files", type=Path, nargs="+", metavar="FILE")
    parser.add_argument(
        "--start",
        choices=("deploy", "steps", "remedies"),
        default="deploy",
        help="continue with a kept application: repeat only the steps, or apply the remedies first",
    )
    parser.add_argument("--timeout", type=float, default=900, help="seconds allowed for one command")
    args = parser.parse_args()
    trials = [
        Trial(file.resolve().with_suffix(""), Scenario.model_validate(yaml.safe_load(file.read_text())), args.timeout)
        for file in args.files
    ]
    works = {}
    for trial in trials:
        for result in trial.run(args.start):
            with args.output.open("a") as output:
                output.write(json.dumps(result) + "\n")
            outcome = result["failure"] or "works"
            print(
                f"{trial.app} ({result['start']}, {result['seconds']} s): {result['reported']}; {outcome}", flush=True
            )
            works[trial.app] = not result["failure"]
    sys.exit(0 if all(works.values()) else 1)


@dataclass(frozen=True)
class Trial:
    """The attempts with one repository. Changes are committed to a clone, so the repository stays as it is."""

    repository: Path
    scenario: Scenario
    timeout_s: float

    @property
    def app(self) -> str:
        """The application's name, which is the same in every run, so that builds reuse their caches."""
        return re.sub("[^a-z0-9]+", "-", self.repository.name.lower())[:30].strip("-")

    @property
    def _clone(self) -> Path:
        return self.repository.parent / ".clones" / self.repository.name

    def run(self, start: str) -> Iterator[dict[str, Any]]:
        """Yield the result of an attempt, and if the first try fails, that of another one after the remedies."""
        result = self._attempt(start)
        yield result
        if result["failure"] and start == "deploy" and self.scenario.remedies:
            result = self._attempt("remedies")
            yield result
        if not result["failure"]:
            self._delete()

    def _attempt(self, start: str) -> dict[str, Any]:
        began = time.monotonic()
        commands: list[dict[str, Any]] = []
        result: dict[str, Any] = {"repository": self.repository.name, "start": start, "commands": commands}
        result |= {"reported": "failure", "failure": None}
        try:
            for argv in self._prepare(start):
                self._run_recorded(argv, commands)
            view = self._load_view()
            result |= {key: view.get(key) for key in ("addresses", "warnings", "problems")}
            result["reported"] = classify_report(view, [command["output"] for command in commands])
            self._use(view, commands)
        except StepError as error:
            result["failure"] = str(error)
        result["logs"] = self._run("iarnet", "logs", "-a", self.app)[1][-_OUTPUT_CHARS:]
        return result | {"seconds": round(time.monotonic() - began)}

    def _prepare(self, start: str) -> list[list[str]]:
        """Return the commands that precede the user's steps. A first try begins with a new clone and no data."""
        if start == "remedies":
            return list(substitute(self.scenario.remedies, {"app": self.app}))
        if start == "steps":
            return []
        shutil.rmtree(self._clone, ignore_errors=True)
        subprocess.run(["git", "clone", "--quiet", self.repository, self._clone], check=True)
        self._delete()
        return [["iarnet", "deploy", self._clone.as_uri(), "--name", self.app]]

    def _use(self, view: dict[str, Any], commands: list[dict[str, Any]]) -> None:
        user = User(self._list_addresses(view), self._exec)
        _follow(user, self.scenario.create, "create")
        _follow(user, self.scenario.read, "read")
        with (self._clone / self.scenario.change).open("a") as source:
            source.write("\n")
        identity = ("-c", "user.name=Benchmark", "-c", "user.email=benchmark@example.com")
        self._run_recorded(["git", *identity, "commit", "--quiet", "--all", "--message", "Add a line"], commands)
        self._run_recorded(["iarnet", "deploy", self.app], commands)
        user.addresses = self._list_addresses(self._load_view())
        _follow(user, self.scenario.read, "read after the commit")
        ignored = self.scenario.ignore_assets
        if broken := {path: answer for path, answer in user.broken_assets.items() if not path.startswith(ignored)}:
            raise StepError(f"assets do not load: {broken}")

    def _list_addresses(self, view: dict[str, Any]) -> dict[str, str]:
        """Return the HTTP addresses, with that of the scenario's component first."""
        found = sorted(view["addresses"].items(), key=lambda item: item[0] != self.scenario.component)
        return {component: url for component, url in found if url.startswith("http")}

    def _load_view(self) -> dict[str, Any]:
        argv = [_IARNET, "--json", "status", "-a", self.app]
        done = subprocess.run(argv, capture_output=True, text=True, timeout=self.timeout_s, check=False)
        if "addresses" not in (view := json.loads(done.stdout or "{}")):
            raise StepError(f"no status: {done.stdout}{done.stderr}")
        return dict(view)

    def _exec(self, component: str, command: Sequence[str]) -> tuple[int | None, str]:
        return self._run("iarnet", "exec", "-a", self.app, component, *command)

    def _delete(self) -> None:
        self._run("iarnet", "apps", "rm", self.app, "--yes", "--delete-data")

    def _run_recorded(self, argv: list[str], commands: list[dict[str, Any]]) -> None:
        status, output = self._run(*argv)
        commands.append({"argv": argv, "exit_status": status, "output": output[-_OUTPUT_CHARS:]})
        if status != 0:
            raise StepError(f"`{' '.join(argv)}` exited with {status}")

    def _run(self, program: str, *words: str) -> tuple[int | None, str]:
        """Run a command in the clone, and return its exit status, or None after a timeout, and its output."""
        argv = [_IARNET if program == "iarnet" else program, *words]
        with tempfile.TemporaryFile("w+", errors="replace") as log:
            try:
                status = subprocess.call(
                    argv, cwd=self._clone, stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=self.timeout_s
                )
            except subprocess.TimeoutExpired:
                status = None
            log.seek(0)
            return status, log.read()


def classify_report(view: dict[str, Any], outputs: Sequence[str]) -> str:
    """Return what a deployment that succeeded told its user: `problems`, `warnings` or `success`.

    A warning counts only if it was printed.
    """
    if view.get("problems"):
        return "problems"
    return "warnings" if any(re.search(r"^\s*warning:", output, re.MULTILINE) for output in outputs) else "success"


def _follow(user: User, steps: Sequence[Step], phase: str) -> None:
    try:
        user.follow(steps)
    except StepError as error:
        raise StepError(f"{phase}, {error}") from error


if __name__ == "__main__":
    main()
