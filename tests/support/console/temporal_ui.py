"""Steps in Temporal's web UI."""

import json
import os
import pty
import subprocess
from contextlib import suppress

from playwright.sync_api import Page

from tests.support.node.harness import PROGRAMS, NodeProcess


def start_workflow(page: Page, kind: str, workflow_id: str, request: object) -> None:
    """Fill in and submit Start Workflow, beginning at the list of workflows."""
    page.get_by_text("Start Workflow", exact=True).click()
    page.locator("#taskQueue").fill("iarnet")
    page.locator("#workflowId").fill(workflow_id)
    # This message moves the fields below it, so an earlier click would miss.
    page.get_by_text("Task Queue is Active").wait_for()
    page.locator("#workflowType").fill(kind)
    page.get_by_role("textbox", name="Data").click()
    # The editor would indent it on losing the focus, which moves the button too.
    page.keyboard.insert_text(json.dumps(request, indent=2))
    with page.expect_response(lambda response: response.request.method == "POST") as started:
        page.get_by_role("button", name="Start Workflow").click()
    assert started.value.ok, started.value.text()


def run_in_terminal(node: NodeProcess, *words: str, **environment: str) -> str:
    """Run `iarnet` in a terminal, where it prints sign-in links, and return its output."""
    reader, terminal = pty.openpty()
    environment = node.environment | {"CI": "", "TERM": "xterm"} | environment
    output = b""
    with subprocess.Popen([PROGRAMS / "iarnet", *words], env=environment, stdout=terminal, stderr=terminal):
        os.close(terminal)
        with suppress(OSError):
            while chunk := os.read(reader, 4096):
                output += chunk
    os.close(reader)
    return output.decode()
