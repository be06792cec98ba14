import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

NODE = {
    "package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
    "a.js": "require('express')().listen(3000)",
    "Dockerfile": "FROM node\nCOPY . .\nCMD node a.js\n",
}


def found(compose: str) -> list[Component]:
    return list(analyze(MemoryTree({**NODE, "compose.yaml": compose})).components)


def test_a_second_container_for_developers_is_left_out() -> None:
    second = "  dev:\n    build: .\n    command: tail -F /dev/null\n    depends_on: [app]\n"
    assert [component.name for component in found(f"services:\n  app:\n    build: .\n{second}")] == ["app"]


def test_what_people_start_by_hand_is_started() -> None:
    (component,) = found("services:\n  app:\n    build: .\n    command: sleep infinity\n    ports: ['3000:3000']\n")
    assert (component.command, component.start_command) == (None, "node a.js")


def test_what_looks_after_a_host_is_left_out_of_an_application() -> None:
    keeper = (
        "  keeper:\n    image: containrrr/watchtower:latest\n    volumes: [/var/run/docker.sock:/run/docker.sock]\n"
    )
    assert [component.name for component in found(f"services:\n{keeper}  app:\n    build: .\n")] == ["app"]
    assert "keeper" in [component.name for component in found(f"services:\n{keeper}")]


def test_the_gateway_is_there_for_a_proxy_that_finds_others_by_the_engine() -> None:
    proxy = "  proxy:\n    image: nginxproxy/nginx-proxy\n    ports: ['80:80']\n"
    mail = "  mail:\n    image: mailhog/mailhog\n    ports: ['8025:8025']\n"
    app = "  app:\n    build: .\n    environment: {VIRTUAL_HOST: notes.example.com}\n"
    published = {c.name: c.ports[0].publish for c in found(f"services:\n{proxy}{mail}{app}")}
    assert published == {"mail": "prefer", "app": "auto"}


def test_a_traefik_that_reads_no_file_of_labels_is_left_out() -> None:
    proxy = "  proxy:\n    image: traefik:{}\n    command: [--docker]\n    ports: ['80:80']\n"
    app = "  app:\n    build: .\n"
    assert [c.name for c in found(f"services:\n{proxy.format('1.7-alpine')}{app}")] == ["app"]
    assert len(found(f"services:\n{proxy.format('v3.1')}{app}")) == 2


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
def test_what_makes_pages_anew_for_developers_is_left_out(command: str, *, stays: bool) -> None:
    beside = f"  beside:\n    build: .\n    command: {command}\n"
    app = "  app:\n    build: .\n    ports: ['3000:3000']\n"
    assert len(found(f"services:\n{app}{beside}")) == 1 + stays
    kept = "    volumes: ['pages:/app/public']\nvolumes: {pages: {}}\n"
    assert len(found(f"services:\n{app}{beside}{kept}")) == 2, "somebody may have them from there"


def test_an_image_brings_its_pages_although_a_sample_is_for_developers() -> None:
    compose = "services: {{app: {{build: {{context: ., args: ['NODE_ENV=${{NODE_ENV{}}}']}}, ports: ['80:80']}}}}"
    for default, expected in ((":-production", "production"), ("", "development")):
        files = {**NODE, "compose.yaml": compose.format(default), ".env.example": "NODE_ENV=development\n"}
        [app] = analyze(MemoryTree(files)).components
        assert app.build
        assert app.build.args == {"NODE_ENV": expected}
