"""`iarnet exec` with pipes and terminals."""

import os
import pty
import subprocess
from collections.abc import Iterator
from fcntl import ioctl
from pathlib import Path
from select import select
from struct import pack
from termios import TIOCSWINSZ

import pytest

from tests.support.node.busybox import application, worker
from tests.support.node.harness import PROGRAMS, NodeProcess, until

COMMAND = (PROGRAMS / "iarnet", "exec", "-a", "typed")


@pytest.fixture(scope="module")
def shop(running: NodeProcess, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    source = application(tmp_path_factory.mktemp("source") / "shop", worker("web"))
    running.ok("deploy", source.url, "--name", "typed")
    yield running
    running.ok("apps", "rm", "typed", "--yes")


@pytest.mark.main_path
def test_passes_piped_data_unchanged(shop: NodeProcess) -> None:
    """The data is binary and larger than every buffer on the way."""
    data = os.urandom(1 << 20)
    line = [*COMMAND, "-i", "web", "sh", "-c", "echo careful >&2; cat; exit 4"]
    done = subprocess.run(line, input=data, capture_output=True, env=shop.environment, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (4, b"careful\n")
    assert done.stdout == data


@pytest.mark.main_path
def test_ignores_stdin_without_terminal(shop: NodeProcess) -> None:
    """Otherwise `exec` in a shell loop would consume the script's input."""
    done = subprocess.run(
        [*COMMAND, "web", "cat"],
        input=b"of the script",
        capture_output=True,
        env=shop.environment,
        timeout=60,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, b"")


@pytest.mark.main_path
def test_killed_client_is_not_an_internal_error(shop: NodeProcess) -> None:
    line = [*COMMAND, "-i", "web", "sh", "-c", "echo ready; cat; touch /tmp/closed; sleep 600"]
    with subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=shop.environment) as client:
        assert client.stdout is not None
        assert client.stdout.readline() == b"ready\n"
        client.kill()
    until(lambda: shop.cli(*COMMAND[1:], "web", "ls", "/tmp/closed").code == 0, "the command's input is closed")
    assert "exec_websocket.py" not in shop.log.read_text()


@pytest.mark.main_path
def test_forwards_terminal_size_and_interrupt(shop: NodeProcess) -> None:
    ours, its = pty.openpty()
    ioctl(its, TIOCSWINSZ, pack("HHHH", 45, 123, 0, 0))
    sized = "until [ \"$(stty size)\" = '45 123' ]; do stty size; sleep 1; done"
    script = f"trap 'echo interrupted; exit 7' INT; {sized}; echo ready; read nothing"
    line = [*COMMAND, "web", "sh", "-c", script]
    shell = subprocess.Popen(line, stdin=its, stdout=its, stderr=its, env=shop.environment)
    os.close(its)
    assert b"ready" in until_seen(ours, b"ready\r\n")
    os.write(ours, b"\x03")
    assert b"interrupted" in until_seen(ours, b"interrupted\r\n")
    assert shell.wait(30) == 7
    os.close(ours)


def until_seen(terminal: int, end: bytes) -> bytes:
    seen = b""

    def more() -> bool:
        nonlocal seen
        if select([terminal], [], [], 1.0)[0]:
            seen += os.read(terminal, 4096)
        return end in seen

    try:
        until(more, f"{end!r} is printed", 20)
    except AssertionError as error:
        raise AssertionError(f"only {seen!r} is printed") from error
    return seen


@pytest.mark.main_path
def test_rejects_unknown_component(shop: NodeProcess, tmp_path: Path) -> None:
    refused = shop.cli("exec", "-a", "typed", "absent", "ls")
    assert (refused.code, "no component 'absent'" in refused.err, "components: web" in refused.err) == (4, True, True)


def test_selects_an_instance(running: NodeProcess, tmp_path: Path) -> None:
    source = application(tmp_path / "replicated", worker("web", replicas="2"))
    running.ok("deploy", source.url, "--name", "replicated")
    try:
        (web,) = running.ok("--json", "status", "replicated").json["components"]
        first, second = (instance["name"] for instance in web["instances"])
        running.ok("exec", "-a", "replicated", "--instance", second, "web", "touch", "/tmp/marker")
        for options in ((), ("--json",)):  # a WebSocket and a plain request
            for name, code in ((first, 1), (second, 0)):
                command = ("exec", "-a", "replicated", "--instance", name, "web", "test", "-e", "/tmp/marker")
                assert running.cli(*options, *command).code == code
        refused = running.cli("exec", "-a", "replicated", "--instance", "missing", "web", "true").err
        assert all(text in refused for text in ("[NotFound]", first, second))
    finally:
        running.ok("apps", "rm", "replicated", "--yes")


def test_names_the_missing_permission(shop: NodeProcess) -> None:
    shop.ok("admin", "users", "create", "onlooker", "--no-password")
    shop.ok("admin", "roles", "grant", "viewer", "--user", "onlooker", "--project", "default")
    token = shop.ok("admin", "tokens", "create", "looking", "--user", "onlooker", "--project", "default").out.strip()
    refused = shop.cli("--token", token, "exec", "-a", "typed", "web", "true")
    assert "app.exec" in refused.err
    assert "[Forbidden]" in refused.err
