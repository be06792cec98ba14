"""A debug log can be attached to a bug report."""

import subprocess
from pathlib import Path

from tests.support.node.busybox import application, worker
from tests.support.node.harness import PROGRAMS, run_node


def test_debug_log_has_no_token_value_or_exec_traffic(tmp_path: Path, repositories: Path, docker_url: str) -> None:
    source = application(repositories / "quiet", worker("idle"))
    with run_node(tmp_path / "node", docker_url, IARNET_LOGGING__LEVEL="debug") as node:
        node.ok("deploy", source.url, "--name", "quiet", "--set", "idle.env.WORD=private-value")
        command = [
            str(PROGRAMS / "iarnet"),
            "exec",
            "-a",
            "quiet",
            "-i",
            "idle",
            "sh",
            "-c",
            "echo $WORD # private-command",
        ]
        done = subprocess.run(command, input="", env=node.environment, capture_output=True, text=True, check=True)
        assert done.stdout == "private-value\n"
        assert node.down() == 0
        log = node.log.read_text()
        assert "/api/v1/apps/quiet/deploy" in log
        private = (node.token, "private-value", b"private".hex(" "), "private-command")
        assert [text for text in private if text in log] == []
