"""Ownership of declared volumes in a generated image."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree

PROGRAM = {"package.json": '{"dependencies": {"express": "4"}}', "server.js": "express().listen(3000)"}
COMPOSE = "services: {web: {build: ., volumes: ['./data:/app/data', './conf:/conf:ro']}}"


def test_writable_volume_belongs_to_image_user() -> None:
    [found] = analyze(InMemorySourceTree({**PROGRAM, "compose.yaml": COMPOSE})).components
    assert found.build
    assert "RUN mkdir -p /app/data && chown 1000 /app/data\nUSER 1000" in (found.build.dockerfile_inline or "")
