"""The Dockerfile of a Go program: one static binary on an image that holds little more than a shell."""

import json
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import dockerfile
from iarnet.analysis.dockerfiles.node import NodeBuild, pages_stage


@dataclass(frozen=True)
class GoBuild:
    """`folder` is the module below the context, `package` the main package below the module. The binary is put at
    `/app/{binary}`, where `start` finds it; `made`: there is no
    go.mod. `assets` are folders that it may read beside it. `pages`: how a front end is built, and where below the
    context the program takes it from. `data`: folders of the image that it writes to."""

    version: str
    package: str
    binary: str
    start: str
    folder: str = "."
    locked: bool = True
    made: bool = False
    vendored: bool = False
    cgo: bool = False
    replaces: bool = False
    assets: tuple[str, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    pages: tuple[NodeBuild, str] | None = None
    data: tuple[str, ...] = ()


PROGRAM = "/out/program"


def go_recipe(build: GoBuild) -> str:
    """Runs as user 10001 in `/app`, which it owns."""
    return dockerfile.joined(
        *compiling(build, "build"),
        "",
        "FROM busybox:stable",
        "COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt",
        "ENV SSL_CERT_FILE=/etc/ssl/certs/ca-certificates.crt HOME=/app PATH=/app:$PATH",
        dockerfile.env(dict(build.env)),
        "RUN mkdir -p /app && chown 10001:10001 /app",
        "WORKDIR /app",
        *(_asset(build, name) for name in build.assets),
        dockerfile.writable(build.data),
        f"COPY --from=build {json.dumps([PROGRAM, f'/app/{build.binary}'])}",
        "USER 10001",
        dockerfile.expose(build.port),
        dockerfile.cmd(build.start),
    )


def compiling(build: GoBuild, name: str) -> list[str | None]:
    """Stages of which the last, called `name`, has the binary at `PROGRAM`."""
    stage, made = pages_stage(build.pages[0]) if build.pages else ([], "")
    return [
        *stage,
        "" if stage else None,
        f"FROM golang:{build.version} AS {name}",
        # An image that has been there for long fetches the compiler that the module asks for.
        f"ENV CGO_ENABLED={int(build.cgo)} GOTOOLCHAIN=auto",
        dockerfile.apt(("gcc", "libc6-dev")) if build.cgo else None,
        "WORKDIR /src" if build.folder == "." else f"WORKDIR /src/{build.folder}",
        *_download(build),
        "COPY . /src" if build.folder != "." or build.replaces else "COPY . .",
        f"COPY --from=pages {json.dumps([made, f'/src/{build.pages[1]}'])}" if build.pages else None,
        dockerfile.run("go", "mod", "tidy") if build.made else None,
        dockerfile.run(*_compile(build), keeps="/root/.cache/go-build"),
    ]


def _download(build: GoBuild) -> list[str]:
    """Modules that lie beside this one are needed before anything can be downloaded."""
    if build.vendored or build.replaces:
        return []
    if build.made:
        return [dockerfile.run("go", "mod", "init", "app")]
    folder = "" if build.folder == "." else f"{build.folder}/"
    files = [f"{folder}go.mod", *([f"{folder}go.sum"] if build.locked else [])]
    return [f"COPY {json.dumps([*files, './'])}", dockerfile.run("go", "mod", "download")]


def _compile(build: GoBuild) -> list[str]:
    tags = "timetzdata,osusergo,netgo" if build.cgo else "timetzdata"
    flags = '-s -w -linkmode external -extldflags "-static"' if build.cgo else "-s -w"
    modules = [] if build.locked or build.vendored else ["-mod=mod"]
    return [
        "go",
        "build",
        *modules,
        "-trimpath",
        "-tags",
        tags,
        "-ldflags",
        flags,
        "-o",
        PROGRAM,
        build.package,
    ]


def _asset(build: GoBuild, name: str) -> str:
    source = name if build.folder == "." else f"{build.folder}/{name}"
    return f"COPY --chown=10001:10001 {json.dumps([source, name])}"
