"""Generated signing keys, and the prompts for required variables."""

import os
import pty
import re
import shlex
import subprocess
from contextlib import suppress
from pathlib import Path

import httpx

from tests.support.node.harness import PROGRAMS, NodeProcess
from tests.support.node.repository import repository
from tests.support.providers.docker_engine import IMAGE


def render_service(name: str, page: str, field: str) -> str:
    return (
        f"  {name}:\n    image: {IMAGE}\n    init: true\n    ports: ['8000']\n    {field}\n"
        f"    command: sh -c 'echo {page} > /tmp/index.html; exec httpd -f -p 8000 -h /tmp'\n"
    )


def run_in_terminal(node: NodeProcess, *words: str, answers: dict[str, str]) -> str:
    """Run the client in a terminal, type each answer when its prompt appears, and return the output."""
    (keyboard, terminal), output, pending = pty.openpty(), "", dict(answers)
    argv, environment = ["setsid", "--ctty", "--wait", str(PROGRAMS / "iarnet"), *words], {"TERM": "dumb"}
    with subprocess.Popen(
        argv, env=node.environment | environment, stdin=terminal, stdout=terminal, stderr=terminal
    ) as process:
        os.close(terminal)
        with suppress(OSError):  # reading fails when the client has closed the terminal
            while chunk := os.read(keyboard, 4096):
                output += chunk.decode(errors="replace")
                for prompt in [each for each in pending if output.endswith(each)]:
                    os.write(keyboard, f"{pending.pop(prompt)}\n".encode())
    os.close(keyboard)
    assert (process.returncode, pending) == (0, {}), output
    return output


def test_sample_key_is_generated_and_a_key_in_use_waits_for_the_printed_command(
    running: NodeProcess, repositories: Path
) -> None:
    def read_keys() -> list[str]:
        return [httpx.get(running.address("signed", name)).text.strip() for name in ("web", "literal")]

    compose = render_service("web", "$$SECRET_KEY", "env_file: .env")
    compose += render_service("literal", "$$SECRET_KEY", "environment: {SECRET_KEY: plum}")
    files = {"compose.yaml": f"services:\n{compose}", ".env.example": "SECRET_KEY=change-me\n"}
    source = repository(repositories / "signed", **files)
    first = running.ok("deploy", source.url, "--name", "signed")
    assert "literal: SECRET_KEY is in the repository" in " ".join((first.out + first.err).split())
    generated, literal = read_keys()
    assert (len(generated), literal) == (32, "plum")

    source.replace("compose.yaml", "plum", "change-me").commit()
    second = running.ok("deploy", "signed")
    assert read_keys() == [generated, "plum"]
    command = re.search(r"`iarnet (deploy [^`]+\{generate\})`", second.out + second.err)
    assert command, second
    assert command[1] in running.ok("status", "signed").out
    running.ok(*shlex.split(command[1]))
    assert read_keys() == [generated, generated]
    running.ok("apps", "rm", "signed", "--yes", "--delete-data")


def test_terminal_asks_for_all_variables_and_continues(running: NodeProcess, repositories: Path) -> None:
    app = "asked-variables"
    page = "$$TITLE $$OWNER $$API_TOKEN $${EXTRA-unset}"
    compose = render_service("web", page, "environment: ['TITLE=${TITLE:?}']")
    code = (
        "import os\ndef need(name):\n    return os.environ[name]\nneed('OWNER'), need('API_TOKEN'), need('EXTRA')\n"
    )
    files = {"compose.yaml": f"services:\n{compose.replace(f'image: {IMAGE}', 'build: .')}", "main.py": code}
    files |= {"Dockerfile": f"FROM {IMAGE}\nCOPY . .\n", "requirements.txt": ""}
    source = repository(repositories / app, **files)
    refused = running.cli("--json", "deploy", source.url, "--name", app)
    assert re.findall(r'"name": "(\w+)"', refused.err) == ["TITLE", "API_TOKEN", "EXTRA", "OWNER"]

    answers = {
        "TITLE: ": "Wiki",
        "API_TOKEN (secret; Enter leaves it unset): ": "token-value-41c9",
        "EXTRA (Enter leaves it unset): ": "",
        "OWNER (Enter leaves it unset): ": "Ada",
    }
    output = run_in_terminal(running, "deploy", app, answers=answers)
    assert httpx.get(running.address(app)).text == "Wiki Ada token-value-41c9 unset\n"
    assert "token-value-41c9" not in output + running.api("GET", f"/api/v1/apps/{app}/settings").text
    running.ok("deploy", app)
    running.ok("apps", "rm", app, "--yes")
