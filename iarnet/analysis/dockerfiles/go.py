"""Dockerfile generation for Go applications: a static binary on a BusyBox image."""

import json
from dataclasses import dataclass
from posixpath import normpath

from iarnet.analysis.dockerfiles import instructions
from iarnet.analysis.dockerfiles.node import NodeBuild, frontend_build_stage


@dataclass(frozen=True)
class GoBuild:
    """Inputs of a Go Dockerfile.

    Attributes:
        package: The main package, or the files of one program, relative to the module.
        binary: The binary's name. It is installed as `/app/{binary}`, where `start` expects it.
        directory: The module directory, relative to the build context.
        needs_mod_init: The project has no `go.mod`.
        replaces: The module has `replace` directives that point to local directories.
        frontend: The build of an embedded front end, and the path in the context where the program expects its
            output.
        data_dirs: Directories in the image that the program writes to.
        migration_package: Like `package`, a second program that is installed as `MIGRATION_BINARY`.
    """

    version: str
    package: tuple[str, ...]
    binary: str
    start: str
    directory: str = "."
    locked: bool = True
    needs_mod_init: bool = False
    vendored: bool = False
    cgo: bool = False
    replaces: bool = False
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    frontend: tuple[NodeBuild, str] | None = None
    data_dirs: tuple[str, ...] = ()
    migration_package: tuple[str, ...] = ()


GO_BINARY_PATH = "/out/program"
MIGRATION_BINARY = "run-migrations"


def generate_go_dockerfile(build: GoBuild) -> str:
    """Generate a Dockerfile for a Go program, which runs as user 10001 and owns the module's files in `/app`."""
    return instructions.join_lines(
        *go_build_stages(build, "build"),
        _build_step(build, build.migration_package, MIGRATION_BINARY) if build.migration_package else None,
        instructions.remove_sources_step("go", "vendor"),
        "",
        "FROM busybox:stable",
        "COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt",
        "ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt HOME=/app PATH=/app:$PATH",
        instructions.env_instruction(dict(build.env)),
        "RUN mkdir -p /app && chown 10001:10001 /app",
        "WORKDIR /app",
        f"COPY --from=build --chown=10001:10001 {json.dumps([normpath(f'/src/{build.directory}'), '/app'])}",
        instructions.create_writable_dirs(build.data_dirs),
        f"COPY --from=build {json.dumps([GO_BINARY_PATH, f'/app/{build.binary}'])}",
        "USER 10001",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    )


def go_build_stages(build: GoBuild, name: str) -> list[str | None]:
    """Return the build stages. The last one is called `name` and leaves the binary at `GO_BINARY_PATH`."""
    stage, frontend_output = frontend_build_stage(build.frontend[0]) if build.frontend else ([], "")
    return [
        *stage,
        "" if stage else None,
        f"FROM golang:{build.version} AS {name}",
        # GOTOOLCHAIN=auto lets an outdated cached image download the toolchain that the module requires.
        f"ENV CGO_ENABLED={int(build.cgo)} GOTOOLCHAIN=auto",
        instructions.apt_install(("gcc", "libc6-dev")) if build.cgo else None,
        "WORKDIR /src" if build.directory == "." else f"WORKDIR /src/{build.directory}",
        *_download_steps(build),
        "COPY . /src" if build.directory != "." or build.replaces else "COPY . .",
        f"COPY --from=pages {json.dumps([frontend_output, f'/src/{build.frontend[1]}'])}" if build.frontend else None,
        instructions.format_run_instruction("go", "mod", "tidy") if build.needs_mod_init else None,
        _build_step(build, build.package, GO_BINARY_PATH),
    ]


def _download_steps(build: GoBuild) -> list[str]:
    """Return the steps that download modules early. Local replacements need the full source first."""
    if build.vendored or build.replaces:
        return []
    if build.needs_mod_init:
        return [instructions.format_run_instruction("go", "mod", "init", "app")]
    directory = "" if build.directory == "." else f"{build.directory}/"
    files = [f"{directory}go.mod", *([f"{directory}go.sum"] if build.locked else [])]
    return [f"COPY {json.dumps([*files, './'])}", instructions.format_run_instruction("go", "mod", "download")]


def _build_step(build: GoBuild, package: tuple[str, ...], output: str) -> str:
    tags = "timetzdata,osusergo,netgo" if build.cgo else "timetzdata"
    flags = '-s -w -linkmode external -extldflags "-static"' if build.cgo else "-s -w"
    modules = [] if build.locked or build.vendored else ["-mod=mod"]
    command = ("go", "build", *modules, "-trimpath", "-tags", tags, "-ldflags", flags, "-o", output, *package)
    return instructions.format_run_instruction(*command, cache_dir="/root/.cache/go-build")
