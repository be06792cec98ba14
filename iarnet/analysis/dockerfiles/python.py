"""The Dockerfile of a Python program: a virtual environment made in one stage and used in the next."""

import json
from dataclasses import dataclass

from iarnet.analysis.dockerfiles import dockerfile
from iarnet.analysis.dockerfiles.python_libraries import libraries


@dataclass(frozen=True)
class PythonBuild:
    """`copies` are the manifests that the installation needs, relative to the context. `companions` are requirements
    that go with those; `system` are packages of a distribution, perhaps of another one. `adds` are packages that the
    start command needs and the manifests don't name. `install_project`: the program is itself a package, of which
    the variables `versioned` say the version, as Git would. `member`: its name in the workspace that the context is,
    in which it lies in `folder`."""

    version: str
    start: str
    manager: str = "pip"
    locked: bool = False
    copies: tuple[str, ...] = ()
    requirements: str | None = None
    wanted: tuple[str, ...] = ()
    companions: tuple[str, ...] = ()
    system: tuple[str, ...] = ()
    adds: tuple[str, ...] = ()
    dependencies: frozenset[str] = frozenset()
    vcs: bool = False
    install_project: bool = False
    versioned: tuple[str, ...] = ()
    port: int | None = None
    env: tuple[tuple[str, str], ...] = ()
    member: str | None = None
    folder: str = "."


def python_recipe(build: PythonBuild) -> str:
    """Two stages; the second holds no package manager's leftovers, runs as user 10001 and owns `/app`."""
    compile_with, run_with = libraries(build.dependencies)
    return dockerfile.joined(
        f"FROM python:{build.version}-slim AS build",
        "ENV PIP_NO_CACHE_DIR=1 PIP_DISABLE_PIP_VERSION_CHECK=1 PYTHONDONTWRITEBYTECODE=1",
        dockerfile.apt(tuple(sorted(compile_with | ({"git"} if build.vcs else set())))),
        _listed(build),
        _tool(build),
        "RUN python -m venv /venv",
        "ENV VIRTUAL_ENV=/venv PATH=/venv/bin:$PATH",
        "WORKDIR /app",
        dockerfile.env(dict.fromkeys(build.versioned, "0.0.0")),
        *_dependencies(build),
        dockerfile.run("pip", "install", *build.adds) if build.adds else None,
        *_project(build),
        "",
        f"FROM python:{build.version}-slim",
        "ENV PATH=/venv/bin:$PATH PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 FORWARDED_ALLOW_IPS=*",
        dockerfile.env(dict(build.env)),
        dockerfile.apt(tuple(sorted(run_with))),
        _listed(build),
        "RUN useradd --uid 10001 --create-home app && mkdir /app && chown 10001:10001 /app",
        "WORKDIR /app",
        "COPY --from=build /venv /venv",
        "COPY --chown=10001:10001 . .",
        f"WORKDIR /app/{build.folder}" if build.folder != "." else None,
        "USER 10001",
        dockerfile.expose(build.port),
        dockerfile.cmd(build.start),
    )


def _listed(build: PythonBuild) -> str | None:
    """Each for itself: what is called otherwise here is mostly there already."""
    if not build.system:
        return None
    install = "apt-get install --yes --no-install-recommends $package || true"
    each = f"for package in {' '.join(build.system)}; do {install}; done"
    return f"RUN apt-get update && {each}; rm -rf /var/lib/apt/lists/*"


def _tool(build: PythonBuild) -> str | None:
    """The package manager, outside of the environment that it fills."""
    return None if build.manager == "pip" else dockerfile.run("pip", "install", build.manager)


def _dependencies(build: PythonBuild) -> list[str]:
    copy = [f"COPY {json.dumps([path, path])}" for path in build.copies]
    if build.manager == "uv":
        environment = "ENV UV_PROJECT_ENVIRONMENT=/venv UV_PYTHON_DOWNLOADS=never UV_NO_CACHE=1 UV_LINK_MODE=copy"
        if build.member:
            return [environment, "COPY . .", dockerfile.run(*_UV_SYNC, "--no-editable", "--package", build.member)]
        return [environment, *copy, dockerfile.run(*_UV_SYNC, "--no-install-project")]
    if build.manager == "poetry":
        return [
            *copy,
            dockerfile.run("poetry", "install", "--only", "main", "--no-root", "--no-interaction", "--no-cache"),
        ]
    if build.manager == "pdm":
        export = dockerfile.run("pdm", "export", "--prod", "--output", "/tmp/requirements.txt")
        return [*copy, export, dockerfile.run("pip", "install", "--requirement", "/tmp/requirements.txt")]
    if build.manager == "pipenv":
        export = "RUN pipenv requirements --hash > /tmp/requirements.txt"
        return [*copy, export, dockerfile.run("pip", "install", "--requirement", "/tmp/requirements.txt")]
    if build.requirements:
        return [*copy, dockerfile.run("pip", "install", "--requirement", build.requirements, *build.companions)]
    return (
        [dockerfile.run("pip", "install", *build.wanted, *build.companions)]
        if build.wanted or build.companions
        else []
    )


_UV_SYNC = ("uv", "sync", "--frozen", "--no-dev", "--inexact")


def _project(build: PythonBuild) -> list[str]:
    if not build.install_project or build.member:
        return []
    if build.manager == "uv":
        return ["COPY . .", dockerfile.run(*_UV_SYNC, "--no-editable")]
    return ["COPY . .", dockerfile.run("pip", "install", "--no-deps", ".")]
