"""`python -m tools.bench.generated_images DIR [--only PATTERN] [--workers N]`: test the generated Dockerfiles.

Builds the generated image of each project in a directory, runs it with the same hardening as a deployment, and checks
that it responds on its port.

A component is scored if it has a generated Dockerfile and a port, the engine has some version of its base images
(`tools/setup/machine.py images --all --toolchains` provides most), and it needs no other component, no user-supplied
environment variable and no unreachable package registry. The others are counted by reason, as are the projects in
`bench.corpora.known_broken`.
"""

import argparse
import asyncio
import io
import re
import secrets
import socket
import tarfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import docker
import httpx

from iarnet.analysis.engine import analyze
from iarnet.errors import IarnetError
from iarnet.models.analysis import Analysis
from iarnet.models.component import UNPRIVILEGED_CAPABILITIES, Component
from iarnet.providers.builds.build_log import BuildLog
from iarnet.providers.builds.buildkit import run_build
from iarnet.providers.builds.context import (
    CONTEXT_DOCKERFILE,
    dockerignore_exceptions_for_copy,
    parse_dockerignore,
    write_build_context,
)
from iarnet.providers.builds.dockerfile_compat import DockerfileOptions, adapt_dockerfile_for_engine
from iarnet.providers.builds.dockerfile_syntax import read_dockerfile
from iarnet.sources.directory_tree import DirectoryTree
from tools.bench.corpora.case import CorpusCase
from tools.bench.corpora.discovery import discover_cases
from tools.bench.corpora.known_broken import KNOWN_BROKEN
from tools.bench.docker_engine import engine_url
from tools.bench.report import BenchmarkResult, format_table

GOAL = 0.9
_PROBE_TIMEOUT_S = 60.0
_BUILD_TIMEOUT_S = 900
_LOG_TAIL_LINES = 40
_VERSION = re.compile(r"\d[\d.]*")
# Build errors that are not caused by the generated Dockerfile.
_EXTERNAL_ERRORS = {
    "registry unreachable": re.compile(
        r"could not (?:resolve host|reach|connect)|ENOTFOUND|EAI_AGAIN|ECONNREFUSED|unknown ?host|name resolution"
        r"|name or service not known|connection refused|error sending request|dns error|connect(?:ion)? timed out"
        # Poetry's message when an index has no JSON API.
        r"|unable to find installation candidates",
        re.IGNORECASE,
    ),
    "needs another runtime version": re.compile(r"error code EBADENGINE|ERR_PNPM_UNSUPPORTED_ENGINE"),
}


@dataclass(frozen=True)
class ImageResult:
    """The result for one component.

    `status` is `ok`, the stage that failed (`build`, `start` or `probe`), or the reason why it is not scored.
    """

    name: str
    status: str
    details: str = ""


@dataclass(frozen=True)
class _Engine:
    """A Docker client, the image tags that the engine has, and the network mode for builds."""

    client: Any
    images: frozenset[str]
    network: str | None


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tools.bench.generated_images", description=__doc__)
    parser.add_argument("directory", type=Path, metavar="DIR")
    parser.add_argument("--only", default="", help="only test projects whose CORPUS/NAME matches this regex")
    parser.add_argument("--workers", type=int, default=2)
    parser.add_argument("--network", help="network mode for builds, as in `builds.network`")
    args = parser.parse_args()
    client: Any = docker.from_env()
    images = frozenset(tag for image in client.images.list() for tag in image.tags)
    engine = _Engine(client, images, args.network)
    name_filter = re.compile(args.only)
    cases = [
        case for case in discover_cases(args.directory.resolve()) if name_filter.search(f"{case.corpus}/{case.name}")
    ]
    outcomes: list[ImageResult] = []
    with ThreadPoolExecutor(args.workers) as pool:
        for case_outcomes in pool.map(partial(_test_project, engine), cases):
            outcomes += case_outcomes
            for outcome in case_outcomes:
                print(f"{outcome.status:10} {outcome.name}", *outcome.details.splitlines(), sep="\n    ", flush=True)
    counts = Counter(outcome.status for outcome in outcomes)
    scored = sum(counts[status] for status in ("ok", "build", "start", "probe"))
    summary = f"{counts['ok'] / max(1, scored):.1%} ({counts['ok']} of {scored})"
    reasons = ", ".join(f"{count} {status}" for status, count in counts.most_common() if status != "ok")
    print(f"\n{len(cases)} projects; {reasons}\n")
    met = counts["ok"] >= GOAL * scored
    print(
        format_table([BenchmarkResult("generated images that build and respond", summary, f"≥ {GOAL:.0%}", met=met)])
    )


