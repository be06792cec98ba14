"""Volumes that the documentation mounts but the Dockerfile does not declare."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

DOCKERFILE = "FROM php:8.3-apache\nWORKDIR /var/www/notes\nCOPY . .\n"
DOCUMENTED_COMPOSE = "services:\n  notes:\n    image: me/notes\n    volumes:\n      - {}\n"


@pytest.mark.parametrize(
    ("mount", "paths"),
    [
        ("data:/var/www/notes/data", ["/var/www/notes/data"]),
        ("./mine:/var/www/notes/files/", ["/var/www/notes/files"]),
        ("./inc:/var/www/notes/inc", []),
        ("./pages:/var/www/notes/pages", []),
        (".:/var/www/notes", []),
        ("modules:/var/www/notes/node_modules", []),
        ("./my.ini:/var/www/notes/conf.ini", []),
        ("rows:/var/lib/mysql", []),
    ],
)
def test_adds_volume_only_for_data_mounts(mount: str, paths: list[str]) -> None:
    files = {"Dockerfile": DOCKERFILE, "inc/a.php": "<?php", "docs/run/pages/a.php": "<?php"}
    files |= {"docs/run/docker-compose.yml": DOCUMENTED_COMPOSE.format(mount)}
    [web] = analyze(InMemorySourceTree(files)).components
    assert [volume.path for volume in web.volumes] == paths


def test_reads_docker_run_command() -> None:
    readme = "    docker run -p 8080:80 -v notes:/var/www/notes/data me/notes\n"
    [web] = analyze(InMemorySourceTree({"Dockerfile": DOCKERFILE, "README.md": readme})).components
    assert [(volume.name, volume.path) for volume in web.volumes] == [("data", "/var/www/notes/data")]
