"""Volumes of a compose file that a generated image is to write."""

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree

PROGRAM = {"package.json": '{"dependencies": {"express": "4"}}', "server.js": "express().listen(3000)"}
COMPOSE = "services: {web: {build: ., volumes: ['./data:/app/data', './conf:/conf:ro']}}"


def test_a_new_volume_belongs_to_who_runs_the_program() -> None:
    [found] = analyze(MemoryTree({**PROGRAM, "compose.yaml": COMPOSE})).components
    assert found.build
    assert "RUN mkdir -p /app/data && chown 1000 /app/data\nUSER 1000" in (found.build.dockerfile_inline or "")
