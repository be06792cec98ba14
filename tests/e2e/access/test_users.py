"""A user's commands end when the user is removed."""

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

from iarnet.cli.exit_codes import EXIT_REJECTED
from tests.support.node.busybox import application, worker
from tests.support.node.harness import NodeProcess
from tests.support.users import PASSWORD, add_user_over_http

APP = "revoked-streams"


def test_removal_ends_exec_and_followed_logs(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / APP, worker("idle"))
    running.ok("deploy", source.url, "--name", APP)
    token = add_user_over_http(running.url, running.token, "leaver", "viewer", permissions=["app.exec"])
    script = "echo started | tee /proc/1/fd/1; sleep 1000"
    commands = (("exec", "-a", APP, "idle", "--", "sh", "-c", script), ("logs", APP, "--follow"))
    with ExitStack() as stack:
        stack.callback(running.ok, "apps", "rm", APP, "--yes")
        processes = []
        for command in commands:
            process = subprocess.Popen(
                [sys.executable, "-m", "iarnet", *command],
                env=running.environment | {"IARNET_TOKEN": token},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                text=True,
            )
            processes.append(stack.enter_context(process))
            stack.callback(process.kill)
            assert process.stdout
            assert any("started" in line for line in process.stdout), process.communicate()
        running.ok("admin", "users", "rm", "leaver", "--yes")
        for process in processes:
            _, error = process.communicate(timeout=120)
            assert (process.returncode, "revoked" in error) == (EXIT_REJECTED, True), error
    assert [secret for secret in (token, PASSWORD) if secret in running.log.read_text(errors="replace")] == []
