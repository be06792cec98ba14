"""Minimal BusyBox applications for end-to-end tests."""

from pathlib import Path

from tests.support.node.repository import Repository, repository
from tests.support.providers.docker_engine import IMAGE

SERVE = "sh -c 'mkdir -p /tmp/pages && echo ok > /tmp/pages/index.html && exec httpd -f -p 8080 -h /tmp/pages'"
"""Serves `ok` on port 8080."""


def component(
    name: str, command: str, *, health: str = "{type: tcp, interval: 1s, retries: 2}", **more: str
) -> tuple[str, str]:
    """Return one `iarnet.yaml` entry; `more` holds further keys as YAML text."""
    keys = {"image": IMAGE, "command": command, "health": health, "resources": "{memory: 16Mi}", **more}
    return name, f"  {name}:\n" + "".join(f"    {key}: {value}\n" for key, value in keys.items())


def server(name: str = "web", command: str = SERVE, **more: str) -> tuple[str, str]:
    # httpd forks per request, and hundreds of them can pile up on a busy machine.
    keys = {"kind": "web", "ports": "[8080]", "publish": "true", "resources": "{memory: 128Mi}", **more}
    return component(name, command, **keys)


def worker(name: str, command: str = "sleep 1000000", **more: str) -> tuple[str, str]:
    """Return a component without ports that is healthy while it runs."""
    return component(name, command, **{"kind": "worker", "health": "none", **more})


def application(directory: Path, *components: tuple[str, str], **files: str) -> Repository:
    """Create a repository with these components and further `files`."""
    return repository(directory, **{"iarnet.yaml": render_manifest(*components), **files})


def render_manifest(*components: tuple[str, str]) -> str:
    return "components:\n" + "".join(text for _, text in components)