def _test_project(engine: _Engine, case: CorpusCase) -> list[ImageResult]:
    name = f"{case.corpus}/{case.name}"
    try:
        analysis = analyze(DirectoryTree(case.path))
    except IarnetError as error:
        return [ImageResult(name, f"analysis failed ({error.code})")]
    return [_test_component(engine, case, analysis, component) for component in analysis.components]


def _test_component(engine: _Engine, case: CorpusCase, analysis: Analysis, component: Component) -> ImageResult:
    project = f"{case.corpus}/{case.name}"
    name = f"{project}:{component.name}"
    if reason := _skip_reason(analysis, component, engine.images):
        return ImageResult(name, reason)
    if broken_reason := KNOWN_BROKEN.get(name) or KNOWN_BROKEN.get(project):
        return ImageResult(name, "known broken", broken_reason)
    return _build_and_probe(engine, name, case.path, component)


def _skip_reason(analysis: Analysis, component: Component, local_images: frozenset[str]) -> str:
    """Return why the component can't be scored on this machine, or ""."""
    build = component.build
    if build is None or build.dockerfile_inline is None:
        return "not generated"
    if not component.ports:
        return "no port"
    if not all(_base_image_substitutes(component, local_images).values()):
        return "base image unavailable"
    if any(edge.from_ == component.name for edge in analysis.edges):
        return "needs another component"
    if any(variable.required and variable.value is None for variable in component.env):
        return "needs an environment variable"
    return ""


def _base_image_substitutes(component: Component, local_images: frozenset[str]) -> dict[str, str]:
    """Map each base image of the Dockerfile to its local substitute, or to "" if there is none."""
    dockerfile = component.build.dockerfile_inline if component.build else None
    adapted = adapt_dockerfile_for_engine(
        read_dockerfile(dockerfile or "", component.name), DockerfileOptions(component.name)
    )
    bases = [image.name for image in adapted.images]
    return {base: base if base in local_images else _closest_image(base, local_images) for base in bases}


def _closest_image(base: str, local_images: frozenset[str]) -> str:
    """Return the local image with the same name and variant (`-slim`, `-jre`) and the closest version."""
    base = base if ":" in base else f"{base}:latest"
    kind, version = _VERSION.sub("", base), _version_numbers(base)
    candidates = [tag for tag in local_images if _VERSION.sub("", tag) == kind]
    return min(
        candidates,
        key=lambda tag: [abs(a - b) for a, b in zip(version, _version_numbers(tag), strict=False)],
        default="",
    )


def _version_numbers(tag: str) -> list[int]:
    return [int(part) for version in _VERSION.findall(tag) for part in version.split(".") if part]


def _build_and_probe(engine: _Engine, name: str, root: Path, component: Component) -> ImageResult:
    assert component.build
    tag = f"iarnet-bench-building:{secrets.token_hex(6)}"
    try:
        dockerfile = adapt_dockerfile_for_engine(
            read_dockerfile(component.build.dockerfile_inline or "", name),
            DockerfileOptions(name, base_images=_base_image_substitutes(component, engine.images)),
        ).text
        if problem := _build_image(engine, root / component.build.context, dockerfile, tag):
            reason = next(
                (reason for reason, pattern in _EXTERNAL_ERRORS.items() if pattern.search(problem)), "build"
            )
            return ImageResult(name, reason, problem)
        with _run_container(engine, tag, component, dockerfile) as container:
            return _probe_container(container, name, component)
    except docker.errors.APIError as error:
        return ImageResult(name, "start", str(error))
    except TimeoutError:
        return ImageResult(name, "build", f"build timed out after {_BUILD_TIMEOUT_S} s")
    finally:
        for image in engine.client.images.list(name=tag):
            engine.client.images.remove(image.id, force=True)


