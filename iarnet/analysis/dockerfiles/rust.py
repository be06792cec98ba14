"""The Dockerfile of a Rust program."""

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import dockerfile
from iarnet.analysis.dockerfiles.stages import Stages, stages_recipe

_OLDEST_BOOKWORM = (1, 70)
_PROGRAM = "/out/program"
_KEPT = ("/usr/local/cargo/registry", "/usr/local/cargo/git", "/src/target")


@dataclass(frozen=True)
class RustBuild:
    """`version`: as `1.75`, None for the newest. `copied` lie beside the program; `root` is the package's folder and
    `context` its workspace's."""

    version: str | None
    start: str
    binary: str
    dependencies: frozenset[str] = frozenset()
    copied: tuple[str, ...] = ()
    root: str = "."
    context: str = "."
    port: int | None = None
    env: Mapping[str, str] | None = None


def rust_recipe(build: RustBuild) -> str:
    """What is compiled on an older distribution also runs on a newer one, not the other way round."""
    folder = "" if build.root == build.context else build.root.removeprefix(f"{build.context}/") + "/"
    secure = bool({"openssl", "openssl-sys", "native-tls", "reqwest"} & build.dependencies)
    postgres = bool({"diesel", "pq-sys"} & build.dependencies)
    tools = (("pkg-config", "libssl-dev") if secure else ()) + (("libpq-dev",) if postgres else ())
    if "tonic" in build.dependencies:
        tools += ("protobuf-compiler",)
    number = tuple(int(part) for part in (build.version or "9.9").split("."))
    base = "bookworm" if number >= _OLDEST_BOOKWORM else "bullseye"
    return stages_recipe(
        Stages(
            f"rust:{build.version or '1'}-slim-{base}",
            "debian:bookworm-slim",
            build.start,
            tools=tools,
            steps=(_compile(f"{folder}Cargo.toml", build.binary),),
            results=(
                (_PROGRAM, f"/app/{build.binary}"),
                *((f"/src/{folder}{name}", f"/app/{name}") for name in build.copied),
            ),
            packages=("ca-certificates", *(("libssl3",) if secure else ()), *(("libpq5",) if postgres else ())),
            env=build.env,
            port=build.port,
        )
    )


def _compile(manifest: str, binary: str) -> str:
    """What was compiled before stays, dependencies above all. Cargo tells by its time whether a file has changed
    since, and a layer of an earlier build has files that are older."""
    # By its place: by name it can't be told from a dependency that is called the same.
    program = shlex.join(("cargo", "build", "--release", "--manifest-path", manifest, "--bin", binary))
    steps = (
        "find . -path ./target -prune -o -type f -exec touch {} +",
        program,
        f"install -D {shlex.quote(f'target/release/{binary}')} {_PROGRAM}",
    )
    return f"RUN {dockerfile.kept(*_KEPT)}{' && '.join(steps)}"
