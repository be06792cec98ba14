"""The table of languages that `ToolchainDetector` supports, with the manifest and build steps of each."""

import re
from dataclasses import dataclass

from iarnet.analysis.ecosystems.profile_builder import FrameworkSpec

BuildSteps = tuple[tuple[str, ...] | str, ...]


@dataclass(frozen=True)
class Toolchain:
    """How to detect, build and run the projects of one language.

    `{name}`, `{file}` and `{path}` are substituted in `start`, `steps` and `artifact`.

    Attributes:
        manifest: A file name, or a suffix that begins with a dot.
        name_pattern: Captures the executable's name in the manifest.
        artifact: The source in the build stage and the destination in the runtime stage.
        suffixes: Suffixes of the source files to scan.
        tools: Debian packages for the build stage.
        packages: Debian packages for the runtime stage.
        frameworks: Frameworks whose markers are searched for in the manifest's text.
    """

    language: str
    manifest: str
    name_pattern: re.Pattern[str]
    start: str
    build_image: str
    runtime_image: str
    steps: BuildSteps
    artifact: tuple[str, str]
    suffixes: tuple[str, ...]
    tools: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    frameworks: tuple[FrameworkSpec, ...] = ()
    extra_manifest: str = ""
    """A second file next to the manifest that may name the executable."""
    client_app_marker: str = ""
    """Manifest text that marks a mobile or desktop app, which can't be deployed."""


