"""The shells and connection strings of managed resources, against real servers."""

import asyncio
import os
import pty
import subprocess
import termios
from pathlib import Path

import asyncpg
import pytest

from iarnet.data.resource_types.catalog import load_builtin_types
from tests.support.data.resource_client.image import require_server_image
from tests.support.node.busybox import application, worker
from tests.support.node.harness import PROGRAMS, NodeProcess

IARNET = str(PROGRAMS / "iarnet")
SQL = "CREATE TABLE t (n int);\nINSERT INTO t VALUES (4200);\nSELECT n + 42 FROM t;\n"
SCRIPTS = {
    "redis": "SET n 4200\nINCRBY n 42\n",
    "mongodb": "void db.t.insertOne({n: 4200})\ndb.t.findOne().n + 42\n",
    "neo4j": "CREATE (t {n: 4200}) RETURN t.n + 42;\n",
}


def run_script(node: NodeProcess, resource: str, script: str) -> subprocess.CompletedProcess[str]:
    command = [IARNET, "resources", "connect", resource]
    return subprocess.run(command, env=node.environment, input=script, capture_output=True, text=True, check=False)


def run_on_terminal(node: NodeProcess, resource: str, *dialog: tuple[bytes, bytes]) -> int:
    """Wait for each text and type its reply. Return the exit code."""
    terminal, child = pty.openpty()
    termios.tcsetwinsize(child, (24, 80))  # without a size, psql pages every result
    command = [IARNET, "resources", "connect", resource]
    with subprocess.Popen(command, env=node.environment, stdin=child, stdout=child) as shell:
        os.close(child)
        try:
            for expected, reply in dialog:
                seen = b""
                while expected not in seen:
                    seen += os.read(terminal, 4096)
                os.write(terminal, reply)
            return shell.wait()
        finally:
            shell.kill()
            os.close(terminal)


async def read_number(url: str) -> int:
    database = await asyncpg.connect(url)
    try:
        return int(await database.fetchval("SELECT n FROM t"))
    finally:
        await database.close()


@pytest.mark.timeout(600)
@pytest.mark.parametrize("type_name", [name for name, each in load_builtin_types().items() if each.shell])
def test_shell_runs_piped_input(running: NodeProcess, type_name: str) -> None:
    require_server_image(load_builtin_types()[type_name])
    name = f"shell-{type_name}"
    running.ok("resources", "create", type_name, name)
    done = run_script(running, name, SCRIPTS.get(type_name, SQL))
    assert (done.returncode, "4242" in done.stdout) == (0, True), done
    if type_name not in ("redis", "mongodb"):
        assert run_script(running, name, "nonsense;\n").returncode != 0
    running.ok("resources", "rm", name, "--yes", "--delete-data")


def test_shown_connection_strings_work(running: NodeProcess, repositories: Path) -> None:
    source = application(repositories / "dialer", worker("web", stop_grace_period="0s"))
    running.ok("deploy", source.url, "--name", "dialer")
    running.ok("resources", "create", "postgres", "dialed", "--set", "user=ada", "--set", "database=sales")
    running.ok("resources", "bind", "-a", "dialer", "dialed", "--prefix", "DB_")
    dialog = (b"sales=#", b"nonsense;\n"), (b"ERROR", SQL.encode()), (b"4242", b"\\q\n")
    assert run_on_terminal(running, "dialed", *dialog) == 0

    connection = running.ok("--json", "resources", "show", "dialed", "--reveal").json["connection"]
    url = running.ok("exec", "-a", "dialer", "web", "--", "sh", "-c", "echo $DB_DATABASE_URL").out.strip()
    assert connection["apps"]["dialer"]["url"] == url
    command = [IARNET, *connection["forward_command"][1:]]
    with subprocess.Popen(command, env=running.environment, stdout=subprocess.PIPE) as forwarder:
        try:
            assert forwarder.stdout
            assert b"Forwarding" in forwarder.stdout.readline()
            assert asyncio.run(read_number(connection["local"]["url"])) == 4200
        finally:
            forwarder.kill()

    password, shown = connection["password"], running.ok("resources", "show", "dialed").out
    assert f"DB_DATABASE_URL={url.replace(password, '********')}" in shown
    audit = running.api("GET", "/api/v1/audit").text
    assert "/credentials" in audit
    assert password not in shown + audit + running.log.read_text() + str(connection["shell"])
    running.ok("apps", "rm", "dialer", "--yes")
    running.ok("resources", "rm", "dialed", "--yes", "--delete-data")
