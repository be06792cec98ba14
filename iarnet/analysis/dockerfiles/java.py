"""Dockerfile generation for Java applications: built with Maven or Gradle, run on a JRE."""

import json
from dataclasses import dataclass
from posixpath import normpath

from iarnet.analysis.dockerfiles import instructions


@dataclass(frozen=True)
class WarServer:
    """An application server that runs WAR files.

    Attributes:
        home: The directory that the server must be able to write to.
        target: The path that the server deploys the WAR file from.
        option: A suffix for `start` that sets the port, with a `{port}` placeholder.
    """

    name: str
    image: str
    home: str
    target: str
    start: str
    port: int = 8080
    option: str = ""


TOMCAT = WarServer("tomcat", "tomcat:10-jre17", "/usr/local/tomcat", "/usr/local/tomcat/webapps/ROOT.war",
                   "catalina.sh run")  # fmt: skip
WILDFLY = WarServer("wildfly", "quay.io/wildfly/wildfly:30.0.1.Final-jdk17", "/opt/jboss/wildfly",
                    "/opt/jboss/wildfly/standalone/deployments/ROOT.war",
                    "/opt/jboss/wildfly/bin/standalone.sh -b 0.0.0.0",
                    option=" -Djboss.http.port={port}")  # fmt: skip
LIBERTY = WarServer("open-liberty", "icr.io/appcafe/open-liberty:full-java17-openj9-ubi", "/opt/ol/wlp/usr",
                    "/config/dropins/ROOT.war", "/opt/ol/wlp/bin/server run defaultServer", 9080)  # fmt: skip


@dataclass(frozen=True)
class JavaBuild:
    """Inputs of a Java Dockerfile.

    Attributes:
        directory: The module directory, relative to the build context.
        layout: The form of the build output in `/app`: `jar` (executable JAR), `quarkus` (a directory), `classes` (a
            JAR with its libraries in `lib`) or `war`.
        wrapper: Build with the project's Gradle wrapper.
        data_dirs: Other directories that the program writes to.
    """

    version: int
    tool: str
    start: str
    directory: str = "."
    layout: str = "jar"
    wrapper: bool = False
    port: int | None = None
    data_dirs: tuple[str, ...] = ()


def generate_java_dockerfile(build: JavaBuild) -> str:
    """Generate a Dockerfile that runs as user 10001 in `/app`, with up to 75% of the memory as heap."""
    stage = _maven_stage(build) if build.tool == "maven" else _gradle_stage(build)
    return instructions.join_lines(
        *stage,
        None if build.directory == "." else f"WORKDIR /src/{build.directory}",
        instructions.remove_sources_step("java", "target", "build"),
        "",
        f"FROM eclipse-temurin:{build.version}-jre",
        "ENV JAVA_TOOL_OPTIONS=-XX:MaxRAMPercentage=75 HOME=/app",
        "RUN mkdir -p /app && chown 10001:10001 /app",
        instructions.create_writable_dirs(build.data_dirs),
        "WORKDIR /app",
        f"COPY --from=build --chown=10001:10001 {json.dumps([normpath(f'/src/{build.directory}'), '/app'])}",
        "COPY --from=build --chown=10001:10001 /out /app",
        "USER 10001",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    )


def generate_war_dockerfile(build: JavaBuild, server: WarServer, configuration: str | None = None) -> str:
    """Generate a Dockerfile that deploys a WAR file on the server's image, running as user 10001.

    `configuration` is the path of a `server.xml` for Open Liberty.
    """
    stage = _maven_stage(build) if build.tool == "maven" else _gradle_stage(build)
    return instructions.join_lines(
        *stage,
        "",
        f"FROM {server.image}",
        "USER 0",
        f"COPY {configuration} /config/server.xml" if configuration else None,
        f"COPY --from=build --chown=10001:0 /out/app.war {server.target}",
        f"RUN chown -R 10001:0 {server.home}",
        "USER 10001",
        instructions.expose_instruction(build.port),
        instructions.cmd_instruction(build.start),
    )


def _maven_stage(build: JavaBuild) -> list[str]:
    module = [] if build.directory == "." else ["-pl", build.directory, "-am"]
    goals = ["package"]
    if build.layout == "classes":
        goals += ["dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=target/lib"]
    quiet = ["mvn", "--batch-mode", "--no-transfer-progress"]
    return [
        f"FROM maven:3-eclipse-temurin-{build.version} AS build",
        "WORKDIR /src",
        "COPY . .",
        instructions.format_run_instruction(*quiet, *module, *goals, "-DskipTests", cache_dir="/root/.m2"),
        _collect_artifacts(build, "target", "quarkus-app"),
    ]


def _gradle_stage(build: JavaBuild) -> list[str]:
    project = "" if build.directory == "." else ":" + build.directory.replace("/", ":") + ":"
    program = ["sh", "./gradlew"] if build.wrapper else ["gradle"]
    gradle_major = 9 if build.version > 24 else 8  # Java 25 needs Gradle 9; Java 8 needs Gradle 8 or older.
    image = f"eclipse-temurin:{build.version}-jdk" if build.wrapper else f"gradle:{gradle_major}-jdk{build.version}"
    task = "installDist" if build.layout == "classes" else "assemble"
    home = "/root" if build.wrapper else "/home/gradle"
    return [
        f"FROM {image} AS build",
        "WORKDIR /src",
        "COPY . .",
        instructions.format_run_instruction(*program, "--no-daemon", f"{project}{task}", cache_dir=f"{home}/.gradle"),
        _collect_artifacts(build, "build/libs", "../quarkus-app"),
    ]


def _collect_artifacts(build: JavaBuild, directory: str, quarkus: str) -> str:
    """Return the step that copies the runnable artifacts to `/out`.

    Of several JARs the largest is used, because the others contain sources or lack the dependencies.
    """
    output_dir = directory if build.directory == "." else f"{build.directory}/{directory}"
    if build.layout == "quarkus":
        return f"RUN mkdir /out && cp -r {output_dir}/{quarkus}/. /out"
    if build.layout == "classes" and build.tool == "gradle":
        libraries = output_dir.removesuffix("libs") + "install/*/lib"
        return f"RUN mkdir -p /out/lib && cp {libraries}/*.jar /out/lib && cp {output_dir}/*.jar /out/app.jar"
    if build.layout == "war":
        return f"RUN mkdir /out && {_copy_largest(f'{output_dir}/*.war', '/out/app.war')}"
    jar = _copy_largest(f"{output_dir}/*.jar", "/out/app.jar")
    if build.layout == "classes":
        return f"RUN mkdir -p /out {output_dir}/lib && {jar} && cp -r {output_dir}/lib /out/lib"
    return f"RUN mkdir /out && {jar}"


def _copy_largest(pattern: str, target: str) -> str:
    """Return a shell loop that copies the largest match. A pipeline would hide failures."""
    larger = f'[ ! -e {target} ] || [ "$(stat -c %s "$file")" -gt "$(stat -c %s {target})" ]'
    return f'for file in {pattern}; do if {larger}; then cp "$file" {target} || exit 1; fi; done'