_RUN_JAR = "java -jar app.jar"
_JRE_IMAGE = "eclipse-temurin:17-jre"
_COPY_JAR = (
    "RUN for jar in target/*.jar target/*-standalone.jar target/*/*-standalone.jar;"
    ' do if [ -e "$jar" ]; then cp "$jar" /out.jar; fi; done && test -e /out.jar'
)
_SWIFT_EXECUTABLE = re.compile(
    r"(?:executableTarget|executable)\(\s{0,20}name:\s{0,20}\"([\w-]{1,80})\"|name:\s{0,20}\"([\w-]{1,80})\""
)
_ZIG_EXECUTABLE = re.compile(r"(?:\.name\s{0,20}=|addExecutable\()\s{0,20}\"([\w-]{1,80})\"")
TOOLCHAINS = (
    Toolchain(
        "gleam",
        "gleam.toml",
        re.compile(r"^name\s{0,20}=\s{0,20}\"([\w-]{1,80})\"", re.M),
        "./entrypoint.sh run",
        "ghcr.io/gleam-lang/gleam:v1.6.3-erlang",
        "erlang:27-slim",
        (("gleam", "export", "erlang-shipment"),),
        ("/src/build/erlang-shipment", "/app"),
        (".gleam",),
        frameworks=(FrameworkSpec("wisp", ("wisp",), 8000), FrameworkSpec("mist", ("mist",), 8000)),
    ),
    Toolchain(
        "swift",
        "Package.swift",
        _SWIFT_EXECUTABLE,
        "./{name}",
        "swift:5.10",
        "swift:5.10-slim",
        (("swift", "build", "-c", "release", "--static-swift-stdlib"),),
        ("/src/.build/release/{name}", "/app/{name}"),
        (".swift",),
        frameworks=(FrameworkSpec("vapor", ("vapor",), 8080), FrameworkSpec("hummingbird", ("hummingbird",), 8080)),
    ),
    Toolchain(
        "zig",
        "build.zig",
        _ZIG_EXECUTABLE,
        "./{name}",
        "debian:bookworm-slim",
        "debian:bookworm-slim",
        (("zig", "build", "-Doptimize=ReleaseSafe"),),
        ("/src/zig-out/bin/{name}", "/app/{name}"),
        (".zig",),
        tools=("zig",),
    ),
    Toolchain(
        "crystal",
        "shard.yml",
        re.compile(r"^targets:\s{0,20}\n\s{1,20}([\w-]{1,80}):", re.M),
        "./{name}",
        "crystallang/crystal:1",
        "debian:bookworm-slim",
        (("shards", "build", "--release", "--static", "--production"),),
        ("/src/bin/{name}", "/app/{name}"),
        (".cr",),
        frameworks=(
            FrameworkSpec("kemal", ("kemal",), 3000),
            FrameworkSpec("lucky", ("lucky",), 3000),
            FrameworkSpec("amber", ("amber",), 3000),
        ),
    ),
    Toolchain(
        "dart",
        "pubspec.yaml",
        re.compile(r"^name:\s{0,20}([\w-]{1,80})", re.M),
        "./{name}",
        "dart:3",
        "debian:bookworm-slim",
        (("dart", "pub", "get"), ("dart", "compile", "exe", "bin/{name}.dart", "-o", "/out")),
        ("/out", "/app/{name}"),
        (".dart",),
        frameworks=(FrameworkSpec("shelf", ("shelf",), 8080), FrameworkSpec("dart_frog", ("dart_frog",), 8080)),
        client_app_marker="sdk: flutter",
    ),
    Toolchain(
        "haskell",
        "stack.yaml",
        re.compile(r"^executables:[ \t]{0,20}\n[ \t]{1,20}([\w-]{1,80}):", re.M),
        "./{name}",
        "haskell:9",
        "debian:bookworm-slim",
        (("stack", "install", "--local-bin-path", "/out"),),
        ("/out", "/app"),
        (".hs",),
        frameworks=(
            FrameworkSpec("yesod", ("yesod",), 3000),
            FrameworkSpec("scotty", ("scotty",), 3000),
            FrameworkSpec("servant", ("servant-server",), 8080),
        ),
        extra_manifest="package.yaml",
    ),
    Toolchain(
        "scala",
        "build.sbt",
        re.compile(r"\bname\s{0,20}:=\s{0,20}\"([\w -]+)\""),
        "./bin/main",
        "sbtscala/scala-sbt:eclipse-temurin-17.0.13_11_1.10.6_2.13.15",
        _JRE_IMAGE,
        (("sbt", "stage"),),
        ("/src/target/universal/stage", "/app"),
        (".scala",),
        frameworks=(
            FrameworkSpec("play", ("playframework", "PlayScala"), 9000, serves_html=True),
            FrameworkSpec("akka-http", ("akka-http",), 8080),
            FrameworkSpec("http4s", ("http4s",), 8080),
        ),
    ),
    Toolchain(
        "clojure",
        "project.clj",
        re.compile(r"\(defproject\s{1,20}([\w./-]{1,80})"),
        _RUN_JAR,
        "clojure:temurin-17-lein",
        _JRE_IMAGE,
        (("lein", "uberjar"), _COPY_JAR),
        ("/out.jar", "/app/app.jar"),
        (".clj",),
        frameworks=(
            FrameworkSpec("luminus", ("luminus",), 3000, serves_html=True),
            FrameworkSpec("ring", ("ring",), 3000),
            FrameworkSpec("pedestal", ("pedestal",), 8080),
        ),
    ),
    Toolchain(
        "clojure",
        "deps.edn",
        re.compile(r":main-opts\s{0,20}\[\"-m\"\s{0,20}\"([\w.-]{1,80})"),
        _RUN_JAR,
        "clojure:temurin-17-tools-deps",
        _JRE_IMAGE,
        (("clojure", "-T:build", "uber"), "RUN cp $(ls target/*.jar | head -n 1) /out.jar"),
        ("/out.jar", "/app/app.jar"),
        (".clj",),
        frameworks=(FrameworkSpec("ring", ("ring/",), 3000), FrameworkSpec("pedestal", ("pedestal",), 8080)),
    ),
    Toolchain(
        "cobol",
        ".cbl",
        re.compile(r"PROGRAM-ID\.\s{0,20}([\w-]{1,80})", re.I),
        "./{file}",
        "debian:bookworm-slim",
        "debian:bookworm-slim",
        (("cobc", "-x", "-o", "/out", "{path}"),),
        ("/out", "/app/{file}"),
        (".cbl",),
        tools=("gnucobol4", "gcc"),
        packages=("libcob4",),
    ),
    Toolchain(
        "scheme",
        "init.scm",
        re.compile(r"$^"),
        "guile init.scm",
        "debian:bookworm-slim",
        "debian:bookworm-slim",
        (),
        ("/src", "/app"),
        (".scm",),
        packages=("guile-3.0",),
    ),
)
