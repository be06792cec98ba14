"""A scenario for the release phase that needs only BusyBox, so that it can run on every provider."""

from collections.abc import Callable
from pathlib import Path

from tests.support.node.busybox import application, server
from tests.support.node.command_line import CommandResult

_RELEASE = "sh -c 'echo $VERSION; test $VERSION != bad && echo $VERSION >> /data/runs'"


def check_release_phase(cli: Callable[..., CommandResult], directory: Path, **keys: str) -> None:
    """Deploy an application whose commands write to its volume, and check which changes run them."""
    app = directory.name

    def change(*words: str) -> list[str]:
        done = cli(*words)
        assert done.code == 0, done.out + done.err
        return read_runs()

    def read_runs() -> list[str]:
        return cli("exec", "-a", app, "web", "--", "cat", "/data/runs").out.split()

    own = {
        "release_command": _RELEASE,
        "env": "{VERSION: one}",
        "volumes": "{data: /data}",
        "stop_grace_period": "0s",
    }
    source = application(directory, server(**own, **keys))
    assert change("deploy", source.url, "--name", app) == ["one"]
    assert "one" in cli("logs", app).out.split()
    setup = "web.setup_command=echo setup >> /data/runs"
    assert change("deploy", app, "--set", setup) == ["one", "setup"]
    assert change("deploy", app, "--set", setup, "--set", "web.env.VERSION=two") == ["one", "setup", "two"]
    assert change("rollback", app) == change("apps", "restart", app) == ["one", "setup", "two"]

    failed = cli("deploy", app, "--set", "web.env.VERSION=bad")
    assert failed.code != 0
    assert "its release command" in failed.err
    assert read_runs() == ["one", "setup", "two"]
    assert change("deploy", app, "--set", "web.env.VERSION=bad", "--set", "web.release_command=none") == read_runs()
    assert read_runs() == ["one", "setup", "two"]
