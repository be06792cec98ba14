"""A generic two-stage Dockerfile for languages whose build produces artifacts to copy."""

import json
from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import instructions


@dataclass(frozen=True)
class TwoStageBuild:
    """Inputs of a two-stage Dockerfile.

    In `fetch` and `steps`, a string is a complete instruction and a tuple is the argument vector of a `RUN`.

    Attributes:
        manifests: Files that are copied before `fetch`, so that its layer stays cached until they change.
        fetch: Steps that download dependencies.
        steps: Steps that compile the source.
        cache_dir: A directory that is cached between builds for `steps`.
        artifacts: Pairs of a path in the build stage and its destination in the final image.
        tools: Debian packages for the build stage.
        packages: Debian packages for the final image.
        directory: The directory in which `steps` run, relative to the build context.
    """

    build_image: str
    run_image: str
    start: str
    manifests: tuple[str, ...] = ()
    fetch: tuple[tuple[str, ...] | str, ...] = ()
    steps: tuple[tuple[str, ...] | str, ...] = ()
    cache_dir: str = ""
    artifacts: tuple[tuple[str, str], ...] = ()
    tools: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    env: Mapping[str, str] | None = None
    port: int | None = None
    directory: str = "."


def generate_two_stage_dockerfile(build: TwoStageBuild) -> str:
    """Generate a two-stage Dockerfile. The program runs as user 10001, which owns `/app`."""
    return instructions.join_lines(
        f"FROM {build.build_image} AS build",
        instructions.apt_install(build.tools),
        "WORKDIR /src",
        f"COPY {json.dumps([*build.manifests, './'])}" if build.manifests else None,
        *(_instruction(step) for step in build.fetch),
        "COPY . .",
        None if build.directory == "." else f"WORKDIR /src/{build.directory}",
        *(_instruction(step, build.cache_dir) for step in build.steps),
        "",
        f"FROM {build.run_image}",
        instructions.env_instruction(dict(build.env or {})),
        instructions.apt_install(build.packages),
        "RUN mkdir -p /app && chown 10001:10001 /app",
        "WORKDIR /app",
        *(
            f"COPY --from=build --chown=10001:10001 {json.dumps([source, target])}"
            for source, target in build.artifacts
        ),
        "USER 10001",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    )


def _instruction(step: tuple[str, ...] | str, cache_dir: str = "") -> str:
    return step if isinstance(step, str) else instructions.format_run_instruction(*step, cache_dir=cache_dir)
