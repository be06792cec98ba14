"""Dockerfile generation for Rust applications."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import instructions
from iarnet.analysis.dockerfiles.two_stage import TwoStageBuild, generate_two_stage_dockerfile

_OLDEST_BOOKWORM = (1, 70)
_BINARY_PATH = "/out/program"
_CACHE_DIRS = ("/usr/local/cargo/registry", "/usr/local/cargo/git", "/src/target")


@dataclass(frozen=True)
class RustBuild:
    """Inputs of a Rust Dockerfile.

    Attributes:
        version: The toolchain version, such as `1.75`, or None for the latest.
        assets: Files and directories to copy next to the binary.
        root: The package's directory.
        context: The workspace's directory.
    """

    version: str | None
    start: str
    binary: str
    dependencies: frozenset[str] = frozenset()
    assets: tuple[str, ...] = ()
    root: str = "."
    context: str = "."
    port: int | None = None
    env: Mapping[str, str] | None = None


def generate_rust_dockerfile(build: RustBuild) -> str:
    """Generate a Dockerfile that builds a release binary and runs it on Debian bookworm.

    Old toolchains build on bullseye. That works because binaries run on newer distributions, though not on older
    ones.
    """
    directory = "" if build.root == build.context else build.root.removeprefix(f"{build.context}/") + "/"
    needs_openssl = bool({"openssl", "openssl-sys", "native-tls", "reqwest"} & build.dependencies)
    postgres = bool({"diesel", "pq-sys"} & build.dependencies)
    tools = (("pkg-config", "libssl-dev") if needs_openssl else ()) + (("libpq-dev",) if postgres else ())
    if "tonic" in build.dependencies:
        tools += ("protobuf-compiler",)
    number = tuple(int(part) for part in (build.version or "9.9").split("."))
    base = "bookworm" if number >= _OLDEST_BOOKWORM else "bullseye"
    return generate_two_stage_dockerfile(
        TwoStageBuild(
            f"rust:{build.version or '1'}-slim-{base}",
            "debian:bookworm-slim",
            build.start,
            tools=tools,
            steps=(_build_step(f"{directory}Cargo.toml", build.binary),),
            artifacts=(
                (_BINARY_PATH, f"/app/{build.binary}"),
                *((f"/src/{directory}{name}", f"/app/{name}") for name in build.assets),
            ),
            packages=(
                "ca-certificates",
                *(("libssl3",) if needs_openssl else ()),
                *(("libpq5",) if postgres else ()),
            ),
            env=build.env,
            port=build.port,
        )
    )


def _build_step(manifest: str, binary: str) -> str:
    """Return the build step, which caches compiled dependencies between builds.

    Sources are touched first: Cargo detects changes by mtime, and files from a cached layer can be older than the
    cached artifacts.
    """
    # Select the package by path, because its name may collide with a dependency's.
    program = shlex.join(("cargo", "build", "--release", "--manifest-path", manifest, "--bin", binary))
    steps = (
        "find . -path ./target -prune -o -type f -exec touch {} +",
        program,
        f"install -D {shlex.quote(f'target/release/{binary}')} {_BINARY_PATH}",
    )
    return f"RUN {instructions.format_cache_mount_flags(*_CACHE_DIRS)}{' && '.join(steps)}"
