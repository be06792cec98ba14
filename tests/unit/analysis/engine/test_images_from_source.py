"""Declared registry images that are built from this repository."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree


@pytest.mark.parametrize("directory", ["users", "users-service"])
@pytest.mark.parametrize(("image", "built"), [("me/users", True), ("me/shop-users:2", True), ("me/mails", False)])
def test_builds_image_named_after_component_and_directory(directory: str, image: str, built: bool) -> None:
    files = {
        "compose.yml": f"services: {{users: {{image: '{image}', ports: ['80:80']}}, db: {{image: postgres}}}}",
        f"{directory}/Dockerfile": "FROM busybox\nCMD httpd\n",
        f"{directory}/go.mod": "module x\n",
    }
    users = next(
        component for component in analyze(InMemorySourceTree(files)).components if component.name == "users"
    )
    assert (users.build is not None) is built


def test_pulls_unbuildable_image_and_adds_nothing_else() -> None:
    """The only Dockerfile belongs to another project."""
    files = {
        "compose.yml": "services: {shop: {image: 'me/shop:2', ports: ['80:80']}}",
        "go.mod": "module github.com/me/shop\n",
        "importer/Dockerfile": "FROM node\nCMD node index.js\n",
        "importer/package.json": "{}",
    }
    (shop,) = analyze(InMemorySourceTree(files)).components
    assert (shop.name, shop.image) == ("shop", "me/shop:2")


@pytest.mark.parametrize("image", ["me/shop", "shop/server", "ghcr.io/other/shop:latest"])
def test_matches_image_by_repository_url(image: str) -> None:
    files = {
        "compose.yml": f"services: {{web: {{image: '{image}', ports: ['80:80']}}}}",
        "docker/Dockerfile": "FROM golang\nCOPY backend /src\nCMD shop\n",
        "backend/go.mod": "module github.com/me/shop/backend\n",
    }
    (web,) = analyze(InMemorySourceTree(files)).components
    assert web.build


def test_uses_dockerfile_named_after_the_image() -> None:
    """The production variant wins if there are two."""
    files = {
        "compose.yml": "services: {server: {image: me/notes_server, ports: ['80:80']}}",
        "apps/server/package.json": '{"scripts": {"start": "node a.js"}, "dependencies": {"express": "4"}}',
        "apps/server/a.js": "require('express')().listen(80)",
        "Dockerfile.client": "FROM node\nCOPY apps/client .\nCMD npm start\n",
        "Dockerfile.server": "FROM node\nCOPY apps/server .\nCMD npm run dev\n",
    }
    for name in ("Dockerfile.server", "Dockerfile.server.production"):
        files[name] = "FROM node\nCOPY apps/server .\nCMD npm start\n"
        [server] = analyze(InMemorySourceTree(files)).components
        assert server.build
        assert server.build.dockerfile == name
