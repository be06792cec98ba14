"""Dockerfile generation for Elixir releases (https://hexdocs.pm/mix/Mix.Tasks.Release.html)."""

from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile


@dataclass(frozen=True)
class ElixirBuild:
    """Inputs of an Elixir Dockerfile. `assets` runs `mix assets.deploy`; `locked` means `mix.lock` exists."""

    version: str
    start: str
    app: str
    assets: bool = False
    locked: bool = True
    port: int | None = None
    env: Mapping[str, str] | None = None


def generate_elixir_dockerfile(build: ElixirBuild) -> str:
    """Generate a Dockerfile that builds and runs a Mix release.

    Both stages use the same image, because the runtime bundled in the release is linked against that image's
    libraries.
    """
    image = f"elixir:{build.version}-slim"
    return generate_two_stage_dockerfile(
        TwoStageBuild(
            image,
            image,
            build.start,
            tools=("build-essential", "git"),
            manifests=("mix.exs", *(("mix.lock",) if build.locked else ())),
            fetch=(
                "ENV MIX_ENV=prod",
                ("mix", "local.hex", "--force"),
                ("mix", "local.rebar", "--force"),
                ("mix", "deps.get", "--only", "prod"),
            ),
            steps=(
                ("mix", "compile"),
                *((("mix", "assets.deploy"),) if build.assets else ()),
                ("mix", "release", build.app, "--path", "/out"),
            ),
            artifacts=(("/out", "/app"),),
            env={"LANG": "C.UTF-8", "HOME": "/app", **(build.env or {})},
            port=build.port,
        )
    )
