"""Dockerfile generation for .NET applications."""

from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile


@dataclass(frozen=True)
class DotnetBuild:
    """Inputs of a .NET Dockerfile.

    `project` is the project file and `context` the build context, both relative to the repository. `web` selects the
    ASP.NET Core runtime image.
    """

    version: str
    start: str
    name: str
    project: str
    context: str = "."
    web: bool = False
    port: int | None = None
    env: Mapping[str, str] | None = None


def generate_dotnet_dockerfile(build: DotnetBuild) -> str:
    """Generate a Dockerfile that publishes the project with the SDK and runs it on the runtime image."""
    project = build.project if build.context == "." else build.project.removeprefix(f"{build.context}/")
    registry = "mcr.microsoft.com/dotnet"
    return generate_two_stage_dockerfile(
        TwoStageBuild(
            f"{registry}/sdk:{build.version}",
            f"{registry}/{'aspnet' if build.web else 'runtime'}:{build.version}",
            build.start,
            steps=(("dotnet", "publish", project, "--configuration", "Release", "--output", "/out"),),
            cache_dir="/root/.nuget/packages",
            artifacts=(("/out", "/app"),),
            env={"DOTNET_EnableDiagnostics": "0", **(build.env or {})},
            port=build.port,
        )
    )
