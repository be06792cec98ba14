"""Temporal's CLI as an administrator uses it: with the profile that `iarnet node temporal setup` writes."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from tests.support.node.command_line import CommandResult, run_cli
from tests.support.node.harness import PROGRAMS


@dataclass(frozen=True)
class Workstation:
    """A home directory without any of the node's files."""

    home: Path

    @property
    def profiles(self) -> Path:
        return self.home / ".config" / "temporalio" / "temporal.toml"

    @property
    def environment(self) -> dict[str, str]:
        return {"HOME": str(self.home), "PATH": os.environ["PATH"], "NO_COLOR": "1"}

    def iarnet(self, *words: str) -> CommandResult:
        return run_cli(words, self.environment, self.home, 120)

    def set_up(self, url: str, token: str) -> None:
        done = self.iarnet("--server", url, "--token", token, "node", "temporal", "setup")
        assert done.code == 0, done.err

    def run(self, program: str, *words: str, stdin: str = "") -> CommandResult:
        done = subprocess.run(
            [PROGRAMS / program, *words],
            env=self.environment,
            cwd=self.home,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        return CommandResult(done.returncode, done.stdout, done.stderr)

    def temporal(self, *words: str) -> CommandResult:
        done = self.run("temporal", *words)
        assert done.code == 0, done.out + done.err
        return done

    def read_refusal(self, *words: str) -> str:
        done = self.run("temporal", *words)
        assert done.code != 0, done.out
        return done.err