def _build_image(engine: _Engine, directory: Path, dockerfile: str, tag: str) -> str:
    """Build the image and return the error output, or "" on success."""
    ignore = directory / ".dockerignore"
    archive, content = io.BytesIO(), io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path in sorted(directory.rglob("*")):
            tar.add(path, str(path.relative_to(directory)), recursive=False, filter=_normalize_like_git)
    archive.seek(0)
    patterns = parse_dockerignore(ignore.read_text() if ignore.is_file() else "")
    patterns += dockerignore_exceptions_for_copy(dockerfile) if patterns else []
    write_build_context(archive, content, dockerfile=dockerfile, ignore=patterns, extra={}, mtime=time.time())
    content.seek(0)
    output = BuildLog(lambda line: None, redact=str)
    building = run_build(
        engine_url(), content, output.add_message, tag=tag, dockerfile=CONTEXT_DOCKERFILE, network_mode=engine.network
    )
    asyncio.run(asyncio.wait_for(building, _BUILD_TIMEOUT_S))
    return "\n".join(output.finish()) if output.error else ""


def _normalize_like_git(member: tarfile.TarInfo) -> tarfile.TarInfo | None:
    member.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
    member.uid = member.gid = 0
    return None if ".git" in member.name.split("/") else member


@contextmanager
def _run_container(engine: _Engine, tag: str, component: Component, dockerfile: str) -> Iterator[Any]:
    container = engine.client.containers.run(
        tag,
        detach=True,
        cap_drop=["ALL"],
        cap_add=[] if component.user or "\nUSER " in dockerfile else sorted(UNPRIVILEGED_CAPABILITIES),
        security_opt=["no-new-privileges"],
        mem_limit=component.resources.memory_bytes,
        environment={variable.name: variable.value for variable in component.env if variable.value is not None},
        ports={f"{port.port}/tcp": ("127.0.0.1", None) for port in component.ports},
    )
    try:
        yield container
    finally:
        container.remove(force=True, v=True)


def _probe_container(container: Any, name: str, component: Component) -> ImageResult:
    assert component.port
    end = time.monotonic() + _PROBE_TIMEOUT_S
    while time.monotonic() < end:
        container.reload()
        logs = container.logs(tail=_LOG_TAIL_LINES).decode(errors="replace")
        if container.status == "exited":
            # A program that exits successfully is not a server.
            if container.attrs["State"]["ExitCode"] == 0:
                return ImageResult(name, "exits successfully")
            return ImageResult(name, "start", logs or "exited without output")
        published = container.ports.get(f"{component.port.port}/tcp")
        if published and _is_responding(int(published[0]["HostPort"]), component):
            return ImageResult(name, "ok")
        time.sleep(0.3)
    return ImageResult(name, "probe", f"no response on port {component.port.port}: {logs}")


def _is_responding(port: int, component: Component) -> bool:
    """Return whether the component responds. Any status below 500 counts, since the content of `/` is unknown.

    A successful connection alone proves nothing, because Docker's userland proxy always accepts it.
    """
    try:
        if component.port and component.port.protocol in ("tcp", "grpc"):
            with socket.create_connection(("127.0.0.1", port), 5) as connection:
                connection.settimeout(1)
                try:
                    return connection.recv(1) != b""
                except TimeoutError:
                    return True
        path = component.health.path if component.health and component.health.type == "http" else "/"
        return httpx.get(f"http://127.0.0.1:{port}{path}", timeout=10, verify=False).status_code < 500
    except (OSError, httpx.HTTPError):
        return False


if __name__ == "__main__":
    main()
