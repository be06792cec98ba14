"""Development containers and host management tools are dropped."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

NODE = {
    "package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
    "a.js": "require('express')().listen(3000)",
    "Dockerfile": "FROM node\nCOPY . .\nCMD node a.js\n",
}


def analyze_compose(compose: str) -> list[Component]:
    return list(analyze(InMemorySourceTree({**NODE, "compose.yaml": compose})).components)


def test_drops_duplicate_idle_container() -> None:
    second = "  dev:\n    build: .\n    command: tail -F /dev/null\n    depends_on: [app]\n"
    assert [component.name for component in analyze_compose(f"services:\n  app:\n    build: .\n{second}")] == ["app"]


def test_idle_container_runs_the_start_command() -> None:
    (component,) = analyze_compose(
        "services:\n  app:\n    build: .\n    command: sleep infinity\n    ports: ['3000:3000']\n"
    )
    assert (component.command, component.start_command) == (None, "node a.js")


def test_drops_host_management_tool() -> None:
    watchtower = (
        "  keeper:\n    image: containrrr/watchtower:latest\n    volumes: [/var/run/docker.sock:/run/docker.sock]\n"
    )
    assert [component.name for component in analyze_compose(f"services:\n{watchtower}  app:\n    build: .\n")] == [
        "app"
    ]
    assert "keeper" in [component.name for component in analyze_compose(f"services:\n{watchtower}")]


def test_gateway_replaces_discovery_proxy() -> None:
    proxy = "  proxy:\n    image: nginxproxy/nginx-proxy\n    ports: ['80:80']\n"
    mail = "  mail:\n    image: mailhog/mailhog\n    ports: ['8025:8025']\n"
    app = "  app:\n    build: .\n    environment: {VIRTUAL_HOST: notes.example.com}\n"
    published = {c.name: c.ports[0].publish for c in analyze_compose(f"services:\n{proxy}{mail}{app}")}
    assert published == {"mail": "prefer", "app": "auto"}


def test_drops_traefik_1() -> None:
    proxy = "  proxy:\n    image: traefik:{}\n    command: [--docker]\n    ports: ['80:80']\n"
    app = "  app:\n    build: .\n"
    assert [c.name for c in analyze_compose(f"services:\n{proxy.format('1.7-alpine')}{app}")] == ["app"]
    assert len(analyze_compose(f"services:\n{proxy.format('v3.1')}{app}")) == 2


@pytest.mark.parametrize(
    ("command", "stays"),
    [
        ("../run yarn:build:css", False),
        ("npm run watch:js", False),
        ("python manage.py tailwind watch", False),
        ("npx webpack --watch", False),
        ("node build/assets/worker.js", True),
        ("npm run watch", True),
    ],
)
def test_drops_asset_watcher(command: str, *, stays: bool) -> None:
    watcher = f"  watcher:\n    build: .\n    command: {command}\n"
    app = "  app:\n    build: .\n    ports: ['3000:3000']\n"
    assert len(analyze_compose(f"services:\n{app}{watcher}")) == 1 + stays
    volumes = "    volumes: ['pages:/app/public']\nvolumes: {pages: {}}\n"
    assert len(analyze_compose(f"services:\n{app}{watcher}{volumes}")) == 2, (
        "another component may read the assets from the volume"
    )


def test_build_arg_default_wins_over_development_example() -> None:
    compose = "services: {{app: {{build: {{context: ., args: ['NODE_ENV=${{NODE_ENV{}}}']}}, ports: ['80:80']}}}}"
    for default, expected in ((":-production", "production"), ("", "development")):
        files = {**NODE, "compose.yaml": compose.format(default), ".env.example": "NODE_ENV=development\n"}
        [app] = analyze(InMemorySourceTree(files)).components
        assert app.build
        assert app.build.args == {"NODE_ENV": expected}
